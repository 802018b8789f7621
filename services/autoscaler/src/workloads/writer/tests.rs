use serde_json::{Value, json};

use super::*;

fn entry(manager: &str, subresource: &str, fields: Value) -> ManagedFieldsEntry {
    let entry = json!({
        "manager": manager, "operation": "Update", "apiVersion": "apps/v1", "subresource": subresource,
        "time": "2026-07-01T10:00:00Z", "fieldsType": "FieldsV1", "fieldsV1": fields,
    });
    serde_json::from_value(entry).expect("an entry")
}

fn replicas() -> Value {
    json!({"f:spec": {"f:replicas": {}}})
}

#[test]
fn the_owner_of_the_field_is_the_writer() {
    let template = entry(
        "kubectl-client-side-apply",
        "",
        json!({"f:spec": {"f:template": {}}}),
    );
    let status = entry(
        "kube-controller-manager",
        "status",
        json!({"f:status": {"f:replicas": {}}}),
    );
    let writer = |owner| find_last_write(&[template.clone(), status.clone(), owner]).writer;
    assert_eq!(
        writer(entry("kubectl", "scale", replicas())),
        ReplicasWriter::Person
    );
    assert_eq!(
        writer(entry("kubectl-client-side-apply", "", replicas())),
        ReplicasWriter::Manifest
    );
    assert_eq!(
        writer(entry(FIELD_MANAGER, "scale", replicas())),
        ReplicasWriter::Autoscaler
    );
    assert_eq!(
        find_last_write(&[template, status]).writer,
        ReplicasWriter::Manifest
    );
}

#[test]
fn a_number_that_a_person_edits_or_patches_is_set_by_hand() {
    for manager in ["kubectl-edit", "kubectl-patch"] {
        let write = find_last_write(&[entry(manager, "", replicas())]);
        assert_eq!(
            (write.writer, write.at.is_some()),
            (ReplicasWriter::Person, true),
            "{manager}"
        );
    }
}

#[test]
fn a_number_of_another_autoscaler_is_not_set_by_hand() {
    for manager in ["kube-controller-manager", "keda-operator"] {
        let write = find_last_write(&[entry(manager, "scale", replicas())]);
        assert_eq!(
            write,
            ReplicasWrite {
                writer: ReplicasWriter::Autoscaler,
                is_ours: false,
                at: None
            }
        );
    }
}

#[test]
fn a_manifest_with_the_autoscalers_number_changes_nothing() {
    let own = entry(FIELD_MANAGER, "scale", replicas());
    let write = find_last_write(&[entry("argocd-controller", "", replicas()), own]);
    assert_eq!(write.writer, ReplicasWriter::Autoscaler);
    assert_eq!(
        write.at,
        Some("2026-07-01T10:00:00Z".parse().expect("a time"))
    );
}
