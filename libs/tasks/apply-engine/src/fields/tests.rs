use serde_json::{Value, json};

use super::{applied_by, extract, insert, patch};

fn live() -> Value {
    let port = |number: u32, protocol: &str| json!({"port": number, "protocol": protocol, "targetPort": number});
    json!({
        "metadata": {"name": "a", "labels": {"mine": "1", "theirs": "2"}, "finalizers": ["x", "y"], "managedFields": [
            {"manager": "us", "operation": "Update", "fieldsV1": {"f:status": {}}},
            {"manager": "us", "operation": "Apply", "fieldsV1": {
                "f:metadata": {"f:labels": {"f:mine": {}}, "f:finalizers": {"v:\"y\"": {}}},
                "f:spec": {"f:ports": {r#"k:{"port":80,"protocol":"TCP"}"#: {".": {}, "f:port": {}}}, "f:selector": {}},
            }},
        ]},
        "spec": {"ports": [port(80, "UDP"), port(80, "TCP")], "selector": {"app": "a"}, "type": "ClusterIP"},
    })
}

#[test]
fn the_applied_part_of_an_object_is_extracted() {
    let live = live();
    let mut fields = applied_by(&live, "us");
    let mut expected = json!({
        "metadata": {"labels": {"mine": "1"}, "finalizers": ["y"]},
        "spec": {"ports": [{"port": 80, "protocol": "TCP"}], "selector": {"app": "a"}},
    });
    assert_eq!(extract(&fields, &live), expected);
    insert(&mut fields, &["f:spec".to_owned(), "f:type".to_owned()]);
    expected["spec"]["type"] = json!("ClusterIP");
    assert_eq!(extract(&fields, &live), expected);
}

#[test]
fn a_patch_removes_fields_that_are_no_longer_applied() {
    let applied = json!({"labels": {"a": "1", "b": "2"}, "strategy": {"type": "RollingUpdate", "rollingUpdate": {}}});
    let manifest = json!({"labels": {"a": "3"}, "strategy": {"type": "Recreate"}, "ports": [1]});
    let expected = json!({
        "labels": {"a": "3", "b": null}, "strategy": {"type": "Recreate", "rollingUpdate": null}, "ports": [1],
    });
    assert_eq!(patch(&applied, &manifest), expected);
}
