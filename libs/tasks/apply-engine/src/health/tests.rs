mod real_pods;

use jiff::Timestamp;
use serde_json::{Value, json};
use task_model::{ObjectRef, annotations};

use super::{Phase, assess};

fn merged(kind: &str, more: &Value) -> Value {
    let mut object = json!({"kind": kind, "metadata": {"name": "web", "namespace": "a", "uid": "u", "generation": 2}});
    for (key, value) in more.as_object().expect("a map") {
        object[key] = value.clone();
    }
    object
}

fn rollout(replicas: u32, updated: u32, ready: u32) -> Value {
    json!({"spec": {"replicas": 3}, "status": {"observedGeneration": 2, "replicas": replicas,
        "updatedReplicas": updated, "readyReplicas": ready, "availableReplicas": ready,
        "conditions": [{"type": "Available", "status": "True"}]}})
}

#[test]
fn each_kind_has_its_own_health_rule() {
    let condition = |kind: &str, reason: &str| json!({"status": {"active": 0, "conditions": [{"type": kind, "status": "True", "reason": reason, "message": "m"}]}});
    let cases = [
        ("ConfigMap", json!({}), Phase::Current, "applied"),
        (
            "HorizontalPodAutoscaler",
            json!({"status": {}}),
            Phase::Current,
            "applied",
        ),
        ("Deployment", rollout(3, 3, 3), Phase::Current, "ready 3/3"),
        (
            "Deployment",
            rollout(3, 3, 2),
            Phase::InProgress,
            "ready 2/3",
        ),
        (
            "Deployment",
            rollout(4, 3, 3),
            Phase::InProgress,
            "ready 3/3, 1 old to remove",
        ),
        (
            "Deployment",
            json!({"spec": {"replicas": 3}, "status": {"observedGeneration": 1}}),
            Phase::InProgress,
            "ready 0/3",
        ),
        ("StatefulSet", rollout(3, 3, 3), Phase::Current, "ready 3/3"),
        (
            "StatefulSet",
            rollout(3, 3, 1),
            Phase::InProgress,
            "ready 1/3",
        ),
        ("Job", condition("Complete", ""), Phase::Current, "complete"),
        (
            "Job",
            condition("Failed", "BackoffLimitExceeded"),
            Phase::Failed,
            "failed: m",
        ),
        (
            "Job",
            json!({"status": {"active": 2, "ready": 2}}),
            Phase::Unbounded,
            "2 running",
        ),
        ("Job", json!({"status": {}}), Phase::InProgress, "starting"),
        (
            "Job",
            json!({"spec": {"suspend": true}, "status": {}}),
            Phase::Unbounded,
            "suspended",
        ),
        (
            "PersistentVolumeClaim",
            json!({"status": {"phase": "Pending"}}),
            Phase::Current,
            "applied; will be bound when a pod uses it",
        ),
        (
            "PersistentVolumeClaim",
            json!({"status": {"phase": "Lost"}}),
            Phase::Failed,
            "its volume no longer exists",
        ),
        (
            "Pod",
            json!({"status": {"phase": "Succeeded"}}),
            Phase::Current,
            "complete",
        ),
        (
            "Pod",
            json!({"metadata": {"annotations": {"marea.dev/wait": "complete"}}, "spec": {"restartPolicy": "Never"},
                "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}),
            Phase::Unbounded,
            "running",
        ),
        (
            "Pod",
            json!({"status": {"phase": "Pending"}}),
            Phase::InProgress,
            "pending",
        ),
    ];
    for (kind, more, phase, message) in cases {
        let assessment = assess(&merged(kind, &more), &[]);
        assert_eq!(
            (assessment.phase, assessment.message.as_str()),
            (phase, message),
            "{kind} {more}"
        );
    }
}

#[test]
fn pods_that_keep_an_earlier_template_on_purpose_only_have_to_be_ready() {
    let on_delete = json!({"type": "OnDelete"});
    let partition = json!({"type": "RollingUpdate", "rollingUpdate": {"partition": 2}});
    let by_hand = "ready 2/3, 2 old, which stay until you delete them (`OnDelete`)";
    for (strategy, updated, ready, phase, message) in [
        (&on_delete, 0, 3, Phase::Current, "ready 3/3"),
        (&on_delete, 3, 0, Phase::InProgress, "ready 0/3"),
        (&on_delete, 1, 2, Phase::InProgress, by_hand),
        (&partition, 1, 3, Phase::Current, "ready 3/3"),
        (
            &partition,
            0,
            3,
            Phase::InProgress,
            "ready 3/3, update in progress",
        ),
    ] {
        let mut set = merged("StatefulSet", &rollout(3, updated, ready));
        set["spec"]["updateStrategy"] = strategy.clone();
        let assessment = assess(&set, &[]);
        assert_eq!(
            (assessment.phase, assessment.message.as_str()),
            (phase, message),
            "{strategy} {updated}"
        );
    }
}

#[test]
fn a_started_job_is_healthy_if_its_annotation_says_so() {
    let mut job = merged("Job", &json!({"status": {"active": 1}}));
    job["metadata"]["annotations"] = json!({annotations::WAIT: "started"});
    assert_eq!(assess(&job, &[]).phase, Phase::Current);
}

#[test]
fn no_progress_within_a_deployments_own_deadline_is_a_failure() {
    let conditions =
        json!([{"type": "Progressing", "status": "False", "reason": "ProgressDeadlineExceeded"}]);
    let live = merged(
        "Deployment",
        &json!({"status": {"observedGeneration": 2, "conditions": conditions}}),
    );
    let assessment = assess(&live, &[]);
    assert_eq!(
        (assessment.phase, assessment.reason.as_str()),
        (Phase::Failed, "ProgressDeadlineExceeded")
    );
}

#[test]
fn a_deadline_counts_only_if_it_began_after_the_command() {
    let late = json!({"type": "Progressing", "status": "False", "reason": "ProgressDeadlineExceeded",
        "lastUpdateTime": "2026-03-01T12:10:00Z"});
    let live = merged(
        "Deployment",
        &json!({"spec": {"progressDeadlineSeconds": 600}, "status": {"observedGeneration": 2, "conditions": [late]}}),
    );

    for (command, phase) in [
        ("2026-03-01T12:00:00.900Z", Phase::Failed),
        ("2026-03-01T12:09:59Z", Phase::InProgress),
        ("2026-03-01T13:00:00Z", Phase::InProgress),
    ] {
        let seen = super::forget_earlier_deadline(&live, command.parse().unwrap());
        assert_eq!(assess(&seen, &[]).phase, phase, "{command}");
    }
}

#[test]
fn a_missed_deadline_keeps_the_reason_for_which_pods_do_not_run() {
    let late =
        json!({"type": "Progressing", "status": "False", "reason": "ProgressDeadlineExceeded"});
    let deployment = |conditions: Value| {
        merged(
            "Deployment",
            &json!({"status": {"observedGeneration": 2, "conditions": conditions}}),
        )
    };
    let pod = pod("web-5d4f", &waiting("ImagePullBackOff", "not found"));
    let assessment = assess(&deployment(json!([late])), &[pod]);
    assert_eq!(
        (assessment.phase, assessment.reason.as_str()),
        (Phase::Failed, "ImagePullBackOff")
    );
    let message =
        "ready 0/1: no progress within `progressDeadlineSeconds`: container `main`: not found";
    assert_eq!(assessment.message, message);
    let quota = json!({"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate", "message": "quota"});
    let assessment = assess(&deployment(json!([late, quota])), &[]);
    assert_eq!(
        (assessment.phase, assessment.reason.as_str()),
        (Phase::Failed, "FailedCreate")
    );
    assert!(
        assessment
            .message
            .ends_with("`progressDeadlineSeconds`: quota"),
        "{}",
        assessment.message
    );
}

fn pod(owner: &str, status: &Value) -> Value {
    let owner = json!([{"kind": "ReplicaSet", "name": owner, "uid": "r", "controller": true}]);
    json!({"kind": "Pod", "metadata": {"name": "p", "namespace": "a", "ownerReferences": owner}, "status": status})
}

fn waiting(reason: &str, message: &str) -> Value {
    json!({"containerStatuses": [{"name": "main", "restartCount": 3,
        "lastState": {"terminated": {"reason": "OOMKilled", "exitCode": 137}},
        "state": {"waiting": {"reason": reason, "message": message}}}]})
}

#[test]
fn pods_explain_why_a_workload_is_not_ready() {
    let live = merged("Deployment", &rollout(3, 3, 2));
    let unschedulable = json!({"conditions": [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "0/3 nodes"}]});
    let root = "container has runAsNonRoot and image will run as root";
    let cases = [
        (unschedulable, "Unschedulable", Phase::InProgress),
        (
            waiting("ImagePullBackOff", "not found"),
            "ImagePullBackOff",
            Phase::InProgress,
        ),
        (
            waiting("CrashLoopBackOff", ""),
            "OOMKilled",
            Phase::InProgress,
        ),
        (
            waiting("CreateContainerConfigError", "secret \"x\" not found"),
            "CreateContainerConfigError",
            Phase::InProgress,
        ),
        (
            waiting("CreateContainerConfigError", root),
            "CreateContainerConfigError",
            Phase::Failed,
        ),
        (
            waiting("InvalidImageName", ""),
            "InvalidImageName",
            Phase::Failed,
        ),
    ];
    for (status, reason, phase) in cases {
        let assessment = assess(
            &live,
            &[
                pod("web-5d4f", &status),
                pod("other-5d4f", &waiting("InvalidImageName", "")),
            ],
        );
        assert_eq!(
            (assessment.reason.as_str(), assessment.phase),
            (reason, phase),
            "{status}"
        );
        assert!(
            assessment.message.starts_with("ready 2/3: "),
            "{}",
            assessment.message
        );
    }
    let hint = assess(
        &live,
        &[pod(
            "web-5d4f",
            &waiting("CreateContainerConfigError", root),
        )],
    )
    .message;
    assert!(hint.contains("set `runAsUser`"), "{hint}");
}

#[test]
fn an_unhealthy_object_is_so_since_the_last_change_of_its_spec_or_pods() {
    let (created, updated, stuck) = (
        "2026-01-01T00:00:00Z",
        "2026-04-01T00:00:00Z",
        "2026-04-01T00:00:05Z",
    );
    let mut pod = pod("web-5d4f", &waiting("ImagePullBackOff", "not found"));
    pod["status"]["conditions"] =
        json!([{"type": "Ready", "status": "False", "lastTransitionTime": stuck}]);
    for (kind, ready, pods, since) in [
        ("Deployment", 3, vec![], created),
        ("Deployment", 2, vec![], updated),
        ("Deployment", 2, vec![pod], stuck),
        ("StatefulSet", 2, vec![], updated),
    ] {
        let mut live = merged(kind, &rollout(3, 3, ready));
        live["metadata"]["creationTimestamp"] = created.into();
        live["metadata"]["managedFields"] = json!([{"time": updated, "fieldsV1": {"f:spec": {}}}]);
        match kind {
            "Deployment" => live["status"]["conditions"][0]["lastTransitionTime"] = created.into(),
            _ => live["status"]["conditions"] = json!([]),
        }
        let status = assess(&live, &pods).to_status(&ObjectRef::default(), Some(&live));
        assert_eq!(
            status.since,
            since.parse::<Timestamp>().ok(),
            "{kind} {ready}"
        );
    }
}

#[test]
fn a_permanent_problem_of_an_earlier_template_does_not_fail_the_corrected_one() {
    let template = |user: Value| {
        let container = json!({"name": "main", "image": "example/main:1", "securityContext": {"runAsUser": user}});
        json!({"securityContext": {"runAsNonRoot": true}, "containers": [container]})
    };
    let root = "container has runAsNonRoot and image will run as root";
    let mut pod = pod("web-5d4f", &waiting("CreateContainerConfigError", root));
    pod["spec"] = template(json!(null));
    // Added by an admission webhook.
    pod["spec"]["securityContext"]["seccompProfile"] = json!({"type": "RuntimeDefault"});
    let mut live = merged("Deployment", &rollout(2, 1, 0));
    for (user, phase) in [
        (json!(null), Phase::Failed),
        (json!(1000), Phase::InProgress),
    ] {
        live["spec"]["template"]["spec"] = template(user);
        assert_eq!(
            assess(&live, std::slice::from_ref(&pod)).phase,
            phase,
            "{live}"
        );
    }
}
