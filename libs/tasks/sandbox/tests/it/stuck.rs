//! Rollouts and pods that wait or get stuck, on a manual clock.

use std::time::Duration;

use serde_json::{Value, json};

use crate::life::{advance_seconds, condition, deployment, start_cluster};

/// Makes a template's pods crash as soon as they start.
fn crashing(mut body: Value) -> Value {
    body["spec"]["template"]["metadata"]["annotations"] =
        json!({"sandbox.marea.dev/outcome": "CrashLoopBackOff"});
    body
}

#[tokio::test]
async fn a_crashing_rollout_leaves_the_old_pods_running() {
    let (sandbox, caller) = start_cluster().await;
    caller
        .apply("one", "Deployment", "x", &deployment(2, "i:1"))
        .await;
    advance_seconds(&sandbox, 3).await;
    caller
        .apply("one", "Deployment", "x", &crashing(deployment(2, "i:2")))
        .await;
    for _ in 0..60 {
        sandbox.advance(Duration::from_millis(500)).await;
        let (_, found) = caller.get("Deployment", "x").await;
        // 25 % of 2 pods, rounded down, may be unavailable: none.
        assert_eq!(found["status"]["availableReplicas"], 2, "{found}");
    }
    let pods = caller.list("Pod", "").await;
    assert_eq!(
        pods.len(),
        3,
        "25 % of 2 pods, rounded up, may exist in addition"
    );
}

#[tokio::test]
async fn a_paused_deployment_reports_it_and_rolls_out_when_resumed() {
    let (sandbox, caller) = start_cluster().await;
    caller
        .apply("one", "Deployment", "x", &deployment(2, "i:1"))
        .await;
    advance_seconds(&sandbox, 3).await;
    let mut paused = deployment(3, "i:2");
    paused["spec"]["paused"] = json!(true);
    caller.apply("one", "Deployment", "x", &paused).await;
    advance_seconds(&sandbox, 700).await;
    let (_, found) = caller.get("Deployment", "x").await;
    let progressing = condition(&found, "Progressing");
    assert_eq!(
        (&progressing["status"], &progressing["reason"]),
        (&json!("Unknown"), &json!("DeploymentPaused"))
    );
    assert_eq!(
        found["status"]["readyReplicas"], 3,
        "a paused Deployment is still scaled: {found}"
    );
    let images = caller.list("Pod", "").await;
    assert!(
        images
            .iter()
            .all(|p| p["spec"]["containers"][0]["image"] == "i:1"),
        "{images:?}"
    );
    caller
        .apply("one", "Deployment", "x", &deployment(3, "i:2"))
        .await;
    advance_seconds(&sandbox, 10).await;
    let (_, found) = caller.get("Deployment", "x").await;
    assert_eq!(
        condition(&found, "Progressing")["reason"],
        "NewReplicaSetAvailable",
        "{found}"
    );
    let images = caller.list("Pod", "").await;
    assert!(
        images.len() == 3
            && images
                .iter()
                .all(|p| p["spec"]["containers"][0]["image"] == "i:2"),
        "{images:?}"
    );
}

#[tokio::test]
async fn a_stateful_set_is_stuck_until_its_broken_pod_is_deleted() {
    let (sandbox, caller) = start_cluster().await;
    caller
        .apply("one", "StatefulSet", "x", &deployment(2, "i:1"))
        .await;
    advance_seconds(&sandbox, 5).await;
    caller
        .apply("one", "StatefulSet", "x", &crashing(deployment(2, "i:2")))
        .await;
    advance_seconds(&sandbox, 30).await;
    caller
        .apply("one", "StatefulSet", "x", &deployment(2, "i:3"))
        .await;
    advance_seconds(&sandbox, 600).await;
    let image = |pod: &Value| pod["spec"]["containers"][0]["image"].clone();
    let stuck = caller.list("Pod", "").await;
    assert_eq!(
        stuck.iter().map(image).collect::<Vec<_>>(),
        ["i:1", "i:2"],
        "the corrected template is not used"
    );
    caller.delete("Pod", "x-1", &Value::Null).await;
    advance_seconds(&sandbox, 10).await;
    let rolled = caller.list("Pod", "").await;
    assert_eq!(rolled.iter().map(image).collect::<Vec<_>>(), ["i:3", "i:3"]);
}

#[tokio::test]
async fn a_deployment_reports_why_its_pods_cannot_be_created() {
    let (sandbox, caller) = start_cluster().await;
    let mut body = deployment(1, "i:1");
    body["spec"]["template"]["spec"]["serviceAccountName"] = json!("later");
    caller.apply("one", "Deployment", "x", &body).await;
    advance_seconds(&sandbox, 5).await;
    let (_, found) = caller.get("Deployment", "x").await;
    let failure = condition(&found, "ReplicaFailure");
    assert_eq!(
        (&failure["status"], &failure["reason"]),
        (&json!("True"), &json!("FailedCreate")),
        "{found}"
    );
    assert!(
        failure["message"]
            .as_str()
            .unwrap()
            .contains("serviceaccount \"later\" not found"),
        "{failure}"
    );
    caller
        .apply("one", "ServiceAccount", "later", &json!({}))
        .await;
    advance_seconds(&sandbox, 5).await;
    let (_, found) = caller.get("Deployment", "x").await;
    assert_eq!(
        (
            condition(&found, "ReplicaFailure"),
            &found["status"]["readyReplicas"]
        ),
        (&Value::Null, &json!(1))
    );
}

#[tokio::test]
async fn a_pod_is_scheduled_when_its_last_scheduling_gate_is_removed() {
    let (sandbox, caller) = start_cluster().await;
    let gates = json!([{"name": "example.org/quota"}]);
    let body =
        json!({"spec": {"schedulingGates": gates, "containers": [{"name": "c", "image": "i"}]}});
    caller.apply("one", "Pod", "x", &body).await;
    advance_seconds(&sandbox, 5).await;
    let (_, gated) = caller.get("Pod", "x").await;
    assert_eq!(
        condition(&gated, "PodScheduled")["reason"],
        "SchedulingGated",
        "{gated}"
    );
    let (code, body) = caller
        .merge("Pod", "x", &json!({"spec": {"schedulingGates": null}}))
        .await;
    assert_eq!(code, 200, "{body}");
    advance_seconds(&sandbox, 5).await;
    assert_eq!(caller.get("Pod", "x").await.1["status"]["phase"], "Running");
    let (code, body) = caller
        .merge("Pod", "x", &json!({"spec": {"nodeName": "other"}}))
        .await;
    assert_eq!(code, 422, "a running pod cannot move: {body}");
}

#[tokio::test]
async fn a_pod_waits_for_a_missing_key_of_a_secret() {
    let (sandbox, caller) = start_cluster().await;
    caller
        .apply(
            "one",
            "Secret",
            "login",
            &json!({"stringData": {"user": "a"}}),
        )
        .await;
    let source = json!({"secretKeyRef": {"name": "login", "key": "password"}});
    let mut body = deployment(1, "i:1");
    body["spec"]["template"]["spec"]["containers"][0]["env"] =
        json!([{"name": "A", "valueFrom": source}]);
    caller.apply("one", "Deployment", "x", &body).await;
    advance_seconds(&sandbox, 5).await;
    let pod = caller.list("Pod", "").await[0].clone();
    let waiting = &pod["status"]["containerStatuses"][0]["state"]["waiting"];
    assert_eq!(waiting["reason"], "CreateContainerConfigError", "{pod}");
    assert_eq!(
        waiting["message"],
        "couldn't find key password in Secret default/login (simulated)"
    );
    caller
        .merge("Secret", "login", &json!({"stringData": {"password": "b"}}))
        .await;
    advance_seconds(&sandbox, 5).await;
    assert_eq!(
        caller.get("Deployment", "x").await.1["status"]["readyReplicas"],
        1
    );
}

#[tokio::test]
async fn a_repeated_event_is_counted() {
    let (sandbox, caller) = start_cluster().await;
    caller
        .apply("one", "Deployment", "x", &crashing(deployment(1, "i:1")))
        .await;
    advance_seconds(&sandbox, 120).await;
    let events = caller.list("Event", "fieldSelector=reason%3DBackOff").await;
    assert!(
        events.len() == 1 && events[0]["count"].as_i64() > Some(2),
        "{events:?}"
    );
    assert_ne!(events[0]["firstTimestamp"], events[0]["lastTimestamp"]);
}

#[tokio::test]
async fn an_autoscaler_leaves_a_workload_without_replicas_alone() {
    let (sandbox, caller) = start_cluster().await;
    caller
        .apply("one", "Deployment", "x", &deployment(0, "i:1"))
        .await;
    let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "x"});
    caller
        .apply(
            "one",
            "HorizontalPodAutoscaler",
            "x",
            &json!({"spec": {"maxReplicas": 3, "scaleTargetRef": target}}),
        )
        .await;
    advance_seconds(&sandbox, 60).await;
    let (_, found) = caller.get("HorizontalPodAutoscaler", "x").await;
    assert_eq!(
        condition(&found, "ScalingActive")["reason"],
        "ScalingDisabled",
        "{found}"
    );
    let status = &found["status"];
    assert_eq!(
        (&status["desiredReplicas"], &status["lastScaleTime"]),
        (&json!(0), &Value::Null),
        "{found}"
    );
}

#[tokio::test]
async fn durations_beyond_the_calendar_stop_nothing() {
    let (sandbox, caller) = start_cluster().await;
    let annotations = json!({"sandbox.marea.dev/run-for": "1000000000h"});
    let pod = json!({"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]});
    let job = json!({"activeDeadlineSeconds": i64::MAX, "template": {"metadata": {"annotations": annotations}, "spec": pod}});
    let cron = json!({"schedule": "* * * * *", "startingDeadlineSeconds": i64::MAX, "jobTemplate": {"spec": job}});
    let (code, body) = caller
        .apply("one", "CronJob", "x", &json!({"spec": cron}))
        .await;
    assert_eq!(code, 201, "{body}");
    advance_seconds(&sandbox, 90).await;
    let jobs = caller.list("Job", "").await;
    assert!(
        !jobs.is_empty() && jobs.iter().all(|job| job["status"]["ready"] == 1),
        "{jobs:?}"
    );
}
