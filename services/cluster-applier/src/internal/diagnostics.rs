//! Explains the health of a task, and reads its logs.

use apply_engine::{
    CheckRun, HealthyObjects, LogOptions, SendDeadline, Session, StepError, Task, Trial,
};
use axum::{
    Json,
    body::Body,
    extract::State,
    http::header,
    response::{IntoResponse, Response},
};
use bootstrap::{
    HttpError,
    http::{self, IdleSuspensions, interrupt_on_stop},
};
use futures::StreamExt as _;
use serde::Deserialize;
use task_history::History;
use task_model::{
    Rendered, Revision, TaskId, TaskKey, TenantName,
    api::{Explanation, LiveObject},
    trial::TRIAL_NOTE,
};
use utoipa::{IntoParams, ToSchema};

use super::{
    InternalApi, RETRY_TIME, Shared, convert_error,
    error_responses::{ClusterRefusal, InvalidBody, Rejected, Unavailable},
};

use crate::lifecycle::live::live_revision_number;

/// Identifies a task to explain.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct TaskReference {
    #[schema(value_type = String)]
    tenant: TenantName,
    #[schema(value_type = String)]
    task: TaskId,
    /// Return healthy objects with pods, too.
    #[serde(default)]
    healthy: bool,
}

/// Identifies an object of a task.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ObjectReference {
    tenant: TenantName,
    task: TaskId,
    /// `Kind/name`.
    object: String,
    namespace: Option<String>,
}

/// Selects log lines of a task's pods.
#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct LogQuery {
    #[param(value_type = String)]
    tenant: TenantName,
    #[param(value_type = String)]
    task: TaskId,
    /// `Kind/name` of an object or of one of its pods. By default, every object with pods.
    #[serde(default)]
    #[param(required = false)]
    object: String,
    /// Name of the container. By default, every container.
    #[serde(default)]
    #[param(required = false)]
    container: String,
    /// Keep the response open for new lines.
    #[serde(default)]
    #[param(required = false)]
    follow: bool,
    /// Number of last lines per container.
    #[serde(default = "default_tail")]
    #[param(required = false, default = 1_000)]
    tail: u32,
}

fn default_tail() -> u32 {
    1_000
}

/// Explain a task's health
#[utoipa::path(
    post,
    path = "/internal/why",
    tag = "internal",
    operation_id = "why",
    request_body = TaskReference,
    responses(
        (status = 200, description = "The objects that are not healthy, their pods and events.", body = Explanation),
        InvalidBody,
        (status = 404, description = "The task does not exist, or was never applied."),
        ClusterRefusal,
        Unavailable,
        Rejected,
    ),
)]
pub(super) async fn explain_health(
    State(api): Shared,
    http::Json(reference): http::Json<TaskReference>,
) -> Result<Json<Explanation>, HttpError> {
    let (session, rendered) = api
        .open_session(
            TaskKey {
                tenant: reference.tenant,
                id: reference.task,
            },
            TrialObjects::Include,
        )
        .await?;

    let healthy = if reference.healthy {
        HealthyObjects::Include
    } else {
        HealthyObjects::Omit
    };
    session
        .explain_health(&rendered, healthy)
        .await
        .map(Json)
        .map_err(convert_error)
}

/// Returns an object of a task as the cluster has it.
pub(super) async fn read_live_object(
    State(api): Shared,
    http::Json(wanted): http::Json<ObjectReference>,
) -> Result<Json<LiveObject>, HttpError> {
    let key = TaskKey {
        tenant: wanted.tenant,
        id: wanted.task,
    };
    // The temporary objects of a trial lack the marks that hide copies of secrets.
    let (session, rendered) = api.open_session(key, TrialObjects::Omit).await?;

    let found = session
        .read_live_object(&rendered, &wanted.object, wanted.namespace.as_deref())
        .await
        .map_err(convert_error)?;
    found.map(Json).ok_or_else(|| {
        HttpError::not_found(format!(
            "the task's manifests have no object {}",
            wanted.object
        ))
    })
}

/// Logs of a task's pods
#[utoipa::path(
    get,
    path = "/internal/logs",
    tag = "internal",
    operation_id = "logs",
    params(LogQuery),
    responses(
        (status = 200, description = "The log lines. With several containers, each line starts with `pod/container: `. Nothing is sent while there are no new lines.", body = String, content_type = "text/plain"),
        (status = 400, description = "An unknown or invalid parameter."),
        (status = 404, description = "The task or the object does not exist, or the task was never applied."),
        (status = 422, description = "The cluster refused the request, or no pod has the container."),
        Unavailable,
        Rejected,
    ),
)]
pub(super) async fn read_logs(
    State(api): Shared,
    http::Query(query): http::Query<LogQuery>,
    idle_suspensions: IdleSuspensions,
) -> Result<Response, HttpError> {
    let (session, rendered) = api
        .open_session(
            TaskKey {
                tenant: query.tenant,
                id: query.task,
            },
            TrialObjects::Include,
        )
        .await?;
    let LogQuery {
        object,
        container,
        follow,
        tail,
        ..
    } = query;
    let lines = session
        .logs(
            &rendered,
            &LogOptions {
                object,
                container,
                follow,
                tail,
            },
        )
        .await
        .map_err(convert_log_error)?;

    let body = Body::from_stream(lines.map(Ok::<_, std::convert::Infallible>));
    let body = interrupt_on_stop(body, api.context.stopping.clone());
    let body = if follow {
        idle_suspensions.suspend_limit_during(body)
    } else {
        body
    };
    Ok(([(header::CONTENT_TYPE, "text/plain; charset=utf-8")], body).into_response())
}

/// Converts an error of a request for logs. Missing objects and pods get their own responses, because they are not
/// refusals of the cluster.
fn convert_log_error(error: StepError) -> HttpError {
    let StepError::Failed(problems) = &error else {
        return convert_error(error);
    };
    let response = match problems
        .first()
        .map(|p| (p.code.as_str(), p.message.clone()))
    {
        Some(("no_such_object", message)) => HttpError::not_found(message),
        Some(("no_pods", message)) => HttpError::unprocessable("no-pods", message),
        _ => return convert_error(error),
    };
    response.with_problems(problems.clone())
}

/// Treatment of the temporary objects of a trial in progress.
#[derive(Clone, Copy, PartialEq, Eq)]
enum TrialObjects {
    Include,
    Omit,
}

impl InternalApi {
    /// Returns the objects that the task is meant to have now, and a session to read them.
    async fn open_session(
        &self,
        key: TaskKey,
        trial_objects: TrialObjects,
    ) -> Result<(Session, Rendered), HttpError> {
        let history = History::read(&self.context.records, &key).await?;
        let command = history
            .command_in_force()
            .await?
            .ok_or_else(never_applied)?;
        let outcome = history.outcome(command.revision).await?;
        let live = outcome.as_ref().and_then(live_revision_number);
        let mut rendered = history
            .newest_rendered(live.unwrap_or(Revision::MAX))
            .await?
            .ok_or_else(never_applied)?;

        if trial_objects == TrialObjects::Include
            && outcome.is_none()
            && let Some(trial) = self
                .context
                .records
                .read_note::<Trial>(&key, command.revision, TRIAL_NOTE)
                .await?
        {
            rendered = trial.add_temporary_objects(rendered, CheckRun::new(&command));
        }

        let engine = self
            .clusters
            .find_engine(&command, &history)
            .await?
            .ok_or_else(never_applied)?;
        let task = Task {
            key: key.clone(),
            name: command.name,
        };
        let session = engine.session(
            task,
            rendered.run_as.as_deref(),
            SendDeadline::unlimited(),
            RETRY_TIME,
        );
        let session = if outcome.is_some() {
            session.with_stable_time_of_at_most(command.options.stable_for())
        } else {
            session.with_stable_time(command.options.stable_for())
        };
        Ok((
            if live.is_some() {
                session.finding_edits()
            } else {
                session
            },
            rendered,
        ))
    }
}

fn never_applied() -> HttpError {
    HttpError::not_found("the task does not exist or was never applied")
}
