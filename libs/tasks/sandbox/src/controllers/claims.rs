//! Volume claims: bound when their first pod is scheduled, protected while a pod uses them.

use serde_json::{Value, json};

use super::{Reconciliation, View, find_condition, is_terminating, pods, remove_finalizer};
use crate::{
    api::{Call, PROTECTION_FINALIZER, Verb},
    json::{at, items, put, text},
    resource::resource_of_kind,
    store::Key,
};

/// Returns the key of the claim that a volume refers to.
pub(super) fn claim_of_volume(volume: &Value, namespace: &str) -> Option<Key> {
    let name = text(volume, "persistentVolumeClaim.claimName");
    (!name.is_empty()).then(|| claim_key(namespace, name))
}

pub(super) fn claim_key(namespace: &str, name: &str) -> Key {
    Key::new(resource_of_kind("PersistentVolumeClaim"), namespace, name)
}

/// Returns the names of the claims that a pod uses.
pub(super) fn claims_of_pod(pod: &Value) -> impl Iterator<Item = &str> {
    let names = items(pod, "spec.volumes")
        .iter()
        .map(|v| text(v, "persistentVolumeClaim.claimName"));
    names.filter(|name| !name.is_empty())
}

pub(super) fn reconcile(view: View, key: &Key, claim: &Value) -> Reconciliation {
    let mut plan = Reconciliation::default();
    let mut users = view
        .store
        .list(resource_of_kind("Pod"), &key.namespace)
        .map(|(_, pod)| pod)
        .filter(|pod| claims_of_pod(pod).any(|name| name == &*key.name));

    if is_terminating(claim) {
        if !users.any(|pod| !pods::has_ended(pod)) {
            plan.calls
                .extend(remove_finalizer(key, claim, PROTECTION_FINALIZER));
        }
        return plan;
    }

    let is_scheduled = users.any(|pod| {
        !text(pod, "spec.nodeName").is_empty() || find_condition(pod, "PodScheduled").is_some()
    });
    if is_scheduled && text(claim, "status.phase") != "Bound" {
        bind_claim(&mut plan, key, claim);
    }
    plan
}

fn bind_claim(plan: &mut Reconciliation, key: &Key, claim: &Value) {
    let mut new = claim.clone();
    put(
        &mut new,
        "spec.volumeName",
        format!("pvc-{}", text(claim, "metadata.uid")),
    );
    let capacity = at(claim, "spec.resources.requests").clone();
    let modes = at(claim, "spec.accessModes").clone();
    put(
        &mut new,
        "status",
        json!({"phase": "Bound", "accessModes": modes, "capacity": capacity}),
    );
    plan.push_call(
        Call::new(Verb::Update, key, super::MANAGER)
            .with_body(new)
            .with_subresource("binding"),
    );
}
