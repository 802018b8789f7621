//! Decides whether the pods of a ready workload have stayed up for long enough. Without a readiness probe, the kubelet
//! calls a container ready from its start, even if its program exits at once. Pure.
//!
//! After a crash within a minute of the start, the next run has to last as long, plus the required time. A failing
//! liveness probe delays the verdict by at most a minute. After `DONE` and during an automatic revert, only containers
//! without a readiness probe have to stay up, and for no longer than the setting `stable_seconds`.

use jiff::{SignedDuration, Timestamp};
use serde_json::Value;
use task_model::object::STARTING;

use super::{
    assessment::{Assessment, Phase},
    containers::{Container, list_containers},
    pod_data::PodData,
    pod_events,
    pod_problem::PodProblem,
    pods, rules,
    status::{has_ended, last_change},
};
use crate::view::{is_terminating, label, list, time};

/// Longest run of a crashed container that its next run has to outlast.
const MAX_EARLIER_RUN: SignedDuration = SignedDuration::from_mins(1);
/// Time without another eviction for a storage limit after which a workload is healthy again. The kubelet measures
/// volumes only every one to two minutes.
const EVICTION_TIME: SignedDuration = SignedDuration::from_mins(5);
/// Kubernetes rounds its times down to seconds.
const ROUNDING: SignedDuration = SignedDuration::from_secs(1);

/// Reason why a ready workload is not healthy before a time.
struct Doubt {
    until: Timestamp,
    problem: Option<PodProblem>,
    /// True if nothing is wrong with the current run.
    only_needs_time: bool,
}

/// Returns the health of a ready workload with these pods.
pub(super) fn require_stability(
    ready: Assessment,
    pods: &[&Value],
    data: &PodData<'_>,
) -> Assessment {
    let running: Vec<&Value> = pods
        .iter()
        .copied()
        .filter(|pod| !is_terminating(pod) && !has_ended(pod))
        .collect();
    let containers = running
        .iter()
        .flat_map(|pod| list_containers(pod))
        .filter(|c| data.stable_time.covers(*c));

    let evictions = pods.iter().filter_map(|pod| doubt_eviction(pod, &running));
    let doubts = containers
        .map(|container| doubt_container(container, data))
        .chain(evictions);
    let doubts: Vec<Doubt> = doubts.filter(|doubt| doubt.until > data.now).collect();
    let Some(until) = doubts.iter().map(|doubt| doubt.until).max() else {
        return ready;
    };

    let pods_changed = running.iter().filter_map(|pod| last_change(pod)).max();
    let is_settling = doubts.iter().all(|doubt| doubt.only_needs_time);
    let waiting = Assessment {
        phase: Phase::InProgress,
        is_settling,
        check_at: Some(until),
        pods_changed,
        ..ready
    };

    match doubts
        .into_iter()
        .filter_map(|doubt| doubt.problem)
        .max_by_key(|problem| problem.severity)
    {
        Some(problem) => PodProblem {
            permanent: false,
            ..problem
        }
        .add_to(waiting),
        None => {
            let seconds = data.stable_time.duration().as_secs();
            let message = format!(
                "{}, new containers must stay up for {seconds} s",
                waiting.message
            );
            Assessment {
                reason: STARTING.to_owned(),
                message,
                ..waiting
            }
        }
    }
}

fn doubt_container(container: Container<'_>, data: &PodData<'_>) -> Doubt {
    let needed = data.stable_time.duration() + ROUNDING;
    let crash = container
        .describe_failure()
        .map(|crash| pod_events::add_fatal_probe(crash, container.pod, data));
    // The status of the workload is older than that of its pod.
    let Some(started) = container.started() else {
        return Doubt {
            until: data.now + ROUNDING,
            problem: crash,
            only_needs_time: false,
        };
    };

    let earlier_run = container
        .last_run_time()
        .filter(|run| *run <= MAX_EARLIER_RUN)
        .unwrap_or_default();
    let outlasted = started.checked_add(earlier_run + needed).unwrap_or(started);
    // A busy kubelet reports a start late, and then the end late, too.
    let reported = last_status_write(container.pod)
        .max(last_change(container.pod))
        .unwrap_or(started);
    let until = outlasted.max(reported.checked_add(needed).unwrap_or(reported));

    match pod_events::find_failing_liveness(container, data) {
        // Long after the start, a single failure is no reason for doubt.
        Some((problem, answered))
            if answered > data.now - ROUNDING && data.now < until + MAX_EARLIER_RUN =>
        {
            Doubt {
                until: until.max(answered.min(until + MAX_EARLIER_RUN) + ROUNDING),
                problem: crash.or(Some(problem)),
                only_needs_time: false,
            }
        }
        // An old crash says nothing about a pod whose status was only written again.
        _ => Doubt {
            until,
            problem: if reported <= outlasted { crash } else { None },
            only_needs_time: true,
        },
    }
}

/// Returns the time at which the API server last stored a new status of a pod.
fn last_status_write(pod: &Value) -> Option<Timestamp> {
    let writes = list(pod, "/metadata/managedFields")
        .iter()
        .filter(|entry| entry["subresource"] == "status");
    writes.filter_map(|entry| time(entry, "/time")).max()
}

/// Returns the doubt that follows from an evicted pod, if one of the `running` pods has the same template.
fn doubt_eviction(pod: &Value, running: &[&Value]) -> Option<Doubt> {
    let evicted = pods::find_eviction_for_limit(pod)?;
    let has_successor = running
        .iter()
        .any(|other| label(other, rules::TEMPLATE_LABEL) == label(pod, rules::TEMPLATE_LABEL));
    if !has_successor {
        return None;
    }

    let until = evicted.checked_add(EVICTION_TIME).ok()?;
    Some(Doubt {
        until,
        problem: pods::describe_removal(pod),
        only_needs_time: false,
    })
}
