//! Objects that wait for others with `marea.dev/depends-on`.

use serde_json::{Value, json};
use task_model::{State, TaskStatus, annotations, record::Ending};

use crate::world::{World, codes, config_map, deadline, deployment, job};

fn waiting_for(names: &str, mut manifest: Value) -> Value {
    manifest["metadata"]["annotations"] = json!({annotations::DEPENDS_ON: names});
    manifest
}

fn find_message(status: &TaskStatus, name: &str) -> Option<String> {
    status
        .objects
        .iter()
        .find(|status| status.object.name == name)
        .map(|status| status.message.clone())
}

#[tokio::test]
async fn the_deadline_of_an_object_begins_when_it_is_applied() {
    let world = World::start().await;
    let joiner = waiting_for("Job/split", deployment("join", ""));
    world
        .submit_revision(1, deadline(6), &[job("split", "9s"), joiner])
        .await;
    world
        .wait_for_status(|status| {
            find_message(status, "join").as_deref() == Some("waits for Job/split")
        })
        .await;
    assert!(
        world
            .get("/apis/apps/v1/namespaces/default/deployments/join")
            .await
            .is_none()
    );
    let status = world.wait_for_state(1, State::Done).await;
    assert_eq!(find_message(&status, "join").as_deref(), Some("ready 2/2"));
}

#[tokio::test]
async fn objects_of_the_last_revision_stay_until_the_new_ones_are_applied() {
    let world = World::start().await;
    world
        .submit_revision(
            1,
            deadline(30),
            &[config_map("old", "1"), config_map("same", "1")],
        )
        .await;
    assert_eq!(world.wait_for_outcome(1).await.ending, Ending::Applied);
    let new = waiting_for("Job/migrate", config_map("new", "1"));
    world
        .submit_revision(
            2,
            deadline(30),
            &[config_map("same", "1"), job("migrate", "9s"), new],
        )
        .await;
    world
        .wait_for_status(|status| {
            find_message(status, "new").as_deref() == Some("waits for Job/migrate")
        })
        .await;
    assert!(
        world
            .get("/api/v1/namespaces/default/configmaps/old")
            .await
            .is_some()
    );
    assert_eq!(world.wait_for_outcome(2).await.ending, Ending::Applied);
    assert!(
        world
            .get("/api/v1/namespaces/default/configmaps/old")
            .await
            .is_none()
    );
    assert!(
        world
            .get("/api/v1/namespaces/default/configmaps/new")
            .await
            .is_some()
    );
}

#[tokio::test]
async fn nothing_waits_for_an_object_that_failed() {
    let world = World::start().await;
    let new = waiting_for("Deployment/db", config_map("new", "1"));
    world
        .submit_revision(1, deadline(1), &[deployment("db", "ImagePullBackOff"), new])
        .await;
    let status = world.wait_for_state(1, State::Failed).await;
    assert_eq!(codes(&status.revisions[0].problems), ["not_ready_in_time"]);
    assert!(
        world
            .get("/api/v1/namespaces/default/configmaps/new")
            .await
            .is_none()
    );
    world.delete_task(2).await;
    world.wait_for_state(2, State::RolledBack).await;
}
