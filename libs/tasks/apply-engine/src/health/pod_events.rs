//! Finds the problems that Kubernetes reports only in the events of a pod: failing probes and missing volumes. Pure.

use jiff::{SignedDuration, Timestamp};
use serde_json::Value;
use task_model::{
    object::STARTING,
    pod_failure::{OUT_OF_MEMORY, PROBE_FAILED},
};

use super::{
    containers::{Container, list_containers},
    pod_data::PodData,
    pod_problem::{PodProblem, Severity},
    pods::find_pod_problem,
    status::{has_ended, last_change},
};
use crate::{
    problems::shorten,
    view::{condition, int, is_terminating, is_true, text, time},
};

/// Time for which a failing readiness or startup probe counts as a part of the start.
const START_TIME: SignedDuration = SignedDuration::from_mins(1);
/// Time between two reads of the events of a pod that has just changed. No watch reports events.
const POLL_INTERVAL: SignedDuration = SignedDuration::from_secs(2);
/// Reasons of events that keep a pod from starting any container.
const PREPARATION_FAILURES: [&str; 3] = [
    "FailedMount",
    "FailedAttachVolume",
    "FailedCreatePodSandBox",
];

/// Probe of a container.
#[derive(Clone, Copy)]
struct Probe {
    /// Its field in the container.
    field: &'static str,
    /// Its name in events.
    name: &'static str,
}

const LIVENESS: Probe = Probe {
    field: "livenessProbe",
    name: "Liveness probe",
};
const READINESS: Probe = Probe {
    field: "readinessProbe",
    name: "Readiness probe",
};
const STARTUP: Probe = Probe {
    field: "startupProbe",
    name: "Startup probe",
};

/// Time after its start in which the liveness probe of a running container is looked at.
const LIVENESS_TIME: SignedDuration = SignedDuration::from_hours(1);
/// Time that a busy kubelet needs to report a failed probe.
const EVENT_REPORT_SECONDS: i64 = 3;
/// Time that a busy kubelet needs to report a kill. It writes the status only after it has started the next container.
const KILL_REPORT_SECONDS: i64 = 20;

/// Returns true if events may say more about a pod than its status.
pub(crate) fn needs_events(pod: &Value) -> bool {
    awaits_events(pod) || list_containers(pod).any(may_be_killed_by_probe)
}

fn may_be_killed_by_probe(container: Container<'_>) -> bool {
    if !container.has_probe(LIVENESS.field) && !container.has_probe(STARTUP.field) {
        return false;
    }

    let is_new = container
        .started()
        .is_some_and(|at| Timestamp::now().duration_since(at) < LIVENESS_TIME);
    container.last_failure().is_some() || is_new
}

/// Returns true if a pod waits for its node or for a probe.
fn awaits_events(pod: &Value) -> bool {
    !is_terminating(pod)
        && !has_ended(pod)
        && (is_unprepared(pod) || list_containers(pod).any(awaits_probe))
}

/// Returns the time at which the events of a pod should be read again, if they may change the health by then.
pub(super) fn find_next_read(pod: &Value, now: Timestamp) -> Option<Timestamp> {
    let changed = list_containers(pod)
        .filter_map(Container::started)
        .max()
        .max(last_change(pod))?;
    (awaits_events(pod) && now.duration_since(changed) <= START_TIME + POLL_INTERVAL)
        .then(|| now + POLL_INTERVAL)
}

fn is_unprepared(pod: &Value) -> bool {
    list_containers(pod).next().is_some()
        && !list_containers(pod).any(|c| {
            !matches!(
                text(c.status, "/state/waiting/reason"),
                "ContainerCreating" | "PodInitializing"
            )
        })
        && !is_true(condition(pod, "PodReadyToStartContainers"))
}

fn awaits_probe(container: Container<'_>) -> bool {
    let has_probe = container.has_probe(READINESS.field) || container.has_probe(STARTUP.field);
    has_probe && container.started().is_some() && !container.is_ready()
}

/// Returns the worst problem of a pod, from its status and its events.
pub(crate) fn find_problem(pod: &Value, data: &PodData<'_>) -> Option<PodProblem> {
    let reported = find_pod_problem(pod).map(|problem| add_fatal_probe(problem, pod, data));
    if !awaits_events(pod) {
        return reported;
    }
    let probes = list_containers(pod)
        .filter(|c| awaits_probe(*c))
        .filter_map(|c| find_failing_probe(c, data));
    probes
        .chain(find_failed_preparation(pod, data))
        .chain(reported)
        .max_by_key(|problem| problem.severity)
}

/// Adds the probe for which the kubelet has killed a container to the problem that the container has ended.
pub(super) fn add_fatal_probe(problem: PodProblem, pod: &Value, data: &PodData<'_>) -> PodProblem {
    match describe_fatal_probe(&problem, pod, data) {
        Some(why) => PodProblem {
            reason: PROBE_FAILED.to_owned(),
            message: format!("{}; {why}", problem.message),
            ..problem
        },
        None => problem,
    }
}

fn describe_fatal_probe(problem: &PodProblem, pod: &Value, data: &PodData<'_>) -> Option<String> {
    let container = list_containers(pod)
        .find(|c| problem.ended.as_ref().is_some_and(|e| e.name == c.name()))?;
    let end = container.last_failure()?;
    if problem.reason == OUT_OF_MEMORY {
        return None;
    }

    // After a few restarts, the kubelet drops most events. So an earlier one counts for a container that was stopped.
    let was_stopped = matches!(int(end, "/exitCode"), 0 | 137 | 143);
    let failures = [LIVENESS, STARTUP]
        .into_iter()
        .filter_map(|p| Some((p, find_failure(container, p, data)?)));
    let (probe, event) = failures.max_by_key(|(_, event)| event_time(event))?;

    let is_cause = if probe.field == STARTUP.field {
        // It also fails during a normal start.
        was_stopped
            && int(event, "/count") >= int(&container.spec[probe.field], "/failureThreshold")
    } else {
        was_stopped || event_time(event) >= time(end, "/startedAt")
    };
    is_cause.then(|| describe_probe(container, probe, event))
}

/// Returns the failure of the liveness probe in the current run, and the time by which the kubelet has reported the next
/// failure or the end of the container, if there is one.
pub(super) fn find_failing_liveness(
    container: Container<'_>,
    data: &PodData<'_>,
) -> Option<(PodProblem, Timestamp)> {
    let event = find_failure(container, LIVENESS, data)?;
    let failed = event_time(event).filter(|failed| Some(*failed) >= container.started())?;

    let probe = &container.spec[LIVENESS.field];
    let may_be_killed = int(event, "/count") >= int(probe, "/failureThreshold");
    let (grace, report) = if may_be_killed {
        (
            int(container.pod, "/spec/terminationGracePeriodSeconds"),
            KILL_REPORT_SECONDS,
        )
    } else {
        (0, EVENT_REPORT_SECONDS)
    };
    let seconds = [
        int(probe, "/periodSeconds"),
        int(probe, "/timeoutSeconds"),
        grace,
        report,
    ];
    let pause = SignedDuration::from_secs(seconds.into_iter().fold(0, i64::saturating_add));

    let problem = container.create_problem(
        Severity::ProbeFails,
        PROBE_FAILED,
        &describe_probe(container, LIVENESS, event),
    );
    Some((problem, failed.checked_add(pause).ok()?))
}

fn find_failing_probe(container: Container<'_>, data: &PodData<'_>) -> Option<PodProblem> {
    let is_before_startup =
        container.has_probe(STARTUP.field) && container.status["started"] != true;
    let probe = if is_before_startup {
        STARTUP
    } else {
        READINESS
    };
    let message = describe_probe(container, probe, find_failure(container, probe, data)?);
    // A startup probe has its own limit, at which the container is killed.
    if is_before_startup || data.now.duration_since(container.started()?) < START_TIME {
        Some(container.create_problem(Severity::Starting, STARTING, &message))
    } else {
        Some(container.create_problem(Severity::ProbeFails, PROBE_FAILED, &message))
    }
}

/// Returns the newest event about a failure of a probe.
fn find_failure<'e>(
    container: Container<'_>,
    probe: Probe,
    data: &PodData<'e>,
) -> Option<&'e Value> {
    let field = format!("{{{}}}", container.name());
    let failures = list_events(container.pod, data).filter(|event| {
        event["reason"] == "Unhealthy"
            && text(event, "/involvedObject/fieldPath").ends_with(&field)
            && text(event, "/message").contains(probe.name)
    });
    failures.max_by_key(|event| event_time(event))
}

/// Describes a probe and how it fails. Does not quote the event, which can contain the output of a command.
fn describe_probe(container: Container<'_>, probe: Probe, event: &Value) -> String {
    let spec = &container.spec[probe.field];
    let message = text(event, "/message");
    let port = ["httpGet", "tcpSocket", "grpc"]
        .iter()
        .map(|way| &spec[way]["port"])
        .find(|port| !port.is_null());
    let target = match (
        port.map(|port| port.to_string().replace('"', "`")),
        text(spec, "/httpGet/path"),
    ) {
        (None, _) => format!("`{}`", shorten(text(spec, "/exec/command/0"))),
        (Some(port), "") => format!("on port {port}"),
        (Some(port), path) => format!("`{}` on port {port}", shorten(path)),
    };

    let status = message
        .split_once("statuscode: ")
        .and_then(|(_, rest)| rest.get(..3)?.parse::<u16>().ok());
    let has = |texts: &[&str]| texts.iter().any(|text| message.contains(text));
    let how = match status {
        Some(status) if port.is_some() => format!("gets HTTP status {status}"),
        _ if port.is_some() && has(&["connection refused"]) => "is refused".to_owned(),
        _ if has(&["deadline exceeded", "i/o timeout", "timed out after"]) => {
            "times out".to_owned()
        }
        _ => "fails".to_owned(),
    };

    format!("the {} {target} {how}", probe.name.to_lowercase())
}

fn find_failed_preparation(pod: &Value, data: &PodData<'_>) -> Option<PodProblem> {
    if !is_unprepared(pod) {
        return None;
    }

    let failures = list_events(pod, data)
        .filter(|event| PREPARATION_FAILURES.contains(&text(event, "/reason")));
    let described = failures.filter_map(|event| {
        let message = text(event, "/message");
        let missing = describe_missing_object(message);
        // A single failure is common on a busy node.
        let is_lasting = missing.is_some()
            || message.contains("references non-existent")
            || int(event, "/count") > 1;
        let rank = (missing.is_some(), event_time(event));
        let message = format!(
            "a pod cannot start: {}",
            missing.unwrap_or_else(|| shorten(message))
        );
        is_lasting.then(|| {
            (
                rank,
                PodProblem::new(Severity::Unprepared, text(event, "/reason"), message),
            )
        })
    });
    described
        .max_by_key(|(rank, _)| *rank)
        .map(|(_, problem)| problem)
}

/// Rewrites a message that says `configmap "name" not found`.
fn describe_missing_object(message: &str) -> Option<String> {
    let (before, name) = message.rsplit_once("\" not found")?.0.rsplit_once(" \"")?;
    let kind = ["ConfigMap", "Secret"]
        .into_iter()
        .find(|kind| before.ends_with(&kind.to_lowercase()))?;
    Some(format!("the {kind} `{}` does not exist", shorten(name)))
}

fn list_events<'e>(pod: &Value, data: &PodData<'e>) -> impl Iterator<Item = &'e Value> {
    data.events
        .iter()
        .filter(|event| event["involvedObject"]["uid"] == pod["metadata"]["uid"])
}

fn event_time(event: &Value) -> Option<Timestamp> {
    time(event, "/lastTimestamp")
}
