//! `POST /yaml/{id}/approval`: ends the waiting time of a canary.

use axum::{extract::State, response::Response};
use bootstrap::{
    Caller, HttpError,
    http::{
        Path, Query,
        error_responses::{Denied, Invalid},
    },
};
use serde::Deserialize;
use task_history::History;
use task_model::{
    Revision,
    access::Scope,
    api::Accepted,
    trial::{APPROVAL_NOTE, CanaryApproval, TRIAL_NOTE, TrialStep},
};
use utoipa::IntoParams;

use crate::{EntrypointService, accepted::respond_accepted};

/// Query parameters of `POST /yaml/{id}/approval`.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ApprovalQuery {
    /// Approve only this revision; by default, the one in progress.
    #[param(value_type = Option<u32>, nullable = false, minimum = 1, maximum = 999_999)]
    revision: Option<Revision>,
}

#[derive(Deserialize)]
struct NotedStep {
    step: TrialStep,
}

/// Approve a canary
///
/// Ends the time in which the canary serves next to the old pods. It is checked again, and then replaces them.
#[utoipa::path(
    post,
    path = "/yaml/{id}/approval",
    tag = "tasks",
    operation_id = "approve",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id."), ApprovalQuery),
    responses(
        (status = 202, description = "Stored. The revision continues within seconds.", body = Accepted,
            headers(("Location" = String, description = "Status of the task."))),
        Invalid,
        Denied,
        (status = 404, description = "The task does not exist."),
        (status = 409, description = "No canary of this revision is serving."),
    ),
)]
pub async fn approve_canary(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(query): Query<ApprovalQuery>,
) -> Result<Response, HttpError> {
    caller.require_scope(Scope::Write)?;

    let records = &service.context.records;
    let key = service
        .task_finder(&caller.tenant.name)
        .find_to_change(&id)
        .await?;
    let history = History::read(records, &key).await?;

    let command = history
        .command_in_force()
        .await?
        .filter(|command| !history.existing_records(command.revision).outcome);
    let command = command.ok_or_else(|| no_canary("no revision is in progress"))?;
    let revision = command.revision;
    if query.revision.is_some_and(|wanted| wanted != revision) {
        return Err(no_canary(&format!(
            "the revision in progress is {revision}"
        )));
    }

    match records.read_note(&key, revision, TRIAL_NOTE).await? {
        Some(NotedStep {
            step: TrialStep::Canary,
        }) => {}
        Some(NotedStep { step }) => {
            return Err(no_canary(&format!(
                "revision {revision} is {}",
                step.describe()
            )));
        }
        None => return Err(no_canary(&format!("revision {revision} has started none"))),
    }

    let earlier: Option<CanaryApproval> = records.read_note(&key, revision, APPROVAL_NOTE).await?;
    if earlier.is_none() {
        let approval = CanaryApproval {
            actor: caller.actor.clone(),
            time: Some(jiff::Timestamp::now()),
        };
        records
            .put_note(&key, revision, APPROVAL_NOTE, &approval)
            .await?;
        caller
            .record_change(
                records,
                "canary.approved",
                command.name.as_str(),
                &format!("revision {revision}"),
            )
            .await;
    }
    Ok(respond_accepted(Accepted::new(
        &command,
        task_model::State::ApplyingInCluster,
    )))
}

fn no_canary(cause: &str) -> HttpError {
    HttpError::conflict(
        "no-canary",
        format!("no canary waits for an approval: {cause}"),
    )
}
