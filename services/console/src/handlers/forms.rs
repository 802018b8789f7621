//! What the forms for tasks share: they take effect once, never replace a revision that their reader has not seen, and
//! explain a refusal in their own terms.

use std::{fmt::Debug, time::Duration};

use axum::http::StatusCode;
use client::{Client, CommandConditions, DryRunResult, Error};
use task_model::{
    Problem, Revision,
    record::{CONFIRM_PRUNE_OPTION, PRUNE_VOLUMES_OPTION, TAKE_OVER_OPTION},
};
use uuid::Uuid;

use crate::page::{CONFIRM_PRUNE_LABEL, PRUNE_VOLUMES_LABEL, TAKE_OVER_LABEL};

/// Longest time that a form waits for its dry run.
const CHECK_TIMEOUT: Duration = Duration::from_secs(5);
/// Options as the API's messages name them, and their checkboxes.
const CHECKBOXES: [(&str, &str); 3] = [
    (CONFIRM_PRUNE_OPTION, CONFIRM_PRUNE_LABEL),
    (PRUNE_VOLUMES_OPTION, PRUNE_VOLUMES_LABEL),
    (TAKE_OVER_OPTION, TAKE_OVER_LABEL),
];

/// Returns the client that creates the task of a form with this random key.
pub fn prepare_new_task(client: &Client, form_key: &str, content: &impl Debug) -> Client {
    let key = (!form_key.is_empty()).then(|| derive_key(&(form_key, content)));
    client.for_command(CommandConditions { key, latest: None })
}

/// Returns the client that sends the next command of a task, for a form that has shown the revision `latest`.
/// If the content may have secrets, it must include the form's random key, because a hash of all of it is stored.
pub fn prepare_revision(
    client: &Client,
    task: &str,
    latest: Option<Revision>,
    content: &impl Debug,
) -> Client {
    let key = latest.map(|latest| derive_key(&(task, latest, content)));
    client.for_command(CommandConditions { key, latest })
}

/// Returns an idempotency key, so that a form that is sent twice takes effect once, and a changed one again.
fn derive_key(form: &impl Debug) -> String {
    Uuid::new_v5(&Uuid::NAMESPACE_OID, format!("{form:?}").as_bytes()).to_string()
}

/// Returns the problems of a dry run for which a form is shown again: those that would reject the revision, or that a
/// checkbox solves. Returns none if the server does not respond soon, because it accepts revisions even while the
/// cluster is unavailable.
pub async fn check_first(
    dry_run: impl Future<Output = Result<DryRunResult, Error>>,
) -> Vec<Problem> {
    let Ok(Ok(plan)) = tokio::time::timeout(CHECK_TIMEOUT, Box::pin(dry_run)).await else {
        return vec![];
    };

    // If there are changes, the manifests are valid. A cluster may still refuse some of them in a dry run, for example
    // a pod whose ServiceAccount does not exist yet.
    let mut errors = plan.problems.iter().filter(|problem| problem.is_error());
    let is_refused = errors.any(|error| {
        plan.changes.is_empty()
            || CHECKBOXES
                .iter()
                .any(|(option, _)| error.message.contains(option))
    });
    if !is_refused {
        return vec![];
    }

    plan.problems.into_iter().map(adapt_advice).collect()
}

/// Returns the status and the problems with which a form is shown again after a failed request, so that its content is
/// not lost.
pub fn explain_failure(error: Error) -> (StatusCode, Vec<Problem>) {
    let status = error
        .status()
        .and_then(|status| StatusCode::from_u16(status).ok())
        .unwrap_or(StatusCode::BAD_GATEWAY);
    let is_unconfirmed = matches!(error, Error::Unreachable { .. } | Error::Unexpected { .. })
        || error.has_code("outcome-unknown");

    let problem = match error {
        Error::Refused(refusal) if !refusal.body.errors.is_empty() => {
            return (
                status,
                refusal.body.errors.into_iter().map(adapt_advice).collect(),
            );
        }
        _ if status == StatusCode::UNAUTHORIZED => {
            let message = "you are not signed in, or your token has expired; sign in at `/login` in another tab, and \
                           then send this form again";
            Problem::error("unauthorized", message)
        }
        error if is_unconfirmed => {
            tracing::warn!(%error, "request to Marea's API failed");
            let message = "Marea's API is not responding; send this form again without changes: even if it has \
                           arrived, it takes effect once";
            Problem::error("unavailable", message)
        }
        error => Problem::error("refused", error.to_string()),
    };
    (status, vec![problem])
}

/// Returns the latest revision of a task if a command was refused because its form has shown an earlier one.
pub async fn find_newer_revision(client: &Client, task: &str, error: &Error) -> Option<Revision> {
    if error.status() != Some(StatusCode::PRECONDITION_FAILED.as_u16()) {
        return None;
    }
    // The status follows a moment later.
    let history = client.get_history(task, None, 1).await.ok()?;
    Some(history.revisions.first()?.revision)
}

/// Replaces advice for the command line and for HTTP.
fn adapt_advice(mut problem: Problem) -> Problem {
    if problem.code == "name_taken" {
        problem.message = "another task has this name; choose another one".to_owned();
    }
    for (option, label) in CHECKBOXES {
        problem.message = problem
            .message
            .replace(option, &format!("the option “{label}”"));
    }
    problem
}
