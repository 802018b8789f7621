use serde_json::Value;

use super::*;

fn pod(name: &str, owner: &str, more: Value) -> PodObject {
    let owner = json!([{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": owner, "uid": "u", "controller": true}]);
    let labels = json!({"pod-template-hash": "5d4f"});
    let mut pod =
        json!({"metadata": {"name": name, "labels": labels, "ownerReferences": owner}, "spec": {}});
    for (part, fields) in more.as_object().expect("a map") {
        let target = &mut pod[part];
        if target.is_null() {
            *target = json!({});
        }
        target
            .as_object_mut()
            .expect("a map")
            .extend(fields.as_object().expect("a map").clone());
    }
    serde_json::from_value(pod).expect("a pod")
}

fn gateway() -> WorkloadRef {
    WorkloadRef {
        kind: WorkloadKind::Deployment,
        namespace: "shop".into(),
        name: "gateway".into(),
    }
}

#[test]
fn pods_that_are_leaving_do_not_count_as_replicas() {
    assert!(counts(&pod("a", "gateway-5d4f", json!({}))));
    assert!(!counts(&pod(
        "b",
        "gateway-5d4f",
        json!({"metadata": {"deletionTimestamp": "2026-07-01T10:00:00Z"}})
    )));
    assert!(!counts(&pod(
        "c",
        "gateway-5d4f",
        json!({"status": {"phase": "Failed"}})
    )));
}

#[test]
fn pods_of_a_workload_with_the_same_labels_are_left_alone() {
    assert!(belongs_to(&pod("a", "gateway-5d4f", json!({})), &gateway()));
    assert!(!belongs_to(
        &pod("b", "gateway-canary-5d4f", json!({})),
        &gateway()
    ));
}

#[test]
fn state_and_cost_of_a_pod_are_read() {
    let status = json!({
        "conditions": [{"type": "Ready", "status": "True"}],
        "containerStatuses": [{
            "name": "c", "image": "i", "imageID": "", "ready": true, "restartCount": 0,
            "state": {"running": {"startedAt": "2026-07-01T10:00:00Z"}},
        }],
    });
    let annotations = json!({"annotations": {DELETION_COST: "-1000"}});
    let state = describe_pod(&pod(
        "a",
        "gateway-5d4f",
        json!({"status": status, "metadata": annotations}),
    ));
    let revision = "5d4f".to_owned();
    assert_eq!(
        state,
        PodState {
            name: "a".into(),
            running: true,
            ready: true,
            revision,
            deletion_cost: -1000
        }
    );
}
