//! Reverts after a failed revision.

use std::{sync::atomic::Ordering::Relaxed, time::Duration};

use jiff::{SignedDuration, Timestamp};
use messaging::{Message, Route, topology::CLUSTER_APPLIER};
use serde_json::json;
use task_model::{FactBody, OnFailure, Options, Outcome, Revision, State, record::Ending};
use uuid::Uuid;

use crate::{
    races::store_rejected_revision,
    world::{SOON, World, codes, config_map, deadline, deployment, short_deadline},
};

const A: &str = "/api/v1/namespaces/default/configmaps/a";
const X: &str = "/apis/apps/v1/namespaces/default/deployments/x";

fn revert_on_failure() -> Options {
    Options {
        on_failure: OnFailure::Revert,
        ..short_deadline()
    }
}

/// Publishes a check of revision 2 that does not know about the revert that another step has started. The deadline of
/// the check began at `now - ago`.
async fn publish_late_check(world: &World, ago: SignedDuration) {
    let (series, now) = (Uuid::now_v7(), Timestamp::now());
    let began = json!({"stage": "revert", "to": 1, "since": now, "problems": [{"code": "not_healthy", "message": "no"}]});
    world
        .context
        .records
        .put_note(&world.key, 2, "row", &series)
        .await
        .unwrap();
    world
        .context
        .records
        .put_note(&world.key, 2, "revert", &began)
        .await
        .unwrap();
    let check = json!({"tenant": world.key.tenant, "id": world.key.id, "name": "shop", "revision": 2, "attempt": 3,
        "started": now - ago, "overdue_since": now - ago, "row": series, "stage": {"stage": "ready"}});
    let message = Message::event(
        "task.check",
        "a-check".to_owned(),
        world.key.to_string(),
        now,
        &check,
    );
    world
        .context
        .bus
        .publish(&Route::Queue(&CLUSTER_APPLIER), message)
        .await
        .unwrap();
}

/// Stores a revision as live.
async fn store_live_revision(world: &World, n: Revision) {
    let (problems, objects, kept, finished_jobs) = Default::default();
    let (ending, time) = (Ending::Applied, Timestamp::now());
    let outcome = Outcome {
        ending,
        time,
        problems,
        objects,
        observed_version: 0,
        kept,
        live: Some(n),
        finished_jobs,
        unpruned: None,
    };
    world
        .context
        .records
        .put_outcome(&world.key, n, &outcome)
        .await
        .unwrap();
    world
        .publish(
            n,
            FactBody::Applied {
                observed_version: 0,
                objects: vec![],
                kept: vec![],
                warnings: vec![],
            },
        )
        .await;
}

#[tokio::test]
async fn a_check_continues_a_revert_that_another_step_started() {
    let world = World::without_service().await;
    world
        .submit_revision(1, Options::default(), &[config_map("a", "1")])
        .await;
    store_live_revision(&world, 1).await;
    world
        .store_revision(2, revert_on_failure(), &[config_map("a", "2")])
        .await;
    publish_late_check(&world, SignedDuration::ZERO).await;
    world.start_replica();
    let ending = world.wait_for_outcome(2).await;
    assert_eq!((ending.ending, ending.live), (Ending::Reverted, Some(1)));
    assert_eq!(world.get(A).await.unwrap()["data"]["key"], "1");
}

#[tokio::test]
async fn a_continued_revert_gets_the_full_deadline() {
    let world = World::without_service().await;
    world
        .submit_revision(1, Options::default(), &[deployment("web", "")])
        .await;
    store_live_revision(&world, 1).await;
    let options = Options {
        on_failure: OnFailure::Revert,
        ..deadline(20)
    };
    world
        .store_revision(2, options, &[deployment("web", "ImagePullBackOff")])
        .await;
    // The failed revision had used up the deadline.
    publish_late_check(&world, SignedDuration::from_secs(30)).await;
    world.start_replica();
    let ending = world.wait_for_outcome(2).await;
    assert_eq!(
        (ending.ending, ending.live),
        (Ending::Reverted, Some(1)),
        "{:?}",
        ending.problems
    );
}

#[tokio::test]
async fn a_first_step_that_is_delivered_again_continues_the_revert() {
    let world = World::without_service().await;
    world
        .submit_revision(1, Options::default(), &[config_map("a", "1")])
        .await;
    store_live_revision(&world, 1).await;
    let began = json!({"stage": "revert", "to": 1, "since": Timestamp::now(), "problems": [{"code": "not_healthy", "message": "no"}]});
    world
        .context
        .records
        .put_note(&world.key, 2, "revert", &began)
        .await
        .unwrap();
    // The bus refuses the next check, so the same message is delivered again, like one whose acknowledgement was lost.
    world.bus.refused_checks.store(1, Relaxed);
    world.start_replica();
    let options = Options {
        on_failure: OnFailure::Revert,
        ..deadline(300)
    };
    world
        .submit_revision(
            2,
            options,
            &[config_map("a", "2"), deployment("x", "ImagePullBackOff")],
        )
        .await;
    assert_eq!(world.wait_for_outcome(2).await.ending, Ending::Reverted);
    assert_eq!(world.get(A).await.unwrap()["data"]["key"], "1");
}

#[tokio::test]
async fn a_revision_that_is_published_again_continues_its_revert() {
    let world = World::without_service().await;
    world
        .submit_revision(1, Options::default(), &[config_map("a", "1")])
        .await;
    store_live_revision(&world, 1).await;
    // The broker lost the message of the next step.
    let began = json!({"stage": "revert", "to": 1, "since": Timestamp::now(), "problems": [{"code": "not_healthy", "message": "no"}]});
    world
        .context
        .records
        .put_note(&world.key, 2, "revert", &began)
        .await
        .unwrap();
    world.start_replica();
    world
        .submit_revision(2, revert_on_failure(), &[config_map("a", "2")])
        .await;
    assert_eq!(world.wait_for_outcome(2).await.ending, Ending::Reverted);
    assert_eq!(world.get(A).await.unwrap()["data"]["key"], "1");
}

#[tokio::test]
async fn a_first_step_that_waits_for_the_lease_continues_the_revert() {
    let world = World::without_service().await;
    world
        .submit_revision(1, Options::default(), &[config_map("a", "1")])
        .await;
    store_live_revision(&world, 1).await;
    // Same state as after a crash during the revert: the lease of the process has not expired.
    let began = json!({"stage": "revert", "to": 1, "since": Timestamp::now(), "problems": [{"code": "not_healthy", "message": "no"}]});
    world
        .context
        .records
        .put_note(&world.key, 2, "revert", &began)
        .await
        .unwrap();
    let lease = world
        .context
        .states
        .acquire_lease(&world.key, "crashed", Duration::from_secs(2))
        .await
        .unwrap();
    assert!(lease.is_some());
    world.start_replica();
    let options = Options {
        on_failure: OnFailure::Revert,
        ..deadline(300)
    };
    world
        .submit_revision(
            2,
            options,
            &[config_map("a", "2"), deployment("x", "ImagePullBackOff")],
        )
        .await;
    assert_eq!(world.wait_for_outcome(2).await.ending, Ending::Reverted);
    assert_eq!(world.get(A).await.unwrap()["data"]["key"], "1");
}

#[tokio::test]
async fn a_revert_does_not_delete_objects_that_need_a_confirmation() {
    let world = World::start().await;
    let many = ["b", "c", "d"].map(|name| config_map(name, "1"));
    world
        .submit_revision(1, Options::default(), &[config_map("a", "1")])
        .await;
    world.wait_for_state(1, State::Done).await;
    let mut failing = vec![config_map("a", "1"), deployment("x", "ImagePullBackOff")];
    failing.extend(many);
    world.submit_revision(2, deadline(1), &failing).await;
    world.wait_for_state(2, State::Failed).await;
    world
        .submit_revision(3, revert_on_failure(), &[config_map("a", "1")])
        .await;
    let ending = world.wait_for_outcome(3).await;
    assert_eq!((ending.ending, ending.live), (Ending::Failed, Some(1)));
    assert_eq!(codes(&ending.problems), ["prune_needs_confirmation"]);
    assert!(
        world.get(X).await.is_some()
            && world
                .get("/api/v1/namespaces/default/configmaps/d")
                .await
                .is_some()
    );
}

#[tokio::test]
async fn objects_that_a_revert_deleted_need_no_confirmation() {
    let world = World::start().await;
    world
        .submit_revision(1, Options::default(), &[config_map("a", "1")])
        .await;
    world.wait_for_state(1, State::Done).await;
    let mut failing = vec![config_map("a", "1"), deployment("x", "ImagePullBackOff")];
    failing.extend(["b", "c", "d"].map(|name| config_map(name, "1")));
    world
        .submit_revision(2, revert_on_failure(), &failing)
        .await;
    assert_eq!(world.wait_for_outcome(2).await.ending, Ending::Reverted);
    world
        .submit_revision(3, Options::default(), &[config_map("a", "3")])
        .await;
    assert_eq!(world.wait_for_outcome(3).await.ending, Ending::Applied);
}

#[tokio::test]
async fn a_revert_is_recorded_before_it_starts() {
    let world = World::start().await;
    world
        .submit_revision(1, Options::default(), &[deployment("web", "")])
        .await;
    world.wait_for_state(1, State::Done).await;
    world
        .submit_revision(
            2,
            revert_on_failure(),
            &[deployment("web", "ImagePullBackOff")],
        )
        .await;
    assert_eq!(world.wait_for_outcome(2).await.ending, Ending::Reverted);
    let noted: Option<serde_json::Value> = world
        .context
        .records
        .read_note(&world.key, 2, "revert")
        .await
        .unwrap();
    assert_eq!(noted.unwrap()["to"], 1);
}

#[tokio::test]
async fn a_rejected_revision_does_not_hide_the_live_one() {
    let world = World::start().await;
    world
        .submit_revision(1, Options::default(), &[config_map("a", "1")])
        .await;
    world.wait_for_state(1, State::Done).await;
    world
        .submit_revision(
            2,
            Options::default(),
            &[config_map("a", "2"), deployment("web", "")],
        )
        .await;
    // Revision 3 is rejected while 2 is in progress and 1 is live.
    store_rejected_revision(&world, 3, Some(1)).await;
    assert_eq!(world.wait_for_outcome(2).await.ending, Ending::Applied);
    world
        .submit_revision(
            4,
            revert_on_failure(),
            &[config_map("a", "4"), deployment("web", "ImagePullBackOff")],
        )
        .await;
    let ending = world.wait_for_outcome(4).await;
    assert_eq!((ending.ending, ending.live), (Ending::Reverted, Some(2)));
    assert_eq!(world.get(A).await.unwrap()["data"]["key"], "2");
}

#[tokio::test]
async fn a_revert_also_deletes_objects_of_earlier_failed_revisions() {
    let world = World::start().await;
    world
        .submit_revision(
            1,
            Options::default(),
            &[deployment("web", ""), config_map("a", "1")],
        )
        .await;
    world.wait_for_state(1, State::Done).await;
    let kept = [
        deployment("web", ""),
        config_map("a", "2"),
        deployment("x", "ImagePullBackOff"),
    ];
    world.submit_revision(2, deadline(1), &kept).await;
    world.wait_for_state(2, State::Failed).await;
    assert!(
        world.get(X).await.is_some(),
        "objects of a failed revision are kept for inspection"
    );
    world
        .submit_revision(
            3,
            revert_on_failure(),
            &[deployment("web", "ImagePullBackOff"), config_map("a", "3")],
        )
        .await;
    assert_eq!(world.wait_for_outcome(3).await.ending, Ending::Reverted);
    assert_eq!(world.get(A).await.unwrap()["data"]["key"], "1");
    let gone = || async {
        world
            .get(X)
            .await
            .map_or(Ok(()), |left| Err(left["metadata"].to_string()))
    };
    testkit::until("the deletion of the earlier failed objects", SOON, gone)
        .await
        .unwrap();
}
