//! `/yaml/{id}/follow`: stores which repository a client follows for a task. No server contacts that repository.

use axum::{Json, extract::State, http::StatusCode};
use bootstrap::{
    Caller, Context, HttpError,
    http::{
        Json as Body, NoParameters, Path, Query,
        error_responses::{Denied, Invalid, RefusedBody},
    },
    notifications::publish_step,
};
use jiff::Timestamp;
use messaging::topology::Delay;
use task_model::{
    Action, Command, Provenance,
    access::Scope,
    api::{FollowReport, FollowStatus, FollowedTask},
    event::{Event, EventData, EventType, NotificationStep},
    limits::MAX_FOLLOW_PAUSE_SECONDS,
    provenance::{MAX_PROVENANCE_BYTES, is_commit_id},
};

use crate::{EntrypointService, error_responses::AmbiguousId, task_reads::read_recent_history};

/// Get the followed repository
///
/// Returns the last report of `marea follow` for a task.
#[utoipa::path(
    get, path = "/yaml/{id}/follow", tag = "tasks", operation_id = "read_follow",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id.")),
    responses(
        (status = 200, description = "The last report.", body = FollowStatus),
        Invalid,
        Denied,
        (status = 404, description = "The task does not exist, or follows no repository."),
        AmbiguousId,
    ),
)]
pub async fn read_follow(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<FollowStatus>, HttpError> {
    caller.require_scope(Scope::Read)?;
    let key = service.task_finder(&caller.tenant.name).find(&id).await?;
    let status = service.context.records.follows().read_follow(&key).await?;
    status
        .map(Json)
        .ok_or_else(|| HttpError::not_found("the task follows no repository"))
}

/// List the tasks that follow a repository
///
/// Returns the last report of `marea follow` for each task of the tenant, and whether the follower has stalled.
#[utoipa::path(
    get, path = "/yaml/-/follows", tag = "tasks", operation_id = "list_follows",
    responses((status = 200, description = "The tasks, oldest first.", body = Vec<FollowedTask>), Invalid, Denied),
)]
pub async fn list_follows(
    State(service): State<EntrypointService>,
    caller: Caller,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<Vec<FollowedTask>>, HttpError> {
    caller.require_scope(Scope::Read)?;
    let follows = service
        .context
        .records
        .follows()
        .list_follows(&caller.tenant.name)
        .await?;

    let now = Timestamp::now();
    let tasks = follows.into_iter().map(|(task, status)| FollowedTask {
        task,
        stalled: status.describe_stall(now),
        status,
    });
    Ok(Json(tasks.collect()))
}

/// Report a check of a repository
///
/// Stores what the task's page shows about its repository. A newly refused commit causes the event
/// `commit.refused`. Reports that cannot read the repository, or that stay away, cause `follow.stalled`.
#[utoipa::path(
    put, path = "/yaml/{id}/follow", tag = "tasks", operation_id = "report_follow",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id.")),
    request_body(content = FollowReport, description = "Each text has at most 500 bytes, and `every_seconds` is at most a day."),
    responses(
        (status = 204, description = "Stored."),
        Invalid,
        Denied,
        RefusedBody,
        (status = 404, description = "The task does not exist."),
        (status = 409, description = "The task is deleted."),
    ),
)]
pub async fn report_follow(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
    Body(report): Body<FollowReport>,
) -> Result<StatusCode, HttpError> {
    caller.require_scope(Scope::Write)?;
    check_report(&report)?;
    let context = &service.context;
    let key = service
        .task_finder(&caller.tenant.name)
        .find_to_change(&id)
        .await?;
    let (_, last) = read_recent_history(&service.context, &key).await?;
    if last.action == Action::Delete {
        return Err(HttpError::conflict(
            "rolled-back",
            "the task is deleted or being deleted",
        ));
    }

    let (earlier, has_receivers) = tokio::try_join!(
        context.records.follows().read_follow(&key),
        context.records.receivers().has_receivers(Some(&key.tenant))
    )?;
    let mut status = FollowStatus::after_report(earlier.as_ref(), report, Timestamp::now());
    let commit = status.report.blame_commit();

    if status.report.refused && !commit.is_empty() && commit != status.refused_commit {
        if has_receivers {
            publish(
                context,
                &NotificationStep::Distribute {
                    event: describe_refusal(&last, &status),
                },
                None,
            )
            .await?;
        }
        status.refused_commit = commit.to_owned();
    }

    context.records.follows().put_follow(&key, &status).await?;

    if has_receivers {
        let is_stalled = |one: &FollowStatus| one.describe_stall(status.checked).is_some();
        let has_changed = is_stalled(&status) != earlier.as_ref().is_some_and(is_stalled);
        let step = NotificationStep::WatchFollower {
            tenant: key.tenant,
            task: key.id,
            checked: status.checked,
        };
        publish(context, &step, (!has_changed).then_some(Delay::M1)).await?;
    }
    Ok(StatusCode::NO_CONTENT)
}

async fn publish(
    context: &Context,
    step: &NotificationStep,
    delay: Option<Delay>,
) -> Result<(), HttpError> {
    publish_step(&*context.bus, step, delay)
        .await
        .map_err(|error| HttpError::unavailable(format!("{error}; try again")))
}

fn check_report(report: &FollowReport) -> Result<(), HttpError> {
    let FollowReport {
        repository,
        branch,
        path,
        source,
        apps,
        commit,
        changed_by,
        author,
        problem,
        refused: _,
        every_seconds,
    } = report;
    if *every_seconds > MAX_FOLLOW_PAUSE_SECONDS {
        return Err(HttpError::bad_request(
            "invalid-json",
            format!("`every_seconds` is at most {MAX_FOLLOW_PAUSE_SECONDS}"),
        ));
    }

    let is_short = [repository, branch, path, apps, source, author, problem]
        .iter()
        .all(|text| text.len() <= MAX_PROVENANCE_BYTES);
    if is_short
        && [commit, changed_by]
            .iter()
            .all(|id| id.is_empty() || is_commit_id(id))
    {
        return Ok(());
    }
    let detail = format!(
        "expected texts of at most {MAX_PROVENANCE_BYTES} bytes, and the full id of a commit"
    );
    Err(HttpError::bad_request("invalid-json", detail))
}

fn describe_refusal(last: &Command, status: &FollowStatus) -> Event {
    let FollowReport {
        author, problem, ..
    } = &status.report;
    let commit = status.report.blame_commit();
    let data = EventData {
        name: last.name.to_string(),
        task: Some(last.task),
        provenance: Provenance {
            commit: commit.to_owned(),
            author: author.clone(),
            ..Provenance::default()
        },
        problem: Some(problem.clone()),
        ..EventData::default()
    };

    Event::new(
        EventType::CommitRefused,
        last.tenant.clone(),
        &format!("{}/{commit}", last.task),
        status.checked,
        data,
    )
}
