//! Pods as a kubelet reports them, at moments that a test on a node cannot choose.

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use super::{merged, pod, rollout};
use crate::health::{Assessment, Phase, PodData, StableTime, assess_with};

const FIVE_SECONDS: SignedDuration = SignedDuration::from_secs(5);

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(1_800_000_000 + second).expect("in range")
}

/// Returns a pod whose container has been running and ready since second 0.
fn running_pod() -> Value {
    let status = json!({"name": "main", "ready": true, "state": {"running": {"startedAt": at(0)}}});
    let mut pod = pod(
        "web-5d4f",
        &json!({"phase": "Running", "containerStatuses": [status]}),
    );
    pod["spec"] = json!({"restartPolicy": "Always", "terminationGracePeriodSeconds": 30, "containers": [{"name": "main"}]});
    pod
}

fn assess_at(second: i64, live: &Value, pods: &[Value], events: &[Value]) -> Assessment {
    assess_with(
        live,
        &PodData {
            pods,
            events,
            stable_time: StableTime::WithoutProbe(FIVE_SECONDS),
            now: at(second),
        },
    )
}

/// Returns the first second at which a ready Deployment with this pod is healthy.
fn find_healthy_second(pod: &Value, events: &[Value]) -> Option<i64> {
    let (live, pods) = (merged("Deployment", &rollout(3, 3, 3)), [pod.clone()]);
    (0..200).find(|second| assess_at(*second, &live, &pods, events).phase == Phase::Current)
}

fn probe_event(message: &str, count: u32, second: i64) -> Value {
    json!({"reason": "Unhealthy", "message": message, "count": count, "lastTimestamp": at(second),
        "involvedObject": {"fieldPath": "spec.containers{main}"}})
}

#[test]
fn only_containers_without_a_readiness_probe_have_to_stay_up_by_default() {
    let mut pod = running_pod();
    assert_eq!(find_healthy_second(&pod, &[]), Some(6));
    pod["spec"]["containers"][0]["readinessProbe"] = json!({});
    assert_eq!(find_healthy_second(&pod, &[]), Some(0));
    let data = PodData {
        pods: &[pod],
        events: &[],
        stable_time: StableTime::All(FIVE_SECONDS),
        now: at(1),
    };
    let waiting = assess_with(&merged("Deployment", &rollout(3, 3, 3)), &data);
    assert_eq!(
        (waiting.phase, waiting.check_at),
        (Phase::InProgress, Some(at(6)))
    );
}

#[test]
fn the_time_counts_from_a_late_report_of_the_start() {
    let mut pod = running_pod();
    pod["metadata"]["managedFields"] = json!([{"subresource": "status", "time": at(9)}]);
    assert_eq!(find_healthy_second(&pod, &[]), Some(15));
}

#[test]
fn a_restarted_container_has_to_outlast_a_short_earlier_run() {
    for (started, healthy) in [(-30, 26), (-9_000, 6)] {
        let mut pod = running_pod();
        let end = json!({"exitCode": 3, "startedAt": at(started), "finishedAt": at(-10), "message": "password=1"});
        pod["status"]["containerStatuses"][0]["lastState"] = json!({"terminated": end});
        assert_eq!(find_healthy_second(&pod, &[]), Some(healthy));
        let message = assess_at(1, &merged("Deployment", &rollout(3, 3, 3)), &[pod], &[]).message;
        assert_eq!(message, "ready 3/3: container `main`: exited with code 3");
    }
}

#[test]
fn a_failing_liveness_probe_delays_the_health_until_the_kubelet_has_decided() {
    let mut pod = running_pod();
    pod["spec"]["containers"][0]["livenessProbe"] = json!({"tcpSocket": {"port": 81}, "periodSeconds": 10, "timeoutSeconds": 1, "failureThreshold": 3});
    assert_eq!(
        find_healthy_second(&pod, &[probe_event("Liveness probe failed: x", 1, 2)]),
        Some(17)
    );
    assert_eq!(
        find_healthy_second(&pod, &[probe_event("Liveness probe failed: x", 3, 2)]),
        Some(64)
    );
    // Short times leave the kubelet as long to report the kill.
    pod["spec"]["terminationGracePeriodSeconds"] = 1.into();
    pod["spec"]["containers"][0]["livenessProbe"]["periodSeconds"] = 1.into();
    assert_eq!(
        find_healthy_second(&pod, &[probe_event("Liveness probe failed: x", 3, 3)]),
        Some(27)
    );
}

#[test]
fn a_probe_is_described_without_its_output() {
    let http = json!({"httpGet": {"path": "/up", "port": "web"}});
    let cases = [
        (
            &http,
            "HTTP probe failed with statuscode: 503",
            "`/up` on port `web` gets HTTP status 503",
        ),
        (
            &http,
            "context deadline exceeded",
            "`/up` on port `web` times out",
        ),
        (
            &json!({"exec": {"command": ["check", "-v"]}}),
            "password=1: connection refused",
            "`check` fails",
        ),
    ];
    for (probe, output, expected) in cases {
        let mut pod = running_pod();
        pod["spec"]["containers"][0]["readinessProbe"] = probe.clone();
        pod["status"]["containerStatuses"][0]["ready"] = false.into();
        let (live, pods) = (merged("Deployment", &rollout(3, 3, 2)), [pod]);
        let events = [probe_event(
            &format!("Readiness probe failed: {output}"),
            1,
            1,
        )];
        let [early, late] = [2, 61].map(|second| assess_at(second, &live, &pods, &events));
        assert_eq!(
            early.message,
            format!("ready 2/3: container `main`: the readiness probe {expected}")
        );
        assert_eq!([early.reason, late.reason], ["Starting", "ProbeFailed"]);
    }
}

#[test]
fn a_failed_attempt_gives_a_running_job_no_deadline() {
    let status =
        json!({"name": "main", "state": {"terminated": {"exitCode": 2, "reason": "Error"}}});
    let mut failed = pod(
        "web",
        &json!({"phase": "Failed", "containerStatuses": [status]}),
    );
    failed["metadata"]["ownerReferences"][0]["uid"] = "u".into();
    let found = assess_at(
        0,
        &merged("Job", &json!({"status": {"active": 1, "failed": 1}})),
        &[failed],
        &[],
    );
    assert_eq!(
        (found.phase, found.reason.as_str()),
        (Phase::Unbounded, "Running")
    );
    assert_eq!(
        found.message,
        "1 running: container `main`: exited with code 2"
    );
}

#[test]
fn a_missing_program_fails_at_once_unless_a_volume_may_supply_it() {
    let message = r#"unable to start container process: exec: "/tools/run": stat /tools/run: no such file or directory"#;
    for (folder, phase) in [("/data", Phase::Failed), ("/tools", Phase::InProgress)] {
        let mut pod = running_pod();
        pod["spec"]["containers"][0]["volumeMounts"] = json!([{"mountPath": folder}]);
        let state = json!({"waiting": {"reason": "RunContainerError", "message": message}});
        pod["status"]["containerStatuses"][0] = json!({"name": "main", "state": state});
        assert_eq!(
            assess_at(0, &merged("Deployment", &rollout(3, 3, 2)), &[pod], &[]).phase,
            phase,
            "{folder}"
        );
    }
}

#[test]
fn messages_quote_neither_the_values_of_variables_nor_the_output_of_hooks() {
    let missing = r#"exec: "psql secret": executable file not found in $PATH"#;
    for (reason, message) in [
        ("RunContainerError", missing),
        ("RunContainerError", "secret"),
        ("PostStartHookError", "secret"),
    ] {
        let mut pod = running_pod();
        pod["spec"]["containers"][0]["command"] = json!(["psql $(URL)"]);
        pod["status"]["containerStatuses"][0]["state"] =
            json!({"waiting": {"reason": reason, "message": message}});
        let found = assess_at(0, &merged("Deployment", &rollout(3, 3, 2)), &[pod], &[]);
        assert!(
            found.reason == reason && !found.message.contains("secret"),
            "{found:?}"
        );
    }
}

#[test]
fn the_crash_of_an_earlier_template_is_not_remembered() {
    let [mut old, mut new] = [running_pod(), running_pod()];
    old["status"]["containerStatuses"][0] =
        json!({"name": "main", "state": {"terminated": {"exitCode": 1}}});
    new["metadata"]["creationTimestamp"] = json!(at(0));
    for (hash, is_remembered) in [("", true), ("other", false)] {
        new["metadata"]["labels"] = json!({"pod-template-hash": hash});
        let found = assess_at(
            0,
            &merged("Deployment", &rollout(2, 1, 0)),
            &[old.clone(), new.clone()],
            &[],
        );
        assert_eq!(
            found.cause.is_some_and(|cause| cause.is_crash()),
            is_remembered,
            "{hash}"
        );
    }
}
