//! `GET /swj/{id}/progress` and `POST /swj/{id}/stop`: follow and stop a computation that consists of one command.

use axum::{
    Json,
    body::Bytes,
    extract::State,
    http::{Method, StatusCode},
};
use bootstrap::{
    Caller, HttpError,
    http::{
        NoParameters, Path, Query,
        error_responses::{Denied, Invalid},
    },
};
use computation::{RUN_STOPPED, RunSpec, is_repetition, read_run_spec};
use jiff::{SignedDuration, Timestamp};
use pieces::{Phase, RunStatus};
use task_model::{Revision, TaskKey, TaskStatus, TenantName, access::Scope, object::QUEUED};

use crate::{
    EntrypointService,
    error_responses::{AmbiguousId, Busy, NoRun},
    read::take_files,
};

/// Time that pods need to start on an idle cluster. Only then is a run said to wait.
const USUAL_START_TIME: SignedDuration = SignedDuration::from_secs(4);

/// Task whose latest revision runs a command.
pub(crate) struct FoundRun {
    pub key: TaskKey,
    pub spec: RunSpec,
    pub revision: Revision,
    /// True if the revision has only kept the complete start of the one before.
    pub is_repetition: bool,
}

/// Get the progress of a computation
///
/// Returns the numbers of done and failed pieces, the time left, the running pieces, the first failures and the first files.
#[utoipa::path(
    get, path = "/swj/{id}/progress", tag = "tasks", operation_id = "progress",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id.")),
    responses(
        (status = 200, description = "Progress of the latest revision.", body = RunStatus),
        Invalid, Denied, NoRun, AmbiguousId, Busy,
    ),
)]
pub async fn read_progress(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<RunStatus>, HttpError> {
    caller.require_scope(Scope::Read)?;

    let run = service.find_run_of(&caller.tenant.name, &id).await?;
    let mut status = service.read_run_status(&run).await?;
    if status.phase.has_ended() {
        status.cost = service.read_run_cost(&run, &status).await;
    }
    Ok(Json(status))
}

/// Stop a computation
///
/// Ends its pods within seconds and keeps the finished pieces, so that `PUT /swj/{id}` continues it. The task then fails
/// with the problem `stopped`. Does nothing if the computation has ended.
#[utoipa::path(
    post, path = "/swj/{id}/stop", tag = "tasks", operation_id = "stop",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id.")),
    responses(
        (status = 200, description = "Progress before the request.", body = RunStatus),
        Invalid, Denied, NoRun, AmbiguousId, Busy,
    ),
)]
pub async fn stop_run(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<RunStatus>, HttpError> {
    caller.require_scope(Scope::Write)?;

    let key = service
        .task_finder(&caller.tenant.name)
        .find_to_change(&id)
        .await?;
    let run = service.read_found_run(key).await?;
    let status = service.read_run_status(&run).await?;

    if !status.phase.has_ended() {
        let path = [
            "stops",
            &run.key.id.to_string(),
            &run.spec.start.to_string(),
        ];
        bootstrap::read_answer::<()>(
            service
                .applier
                .call_storage(Method::PUT, &path, &[], Bytes::new())
                .await?,
        )
        .await?;
    }

    Ok(Json(status))
}

/// Returns how and why a task has failed, for a computation that could not say so itself.
fn explain_failure(task: &TaskStatus) -> Option<(Phase, String)> {
    if !matches!(
        task.state,
        task_model::State::Failed | task_model::State::Rejected
    ) {
        return None;
    }

    let Some(problem) = task
        .revisions
        .first()?
        .problems
        .iter()
        .find(|problem| problem.is_error())
    else {
        return Some((
            Phase::Failed,
            format!("the task is {}", task.state.as_str()),
        ));
    };

    let is_late = task
        .objects
        .iter()
        .any(|status| status.reason == task_model::object::JOB_DEADLINE_EXCEEDED);
    let reason = match problem.object.as_str() {
        object if is_late && !object.is_empty() => "the run has reached its time limit".to_owned(),
        "" => problem.message.clone(),
        object => format!("{object}: {}", problem.message),
    };
    Some((
        if problem.code == RUN_STOPPED {
            Phase::Interrupted
        } else {
            Phase::Failed
        },
        reason,
    ))
}

impl EntrypointService {
    /// Finds a task of a tenant whose latest revision runs a command.
    pub(crate) async fn find_run_of(
        &self,
        tenant: &TenantName,
        id: &str,
    ) -> Result<FoundRun, HttpError> {
        self.read_found_run(self.task_finder(tenant).find(id).await?)
            .await
    }

    pub(crate) async fn read_found_run(&self, key: TaskKey) -> Result<FoundRun, HttpError> {
        let (history, last) = self.read_recent_history(&key).await?;
        let revision = last.revision;
        let files = take_files(history.follow_reverts(last).await?.0)?;
        let detail = "the task is deleted, or runs no command over pieces";
        let spec = read_run_spec(&files)
            .ok_or_else(|| HttpError::new(StatusCode::NOT_FOUND, "no-pieces", detail))?;
        Ok(FoundRun {
            key,
            spec,
            revision,
            is_repetition: is_repetition(&files),
        })
    }

    /// Returns the progress of the latest start.
    pub(crate) async fn read_run_status(&self, found: &FoundRun) -> Result<RunStatus, HttpError> {
        let FoundRun { key, spec, .. } = found;
        // Read first: a coordinator stores its last status before the task ends.
        let task = self.context.states.read_recent_status(key).await?;
        // For a moment after a new revision, the state is still that of the last one.
        let task = task.filter(|task| task.desired_revision >= found.revision);

        let stored: Option<RunStatus> =
            bootstrap::read_answer(self.read_run(key, "progress", &[]).await?).await?;
        let mut status = match stored {
            Some(stored) if stored.start == spec.start => stored,
            earlier => RunStatus {
                name: spec.run.name.to_string(),
                command: spec.run.describe(None).show_command(),
                start: spec.start,
                earlier: earlier.as_ref().and_then(RunStatus::to_earlier),
                ..RunStatus::default()
            },
        };
        status.origin.clone_from(&spec.run.options.origin);

        if found.is_repetition && status.phase == Phase::Done {
            return Ok(status.into_repeated());
        }
        if let Some((phase, reason)) = task.as_deref().and_then(explain_failure) {
            status.end(phase, reason);
        }

        let needs_workers = status.phase != Phase::Running || status.count_unfinished() > 0;
        if !status.phase.has_ended()
            && needs_workers
            && Timestamp::now() > status.started() + USUAL_START_TIME
        {
            // Until the cluster has reported on this revision, the objects are those of the last one.
            let objects = task
                .as_ref()
                .filter(|task| task.health == task_model::Health::Progressing)
                .map(|task| &task.objects[..]);
            let has_workers = status
                .workers
                .last()
                .is_some_and(|sample| sample.workers > 0);
            let objects = objects.unwrap_or_default();
            let is_queued = objects.iter().any(|object| object.reason == QUEUED);
            let queued = if is_queued {
                self.explain_place_in_queue(key).await
            } else {
                None
            };
            status.waiting = spec.explain_waiting(objects, has_workers, queued.as_deref());
        }

        Ok(status)
    }

    /// Returns what Kueue lets a task wait for; `None` also if that cannot be read.
    async fn explain_place_in_queue(&self, key: &TaskKey) -> Option<String> {
        match self.read_queue(key.tenant.clone()).await {
            Ok(queue) => queue
                .iter()
                .find(|task| task.id == key.id)?
                .describe_waiting(),
            Err(error) => {
                tracing::debug!(task.id = %key.id, error = error.detail(), "place in the queue not read");
                None
            }
        }
    }
}
