//! Rollouts of Deployments, on a manual clock.

use serde_json::{Value, json};

use crate::life::{advance_seconds, condition, deployment, start_cluster};

#[tokio::test]
async fn a_deployment_becomes_ready_rolls_out_and_is_deleted_with_its_pods() {
    let (sandbox, caller) = start_cluster().await;
    let (code, body) = caller
        .apply("one", "Deployment", "x", &deployment(3, "i:1"))
        .await;
    assert_eq!(code, 201, "{body}");
    advance_seconds(&sandbox, 2).await;
    let (_, body) = caller.get("Deployment", "x").await;
    assert_eq!(body["status"]["readyReplicas"], 3, "{body}");
    assert_eq!(body["status"]["observedGeneration"], 1);
    let progressing = condition(&body, "Progressing");
    assert_eq!(progressing["reason"], "NewReplicaSetAvailable");
    assert!(
        progressing["message"]
            .as_str()
            .unwrap()
            .contains("simulated")
    );
    caller
        .apply("one", "Deployment", "x", &deployment(3, "i:2"))
        .await;
    advance_seconds(&sandbox, 10).await;
    let (_, body) = caller.get("Deployment", "x").await;
    assert_eq!(
        (
            &body["status"]["updatedReplicas"],
            &body["status"]["replicas"]
        ),
        (&json!(3), &json!(3)),
        "{body}"
    );
    assert_eq!(
        body["metadata"]["annotations"]["deployment.kubernetes.io/revision"],
        "2"
    );
    assert_eq!(caller.list("ReplicaSet", "").await.len(), 2);
    let images = caller.list("Pod", "").await;
    assert!(
        images
            .iter()
            .all(|p| p["spec"]["containers"][0]["image"] == "i:2"),
        "{images:?}"
    );
    caller.delete("Deployment", "x", &Value::Null).await;
    advance_seconds(&sandbox, 2).await;
    assert_eq!(
        caller.list("ReplicaSet", "").await.len() + caller.list("Pod", "").await.len(),
        0
    );
}

#[tokio::test]
async fn new_pods_replace_old_ones_after_the_minimum_ready_time() {
    let (sandbox, caller) = start_cluster().await;
    let with_minimum = |seconds: u32, image: &str| {
        let mut body = deployment(2, image);
        body["spec"]["minReadySeconds"] = json!(seconds);
        body["spec"]["strategy"] = json!({"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}});
        body
    };
    caller
        .apply("one", "Deployment", "x", &with_minimum(10, "i:1"))
        .await;
    advance_seconds(&sandbox, 5).await;
    let status = async || caller.get("Deployment", "x").await.1["status"].clone();
    let early = status().await;
    assert_eq!(
        (&early["readyReplicas"], &early["availableReplicas"]),
        (&json!(2), &Value::Null),
        "{early}"
    );
    advance_seconds(&sandbox, 10).await;
    assert_eq!(status().await["availableReplicas"], 2);
    caller
        .apply("one", "Deployment", "x", &with_minimum(10, "i:2"))
        .await;
    advance_seconds(&sandbox, 8).await;
    assert_eq!(
        caller.list("Pod", "").await.len(),
        3,
        "the first new pod is not available yet"
    );
    assert_eq!(status().await["updatedReplicas"], 1);
    // Each of the two pods takes up to a second to start, and ten more to count as available.
    advance_seconds(&sandbox, 20).await;
    let done = status().await;
    assert_eq!(
        (&done["updatedReplicas"], &done["replicas"]),
        (&json!(2), &json!(2)),
        "{done}"
    );
    caller
        .apply("one", "Deployment", "x", &with_minimum(600, "i:2"))
        .await;
    advance_seconds(&sandbox, 1).await;
    assert_eq!(
        status().await["availableReplicas"],
        Value::Null,
        "the new minimum applies to running pods"
    );
}

#[tokio::test]
async fn a_return_to_an_earlier_template_is_the_latest_revision() {
    let (sandbox, caller) = start_cluster().await;
    for (revision, image) in [("1", "i:1"), ("2", "i:2"), ("3", "i:1")] {
        caller
            .apply("one", "Deployment", "x", &deployment(2, image))
            .await;
        advance_seconds(&sandbox, 10).await;
        let mut objects = caller.list("ReplicaSet", "").await;
        objects.retain(|set| set["spec"]["replicas"] == 2);
        objects.push(caller.get("Deployment", "x").await.1);
        for object in &objects {
            assert_eq!(
                object["metadata"]["annotations"]["deployment.kubernetes.io/revision"], revision,
                "{object}"
            );
        }
    }
    assert_eq!(
        caller.list("ReplicaSet", "").await.len(),
        2,
        "the earlier ReplicaSet is used again"
    );
}
