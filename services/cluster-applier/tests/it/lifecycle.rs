//! Tasks from their first revision to their deletion.

use std::time::{Duration, Instant};

use bootstrap::Access;
use jiff::Timestamp;
use serde_json::json;
use task_model::{Health, OnFailure, Options, State, TaskStatus, Tenant, record::Ending};

use crate::{
    races::store_rejected_revision,
    world::{HEALTHY, SOON, World, codes, config_map, deadline, deployment, job, short_deadline},
};

const DEPLOYMENT: &str = "/apis/apps/v1/namespaces/default/deployments/web";

#[tokio::test]
async fn a_task_without_workloads_is_done_immediately_and_can_be_deleted() {
    let world = World::start().await;
    let five: Vec<_> = ["a", "b", "c", "d", "e"]
        .iter()
        .map(|name| config_map(name, "1"))
        .collect();
    let began = Instant::now();
    world.submit_revision(1, Options::default(), &five).await;
    let status = world.wait_for_state(1, State::Done).await;
    eprintln!(
        "five objects without workloads: {:?} from validated to DONE",
        began.elapsed()
    );
    assert_eq!(
        (status.objects.len(), status.health, status.live_revision),
        (5, HEALTHY, Some(1))
    );
    world.delete_task(2).await;
    let status = world.wait_for_state(2, State::RolledBack).await;
    assert_eq!((status.objects.len(), status.live_revision), (0, None));
    assert!(
        world
            .get("/api/v1/namespaces/default/configmaps/a")
            .await
            .is_none()
    );
    world.wait_until_idle().await;
}

#[tokio::test]
async fn a_task_with_workloads_reports_progress_until_it_is_done() {
    let world = World::start().await;
    world
        .submit_revision(
            1,
            Options::default(),
            &[deployment("web", ""), job("split", "2s")],
        )
        .await;
    let status = world.wait_for_state(1, State::Done).await;
    let messages: Vec<_> = status.objects.iter().map(|o| o.message.as_str()).collect();
    assert_eq!(messages, ["ready 2/2", "complete"]);
    let progress = world.facts("task.progress");
    assert!(!progress.is_empty());
    assert_eq!(world.facts("task.apply_started").len(), 1);
    let outcome = world
        .context
        .records
        .read_outcome(&world.key, 1)
        .await
        .unwrap()
        .unwrap();
    assert!(outcome.finished_jobs["default/split"].complete);
}

#[tokio::test]
async fn a_revision_that_is_not_ready_in_time_fails_and_is_kept() {
    let world = World::start().await;
    world
        .submit_revision(
            1,
            short_deadline(),
            &[deployment("web", "ImagePullBackOff")],
        )
        .await;
    let status = world.wait_for_state(1, State::Failed).await;
    assert_eq!(codes(&status.revisions[0].problems), ["not_ready_in_time"]);
    assert!(
        status.revisions[0].problems[0]
            .message
            .contains("ImagePullBackOff")
    );
    assert!(world.get(DEPLOYMENT).await.is_some());
}

#[tokio::test]
async fn a_deployment_without_pods_says_why_long_before_its_deadline() {
    let world = World::start().await;
    let mut web = deployment("web", "");
    web["spec"]["template"]["spec"]["serviceAccountName"] = json!("absent");
    world.submit_revision(1, deadline(3_600), &[web]).await;
    let status = world
        .wait_for_status(|s| s.objects.iter().any(|o| o.reason == "FailedCreate"))
        .await;
    assert_eq!(status.state, State::ApplyingInCluster);
    assert!(
        status.objects[0]
            .message
            .contains("serviceaccount \"absent\" not found"),
        "{status:?}"
    );
}

#[tokio::test]
async fn a_running_job_has_no_deadline() {
    let world = World::start().await;
    world
        .submit_revision(1, short_deadline(), &[job("long", "12s")])
        .await;
    world.wait_for_state(1, State::Done).await;
}

#[tokio::test]
async fn a_disturbed_deployment_next_to_a_job_gets_the_full_deadline_to_recover() {
    let world = World::start().await;
    world
        .submit_revision(1, deadline(6), &[deployment("web", ""), job("long", "16s")])
        .await;
    world
        .wait_for_status(|s| s.objects.iter().any(|o| o.message == "ready 2/2"))
        .await;
    // Wait until the Deployment has existed for longer than the deadline.
    let began = world.get(DEPLOYMENT).await.unwrap()["metadata"]["creationTimestamp"]
        .as_str()
        .unwrap()
        .parse()
        .unwrap();
    let passed = || async {
        let age = Timestamp::now().duration_since(began).as_secs();
        if age > 7 {
            Ok(())
        } else {
            Err(format!("{age} s"))
        }
    };
    testkit::until("the deadline after the start", SOON, passed)
        .await
        .unwrap();
    world.patch(DEPLOYMENT, &broken_patch()).await;
    world
        .wait_for_status(|s| {
            s.objects
                .iter()
                .any(|o| o.object.kind == "Deployment" && o.health != HEALTHY)
        })
        .await;
    world
        .patch(
            DEPLOYMENT,
            &json!({"spec": {"template": {"metadata": {"annotations": null}}}}),
        )
        .await;
    world.wait_for_state(1, State::Done).await;
}

#[tokio::test]
async fn a_new_revision_prunes_objects_that_it_does_not_have() {
    let world = World::start().await;
    world
        .submit_revision(
            1,
            Options::default(),
            &[config_map("a", "1"), config_map("b", "1")],
        )
        .await;
    world.wait_for_state(1, State::Done).await;
    world
        .submit_revision(2, Options::default(), &[config_map("a", "2")])
        .await;
    world.wait_for_state(2, State::Done).await;
    assert!(
        world
            .get("/api/v1/namespaces/default/configmaps/b")
            .await
            .is_none()
    );
    world
        .submit_revision(3, Options::default(), &[config_map("c", "1")])
        .await;
    let status = world.wait_for_state(3, State::Failed).await;
    assert_eq!(
        codes(&status.revisions[0].problems),
        ["prune_needs_confirmation"]
    );
    assert_eq!(status.live_revision, Some(2));
    assert!(
        world
            .get("/api/v1/namespaces/default/configmaps/c")
            .await
            .is_none()
    );
}

#[tokio::test]
async fn a_revision_that_fails_is_reverted_to_the_live_one() {
    let world = World::start().await;
    world
        .submit_revision(
            1,
            Options::default(),
            &[deployment("web", ""), config_map("a", "1")],
        )
        .await;
    world.wait_for_state(1, State::Done).await;
    let reverting = Options {
        on_failure: OnFailure::Revert,
        ..short_deadline()
    };
    let broken = [
        deployment("web", "ImagePullBackOff"),
        config_map("a", "2"),
        config_map("new", "1"),
    ];
    world.submit_revision(2, reverting, &broken).await;
    let status = world
        .wait_for_status(|s| {
            s.revisions[0]
                .transitions
                .iter()
                .any(|t| t.event == "task.reverted")
        })
        .await;
    assert_eq!(
        (status.state, status.live_revision),
        (State::Failed, Some(1))
    );
    assert_eq!(
        world
            .get("/api/v1/namespaces/default/configmaps/a")
            .await
            .unwrap()["data"]["key"],
        "1"
    );
    assert!(
        world
            .get("/api/v1/namespaces/default/configmaps/new")
            .await
            .is_none()
    );
    let outcome = world
        .context
        .records
        .read_outcome(&world.key, 2)
        .await
        .unwrap()
        .unwrap();
    assert_eq!((outcome.ending, outcome.live), (Ending::Reverted, Some(1)));
    world.patch(DEPLOYMENT, &broken_patch()).await;
    let status = world
        .wait_for_status(|s| s.health == Health::Degraded)
        .await;
    assert_eq!(
        (status.state, status.live_revision),
        (State::Failed, Some(1))
    );
}

#[tokio::test]
async fn a_revert_to_objects_that_are_no_longer_allowed_fails_with_a_reason() {
    let mut world = World::without_service().await;
    // Revoke a right that revision 1 needs.
    let less = Tenant {
        allow: [].into(),
        ..Tenant::local()
    };
    world.context.access = Access::allow_local(world.context.records.clone(), less);
    world.start_replica();
    let service = |kind: &str| {
        let spec = json!({"type": kind, "ports": [{"port": 80}], "selector": {"app": "web"}});
        json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": spec})
    };
    world
        .submit_revision(
            1,
            Options::default(),
            &[deployment("web", ""), service("NodePort")],
        )
        .await;
    world.wait_for_state(1, State::Done).await;
    let reverting = Options {
        on_failure: OnFailure::Revert,
        ..deadline(1)
    };
    world
        .submit_revision(
            2,
            reverting,
            &[deployment("web", "ImagePullBackOff"), service("ClusterIP")],
        )
        .await;
    let status = world.wait_for_state(2, State::Failed).await;
    let problems = &status.revisions[0].problems;
    assert_eq!(
        codes(problems),
        ["not_ready_in_time", "revert_failed", "denied"]
    );
    assert_eq!(
        (problems[2].file.as_str(), problems[2].field.as_str()),
        ("a.yaml", "spec.type")
    );
    let live = world
        .get("/api/v1/namespaces/default/services/web")
        .await
        .unwrap();
    assert_eq!(live["spec"]["type"], "ClusterIP");
    let outcome = world
        .context
        .records
        .read_outcome(&world.key, 2)
        .await
        .unwrap()
        .unwrap();
    assert_eq!(
        (outcome.ending, outcome.live, outcome.objects.len()),
        (Ending::Failed, Some(1), 2)
    );
}

/// Returns a patch that breaks a Deployment with healthy pods.
pub fn broken_patch() -> serde_json::Value {
    let broken = json!({sandbox::names::OUTCOME: "ImagePullBackOff"});
    let template = json!({"metadata": {"annotations": broken}});
    json!({"spec": {"strategy": {"type": "Recreate", "rollingUpdate": null}, "template": template}})
}

#[tokio::test]
async fn health_is_reported_after_done() {
    let world = World::start().await;
    world
        .submit_revision(1, Options::default(), &[deployment("web", "")])
        .await;
    world.wait_for_state(1, State::Done).await;
    world.patch(DEPLOYMENT, &broken_patch()).await;
    let status = world
        .wait_for_status(|s| s.health == Health::Degraded)
        .await;
    assert_eq!(
        (status.state, status.objects[0].reason.as_str()),
        (State::Done, "ImagePullBackOff")
    );
    world
        .patch(
            DEPLOYMENT,
            &json!({"spec": {"template": {"metadata": {"annotations": null}}}}),
        )
        .await;
    world.wait_for_status(|s| s.health == HEALTHY).await;
}

#[tokio::test]
async fn a_recovery_without_a_running_service_is_reported_after_the_next_start() {
    let world = World::without_service().await;
    let first = world.context.stopping.child_token();
    let running = world.start_replica_until(first.clone());
    world
        .submit_revision(1, Options::default(), &[deployment("web", "")])
        .await;
    world.wait_for_state(1, State::Done).await;
    world.patch(DEPLOYMENT, &broken_patch()).await;
    world
        .wait_for_status(|s| s.health == Health::Degraded)
        .await;
    // Revision 2 is rejected, so the task is not done, and revision 1 stays live.
    store_rejected_revision(&world, 2, Some(1)).await;
    world.wait_for_state(2, State::Rejected).await;
    first.cancel();
    running.await.unwrap();
    world
        .patch(
            DEPLOYMENT,
            &json!({"spec": {"template": {"metadata": {"annotations": null}}}}),
        )
        .await;
    let available = || async {
        let live = world.get(DEPLOYMENT).await.unwrap();
        let status = &live["status"];
        let well = status["availableReplicas"] == 2
            && status["observedGeneration"] == live["metadata"]["generation"];
        if well && status["updatedReplicas"] == 2 {
            Ok(())
        } else {
            Err(status.to_string())
        }
    };
    testkit::until("healthy pods", SOON, available)
        .await
        .unwrap();
    assert_eq!(
        world.wait_for_state(2, State::Rejected).await.health,
        Health::Degraded,
        "the recovery is not reported yet"
    );
    world.start_replica();
    world.wait_for_status(|s| s.health == HEALTHY).await;
}

#[tokio::test]
async fn a_change_of_health_during_another_lease_is_reported_afterwards() {
    let world = World::start().await;
    world
        .submit_revision(1, Options::default(), &[deployment("web", "")])
        .await;
    world.wait_for_state(1, State::Done).await;
    world.take_lease(Duration::from_secs(3)).await;
    world.patch(DEPLOYMENT, &broken_patch()).await;
    world
        .wait_for_status(|s| s.health == Health::Degraded)
        .await;
}

#[tokio::test]
async fn a_recovery_is_reported_even_if_the_status_lags_behind() {
    let world = World::start().await;
    world
        .submit_revision(1, Options::default(), &[deployment("web", "")])
        .await;
    world.wait_for_state(1, State::Done).await;
    let fact_lock = world.fact_lock.lock().await;
    world.patch(DEPLOYMENT, &broken_patch()).await;
    world.wait_for_published_health(Health::Degraded).await;
    world
        .patch(
            DEPLOYMENT,
            &json!({"spec": {"template": {"metadata": {"annotations": null}}}}),
        )
        .await;
    world.wait_for_published_health(HEALTHY).await;
    drop(fact_lock);
    world.wait_until_facts_are_added().await;
    world.wait_for_status(|s| s.health == HEALTHY).await;
}

#[tokio::test]
async fn a_blocked_deletion_names_the_blocker_and_can_be_resumed() {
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
    world.delete_task(2).await;
    let status = world.wait_for_state(2, State::RollbackBlocked).await;
    assert!(
        status.revisions[0].problems[0]
            .message
            .contains("`example.com/hold`")
    );
    world
        .patch(path, &json!({"metadata": {"finalizers": null}}))
        .await;
    // Another DELETE resumes the deletion immediately. The first one would continue by itself later.
    world.delete_task(3).await;
    world.wait_for_state(3, State::RolledBack).await;
}

#[tokio::test]
async fn a_blocked_deletion_reports_only_current_blockers() {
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
    let left = |status: &TaskStatus| {
        status
            .objects
            .iter()
            .map(|o| o.object.name.clone())
            .collect::<Vec<_>>()
    };
    let status = world.wait_for_state(2, State::RollbackBlocked).await;
    assert_eq!(left(&status), ["a", "b"]);
    world
        .patch(&path("a"), &json!({"metadata": {"finalizers": null}}))
        .await;
    world.wait_for_status(|status| left(status) == ["b"]).await;
    world
        .patch(&path("b"), &json!({"metadata": {"finalizers": null}}))
        .await;
    world.delete_task(3).await;
    world.wait_for_state(3, State::RolledBack).await;
}

#[tokio::test]
async fn a_kept_volume_can_be_deleted_by_a_later_revision() {
    let world = World::start().await;
    let claim = |name: &str| {
        json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name},
            "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
    };
    world
        .submit_revision(
            1,
            Options::default(),
            &[claim("data"), claim("more"), config_map("a", "1")],
        )
        .await;
    world.wait_for_state(1, State::Done).await;
    let path = "/api/v1/namespaces/default/persistentvolumeclaims/data";
    for n in 2..4 {
        world
            .submit_revision(n, Options::default(), &[config_map("a", &n.to_string())])
            .await;
        world.wait_for_state(n, State::Done).await;
        let kept: Vec<_> = world
            .wait_for_outcome(n)
            .await
            .kept
            .into_iter()
            .map(|object| object.name)
            .collect();
        assert_eq!(kept, ["data", "more"], "revision {n}");
        assert!(world.get(path).await.is_some());
    }
    let prune = Options {
        prune_volumes: true,
        confirm_prune: true,
        ..Options::default()
    };
    world
        .submit_revision(4, prune, &[config_map("a", "4")])
        .await;
    world.wait_for_state(4, State::Done).await;
    assert!(world.wait_for_outcome(4).await.kept.is_empty());
    assert!(world.get(path).await.is_none());
}
