use serde_json::{Value, json};

use super::is_stuck;

/// Returns a StatefulSet whose template was corrected. Pods of `good` were healthy.
fn corrected_set() -> Value {
    json!({"kind": "StatefulSet", "metadata": {"name": "db", "namespace": "a", "uid": "set", "generation": 3},
        "status": {"observedGeneration": 3, "currentRevision": "good", "updateRevision": "corrected"}})
}

fn pod(template: &str, ready: &str, set: &str) -> Value {
    let owner = json!([{"kind": "StatefulSet", "name": "db", "uid": set, "controller": true}]);
    let labels = json!({"controller-revision-hash": template});
    json!({"metadata": {"name": "db-0", "namespace": "a", "labels": labels, "ownerReferences": owner},
        "status": {"conditions": [{"type": "Ready", "status": ready}]}})
}

#[test]
fn only_unready_pods_of_a_failed_template_are_stuck() {
    for (pod, expected) in [
        (pod("failed", "False", "set"), true),
        (pod("failed", "True", "set"), false),
        (pod("corrected", "False", "set"), false),
        (pod("good", "False", "set"), false),
        (pod("failed", "False", "other"), false),
    ] {
        assert_eq!(is_stuck(&pod, &corrected_set(), true), expected, "{pod}");
    }
    assert!(
        is_stuck(&pod("good", "False", "set"), &corrected_set(), false),
        "no revision was healthy"
    );
    let mut by_hand = corrected_set();
    by_hand["spec"]["updateStrategy"] = json!({"type": "OnDelete"});
    assert!(
        !is_stuck(&pod("failed", "False", "set"), &by_hand, true),
        "only people delete its pods"
    );
    let mut unobserved = corrected_set();
    unobserved["metadata"]["generation"] = json!(4);
    assert!(
        !is_stuck(&pod("failed", "False", "set"), &unobserved, true),
        "the new template is not known yet"
    );
}
