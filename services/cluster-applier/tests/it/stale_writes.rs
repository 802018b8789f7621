//! Writes after the end of a command, by a process that was paused or whose message was delivered twice.

use std::time::Duration;

use serde_json::{Value, json};
use task_model::{OnFailure, Options, State, annotations::COMPUTATION, record::Ending};
use testkit::HANG_TIMEOUT;

use crate::world::{SOON, World, config_map, deployment, job, short_deadline};

const A: &str = "/api/v1/namespaces/default/configmaps/a";
const B: &str = "/api/v1/namespaces/default/configmaps/b";

/// Returns the number of last checks that were published.
fn count_last_checks(world: &World) -> usize {
    let published = world.bus.published.lock();
    let checks = published
        .iter()
        .filter(|m| m.kind == "dev.marea.task.check.v1");
    checks
        .filter(|m| m.decode_data::<Value>().unwrap()["stage"]["stage"] == "settle")
        .count()
}

fn workers() -> Value {
    let mut workers = deployment("workers", "");
    workers["metadata"]["annotations"] = json!({COMPUTATION: "command"});
    workers
}

async fn assert_workers_are_deleted(world: &World) {
    let workers = world
        .get("/apis/apps/v1/namespaces/default/deployments/workers")
        .await;
    assert!(
        workers
            .iter()
            .all(|live| live["metadata"]["deletionTimestamp"].is_string()),
        "{workers:?}"
    );
}

#[tokio::test]
async fn writes_of_a_paused_process_after_done_are_repaired() {
    let world = World::start().await;
    world
        .submit_revision(
            1,
            Options::default(),
            &[config_map("a", "1"), config_map("b", "1")],
        )
        .await;
    world.wait_for_state(1, State::Done).await;
    world.wait_until_idle().await;
    assert_eq!(
        count_last_checks(&world),
        0,
        "no other process had the lease"
    );
    let parent = format!(
        "/api/v1/namespaces/default/configmaps/marea-{}",
        world.key.id
    );
    assert!(
        world.get(&parent).await.unwrap()["data"].is_null(),
        "no revision can overwrite the first one"
    );
    world.take_lease(Duration::from_secs(1)).await;
    world
        .submit_revision(2, Options::default(), &[config_map("a", "2")])
        .await;
    world.wait_for_state(2, State::Done).await;
    // The paused process continues and applies revision 1.
    world.write_stale(A, &config_map("a", "1")).await;
    world.write_stale(B, &config_map("b", "1")).await;
    let repaired = || async {
        let (a, b) = (
            world.get(A).await.unwrap()["data"]["key"].clone(),
            world.get(B).await,
        );
        if a == "2" && b.is_none() {
            Ok(())
        } else {
            Err(format!("{a} {b:?}"))
        }
    };
    testkit::until("the repair", SOON, repaired).await.unwrap();
}

#[tokio::test]
async fn the_workers_of_a_complete_run_stay_deleted_after_a_repair() {
    let world = World::start().await;
    world
        .submit_revision(1, Options::default(), &[config_map("a", "1")])
        .await;
    world.wait_for_state(1, State::Done).await;
    // Another process may still be writing, so a last check follows.
    world.take_lease(Duration::from_secs(1)).await;
    world
        .submit_revision(
            2,
            Options::default(),
            &[config_map("a", "2"), job("run", "1s"), workers()],
        )
        .await;
    world.wait_for_state(2, State::Done).await;
    world.write_stale(A, &config_map("a", "1")).await;
    let is_repaired = || async {
        let value = world.get(A).await.unwrap()["data"]["key"].clone();
        if value == "2" {
            Ok(())
        } else {
            Err(value.to_string())
        }
    };
    testkit::until("the repair", SOON, is_repaired)
        .await
        .unwrap();
    // The repair holds the lease until it has ended.
    world.take_lease(SOON).await;
    assert_workers_are_deleted(&world).await;
}

#[tokio::test]
async fn the_workers_of_a_complete_run_stay_deleted_after_a_revert_to_it() {
    let world = World::start().await;
    let run = [job("run", "1s"), workers()];
    world.submit_revision(1, Options::default(), &run).await;
    world.wait_for_state(1, State::Done).await;
    let broken = [
        run[0].clone(),
        workers(),
        deployment("web", "ImagePullBackOff"),
    ];
    world
        .submit_revision(
            2,
            Options {
                on_failure: OnFailure::Revert,
                ..short_deadline()
            },
            &broken,
        )
        .await;
    assert_eq!(world.wait_for_outcome(2).await.ending, Ending::Reverted);
    assert_workers_are_deleted(&world).await;
}

#[tokio::test]
async fn a_delayed_last_check_deletes_nothing_of_a_later_revision() {
    let world = World::start().await;
    let both = [config_map("a", "1"), config_map("b", "1")];
    world.submit_revision(1, Options::default(), &both).await;
    world.wait_for_state(1, State::Done).await;
    // Another process may still be writing, so a last check follows.
    world.take_lease(Duration::from_secs(1)).await;
    world
        .submit_revision(2, Options::default(), &both[..1])
        .await;
    world.wait_for_state(2, State::Done).await;
    let (reached, open) = world.blobs.pause_next_read("000002/rendered");
    tokio::time::timeout(HANG_TIMEOUT, reached)
        .await
        .unwrap()
        .unwrap();
    world.submit_revision(3, Options::default(), &both).await;
    world.wait_for_state(3, State::Done).await;
    open.send(()).unwrap();
    world.wait_until_idle().await;
    assert!(
        world.get(B).await.is_some(),
        "objects of revision 3 still exist"
    );
}
