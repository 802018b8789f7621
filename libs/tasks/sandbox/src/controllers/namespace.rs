//! Namespaces: their default ServiceAccount and root certificate, and their deletion.

use serde_json::{Value, json};

use super::{MANAGER, Reconciliation, View, delete_object, is_terminating};
use crate::{
    api::{Call, Verb},
    json::{items, put},
    resource::resource_of_kind,
    store::Key,
};

pub(super) fn reconcile(view: View, key: &Key, object: &Value) -> Reconciliation {
    if is_terminating(object) {
        return delete_content(view, key, object);
    }

    let mut plan = Reconciliation::default();
    let mut ensure = |kind: &str, name: &str, body: Value| {
        let wanted = Key::new(resource_of_kind(kind), &key.name, name);
        if view.store.get(&wanted).is_none() {
            plan.push_call(Call::new(Verb::Create, &wanted, MANAGER).with_body(body));
        }
    };

    ensure(
        "ServiceAccount",
        "default",
        json!({"metadata": {"name": "default"}}),
    );
    let certificate =
        json!({"metadata": {"name": "kube-root-ca.crt"}, "data": {"ca.crt": "simulated\n"}});
    ensure("ConfigMap", "kube-root-ca.crt", certificate);
    plan
}

/// Deletes the objects in a namespace, then removes its finalizer.
fn delete_content(view: View, key: &Key, object: &Value) -> Reconciliation {
    let mut plan = Reconciliation::default();
    let mut empty = true;
    let resources = view.store.list_stored_resources();
    for resource in resources.into_iter().filter(|r| r.namespaced) {
        for (inside, object) in view.store.list(resource, &key.name) {
            empty = false;
            if !is_terminating(object) {
                plan.push_call(delete_object(inside, object));
            }
        }
    }

    if empty && !items(object, "spec.finalizers").is_empty() {
        let mut new = object.clone();
        put(&mut new, "spec.finalizers", json!([]));
        plan.push_call(
            Call::new(Verb::Update, key, MANAGER)
                .with_body(new)
                .with_subresource("binding"),
        );
    }
    plan
}
