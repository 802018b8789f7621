//! Recognizes failures that are not the fault of a commit. A dry run shows when their cause is gone.

use std::time::Duration;

use cli_base::failure::Failure;
use client::{Client, Upload};
use task_model::{Problem, Revision, State, TaskStatus, status::RevisionStatus};

use super::siblings::Siblings;

/// Code of the error that another task has an object.
pub(super) const OWNED_BY_TASK: &str = "owned_by_task";
/// Errors that pass by themselves.
const BRIEF_CAUSES: [&str; 3] = ["terminating", "cluster_unavailable", "not_applied"];
/// Errors that somebody can remove without a commit.
const OUTSIDE_CAUSES: [&str; 10] = [
    "still_needed",
    "job_running",
    "already_exists",
    "conflict",
    "forbidden_by_cluster",
    "refused_by_cluster",
    "namespace_missing",
    "namespace_terminating",
    "unknown_kind",
    "unknown_target",
];
/// Revisions of one commit that may fail in a row. A dry run does not foresee every error.
const MAX_ATTEMPTS: usize = 5;
/// Time in which another task may add the definition of a kind.
const DEFINITION_PATIENCE: Duration = Duration::from_mins(1);

/// Error that keeps a revision from succeeding now.
pub(super) struct Obstacle {
    pub text: String,
    /// True if another task has one of the objects.
    pub has_other_owner: bool,
    /// Time for which `--wait` waits for its end; `None` if it does not pass by itself.
    pub patience: Option<Duration>,
}

/// Returns true if the files of a failed revision are sent again once a dry run succeeds.
pub(super) fn may_retry(task: &TaskStatus, number: Revision) -> bool {
    let commands = task
        .revisions
        .iter()
        .filter(|other| !other.provenance.repair);
    let Some(failed) = commands.clone().next() else {
        return false;
    };
    let attempts = commands.take_while(|other| {
        matches!(other.state, State::Failed | State::Rejected)
            && !other.provenance.followed_path.is_empty()
            && other.provenance.commit == failed.provenance.commit
    });
    if failed.revision != number || !(1..MAX_ATTEMPTS).contains(&attempts.count()) {
        return false;
    }

    // An administrator may allow what validation has refused.
    failed.state == State::Rejected
        || has_only_errors(failed, |code| {
            is_brief(code) || OUTSIDE_CAUSES.contains(&code)
        })
}

/// Returns true if a revision has failed only for reasons that may pass by themselves.
pub(super) fn has_failed_briefly(revision: &RevisionStatus) -> bool {
    has_only_errors(revision, is_brief)
}

fn is_brief(code: &str) -> bool {
    code == OWNED_BY_TASK || code == manifests::KIND_NOT_SERVED || BRIEF_CAUSES.contains(&code)
}

fn has_only_errors(revision: &RevisionStatus, is_wanted: impl Fn(&str) -> bool) -> bool {
    let mut errors = revision
        .problems
        .iter()
        .filter(|problem| problem.is_error())
        .peekable();
    errors.peek().is_some() && errors.all(|error| is_wanted(&error.code))
}

/// Returns what would make the next revision of a task fail.
pub(super) async fn find_obstacle(
    client: &Client,
    task: &TaskStatus,
    upload: &Upload,
    siblings: &Siblings,
) -> Result<Option<Obstacle>, Failure> {
    let errors = list_errors(client, task, upload).await?;
    let Some(first) = errors.first() else {
        return Ok(None);
    };

    let mut patience = Some(Duration::MAX);
    for error in &errors {
        if error.code == OWNED_BY_TASK {
            patience = patience.min(siblings.expect_release(&task.name, &error.object).await?);
        } else if error.code == manifests::KIND_NOT_SERVED {
            patience = patience.min(Some(DEFINITION_PATIENCE));
        } else if !is_brief(&error.code) {
            patience = None;
        }
    }

    // The owner may have let go between the dry run and the look at its task.
    if patience.is_none()
        && first.code == OWNED_BY_TASK
        && list_errors(client, task, upload).await? != errors
    {
        patience = Some(Duration::MAX);
    }
    Ok(Some(Obstacle {
        text: first.to_string(),
        has_other_owner: errors.iter().any(|error| error.code == OWNED_BY_TASK),
        patience,
    }))
}

async fn list_errors(
    client: &Client,
    task: &TaskStatus,
    upload: &Upload,
) -> Result<Vec<Problem>, client::Error> {
    let mut problems = match client
        .plan_changes(Some(&task.id.to_string()), upload)
        .await
    {
        Err(error) if error.status().is_some_and(|status| status < 500) => {
            vec![Problem::error("refused", error.to_string())]
        }
        plan => plan?.problems,
    };
    problems.retain(Problem::is_error);
    Ok(problems)
}
