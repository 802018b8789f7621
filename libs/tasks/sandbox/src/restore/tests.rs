use jiff::Timestamp;
use serde_json::{Value, json};

use super::*;
use crate::{archive::tests::SavedObjects, resource::resource_of_kind, store::HistoryLimits};

/// Returns the sorted names of the queued objects.
fn take_queued(mut controllers: Controllers) -> Vec<String> {
    let queued = std::iter::from_fn(|| controllers.take_due(Timestamp::UNIX_EPOCH));
    let mut names: Vec<_> = queued.map(|key| key.name.to_string()).collect();
    names.sort();
    names
}

/// Restores objects from an archive. Returns the store, and the names of the queued objects.
fn restore(objects: &[Value]) -> (Store, Vec<String>) {
    let archive = Arc::new(SavedObjects::new(objects));
    let mut store = Store::new(HistoryLimits::default(), 9, Some(archive.clone()));
    let mut controllers = Controllers::default();
    restore_archived(&mut store, &mut controllers, &*archive);
    (store, take_queued(controllers))
}

fn config_map(name: &str, metadata: &Value) -> Value {
    let mut object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata":
        {"name": name, "namespace": "a", "uid": format!("uid-{name}"), "labels": {"task": "7"}}});
    for (field, value) in metadata.as_object().expect("fields") {
        object["metadata"][field] = value.clone();
    }
    object
}

#[test]
fn saved_objects_are_restored_unchanged_with_all_indexes() {
    let owner = config_map("owner", &json!({}));
    let owned = config_map(
        "owned",
        &json!({"ownerReferences": [{"kind": "ConfigMap", "uid": "uid-owner"}]}),
    );
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p", "namespace": "a", "uid": "uid-p"}});
    let deep = config_map(
        "deep",
        &json!({"annotations": (0..120).fold(json!(1), |value, _| json!([value]))}),
    );
    let all = [owner, owned, pod, deep];
    let (archived, _) = restore(&all);
    let mut in_memory = Store::new(HistoryLimits::default(), 9, None);
    let saved: Vec<_> = all
        .iter()
        .map(|object| RawValue::from_string(object.to_string()).expect("JSON"))
        .collect();
    restore_objects(&mut in_memory, &mut Controllers::default(), &saved);
    for store in [archived, in_memory] {
        for object in &all {
            let key = Key::of_object(resource_of_kind(text(object, "kind")), object);
            assert_eq!(store.get(&key).map(|found| &**found), Some(object));
        }
        assert_eq!(
            store
                .list_by_label(resource_of_kind("ConfigMap"), "a", "task=7")
                .len(),
            3
        );
        let dependents: Vec<_> = store
            .dependents("uid-owner")
            .into_iter()
            .map(|(key, _)| key.name.to_string())
            .collect();
        assert_eq!(dependents, ["owned"]);
    }
}

#[test]
fn only_objects_that_need_a_controller_are_queued() {
    let owned_by = |uid: &str| json!({"ownerReferences": [{"kind": "ConfigMap", "uid": uid}]});
    let (_, queued) = restore(&[
        config_map("idle", &json!({})),
        config_map("owned", &owned_by("uid-idle")),
        config_map("orphan", &owned_by("gone")),
        config_map(
            "terminating",
            &json!({"deletionTimestamp": "2026-01-01T00:00:00Z"}),
        ),
        json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "job", "namespace": "a", "uid": "uid-job"}}),
    ]);
    assert_eq!(queued, ["job", "orphan", "terminating"]);
}

#[test]
fn objects_that_cannot_be_read_are_skipped() {
    let (mut store, mut controllers) = (
        Store::new(HistoryLimits::default(), 9, None),
        Controllers::default(),
    );
    let saved = [
        json!({"apiVersion": "v1", "kind": "Unknown", "metadata": {}}),
        json!(7),
    ];
    let saved = saved.map(|object| RawValue::from_string(object.to_string()).expect("JSON"));
    restore_objects(&mut store, &mut controllers, &saved);
    assert_eq!(
        (store.iter_objects().count(), take_queued(controllers).len()),
        (0, 0)
    );
}
