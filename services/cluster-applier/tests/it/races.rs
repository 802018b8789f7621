//! Messages that are delivered twice, too late, or to two replicas.

use apply_engine::{Engine, Limits};
use jiff::{SignedDuration, Timestamp};
use messaging::{Message, Route, topology::CLUSTER_APPLIER};
use sandbox::Sandbox;
use serde_json::{Value, json};
use task_model::{
    Action, FactBody, Options, Outcome, Problem, State, TaskStatus,
    record::{Ending, ValidationReport},
};
use uuid::Uuid;

use crate::world::{World, config_map, deployment, job};

#[tokio::test]
async fn a_delete_that_overtakes_an_apply_wins() {
    let world = World::without_service().await;
    world
        .submit_revision(1, Options::default(), &[deployment("web", "")])
        .await;
    world.delete_task(2).await;
    world.start_replica();
    world.wait_for_state(2, State::RolledBack).await;
    world.wait_until_idle().await;
    assert!(
        world
            .get("/apis/apps/v1/namespaces/default/deployments/web")
            .await
            .is_none()
    );
    let outcome = world
        .context
        .records
        .read_outcome(&world.key, 1)
        .await
        .unwrap()
        .unwrap();
    assert_eq!(outcome.ending, Ending::Superseded);
    assert_eq!(world.facts("task.applied").len(), 0);
}

#[tokio::test]
async fn an_unpublished_delete_is_published_by_the_command_that_it_supersedes() {
    let world = World::without_service().await;
    world
        .submit_revision(1, Options::default(), &[deployment("web", "")])
        .await;
    world
        .store_command(2, Action::Delete, Options::default())
        .await;
    world.start_replica();
    world.wait_for_state(2, State::RolledBack).await;
}

#[tokio::test]
async fn an_unpublished_revision_blocks_nothing_and_is_published() {
    let world = World::without_service().await;
    world
        .submit_revision(1, Options::default(), &[job("short", "1s")])
        .await;
    world
        .store_command(2, Action::Apply { sources: vec![] }, Options::default())
        .await;
    world.start_replica();
    world.wait_for_status(|s| s.live_revision == Some(1)).await;
    world.wait_for_state(2, State::Pending).await;
    assert!(
        world
            .facts("task.submitted")
            .iter()
            .any(|fact| fact.revision == 2)
    );
}

/// Stores a revision that yaml-manager rejected.
pub async fn store_rejected_revision(
    world: &World,
    n: task_model::Revision,
    live: Option<task_model::Revision>,
) {
    world
        .store_command(n, Action::Apply { sources: vec![] }, Options::default())
        .await;
    let problems = vec![Problem::error("unknown_kind", "no")];
    let records = &world.context.records;
    records
        .put_report(
            &world.key,
            n,
            &ValidationReport {
                problems: problems.clone(),
                rejected: true,
            },
        )
        .await
        .unwrap();
    let (objects, kept, finished_jobs) = Default::default();
    let ending = Ending::Rejected;
    let outcome = Outcome {
        ending,
        time: Timestamp::now(),
        problems: problems.clone(),
        objects,
        observed_version: 0,
        kept,
        live,
        finished_jobs,
        unpruned: None,
    };
    records.put_outcome(&world.key, n, &outcome).await.unwrap();
    world.publish(n, FactBody::Rejected { problems }).await;
}

#[tokio::test]
async fn a_rejected_revision_does_not_stop_the_current_one() {
    let world = World::start().await;
    world
        .submit_revision(
            1,
            Options::default(),
            &[job("long", "9s"), config_map("a", "1")],
        )
        .await;
    world.wait_for_state(1, State::ApplyingInCluster).await;
    store_rejected_revision(&world, 2, None).await;
    let status = world.wait_for_status(|s| s.live_revision == Some(1)).await;
    assert_eq!(
        (status.state, status.desired_revision),
        (State::Rejected, 2)
    );
    let outcome = world
        .context
        .records
        .read_outcome(&world.key, 1)
        .await
        .unwrap()
        .unwrap();
    assert_eq!((outcome.ending, outcome.live), (Ending::Applied, Some(1)));
}

#[tokio::test]
async fn an_accepted_revision_supersedes_the_current_one() {
    let world = World::start().await;
    world
        .submit_revision(
            1,
            Options::default(),
            &[deployment("web", "ImagePullBackOff")],
        )
        .await;
    world.wait_for_state(1, State::ApplyingInCluster).await;
    world
        .submit_revision(2, Options::default(), &[deployment("web", "")])
        .await;
    world.wait_for_state(2, State::Done).await;
    world.wait_until_idle().await;
}

/// Publishes a check of a blocked deletion that began at `started`.
async fn publish_blocked_check(world: &World, n: task_model::Revision, started: Timestamp) {
    let check = json!({"tenant": world.key.tenant, "id": world.key.id, "name": "shop", "revision": n, "attempt": 9_000,
        "started": started, "row": Uuid::from_u128(1), "stage": {"stage": "roll_back", "blocked": true}});
    let id = Uuid::now_v7().to_string();
    let message = Message::event(
        "task.check",
        id,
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
async fn another_delete_resumes_an_abandoned_deletion() {
    let world = World::start().await;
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
    world
        .store_command(2, Action::Delete, Options::default())
        .await;
    // This check finds that the deletion began more than a day ago, and gives up.
    publish_blocked_check(&world, 2, Timestamp::now() - SignedDuration::from_hours(25)).await;
    world.wait_until_idle().await;
    assert!(world.get(path).await.unwrap()["metadata"]["deletionTimestamp"].is_string());
    // Entrypoint publishes the same command again for a second DELETE.
    world
        .publish(2, FactBody::RollbackRequested { actor: None })
        .await;
    world.wait_for_state(2, State::RollbackBlocked).await;
    world
        .patch(path, &json!({"metadata": {"finalizers": null}}))
        .await;
    world.wait_for_state(2, State::RolledBack).await;
}

#[tokio::test]
async fn a_deletion_stays_blocked_since_the_same_time_after_another_delete() {
    let world = World::start().await;
    world
        .submit_revision(
            1,
            Options::default(),
            &[config_map("a", "1"), config_map("b", "1")],
        )
        .await;
    world.wait_for_state(1, State::Done).await;
    let path = |name: &str| format!("/api/v1/namespaces/default/configmaps/{name}");
    for name in ["a", "b"] {
        world
            .patch(
                &path(name),
                &json!({"metadata": {"finalizers": ["example.com/hold"]}}),
            )
            .await;
    }
    world.delete_task(2).await;
    let first = world.wait_for_state(2, State::RollbackBlocked).await;
    world
        .publish(2, FactBody::RollbackRequested { actor: None })
        .await;
    world
        .patch(&path("a"), &json!({"metadata": {"finalizers": null}}))
        .await;
    let second = world
        .wait_for_status(|status| status.objects.len() == 1)
        .await;
    let blocked_since = |status: &TaskStatus| {
        status.revisions[0]
            .transitions
            .last()
            .map(|last| (last.state, last.time))
    };
    assert_eq!(blocked_since(&second), blocked_since(&first));
}

#[tokio::test]
async fn a_blocked_deletion_has_one_series_of_checks() {
    let world = World::start().await;
    world
        .submit_revision(1, Options::default(), &[config_map("a", "1")])
        .await;
    world.wait_for_state(1, State::Done).await;
    world
        .store_command(2, Action::Delete, Options::default())
        .await;
    world
        .context
        .records
        .put_note(&world.key, 2, "row", &Uuid::from_u128(2))
        .await
        .unwrap();
    publish_blocked_check(&world, 2, Timestamp::now()).await;
    world.wait_until_idle().await;
    assert!(
        world
            .get("/api/v1/namespaces/default/configmaps/a")
            .await
            .is_some(),
        "a newer series of checks is pending"
    );
    world
        .context
        .records
        .put_note(&world.key, 2, "row", &Uuid::from_u128(1))
        .await
        .unwrap();
    publish_blocked_check(&world, 2, Timestamp::now()).await;
    world.wait_for_state(2, State::RolledBack).await;
}

/// Starts the service with a second cluster, whose target is `west`.
async fn start_with_west() -> (World, kube::Client) {
    let mut world = World::without_service().await;
    let (other, stop) = (
        Sandbox::new(sandbox::Options::default()),
        world.context.stopping.clone(),
    );
    let client = other.client();
    tokio::spawn(async move { other.run(stop).await });
    world.clusters = world
        .clusters
        .clone()
        .with_target("west", Engine::new(client.clone(), Limits::default()));
    world.start_replica();
    (world, client)
}

fn options_for(target: &str) -> Options {
    Options {
        target: target.to_owned(),
        ..Options::default()
    }
}

/// Stores and publishes a revert to revision 1 that yaml-manager accepted.
async fn revert_to_first_revision(world: &World, n: task_model::Revision, options: Options) {
    world
        .store_command(n, Action::Revert { to: 1 }, options)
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
        .put_rendered(&world.key, n, &rendered)
        .await
        .unwrap();
    world
        .publish(
            n,
            FactBody::Validated {
                objects: 1,
                warnings: vec![],
                added: vec![],
            },
        )
        .await;
}

#[tokio::test]
async fn reverts_and_deletions_use_the_cluster_of_the_task() {
    let (world, client) = start_with_west().await;
    let path = "/api/v1/namespaces/default/configmaps/a";
    let get_in_west = async || {
        client
            .request::<Value>(http::Request::get(path).body(vec![]).unwrap())
            .await
            .ok()
    };
    world
        .submit_revision(1, options_for("west"), &[config_map("a", "1")])
        .await;
    world.wait_for_state(1, State::Done).await;
    assert!(get_in_west().await.is_some() && world.get(path).await.is_none());
    world
        .submit_revision(2, options_for("nowhere"), &[config_map("a", "2")])
        .await;
    world.wait_for_state(2, State::Failed).await;
    revert_to_first_revision(&world, 3, Options::default()).await;
    world.wait_for_state(3, State::Done).await;
    assert!(get_in_west().await.is_some() && world.get(path).await.is_none());
    world.delete_task(4).await;
    world.wait_for_state(4, State::RolledBack).await;
    assert!(get_in_west().await.is_none());
}

#[tokio::test]
async fn a_revert_can_move_a_task_that_was_never_applied() {
    let (world, client) = start_with_west().await;
    let path = "/api/v1/namespaces/default/configmaps/a";
    let get_in_west = async || {
        client
            .request::<Value>(http::Request::get(path).body(vec![]).unwrap())
            .await
            .ok()
    };
    world
        .submit_revision(1, options_for("nowhere"), &[config_map("a", "1")])
        .await;
    world.wait_for_state(1, State::Failed).await;
    revert_to_first_revision(&world, 2, options_for("west")).await;
    world.wait_for_state(2, State::Done).await;
    assert!(get_in_west().await.is_some() && world.get(path).await.is_none());
    world.delete_task(3).await;
    world.wait_for_state(3, State::RolledBack).await;
    assert!(get_in_west().await.is_none());
}

#[tokio::test]
async fn duplicate_messages_have_no_effect() {
    let world = World::start().await;
    world.start_replica();
    let validated = || FactBody::Validated {
        objects: 1,
        warnings: vec![],
        added: vec![],
    };
    world
        .submit_revision(
            1,
            Options::default(),
            &[job("once", "1s"), config_map("a", "1")],
        )
        .await;
    for _ in 0..5 {
        world.publish(1, validated()).await;
    }
    world.wait_for_state(1, State::Done).await;
    let uid = || async {
        world
            .get("/apis/batch/v1/namespaces/default/jobs/once")
            .await
            .unwrap()["metadata"]["uid"]
            .clone()
    };
    let ran = uid().await;
    world.publish(1, validated()).await;
    world.wait_until_idle().await;
    assert_eq!(uid().await, ran);
    let ids: std::collections::BTreeSet<_> = world
        .facts("task.applied")
        .iter()
        .map(task_model::Fact::message_id)
        .collect();
    assert_eq!(ids.len(), 1);
}

#[tokio::test]
async fn a_pending_task_can_be_deleted() {
    let world = World::start().await;
    world.delete_task(1).await;
    world.wait_for_state(1, State::RolledBack).await;
}
