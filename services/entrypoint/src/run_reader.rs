//! Finds computations that consist of one command, and reads their progress and results.

use axum::{
    body::Bytes,
    http::{Method, StatusCode, header},
    response::Response,
};
use bootstrap::{ApplierClient, Caller, Context, HttpError};
use computation::{RUN_STOPPED, RunSpec, is_repetition, read_run_spec};
use jiff::{SignedDuration, Timestamp};
use pieces::{Phase, RunStatus};
use task_model::{Revision, TaskKey, TaskStatus, TenantName, access::Scope, object::QUEUED};

use crate::{
    queue::read_queue,
    read::take_files,
    result::CONTENT_POLICY,
    task_reads::{read_recent_history, task_finder},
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

/// Reads runs from the records and from the storage for tasks.
pub struct RunReader {
    context: Context,
    applier: ApplierClient,
}

impl RunReader {
    /// Creates a reader that reaches the storage through `applier`.
    pub fn new(context: &Context, applier: &ApplierClient) -> Self {
        Self {
            context: context.clone(),
            applier: applier.clone(),
        }
    }

    /// Finds a task of the caller whose latest revision runs a command.
    pub(crate) async fn find_run(&self, caller: &Caller, id: &str) -> Result<TaskKey, HttpError> {
        caller.require_scope(Scope::Read)?;
        Ok(self.find_run_of(&caller.tenant.name, id).await?.key)
    }

    /// Finds a task of a tenant whose latest revision runs a command.
    pub(crate) async fn find_run_of(
        &self,
        tenant: &TenantName,
        id: &str,
    ) -> Result<FoundRun, HttpError> {
        self.read_found_run(task_finder(&self.context, tenant).find(id).await?)
            .await
    }

    pub(crate) async fn read_found_run(&self, key: TaskKey) -> Result<FoundRun, HttpError> {
        let (history, last) = read_recent_history(&self.context, &key).await?;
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
        match read_queue(&self.applier, key.tenant.clone()).await {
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

    pub(crate) async fn read_run(
        &self,
        key: &TaskKey,
        part: &str,
        query: &[(&str, Option<String>)],
    ) -> Result<Response, HttpError> {
        let path = ["runs", &key.id.to_string(), part];
        let query: Vec<_> = query
            .iter()
            .filter_map(|(name, value)| Some((*name, value.as_deref()?)))
            .collect();
        let mut answer = self
            .applier
            .call_storage(Method::GET, &path, &query, Bytes::new())
            .await?;
        answer
            .headers_mut()
            .insert(header::CONTENT_SECURITY_POLICY, CONTENT_POLICY);
        Ok(answer)
    }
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
