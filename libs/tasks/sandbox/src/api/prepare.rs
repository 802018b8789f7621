//! Fields that the API server sets on a write besides defaults: generation, status, generated fields.

use schema::kinds::Kind;
use serde_json::{Value, json};

use super::{pods, services};
use crate::{
    failure::Failure,
    json::{as_map, at, flag, get_or_insert, int, items, put, put_default, remove, text},
    resource::Resource,
    store::Store,
};

/// Finalizer that protects a volume claim while a pod uses it.
pub(crate) const PROTECTION_FINALIZER: &str = "kubernetes.io/pvc-protection";

/// Prepares a new object.
pub(super) fn prepare_creation(
    store: &Store,
    resource: &Resource,
    object: &mut Value,
) -> Result<(), Failure> {
    if resource.generation {
        put(object, "metadata.generation", 1);
    }
    if let Some(new_status) = resource.status {
        put(object, "status", new_status());
    }

    match resource.id {
        Kind::Other if resource.is("Namespace") => {
            put(object, "spec.finalizers", json!(["kubernetes"]))
        }
        Kind::Other if resource.is(schema::other_kinds::DEFINITION) => {
            put(
                object,
                "metadata.finalizers",
                json!([crate::controllers::definition::CLEANUP_FINALIZER]),
            );
            put(
                object,
                "status.conditions",
                json!([{"type": "NamesAccepted", "status": "True"}, {"type": "Established", "status": "True"}]),
            );
        }
        Kind::Other if resource.is("APIService") => put(
            object,
            "status.conditions",
            json!([{"type": "Available", "status": "True"}]),
        ),
        Kind::Pod => pods::admit_pod(store, resource, object)?,
        Kind::Service => services::assign_addresses(store, object),
        Kind::Job => prepare_job(object),
        Kind::PersistentVolumeClaim => prepare_claim(object),
        _ => {}
    }

    Ok(())
}

/// Assigns the default storage class and the finalizer.
fn prepare_claim(object: &mut Value) {
    put_default(object, "spec.storageClassName", "standard");
    let mut list: Vec<Value> = items(object, "metadata.finalizers").to_vec();
    if !list.iter().any(|f| f == PROTECTION_FINALIZER) {
        list.push(PROTECTION_FINALIZER.into());
    }
    put(object, "metadata.finalizers", list);
}

/// Generates the selector of a `kind: Job` and the labels that match it.
fn prepare_job(object: &mut Value) {
    if flag(object, "spec.manualSelector") {
        return;
    }
    let uid = text(object, "metadata.uid").to_owned();
    let name = text(object, "metadata.name").to_owned();
    let labels = as_map(get_or_insert(object, "spec.template.metadata.labels"));
    for prefix in ["", "batch.kubernetes.io/"] {
        labels.insert(format!("{prefix}controller-uid"), uid.clone().into());
        labels.insert(format!("{prefix}job-name"), name.clone().into());
    }
    as_map(get_or_insert(object, "spec.selector.matchLabels"))
        .insert("batch.kubernetes.io/controller-uid".to_owned(), uid.into());
}

/// Prepares the update of an object or of one of its subresources.
pub(super) fn prepare_update(
    store: &Store,
    resource: &Resource,
    subresource: &str,
    live: &Value,
    new: &mut Value,
) {
    match subresource {
        "status" => keep_all_but(live, new, &["status"]),
        "scale" => keep_all_but(live, new, &["spec"]),
        "binding" => {}
        _ if resource.status.is_some() => keep_field(live, new, "status"),
        _ => {}
    }
    if subresource.is_empty() {
        keep_fields_of_kind(store, resource, live, new);
    }

    // A Deployment's annotations are copied to its ReplicaSets, so a change of them counts.
    let annotated = resource.id == Kind::Deployment
        && at(live, "metadata.annotations") != at(new, "metadata.annotations");
    let changed = annotated || at(live, "spec") != at(new, "spec");
    if resource.generation && changed && subresource != "status" && subresource != "binding" {
        put(
            new,
            "metadata.generation",
            int(live, "metadata.generation", 0) + 1,
        );
    }
}

/// Restores the fields that an update of this kind may leave out.
fn keep_fields_of_kind(store: &Store, resource: &Resource, live: &Value, new: &mut Value) {
    match resource.id {
        Kind::Service => services::keep_addresses(store, live, new),
        Kind::Pod => pods::keep_admitted_fields(live, new),
        Kind::Other if resource.is("Namespace") => keep_field(live, new, "spec"),
        Kind::PersistentVolumeClaim => {
            for field in ["spec.storageClassName", "spec.volumeName"] {
                put_default(new, field, at(live, field).clone());
                if at(new, field).is_null() {
                    remove(new, field);
                }
            }
        }
        _ => {}
    }
}

fn keep_field(live: &Value, new: &mut Value, field: &str) {
    match at(live, field) {
        Value::Null => drop(remove(new, field)),
        held => put(new, field, held.clone()),
    }
}

fn keep_all_but(live: &Value, new: &mut Value, fields: &[&str]) {
    let mut kept = live.clone();
    for field in fields {
        put(&mut kept, field, at(new, field).clone());
    }
    // Controllers change these fields in status updates too.
    for field in ["metadata.finalizers", "metadata.annotations"] {
        match at(new, field) {
            Value::Null => drop(remove(&mut kept, field)),
            given => put(&mut kept, field, given.clone()),
        }
    }
    *new = kept;
}
