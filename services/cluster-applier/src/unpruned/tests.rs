use std::sync::Arc;

use blobs::embedded::EmbeddedBlobs;
use embedded::Database;
use serde_json::json;
use task_history::{History, create_outcome};
use task_model::{
    Rendered, TaskId, TaskKey,
    record::{Ending, RenderedObject},
};
use task_records::Records;

use super::read_unpruned;

#[tokio::test]
async fn failed_revisions_are_read_without_the_objects_that_did_not_change() {
    let database = Database::open_temporary().expect("a database in memory");
    let records = Records::new(Arc::new(
        EmbeddedBlobs::open(database).await.expect("tables"),
    ));
    let key = TaskKey {
        tenant: "local".parse().expect("a label"),
        id: TaskId::new(),
    };
    for (revision, color) in [(1, "red"), (2, "red"), (3, "blue"), (4, "red")] {
        let config_map = |name: &str, value: &str| {
            let metadata = json!({"namespace": "a", "name": name});
            let manifest = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"key": value}});
            RenderedObject {
                manifest,
                file: "a.yaml".to_owned(),
                document: 0,
                line: 1,
            }
        };
        let objects = vec![config_map("same", "1"), config_map("color", color)];
        let rendered = Rendered {
            objects,
            ..Rendered::default()
        };
        assert!(
            records
                .put_rendered(&key, revision, &rendered)
                .await
                .expect("stored")
        );
        records
            .put_outcome(&key, revision, &create_outcome(Ending::Failed))
            .await
            .expect("stored");
    }
    let history = History::read(&records, &key).await.expect("listed");
    let unpruned = read_unpruned(&history, 5).await.expect("read");
    let values = |rendered: Rendered| {
        let objects = rendered.objects.into_iter();
        objects
            .map(|object| {
                object.manifest["data"]["key"]
                    .as_str()
                    .unwrap_or_default()
                    .to_owned()
            })
            .collect::<Vec<_>>()
    };
    let values: Vec<_> = unpruned.into_iter().map(values).collect();
    assert_eq!(
        values,
        [vec!["1", "red"], vec!["blue"], vec!["red"], vec![]]
    );
}
