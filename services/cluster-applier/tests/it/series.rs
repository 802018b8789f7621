//! Series of checks: a command must have only one, even if its messages are delivered twice.

use std::sync::atomic::Ordering::Relaxed;

use jiff::Timestamp;
use serde_json::{Value, json};
use task_model::{Action, Fact, FactBody, Options, Outcome, Revision, State, record::Ending};
use task_records::LOST_AFTER;

use crate::world::{SOON, World, config_map, deadline, deployment};

/// Returns the start time of the series of every published check of a revision.
pub fn published_checks(world: &World, revision: Revision) -> Vec<String> {
    let published = world.bus.published.lock();
    let checks = published
        .iter()
        .filter(|m| m.kind == "dev.marea.task.check.v1")
        .map(|m| m.decode_data::<Value>().unwrap());
    checks
        .filter(|c| c["revision"] == revision)
        .map(|c| c["started"].to_string())
        .collect()
}

/// Waits until this number of checks of a revision were published.
pub async fn wait_for_checks(world: &World, revision: Revision, count: usize) {
    let probe = || async {
        let published = published_checks(world, revision).len();
        if published < count {
            Err(format!("{published} of {count} were published"))
        } else {
            Ok(())
        }
    };
    testkit::until("checks", SOON, probe).await.unwrap();
}

/// Waits for an empty queue, then until three consecutive checks of a revision belong to one series. Several series
/// would alternate.
async fn expect_one_series(world: &World, revision: Revision) {
    world.wait_until_idle().await;
    let before = published_checks(world, revision).len();
    let probe = || async {
        let starts = published_checks(world, revision);
        let last = &starts[before.max(starts.len().saturating_sub(3))..];
        if last.len() == 3 && last.iter().all(|start| *start == last[0]) {
            Ok(())
        } else {
            Err(format!("{starts:#?}"))
        }
    };
    testkit::until("one series of checks", SOON, probe)
        .await
        .unwrap();
}

#[tokio::test]
async fn a_delete_that_overtakes_an_apply_has_one_series_of_checks() {
    let mut world = World::without_service().await;
    world.rollback_seconds = 600;
    world.start_replica();
    world
        .submit_revision(1, Options::default(), &[config_map("a", "1")])
        .await;
    world.wait_for_state(1, State::Done).await;
    let path = "/api/v1/namespaces/default/configmaps/a";
    world
        .patch(
            path,
            &json!({"metadata": {"finalizers": ["example.com/hold"]}}),
        )
        .await;
    // While the deletion is in progress, the apply that it overtook is delivered several times.
    world
        .store_command(2, Action::Apply { sources: vec![] }, Options::default())
        .await;
    let rendered = world
        .context
        .records
        .read_rendered(&world.key, 1)
        .await
        .unwrap()
        .unwrap();
    world
        .context
        .records
        .put_rendered(&world.key, 2, &rendered)
        .await
        .unwrap();
    world.delete_task(3).await;
    wait_for_checks(&world, 3, 1).await;
    for _ in 0..3 {
        world
            .publish(
                2,
                FactBody::Validated {
                    objects: 1,
                    warnings: vec![],
                    added: vec![],
                },
            )
            .await;
        world
            .publish(3, FactBody::RollbackRequested { actor: None })
            .await;
    }
    expect_one_series(&world, 3).await;
    assert_eq!(world.facts("task.applied").len(), 1);
    world
        .patch(path, &json!({"metadata": {"finalizers": null}}))
        .await;
    world.delete_task(4).await;
    world.wait_for_state(4, State::RolledBack).await;
}

#[tokio::test]
async fn a_revision_that_is_published_again_has_one_series_of_checks() {
    let world = World::start().await;
    world.start_replica();
    world
        .submit_revision(
            1,
            Options::default(),
            &[deployment("web", "ImagePullBackOff")],
        )
        .await;
    for _ in 0..5 {
        world
            .publish(
                1,
                FactBody::Validated {
                    objects: 1,
                    warnings: vec![],
                    added: vec![],
                },
            )
            .await;
    }
    expect_one_series(&world, 1).await;
    world.delete_task(2).await;
    world.wait_for_state(2, State::RolledBack).await;
}

#[tokio::test]
async fn a_revision_that_takes_long_does_not_count_as_lost() {
    let world = World::start().await;
    world
        .submit_revision(
            1,
            Options::default(),
            &[deployment("web", "ImagePullBackOff")],
        )
        .await;
    wait_for_checks(&world, 1, 1).await;
    world.blobs.add_age(LOST_AFTER);
    let newest = async || {
        world
            .context
            .records
            .list_existing_records(&world.key)
            .await
            .unwrap()[&1]
            .modified
    };
    let before = newest().await;
    let renewed = || async {
        if newest().await > before {
            Ok(())
        } else {
            Err("no record was written")
        }
    };
    testkit::until("a new record", SOON, renewed).await.unwrap();
}

#[tokio::test]
async fn an_outcome_that_is_published_again_has_its_time_and_the_observed_version() {
    let world = World::without_service().await;
    let (objects, kept, live) = (vec![], vec![], Some(1));
    let time = Timestamp::now() - jiff::SignedDuration::from_mins(5);
    let outcome = Outcome {
        ending: Ending::Applied,
        time,
        problems: vec![],
        objects,
        observed_version: 4_711,
        kept,
        live,
        finished_jobs: [].into(),
        unpruned: None,
    };
    world
        .context
        .records
        .put_outcome(&world.key, 1, &outcome)
        .await
        .unwrap();
    // The process crashed before it published the fact.
    world
        .submit_revision(1, Options::default(), &[config_map("a", "1")])
        .await;
    world.start_replica();
    world.wait_for_state(1, State::Done).await;
    let applied: Vec<Fact> = world.facts("task.applied");
    assert!(
        matches!(
            applied[0].body,
            FactBody::Applied {
                observed_version: 4_711,
                ..
            }
        ),
        "{applied:?}"
    );
    assert_eq!(applied[0].time, time);
}

/// A step that is delivered again records a new series, and may fail before its first check is published, for example
/// because the broker refuses. The next attempt finds a recorded series without any checks.
#[tokio::test]
async fn a_series_whose_first_check_was_refused_is_replaced() {
    let world = World::start().await;
    world
        .submit_revision(1, deadline(10), &[deployment("web", "ImagePullBackOff")])
        .await;
    wait_for_checks(&world, 1, 1).await;
    world.bus.refused_checks.store(2, Relaxed);
    world.wait_for_state(1, State::Failed).await;
    assert_eq!(world.bus.refused_checks.load(Relaxed), 0);
    world.wait_until_idle().await;
}
