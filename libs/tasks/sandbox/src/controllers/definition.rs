//! CustomResourceDefinitions: their objects are deleted before them.

use serde_json::Value;

use super::{RETRY_DELAY, Reconciliation, View, delete_object, is_terminating, remove_finalizer};
use crate::{resource::define_resources, store::Key};

/// Finalizer that keeps a definition while it has objects.
pub(crate) const CLEANUP_FINALIZER: &str = "customresourcecleanup.apiextensions.k8s.io";

pub(super) fn reconcile(view: View, key: &Key, definition: &Value) -> Reconciliation {
    let mut plan = Reconciliation::default();
    if !is_terminating(definition) {
        return plan;
    }

    let resources = define_resources(definition);
    let objects: Vec<_> = resources
        .iter()
        .take(1)
        .flat_map(|resource| view.store.list(resource, ""))
        .collect();
    if objects.is_empty() {
        plan.calls
            .extend(remove_finalizer(key, definition, CLEANUP_FINALIZER));
    } else {
        plan.reconcile_at(view.now() + RETRY_DELAY);
    }

    for (key, object) in objects
        .into_iter()
        .filter(|(_, object)| !is_terminating(object))
    {
        plan.push_call(delete_object(key, object));
    }
    plan
}
