//! Updates objects: PUT, merge patches, and the second half of an apply.

use std::sync::Arc;

use serde_json::{Value, json};

use super::{
    Call, CallContext, Reply, Verb, defaults, normalize, prepare, reply_to_write, validate,
};
use crate::{
    failure::{Cause, Failure},
    json::{at, int, items, put, put_default, remove, text},
    merge::{ManagerEntry, Managers, MergeRule},
    selector::format_selector,
    store::{Key, Store, Write},
};

pub(super) fn replace_object(
    store: &Store,
    call: &Call,
    context: CallContext,
) -> Result<Reply, Failure> {
    let live = call.find_live(store)?;
    if call.subresource == "scale" {
        return scale_object(store, call, live, context);
    }
    call.check_names()?;
    if call.strict {
        validate::refuse_unknown_fields(call.resource, &call.body)?;
    }
    update_object(store, call, live, call.body.clone(), context)
}

pub(super) fn patch_object(
    store: &Store,
    call: &Call,
    context: CallContext,
) -> Result<Reply, Failure> {
    let live = call.find_live(store)?;
    if call.subresource == "scale" {
        return scale_object(store, call, live, context);
    }

    let mut new = Value::clone(live);
    merge_patch(&mut new, &call.body);
    let patched = Call {
        body: new.clone(),
        ..call.clone()
    };
    patched.check_names()?;
    if call.strict {
        validate::refuse_unknown_fields(call.resource, &new)?;
    }

    update_object(store, call, live, new, context)
}

/// Applies a JSON merge patch (RFC 7386).
pub(super) fn merge_patch(value: &mut Value, patch: &Value) {
    let Value::Object(fields) = patch else {
        *value = patch.clone();
        return;
    };
    let target = crate::json::as_map(value);
    for (key, field) in fields {
        if field.is_null() {
            target.remove(key);
        } else {
            merge_patch(target.entry(key.clone()).or_insert(Value::Null), field);
        }
    }
}

/// Updates `spec.replicas`, the only field of a Scale that can be written. Fails if the Scale names an old version.
fn scale_object(
    store: &Store,
    call: &Call,
    live: &Arc<Value>,
    context: CallContext,
) -> Result<Reply, Failure> {
    let mut scale = call.body.clone();
    if matches!(call.verb, Verb::MergePatch) {
        scale = scale_of(live);
        merge_patch(&mut scale, &call.body);
    }

    let mut new = Value::clone(live);
    put(
        &mut new,
        "spec.replicas",
        at(&scale, "spec.replicas").clone(),
    );
    // Absent replicas are zero.
    put_default(&mut new, "spec.replicas", 0);
    if let version @ Value::String(_) = at(&scale, "metadata.resourceVersion") {
        put(&mut new, "metadata.resourceVersion", version.clone());
    }

    let mut reply = update_object(store, call, live, new, context)?;
    reply.body = Arc::new(scale_of(&reply.body));
    Ok(reply)
}

/// Returns the `autoscaling/v1` Scale of an object. It has no `spec.replicas` if they are zero.
pub(crate) fn scale_of(object: &Value) -> Value {
    let mut metadata = json!({});
    for field in [
        "name",
        "namespace",
        "uid",
        "resourceVersion",
        "creationTimestamp",
    ] {
        metadata[field] = at(object, &format!("metadata.{field}")).clone();
    }

    let selector = format_selector(at(object, "spec.selector"));
    let mut scale = json!({
        "kind": "Scale", "apiVersion": "autoscaling/v1", "metadata": metadata, "spec": {},
        "status": {"replicas": int(object, "status.replicas", 0), "selector": selector},
    });

    let replicas = int(object, "spec.replicas", 0);
    if replicas != 0 {
        put(&mut scale, "spec.replicas", replicas);
    }
    scale
}

fn update_object(
    store: &Store,
    call: &Call,
    live: &Arc<Value>,
    mut new: Value,
    context: CallContext,
) -> Result<Reply, Failure> {
    let mut managers = Managers::of_object(live);
    // A client may replace the managers, or reset them with a list of one empty entry.
    if items(&new, "metadata.managedFields").len() == 1
        && items(&new, "metadata.managedFields")[0] == json!({})
    {
        managers = Managers::default();
    } else if call.subresource.is_empty() && !items(&new, "metadata.managedFields").is_empty() {
        managers = Managers::of_object(&new);
    }

    validate::check_types(call.resource, &new)
        .and_then(|()| validate::check_base64(&new))
        .map_err(Failure::bad_request)?;
    normalize::normalize_object(call.resource, &mut new);
    defaults::set_defaults(call.resource, &mut new);

    if managers != Managers::default() {
        let entry = ManagerEntry::new(
            &call.manager,
            false,
            &call.resource.api_version(),
            call.subresource,
        );
        managers = managers.record_update(
            MergeRule::for_type(call.resource.schema()),
            (live, &new),
            (entry, &context.format_now()),
        );
    }

    finish_update(store, call, live, new, &managers)
}

/// Completes and validates a changed object that has its defaults; then it is stored, removed, or left unchanged.
pub(super) fn finish_update(
    store: &Store,
    call: &Call,
    live: &Arc<Value>,
    mut new: Value,
    managers: &Managers,
) -> Result<Reply, Failure> {
    check_identity(call, live, &new)?;
    keep_system_fields(live, &mut new);
    prepare::prepare_update(store, call.resource, call.subresource, live, &mut new);

    let causes = validate::validate_change(call.resource, call.subresource, live, &new);
    if !causes.is_empty() {
        return Err(Failure::invalid(call.resource, &call.name, &causes));
    }

    let body = managers.to_json();
    if body.as_array().is_none_or(Vec::is_empty) {
        remove(&mut new, "metadata.managedFields");
    } else {
        put(&mut new, "metadata.managedFields", body);
    }
    if equals_except_times(live, &new) {
        return Ok(Reply {
            code: 200,
            body: live.clone(),
            write: None,
        });
    }

    let is_removed = !text(&new, "metadata.deletionTimestamp").is_empty()
        && items(&new, "metadata.finalizers").is_empty()
        && int(&new, "metadata.deletionGracePeriodSeconds", 0) == 0
        && (call.resource.kind != "Namespace" || items(&new, "spec.finalizers").is_empty());
    let reply = reply_to_write(store, call.resource, 200, new);
    if is_removed {
        let write = Write {
            key: Key::of_object(call.resource, live),
            object: None,
        };
        return Ok(Reply {
            write: Some(write),
            ..reply
        });
    }
    Ok(reply)
}

fn check_identity(call: &Call, live: &Value, new: &Value) -> Result<(), Failure> {
    let uid = text(new, "metadata.uid");
    let held = text(live, "metadata.uid");
    if !uid.is_empty() && uid != held {
        // The API server reports this error twice.
        let cause = Cause::immutable("metadata.uid", &uid.into());
        return Err(Failure::invalid(
            call.resource,
            &call.name,
            &[cause.clone(), cause],
        ));
    }

    let version = text(new, "metadata.resourceVersion");
    if version.is_empty() && matches!(call.resource.kind, "Lease" | "PodDisruptionBudget") {
        let cause = Cause::invalid(
            "metadata.resourceVersion",
            &0.into(),
            "must be specified for an update",
        );
        return Err(Failure::invalid(call.resource, &call.name, &[cause]));
    }
    if !version.is_empty() && version != text(live, "metadata.resourceVersion") {
        let why = "the object has been modified; please apply your changes to the latest version and try again";
        return Err(Failure::conflict(call.resource, &call.name, why));
    }

    Ok(())
}

fn keep_system_fields(live: &Value, new: &mut Value) {
    const KEPT: [&str; 9] = [
        "uid",
        "resourceVersion",
        "creationTimestamp",
        "deletionTimestamp",
        "deletionGracePeriodSeconds",
        "generation",
        "generateName",
        "namespace",
        "name",
    ];
    for field in KEPT.map(|f| format!("metadata.{f}")) {
        match at(live, &field) {
            Value::Null => drop(remove(new, &field)),
            held => put(new, &field, held.clone()),
        }
    }
}

/// Returns true if two objects differ at most in the times and the order of `managedFields`.
fn equals_except_times(live: &Value, new: &Value) -> bool {
    equals_except(live, new, "metadata")
        && equals_except(&live["metadata"], &new["metadata"], "managedFields")
        && managers_without_times(live) == managers_without_times(new)
}

/// Returns true if two maps have the same keys, and the same values except that of one key.
fn equals_except(one: &Value, other: &Value, key: &str) -> bool {
    let size = |map: &Value| map.as_object().map_or(0, serde_json::Map::len);
    let mut entries = one.as_object().into_iter().flatten();
    size(one) == size(other)
        && entries.all(|(name, value)| name == key || other.get(name) == Some(value))
}

fn managers_without_times(object: &Value) -> Vec<Value> {
    let mut managers = items(object, "metadata.managedFields").to_vec();
    managers
        .iter_mut()
        .for_each(|entry| drop(remove(entry, "time")));
    managers.sort_by_key(|entry| {
        format!(
            "{}{}{}",
            entry["manager"], entry["operation"], entry["subresource"]
        )
    });
    managers
}
