//! Dry runs, which cluster-applier performs without writing anything.

use axum::response::Response;
use bootstrap::{ApplierClient, Caller, HttpError, read_answer};
use serde::{Deserialize, Serialize};
use task_model::{
    Action, Command, Options, Problem, Revision, SourceFile, TaskId, TaskName, Tenant,
};
use utoipa::ToSchema;

/// Body of `POST /internal/plan`, the request to cluster-applier.
#[derive(Debug, Serialize)]
struct PlanRequest<'a> {
    tenant: &'a Tenant,
    #[serde(flatten)]
    subject: PlanSubject,
}

/// Subject of a dry run.
#[derive(Debug, Serialize)]
pub struct PlanSubject {
    /// Id of the task, for a PUT.
    pub task: Option<TaskId>,
    /// Name of the task, if it has one.
    pub name: Option<TaskName>,
    /// Submitted files; empty for a revert.
    pub files: Vec<SourceFile>,
    /// Options of the revision.
    pub options: Options,
    /// For a revert, the revision to return to.
    pub revision: Option<Revision>,
    /// True for the deletion of the task.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub deletes: bool,
}

/// Part of cluster-applier's response.
#[derive(Deserialize)]
struct PlannedOccasion {
    #[serde(default)]
    upgrade: bool,
}

/// Result of a dry run.
// The public document promises less about the changes than `task_model::api::DryRunResult`, which is sent.
#[derive(ToSchema)]
#[expect(
    dead_code,
    reason = "only the schema is used; cluster-applier's response is forwarded unchanged"
)]
pub struct DryRunResult {
    /// Errors and warnings.
    problems: Vec<Problem>,
    /// Expected change of each object.
    objects: Vec<serde_json::Value>,
}

/// Asks cluster-applier for a dry run.
pub async fn request_plan(
    applier: &ApplierClient,
    caller: &Caller,
    subject: PlanSubject,
) -> Result<Response, HttpError> {
    applier
        .post(
            "/internal/plan",
            &PlanRequest {
                tenant: &caller.tenant,
                subject,
            },
        )
        .await
}

/// Returns true if a command of a task without a live revision takes over a workload, and so is an upgrade. Only the
/// cluster shows that, and `yaml-manager` has to know it before it chooses the hooks.
pub async fn is_moving_in(
    applier: &ApplierClient,
    caller: &Caller,
    command: &Command,
) -> Result<bool, HttpError> {
    let Action::Apply { sources } = &command.action else {
        return Ok(false);
    };
    if !command.options.take_over {
        return Ok(false);
    }

    let subject = PlanSubject {
        task: Some(command.task),
        name: Some(command.name.clone()),
        files: sources.clone(),
        options: command.options.clone(),
        revision: None,
        deletes: false,
    };
    Ok(
        read_answer::<PlannedOccasion>(request_plan(applier, caller, subject).await?)
            .await?
            .upgrade,
    )
}
