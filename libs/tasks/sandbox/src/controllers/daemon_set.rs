//! DaemonSets. The simulated cluster has one node, so each has one pod.

use serde_json::{Value, json};

use super::{Reconciliation, View, delete_object, is_terminating, pods};
use crate::{
    json::{at, int, text},
    store::Key,
};

const REVISION_LABEL: &str = "controller-revision-hash";

pub(super) fn reconcile(view: View, key: &Key, object: &Value) -> Reconciliation {
    let mut plan = Reconciliation::default();
    let mut template = at(object, "spec.template").clone();
    let revision = pods::hash_template(&template);
    template["metadata"]["labels"][REVISION_LABEL] = revision.as_str().into();

    let all = view.controlled_objects("Pod", text(object, "metadata.uid"));
    let is_updated = |pod: &Value| at(pod, "metadata.labels")[REVISION_LABEL] == revision;
    let replaces = text(object, "spec.updateStrategy.type") != "OnDelete";
    if !is_terminating(object) {
        if all.is_empty() {
            plan.push_call(pods::create_pod(
                view,
                (key, object),
                &template,
                &format!("{}-", key.name),
                0,
            ));
        }
        for (key, pod) in all.iter().filter(|(_, pod)| !is_terminating(pod)) {
            if pods::has_ended(pod) || (replaces && !is_updated(pod)) {
                plan.push_call(delete_object(key, pod));
            }
        }
    }

    let active: Vec<_> = all
        .into_iter()
        .filter(|(_, pod)| pods::is_active(pod))
        .collect();
    let mut status = json!({
        "observedGeneration": int(object, "metadata.generation", 1),
        "desiredNumberScheduled": 1,
        "currentNumberScheduled": active.len(),
        "updatedNumberScheduled": pods::count_pods(&active, is_updated),
        "numberMisscheduled": 0,
        "numberReady": pods::count_pods(&active, pods::is_ready),
        "numberAvailable": pods::count_available(view, &mut plan, object, &active),
    });

    // The API server drops these fields if they are 0.
    if let Some(fields) = status.as_object_mut() {
        fields.retain(|name, count| {
            *count != 0 || !["updatedNumberScheduled", "numberAvailable"].contains(&name.as_str())
        });
    }
    plan.set_status(key, object, status);
    plan
}
