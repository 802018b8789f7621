use std::sync::Arc;

use blobs::embedded::EmbeddedBlobs;
use embedded::Database;
use serde_json::json;
use task_history::History;
use task_model::{Rendered, TaskId, TaskKey, annotations, record::RenderedObject};
use task_records::Records;

use super::read_inventory;

#[tokio::test]
async fn an_inventory_of_many_revisions_contains_each_object_once_and_without_its_data() {
    let database = Database::open_temporary().expect("a database in memory");
    let records = Records::new(Arc::new(
        EmbeddedBlobs::open(database).await.expect("tables"),
    ));
    let key = TaskKey {
        tenant: "local".parse().expect("a label"),
        id: TaskId::new(),
    };
    for revision in 1..=40 {
        let template = if revision <= 20 { "old" } else { "new" };
        let manifests = [
            json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"key": revision.to_string()},
                "metadata": {"namespace": "a", "name": "settings", "annotations": {
                    annotations::ON_DELETE: "keep", "revision": revision.to_string()}}}),
            json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"namespace": "a", "name": "db"},
                "spec": {"replicas": revision, "volumeClaimTemplates": [
                    {"metadata": {"name": template}, "spec": {"accessModes": ["ReadWriteOnce"]}}]}}),
        ];
        let object = |manifest| RenderedObject {
            manifest,
            file: "a.yaml".to_owned(),
            document: 0,
            line: 1,
        };
        let rendered = Rendered {
            objects: manifests.map(object).into(),
            ..Rendered::default()
        };
        assert!(
            records
                .put_rendered(&key, revision, &rendered)
                .await
                .expect("stored")
        );
    }
    let history = History::read(&records, &key).await.expect("listed");
    let inventory = read_inventory(&history, &history.accepted_below(41))
        .await
        .expect("read");
    let manifests: Vec<_> = inventory
        .objects
        .into_iter()
        .map(|object| object.manifest)
        .collect();
    let settings = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {
        "namespace": "a", "name": "settings", "annotations": {annotations::ON_DELETE: "keep"}}});
    // The task may have claims of both templates.
    let database = |template: &str| {
        json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"namespace": "a", "name": "db"},
            "spec": {"volumeClaimTemplates": [{"metadata": {"name": template}}]}})
    };
    assert_eq!(manifests, [settings, database("new"), database("old")]);
}
