//! Shows CronJobs whose runs fail or cannot start. That changes no verdict, because runs do not belong to a revision.

use jiff::SignedDuration;
use schema::kinds::Kind;
use serde_json::Value;
use task_model::{Health, PodFailure};

use crate::{
    Observation, StepError,
    api::{Accept, object_path},
    desired::ObjectPair,
    health::{self, Assessment, Phase},
    problems::shorten,
    task_api::TaskApi,
    view,
};

/// Reason shown for a CronJob whose last run has failed.
const RUN_FAILED: &str = "RunFailed";
/// Time between two checks of a run in progress. No watch reports a Job that lacks the task's label.
const RECHECK_TIME: SignedDuration = SignedDuration::from_secs(45);

/// Adds failing CronJobs to an observation. Sends no request if the last run of each one has succeeded.
pub(crate) async fn mark_failed_schedules(
    cluster: &TaskApi,
    pairs: &[ObjectPair],
    observation: &mut Observation,
) -> Result<(), StepError> {
    for (index, (desired, live)) in pairs
        .iter()
        .enumerate()
        .filter(|(_, (desired, _))| desired.kind.id == Kind::CronJob)
    {
        let is_applied = observation.objects[index].health == Health::Healthy;
        let Some(schedule) = live
            .as_ref()
            .filter(|live| is_applied && lacks_success(live))
        else {
            continue;
        };

        let namespace = &desired.object.namespace;
        let (runs, pods) = tokio::try_join!(
            list_runs(cluster, schedule, namespace),
            cluster.list_pods_with_version([namespace.clone()].into())
        )?;
        observation.resource_version = observation.resource_version.max(pods.version);

        if runs.iter().any(|run| view::job_result(run).is_none()) {
            observation.check_by(Some(cluster.now() + RECHECK_TIME));
        }
        if let Some((reason, message)) = find_failure(schedule, &runs, &pods.items) {
            let status = &mut observation.objects[index];
            status.health = Health::Degraded;
            status.reason = reason;
            status.message = shorten(&message);
        }
    }

    Ok(())
}

/// Returns true if a run of the current spec has started after the last success.
fn lacks_success(schedule: &Value) -> bool {
    let started = view::time(schedule, "/status/lastScheduleTime");
    started > view::time(schedule, "/status/lastSuccessfulTime")
        && started >= health::last_spec_change(schedule)
}

/// Returns the Jobs of the current spec, newest first.
async fn list_runs(
    cluster: &TaskApi,
    schedule: &Value,
    namespace: &str,
) -> Result<Vec<Value>, StepError> {
    let kind = Kind::Job.definition();
    let mut runs = cluster
        .list(kind, namespace.to_owned(), Accept::Object)
        .await?
        .items;

    // A Job inherits the labels of its pods only if its template has none. Its name ends with the minute of its start.
    let minute = view::time(schedule, "/status/lastScheduleTime")
        .unwrap_or_default()
        .as_second()
        / 60;
    let last = format!("{}-{minute}", view::text(schedule, "/metadata/name"));
    if runs.iter().all(|run| run["metadata"]["name"] != last) {
        runs.extend(
            cluster
                .get_object(&object_path(kind, namespace, &last), Accept::Object)
                .await?,
        );
    }

    let created = |run: &Value| view::time(run, "/metadata/creationTimestamp");
    runs.retain(|run| {
        view::controller(run).is_some_and(|owner| owner["uid"] == schedule["metadata"]["uid"])
            && created(run) >= health::last_spec_change(schedule)
    });
    runs.sort_by_key(|run| std::cmp::Reverse(created(run)));
    Ok(runs)
}

/// Returns the reason and the message of the newest run that has ended or cannot start, unless it has succeeded. Pure.
fn find_failure(schedule: &Value, runs: &[Value], pods: &[Value]) -> Option<(String, String)> {
    for run in runs {
        let Assessment {
            phase,
            reason,
            message,
            ..
        } = health::assess(run, pods);
        let name = view::text(run, "/metadata/name");
        let is_stuck = PodFailure::classify(&reason, "").is_some_and(PodFailure::is_failure);

        match (view::job_result(run), phase) {
            (Some(true), _) => return None,
            (Some(false), _) => {
                return Some((
                    RUN_FAILED.to_owned(),
                    format!("its run Job/{name} {message}"),
                ));
            }
            (None, Phase::InProgress | Phase::Failed) if is_stuck => {
                return Some((
                    reason,
                    format!("its run Job/{name} cannot start: {message}"),
                ));
            }
            (None, _) => {}
        }
    }

    // With a TTL, a Job may also succeed and be gone before its CronJob notices.
    let forgets_only_failures = schedule["spec"]["failedJobsHistoryLimit"] == 0
        && schedule["spec"]["jobTemplate"]["spec"]["ttlSecondsAfterFinished"].is_null();
    let is_over = runs.is_empty() && view::list(schedule, "/status/active").is_empty();
    (is_over && forgets_only_failures).then(|| {
        (
            RUN_FAILED.to_owned(),
            "its last run did not succeed".to_owned(),
        )
    })
}
