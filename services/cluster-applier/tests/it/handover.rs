//! Steps that one replica postpones and another one takes.

use std::time::Duration;

use jiff::Timestamp;
use messaging::{Message, Route, topology::CLUSTER_APPLIER};
use serde_json::json;
use task_model::{Health, Options, Revision, State, record::Ending};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use crate::{
    lifecycle::broken_patch,
    series::{published_checks, wait_for_checks},
    world::{SOON, World, deployment},
};

const WEB: &str = "/apis/apps/v1/namespaces/default/deployments/web";

/// Requests a first step while the lease is taken, so that the running replica postpones it. Then a new replica, which
/// watches nothing and runs until `stop`, consumes instead. The old one continues to watch.
async fn hand_over_first_step(
    world: &mut World,
    revision: Revision,
    request: impl AsyncFnOnce(&World),
    stop: CancellationToken,
) -> JoinHandle<()> {
    let lease = world.take_lease(Duration::from_secs(300)).await;
    request(&*world).await;
    wait_for_checks(world, revision, published_checks(world, revision).len() + 1).await;
    world.bus.newest_consumer.lock().cancel();
    world.watch_namespaces = vec!["elsewhere".to_owned()];
    let running = world.start_replica_until(stop);
    // The old replica may still be postponing the step once more.
    wait_for_checks(world, revision, published_checks(world, revision).len() + 1).await;
    assert!(world.context.states.release_lease(&lease).await.unwrap());
    running
}

#[tokio::test]
async fn a_watch_does_not_end_the_checks_of_a_deletion() {
    let mut world = World::without_service().await;
    world.rollback_seconds = 600;
    world.start_replica();
    world
        .submit_revision(1, Options::default(), &[deployment("web", "")])
        .await;
    world.wait_for_state(1, State::Done).await;
    world
        .patch(
            WEB,
            &json!({"metadata": {"finalizers": ["example.com/hold"]}}),
        )
        .await;
    let stop = world.context.stopping.clone();
    hand_over_first_step(
        &mut world,
        2,
        async |world| world.delete_task(2).await,
        stop,
    )
    .await;
    let begun = || async {
        let series: Option<Uuid> = world
            .context
            .records
            .read_note(&world.key, 2, "row")
            .await
            .unwrap();
        series.ok_or("the deletion has not begun")
    };
    testkit::until("the first step", SOON, begun).await.unwrap();
    // The old replica sees each change, and knows the postponed step.
    for replicas in 3..6 {
        let published = published_checks(&world, 2).len();
        world
            .patch(WEB, &json!({"spec": {"replicas": replicas}}))
            .await;
        wait_for_checks(&world, 2, published + 1).await;
    }
    world
        .patch(WEB, &json!({"metadata": {"finalizers": null}}))
        .await;
    world.wait_for_state(2, State::RolledBack).await;
}

/// Publishes a check of revision 1 that begins a new series, like one that is delivered again.
async fn publish_repeated_check(world: &World) {
    let check = json!({"tenant": world.key.tenant, "id": world.key.id, "name": "shop", "revision": 1, "attempt": 0,
        "started": Timestamp::now(), "stage": {"stage": "ready"}});
    let message = Message::event(
        "task.check",
        "a-check".to_owned(),
        world.key.to_string(),
        Timestamp::now(),
        &check,
    );
    world
        .context
        .bus
        .publish(&Route::Queue(&CLUSTER_APPLIER), message)
        .await
        .unwrap();
}

#[tokio::test]
async fn a_replica_reports_the_health_of_a_task_that_another_one_finished() {
    let mut world = World::start().await;
    world
        .store_revision(1, Options::default(), &[deployment("web", "")])
        .await;
    let stop = world.context.stopping.child_token();
    let other = hand_over_first_step(&mut world, 1, publish_repeated_check, stop.clone()).await;
    assert_eq!(world.wait_for_outcome(1).await.ending, Ending::Applied);
    stop.cancel();
    other.await.unwrap();
    world.patch(WEB, &broken_patch()).await;
    world.wait_for_published_health(Health::Degraded).await;
}
