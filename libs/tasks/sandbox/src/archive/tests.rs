use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use serde_json::json;

use super::{
    index::{IndexBuilder, IndexRow},
    *,
};
use crate::{
    json::text,
    resource::resource_of_kind,
    store::{HistoryLimits, Key, Store, Write},
};

/// Objects that an earlier version stored, with the index that is built for them.
#[derive(Default)]
pub(crate) struct SavedObjects {
    objects: BTreeMap<String, String>,
    rows: Vec<IndexRow>,
    reads: AtomicUsize,
}

impl SavedObjects {
    pub(crate) fn new(objects: &[Value]) -> Self {
        let key = |object: &Value| {
            Key::of_object(resource_of_kind(text(object, "kind")), object).to_text()
        };
        let objects: BTreeMap<_, _> = objects
            .iter()
            .map(|object| (key(object), object.to_string()))
            .collect();
        let mut index = IndexBuilder::default();
        let mut rows: Vec<_> = objects
            .iter()
            .flat_map(|(key, json)| index.index_object(key, json))
            .collect();
        rows.extend(index.finish());
        Self {
            objects,
            rows,
            reads: AtomicUsize::new(0),
        }
    }

    fn count_read(&self) {
        self.reads.fetch_add(1, Ordering::Relaxed);
    }
}

impl Archive for SavedObjects {
    fn read_object(&self, key: &str) -> Result<Option<String>, Error> {
        self.count_read();
        Ok(self.objects.get(key).cloned())
    }

    fn list_objects(&self, prefix: &str) -> Result<Vec<(String, String)>, Error> {
        self.count_read();
        Ok(self
            .objects
            .clone()
            .into_iter()
            .filter(|(key, _)| key.starts_with(prefix))
            .collect())
    }

    fn find_keys(&self, entries: RangeInclusive<&str>) -> Result<Vec<String>, Error> {
        self.count_read();
        Ok(self
            .rows
            .iter()
            .filter(|row| entries.contains(&&*row.entry))
            .map(|row| row.key.clone())
            .collect())
    }
}

/// A store with a log of one change, and with an archive that has nothing, so that objects disappear when they leave
/// memory.
fn create_store() -> Store {
    Store::new(
        HistoryLimits {
            changes: 1,
            bytes: 1_000_000,
        },
        0,
        Some(Arc::new(SavedObjects::default())),
    )
}

fn write(store: &mut Store, kind: &str, name: &str, annotations: &Value) -> Key {
    let object = json!({"metadata": {"name": name, "namespace": "a", "annotations": annotations}});
    let key = Key::of_object(resource_of_kind(kind), &object);
    store.commit(Write {
        key: key.clone(),
        object: Some(Arc::new(object)),
    });
    key
}

#[test]
fn an_object_leaves_memory_when_its_last_change_is_durable_and_no_longer_in_the_log() {
    let mut store = create_store();
    let first = write(&mut store, "ConfigMap", "one", &json!({}));
    store.note_archived(1);
    assert!(store.get(&first).is_some(), "it is in the log");
    write(&mut store, "ConfigMap", "one", &json!({}));
    write(&mut store, "ConfigMap", "two", &json!({}));
    assert!(
        store.get(&first).is_some(),
        "its last change is not durable"
    );
    store.note_archived(2);
    assert!(store.get(&first).is_none());
}

#[test]
fn pods_and_objects_that_cannot_be_parsed_again_stay_in_memory() {
    let mut store = create_store();
    let deep = (0..200).fold(json!(1), |value, _| json!([value]));
    let kept = [
        write(&mut store, "ConfigMap", "one", &deep),
        write(&mut store, "Pod", "one", &json!({})),
    ];
    write(&mut store, "ConfigMap", "two", &json!({}));
    store.note_archived(3);
    assert!(kept.iter().all(|key| store.get(key).is_some()));
}

#[test]
fn a_removed_object_stays_removed_while_the_archive_still_has_it() {
    let saved = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata":
        {"name": "one", "namespace": "a", "uid": "1", "labels": {"task": "7"}}});
    let mut store = Store::new(
        HistoryLimits::default(),
        9,
        Some(Arc::new(SavedObjects::new(std::slice::from_ref(&saved)))),
    );
    let kind = resource_of_kind("ConfigMap");
    let key = Key::of_object(kind, &saved);
    assert_eq!(store.get(&key).map(|object| &**object), Some(&saved));
    assert_eq!(
        (
            store.list(kind, "a").count(),
            store.list_by_label(kind, "", "task").len()
        ),
        (1, 1)
    );
    store.commit(Write {
        key: key.clone(),
        object: None,
    });
    assert_eq!(
        (
            store.get(&key),
            store.list(kind, "a").count(),
            store.list_by_label(kind, "", "task").len()
        ),
        (None, 0, 0)
    );
}

#[test]
fn the_archive_is_read_only_for_objects_that_it_may_have_and_once_for_each() {
    let labeled = |kind: &str, name: &str, owner: &str| {
        json!({"kind": kind, "metadata": {"name": name, "namespace": "a", "uid": name, "labels": {"task": "7"},
            "ownerReferences": [{"kind": "ConfigMap", "name": owner, "uid": owner, "controller": true}]}})
    };
    let archive = Arc::new(SavedObjects::new(&[
        labeled("ConfigMap", "one", "x"),
        labeled("Job", "two", "one"),
    ]));
    let store = Store::new(HistoryLimits::default(), 9, Some(archive.clone()));
    let reads_of = |read: &dyn Fn() -> usize| {
        let before = archive.reads.load(Ordering::Relaxed);
        (read(), archive.reads.load(Ordering::Relaxed) - before)
    };
    let [pod, job, config_map] = ["Pod", "Job", "ConfigMap"].map(resource_of_kind);
    assert_eq!(
        reads_of(&|| store.list_by_label(pod, "", "task=7").len()),
        (0, 0)
    );
    assert_eq!(
        reads_of(&|| store.list_dependents(pod, "one").len()),
        (0, 0)
    );
    assert_eq!(
        reads_of(&|| store.list_by_label(job, "b", "task=7").len()),
        (0, 1),
        "only the index"
    );
    assert_eq!(
        reads_of(&|| store.list_by_label(job, "a", "task").len()),
        (1, 2)
    );
    assert_eq!(
        reads_of(&|| store.list_dependents(config_map, "one").len()),
        (0, 1),
        "only the index"
    );
    let get = |name: &str| {
        store
            .get(&Key::new(config_map, "a", name))
            .into_iter()
            .count()
    };
    assert_eq!(
        reads_of(&|| get("one") + get("one") + get("missing") + get("missing")),
        (2, 2)
    );
}
