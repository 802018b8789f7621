use serde_json::json;

use super::*;

fn annotate(mut manifest: Value, key: &str, entries: &str) -> Value {
    manifest["metadata"]["annotations"][key] = entries.into();
    manifest
}

/// Returns the spec that is written.
fn merge_spec(key: &str, entries: &str, [files, live, earlier]: [Value; 3]) -> Value {
    let manifest = annotate(json!({"spec": files}), key, entries);
    let (live, earlier) = (json!({"spec": live}), [json!({"spec": earlier})]);
    merge_ignored(&manifest, &manifest, &live, &earlier)["spec"].take()
}

#[test]
fn an_edit_stays_until_the_files_change_that_field() {
    let versions = [
        json!({"edited": 1, "changed": 2, "removed": 1, "new": 1}),
        json!({"edited": 9, "changed": 9, "dropped": 9, "added": 9}),
        json!({"edited": 1, "changed": 1, "removed": 1, "dropped": 1}),
    ];

    assert_eq!(
        merge_spec(IGNORE_EDITS, "/spec", versions.clone()),
        json!({"edited": 9, "changed": 2, "new": 1})
    );
    assert_eq!(
        merge_spec(IGNORE_CHANGES, "/spec", versions.clone()),
        json!({"edited": 9, "changed": 9})
    );
    assert_eq!(
        merge_spec(IGNORE_CHANGES, "/spec/edited\n/spec/no/such", versions),
        json!({"edited": 9, "changed": 2, "removed": 1, "new": 1})
    );
}

#[test]
fn entries_that_overlap_keep_the_same_values() {
    let files = json!({"data": {"a": 1, "b": 2}});
    let live = json!({"data": {"a": 9, "b": 9}});
    let earlier = json!({"data": {"a": 1, "b": 1}});

    assert_eq!(
        merge_spec(IGNORE_EDITS, "/spec/data/a\n/spec", [files, live, earlier]),
        json!({"data": {"a": 9, "b": 2}})
    );
}

#[test]
fn items_are_found_by_their_names_and_a_new_one_keeps_its_fields() {
    let files =
        json!({"containers": [{"name": "web", "image": "1"}, {"name": "new", "image": "1"}]});
    let live =
        json!({"containers": [{"name": "proxy", "image": "7"}, {"name": "web", "image": "9"}]});

    for entry in [
        "/spec/containers/0/image",
        ".spec.containers[].image",
        r#".spec.containers[] | select(.name == "web") | .image"#,
    ] {
        assert_eq!(
            merge_spec(
                IGNORE_CHANGES,
                entry,
                [files.clone(), live.clone(), files.clone()]
            ),
            json!({"containers": [{"name": "web", "image": "9"}, {"name": "new", "image": "1"}]}),
            "{entry}"
        );
    }
}

#[test]
fn additions_to_lists_and_selectors_are_sent_again() {
    let files = json!({"selector": {"app": "web"}, "tolerations": [{"key": "own"}]});
    let live = json!({
        "selector": {"app": "web", "color": "blue"},
        "tolerations": [{"key": "gpu"}, {"key": "own"}, {"key": "other"}],
    });
    let entries = "/spec/selector/color\n.spec.tolerations[] | select(.key == \"gpu\")";

    assert_eq!(
        merge_spec(IGNORE_EDITS, entries, [files.clone(), live, files]),
        json!({
            "selector": {"app": "web", "color": "blue"},
            "tolerations": [{"key": "own"}, {"key": "gpu"}],
        })
    );
}

#[test]
fn the_marks_of_marea_are_never_ignored() {
    let labels = |owner: &str| json!({"marea.dev/task": owner, "team": owner});
    let files = json!({"metadata": {"labels": labels("taker")}});
    let manifest = annotate(files, IGNORE_CHANGES, "/metadata");
    let live = json!({"metadata": {"labels": labels("giver"), "uid": "1"}});

    assert_eq!(
        merge_ignored(&manifest, &manifest, &live, &[]),
        json!({"metadata": {
            "labels": {"marea.dev/task": "taker", "team": "giver"},
            "annotations": {IGNORE_CHANGES: "/metadata"},
        }})
    );
}

#[test]
fn a_write_after_a_race_has_the_newer_edit_and_the_change_of_the_files() {
    let prepared = json!({"data": {"edited": "first", "changed": "files"}});
    let manifest = annotate(prepared, IGNORE_EDITS, "/data");
    let before = json!({"data": {"edited": "first", "changed": "first"}});
    let live = json!({"data": {"edited": "second", "changed": "second"}});

    assert_eq!(
        refresh_live_fields(&manifest, &before, &live)["data"],
        json!({"edited": "second", "changed": "files"})
    );
}
