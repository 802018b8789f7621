//! ReplicaSets.

use serde_json::{Value, json};

use super::{Memory, Reconciliation, View, delete_object, is_terminating, new_condition, pods};
use crate::{
    json::{at, int, text},
    store::Key,
};

/// Maximum number of pods created in one reconciliation.
const MAX_NEW_PODS: i64 = 500;

/// Condition that says why pods cannot be created; Deployments copy it.
pub(super) const FAILURE_CONDITION: &str = "ReplicaFailure";

pub(super) fn reconcile(view: View, key: &Key, object: &Value, memory: &Memory) -> Reconciliation {
    let mut plan = Reconciliation::default();
    let all = view.controlled_objects("Pod", text(object, "metadata.uid"));
    let active: Vec<_> = all
        .iter()
        .filter(|(_, pod)| pods::is_active(pod))
        .copied()
        .collect();
    let wanted = int(object, "spec.replicas", 1);
    let missing = wanted - i64::try_from(active.len()).unwrap_or(0);

    if !is_terminating(object) {
        for nth in 0..missing.clamp(0, MAX_NEW_PODS) {
            let name = format!("{}-", key.name);
            let nth = usize::try_from(nth).unwrap_or(0);
            plan.push_call(pods::create_pod(
                view,
                (key, object),
                at(object, "spec.template"),
                &name,
                nth,
            ));
        }

        let surplus = usize::try_from(-missing).unwrap_or(0);
        for (key, pod) in pods::sort_by_removal(&active).into_iter().take(surplus) {
            plan.push_call(delete_object(key, pod));
        }
    }

    let ready = pods::count_pods(&active, pods::is_ready);
    let available = pods::count_available(view, &mut plan, object, &active);
    let mut status = json!({
        "replicas": active.len(), "observedGeneration": int(object, "metadata.generation", 1),
        "fullyLabeledReplicas": active.len(), "readyReplicas": ready, "availableReplicas": available,
    });
    for field in ["fullyLabeledReplicas", "readyReplicas", "availableReplicas"] {
        if status[field] == 0 {
            status.as_object_mut().expect("it is one").remove(field);
        }
    }

    if missing > 0
        && let Some(reason) = memory.refused.get(key)
    {
        status["conditions"] = json!([new_condition(
            object,
            FAILURE_CONDITION,
            "True",
            ("FailedCreate", reason),
            view.now()
        )]);
    }

    plan.set_status(key, object, status);
    plan
}
