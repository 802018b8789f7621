use serde_json::{Value, json};

use super::*;

fn rule(kind: &str) -> MergeRule {
    MergeRule::for_type(crate::resource::resource_of_kind(kind).schema())
}

fn apply(
    kind: &str,
    managers: Managers,
    live: &Value,
    applied: &Value,
    by: &str,
) -> (Value, Managers) {
    let entry = ManagerEntry::new(by, true, "v1", "");
    let (new, managers) = managers
        .apply_configuration(rule(kind), (live, applied), (entry, "now"), false)
        .expect("no conflict");
    (new.unwrap_or_else(|| live.clone()), managers)
}

#[test]
fn a_field_that_is_no_longer_applied_is_removed_unless_another_manager_owns_it() {
    let first = json!({"data": {"a": "1", "b": "2", "c": "3"}});
    let (live, m) = apply("ConfigMap", Managers::default(), &json!({}), &first, "one");
    let (live, m) = apply("ConfigMap", m, &live, &json!({"data": {"b": "2"}}), "two");
    let (live, m) = apply("ConfigMap", m, &live, &json!({"data": {"a": "1"}}), "one");
    assert_eq!(live, json!({"data": {"a": "1", "b": "2"}}));
    let (live, _) = apply("ConfigMap", m, &live, &json!({}), "two");
    assert_eq!(live, json!({"data": {"a": "1"}}));
}

#[test]
fn a_conflict_names_the_manager_and_the_path() {
    let first = json!({"spec": {"ports": [{"port": 80, "name": "web"}]}});
    let (live, m) = apply("Service", Managers::default(), &json!({}), &first, "one");
    let other = json!({"spec": {"ports": [{"port": 80, "name": "www", "protocol": "TCP"}]}});
    let entry = ManagerEntry::new("two", true, "v1", "");
    let failure = m
        .clone()
        .apply_configuration(rule("Service"), (&live, &other), (entry, "now"), false)
        .expect_err("a conflict");
    assert_eq!(failure.code, 409);
    let cause = json!({
        "reason": "FieldManagerConflict",
        "message": "conflict with \"one\"",
        "field": ".spec.ports[port=80,protocol=\"TCP\"].name",
    });
    assert_eq!(failure.details["causes"], json!([cause]));
    let entry = ManagerEntry::new("two", true, "v1", "");
    let (new, m) = m
        .apply_configuration(rule("Service"), (&live, &other), (entry, "now"), true)
        .expect("forced");
    assert_eq!(new.expect("changed")["spec"]["ports"][0]["name"], "www");
    assert!(
        m.0.iter().find(|e| e.manager == "one").is_some_and(|e| !e
            .fields
            .paths()
            .iter()
            .any(|p| p.ends_with("name")))
    );
}

#[test]
fn an_apply_without_changes_returns_no_object() {
    let first = json!({"data": {"a": "1"}});
    let (live, m) = apply("ConfigMap", Managers::default(), &json!({}), &first, "one");
    let entry = ManagerEntry::new("one", true, "v1", "");
    let (new, after) = m
        .clone()
        .apply_configuration(rule("ConfigMap"), (&live, &first), (entry, "later"), false)
        .expect("fine");
    assert_eq!(new, None);
    assert_eq!(after, m);
}

#[test]
fn merged_lists_keep_the_applied_order_and_the_places_of_live_items() {
    let env = |names: &[&str]| Value::Array(names.iter().map(|n| json!({"name": n})).collect());
    let list = match rule("Pod").field("spec").field("containers").item() {
        container @ MergeRule::Struct(_) => container.field("env"),
        other => panic!("{other:?}"),
    };
    let merged = |l: &[&str], r: &[&str]| {
        walk::merge_values(list, Some(&env(l)), Some(&env(r))).expect("a list")
    };
    assert_eq!(merged(&["a", "b", "c"], &["c", "a"]), env(&["b", "c", "a"]));
    assert_eq!(
        merged(&["x", "a", "y"], &["a", "b"]),
        env(&["x", "a", "y", "b"])
    );
    assert_eq!(merged(&[], &["a"]), env(&["a"]));
}

#[test]
fn field_sets_are_parsed_from_and_written_as_fields_v1() {
    let fields = json!({"f:metadata": {"f:labels": {".": {}, "f:app": {}}}, "f:spec": {"k:{\"port\":80}": {".": {}}}});
    let set = FieldSet::parse(&fields);
    assert_eq!(
        set.paths(),
        [".metadata.labels.app", ".metadata.labels", ".spec[port=80]"]
    );
    assert_eq!(FieldSet::parse(&set.to_json()), set);
    assert!(set.difference(&set).is_empty());
    assert_eq!(set.intersection(&set), set);
}

#[test]
fn an_update_takes_over_the_fields_that_it_changes() {
    let first = json!({"data": {"a": "1", "b": "2"}});
    let (live, m) = apply("ConfigMap", Managers::default(), &json!({}), &first, "one");
    let new = json!({"data": {"a": "9"}});
    let m = m.record_update(
        rule("ConfigMap"),
        (&live, &new),
        (ManagerEntry::new("editor", false, "v1", ""), "now"),
    );
    let paths = |by: &str| {
        m.0.iter()
            .find(|e| e.manager == by)
            .map(|e| e.fields.paths())
            .unwrap_or_default()
    };
    assert_eq!(paths("editor"), [".data.a"]);
    assert_eq!(paths("one"), Vec::<String>::new());
}
