use serde_json::json;

use super::*;
use crate::resource::resource_of_kind;

fn store(changes: usize) -> Store {
    Store::new(
        HistoryLimits {
            changes,
            bytes: 1_000_000,
        },
        0,
        None,
    )
}

fn write(store: &mut Store, name: &str, labels: &Value) {
    let kind = resource_of_kind("ConfigMap");
    let object =
        json!({"metadata": {"name": name, "namespace": "a", "uid": name, "labels": labels}});
    store.commit(Write {
        key: Key::of_object(kind, &object),
        object: Some(Arc::new(object)),
    });
}

#[test]
fn objects_are_found_by_label_until_the_label_is_removed() {
    let mut store = store(10);
    write(&mut store, "one", &json!({"task": "7"}));
    write(&mut store, "two", &json!({"task": "8"}));
    let kind = resource_of_kind("ConfigMap");
    assert_eq!(store.list_by_label(kind, "", "task=7").len(), 1);
    assert_eq!(store.list_by_label(kind, "b", "task=7").len(), 0);
    write(&mut store, "one", &json!({}));
    assert_eq!(store.list_by_label(kind, "", "task=7").len(), 0);
    assert_eq!(store.list(kind, "a").count(), 2);
    assert_eq!(store.list(resource_of_kind("Secret"), "").count(), 0);
}

#[test]
fn objects_are_found_by_the_key_of_a_label() {
    let mut store = store(10);
    write(&mut store, "one", &json!({"rules": "a"}));
    write(&mut store, "two", &json!({"rules": ""}));
    write(&mut store, "three", &json!({"other": "a"}));
    let kind = resource_of_kind("ConfigMap");
    let found: Vec<_> = store
        .list_by_label(kind, "", "rules")
        .into_iter()
        .map(|(key, _)| &*key.name)
        .collect();
    assert_eq!(found, ["one", "two"]);
    assert_eq!(
        store
            .list_by_label(resource_of_kind("Secret"), "", "rules")
            .len(),
        0
    );
    write(&mut store, "one", &json!({}));
    assert_eq!(store.list_by_label(kind, "a", "rules").len(), 1);
}

#[test]
fn the_log_drops_its_oldest_changes_and_reports_the_version() {
    let mut store = store(2);
    for _ in 0..5 {
        write(&mut store, "one", &json!({}));
    }
    assert_eq!((store.version(), store.compacted_version()), (5, 3));
    assert_eq!(
        store
            .changes_after(3)
            .map(|l| l.version)
            .collect::<Vec<_>>(),
        [4, 5]
    );
}

#[test]
fn a_removed_object_has_the_version_of_its_removal() {
    let mut store = store(9);
    write(&mut store, "one", &json!({}));
    let key = Key::new(resource_of_kind("ConfigMap"), "a", "one");
    store.commit(Write {
        key: key.clone(),
        object: None,
    });
    let last = store.changes_after(1).next().expect("a change");
    assert!(last.removed && last.after["metadata"]["resourceVersion"] == "2");
    assert!(store.get(&key).is_none());
}

#[test]
fn the_log_is_bounded_by_the_size_of_its_objects() {
    let mut store = Store::new(
        HistoryLimits {
            changes: 1_000,
            bytes: 100_000,
        },
        0,
        None,
    );
    for _ in 0..50 {
        write(&mut store, "one", &json!({"large": "x".repeat(10_000)}));
    }
    let kept = store.changes_after(0).count();
    assert!((5..10).contains(&kept), "{kept}");
    write(&mut store, "one", &json!({"larger": "x".repeat(200_000)}));
    assert_eq!(
        (store.changes_after(0).count(), store.compacted_version()),
        (1, 50),
        "the newest change is kept"
    );
}

#[test]
fn objects_with_a_common_label_are_listed_by_name() {
    let mut store = store(100);
    let kind = resource_of_kind("ConfigMap");
    for count in 1..=20 {
        // From the last name to the first.
        write(
            &mut store,
            &format!("{:02}", 20 - count),
            &json!({"all": "yes"}),
        );
        let listed = store.list_by_label(kind, "a", "all=yes");
        assert!(
            listed.len() == count && listed.is_sorted_by_key(|(key, _)| *key),
            "{listed:?}"
        );
    }
    for count in 0..20 {
        write(&mut store, &format!("{count:02}"), &json!({}));
        assert_eq!(store.list_by_label(kind, "a", "all=yes").len(), 19 - count);
    }
}
