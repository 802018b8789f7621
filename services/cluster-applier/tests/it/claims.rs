//! Volume claims that a deleted task leaves in the cluster.

use serde_json::{Value, json};
use task_model::{Options, State};

use crate::world::{World, config_map, deployment};

/// Creates an object that belongs to no task.
async fn create(world: &World, resource: &str, object: &Value) {
    let request = http::Request::post(format!(
        "/api/v1/namespaces/default/{resource}?fieldManager=somebody"
    ));
    let request = request
        .header("content-type", "application/json")
        .body(object.to_string().into_bytes());
    let _: Value = world.client.request(request.unwrap()).await.unwrap();
}

#[tokio::test]
async fn a_task_that_was_refused_keeps_no_claims_of_others() {
    let world = World::start().await;
    let spec =
        json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    let claim = |name: &str| json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": spec});
    // As if another task had left it.
    create(&world, "persistentvolumeclaims", &claim("data-db-0")).await;
    create(&world, "configmaps", &config_map("theirs", "1")).await;
    let mut database = deployment("db", "");
    database["kind"] = json!("StatefulSet");
    database["spec"]["serviceName"] = json!("db");
    database["spec"]["volumeClaimTemplates"] = json!([claim("data")]);
    world
        .submit_revision(
            1,
            Options::default(),
            &[database, config_map("theirs", "2")],
        )
        .await;
    world.wait_for_state(1, State::Failed).await;
    world.delete_task(2).await;
    assert_eq!(world.wait_for_outcome(2).await.kept, vec![]);
}
