//! Changes that a cluster makes by itself. They must not fail a revision.

use serde_json::{Value, json};
use task_model::{OnFailure, Options, record::Ending};

use crate::world::{World, codes, config_map, deadline, deployment, job, short_deadline};

const WEB: &str = "/apis/apps/v1/namespaces/default/deployments/web";
const CONF: &str = "/api/v1/namespaces/default/configmaps/conf-1";

#[tokio::test]
async fn a_job_that_its_ttl_deletes_immediately_does_not_cause_a_revert() {
    let world = World::start().await;
    world
        .submit_revision(1, Options::default(), &[config_map("a", "1")])
        .await;
    assert_eq!(world.wait_for_outcome(1).await.ending, Ending::Applied);
    let mut migrate = job("migrate", "1s");
    migrate["spec"]["ttlSecondsAfterFinished"] = json!(0);
    let options = Options {
        on_failure: OnFailure::Revert,
        ..Options::default()
    };
    world
        .submit_revision(2, options, &[config_map("a", "2"), migrate])
        .await;
    let ending = world.wait_for_outcome(2).await;
    assert_eq!((ending.ending, ending.problems), (Ending::Applied, vec![]));
    assert!(ending.finished_jobs["default/migrate"].complete);
}

#[tokio::test]
async fn the_manifest_sets_replicas_again_after_the_autoscaler_is_deleted() {
    let world = World::start().await;
    let scaler = json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": {"name": "web"},
        "spec": {"minReplicas": 5, "maxReplicas": 6, "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}}});
    world
        .submit_revision(1, Options::default(), &[deployment("web", ""), scaler])
        .await;
    assert_eq!(world.wait_for_outcome(1).await.ending, Ending::Applied);
    let scaled = || async {
        let live = world.get(WEB).await.unwrap();
        if live["spec"]["replicas"] == 5 {
            Ok(())
        } else {
            Err(live["spec"].to_string())
        }
    };
    testkit::until("the autoscaler", crate::world::SOON, scaled)
        .await
        .unwrap();
    world
        .submit_revision(2, Options::default(), &[deployment("web", "")])
        .await;
    let ending = world.wait_for_outcome(2).await;
    assert_eq!((ending.ending, ending.problems), (Ending::Applied, vec![]));
    assert_eq!(world.get(WEB).await.unwrap()["spec"]["replicas"], 2);
}

#[tokio::test]
async fn objects_that_a_paused_deployment_needs_are_pruned_after_it_resumes() {
    let world = World::start().await;
    world
        .submit_revision(
            1,
            Options::default(),
            &[deployment("web", ""), config_map("conf-1", "1")],
        )
        .await;
    assert_eq!(world.wait_for_outcome(1).await.ending, Ending::Applied);
    let mut changed = deployment("web", "");
    changed["spec"]["template"]["spec"]["containers"][0]["image"] = json!("example/main:2");
    let mut paused = changed.clone();
    paused["spec"]["paused"] = json!(true);
    world
        .submit_revision(2, deadline(20), &[paused, config_map("conf-2", "1")])
        .await;
    let ending = world.wait_for_outcome(2).await;
    assert_eq!(ending.ending, Ending::Applied);
    assert_eq!(
        codes(&ending.problems),
        [apply_engine::PRUNE_HELD, "deployment_paused"]
    );
    assert!(
        ending.problems[0]
            .message
            .starts_with("1 object of an earlier revision is kept")
    );
    assert!(
        world.get(CONF).await.is_some(),
        "the old pods read it when they restart"
    );
    world
        .submit_revision(3, deadline(20), &[changed, config_map("conf-2", "1")])
        .await;
    let ending = world.wait_for_outcome(3).await;
    assert_eq!((ending.ending, ending.problems), (Ending::Applied, vec![]));
    assert!(world.get(CONF).await.is_none());
}

#[tokio::test]
async fn objects_of_a_reverted_revision_are_pruned_after_a_paused_deployment_resumes() {
    let world = World::start().await;
    world
        .submit_revision(1, Options::default(), &[deployment("web", "")])
        .await;
    assert_eq!(world.wait_for_outcome(1).await.ending, Ending::Applied);
    let mut changed = deployment("web", "");
    changed["spec"]["template"]["spec"]["containers"][0]["image"] = json!("example/main:2");
    let mut paused = changed.clone();
    paused["spec"]["paused"] = json!(true);
    world
        .submit_revision(2, deadline(20), std::slice::from_ref(&paused))
        .await;
    assert_eq!(world.wait_for_outcome(2).await.ending, Ending::Applied);
    let options = Options {
        on_failure: OnFailure::Revert,
        ..short_deadline()
    };
    let failing = [
        paused,
        config_map("conf-1", "1"),
        deployment("x", "ImagePullBackOff"),
    ];
    world.submit_revision(3, options, &failing).await;
    let ending = world.wait_for_outcome(3).await;
    assert_eq!((ending.ending, ending.live), (Ending::Reverted, Some(2)));
    assert!(
        codes(&ending.problems).contains(&apply_engine::PRUNE_HELD)
            && world.get(CONF).await.is_some()
    );
    let options = Options {
        confirm_prune: true,
        ..deadline(20)
    };
    world.submit_revision(4, options, &[changed]).await;
    let ending = world.wait_for_outcome(4).await;
    assert_eq!((ending.ending, ending.problems), (Ending::Applied, vec![]));
    assert!(
        world.get(CONF).await.is_none(),
        "it belonged only to the reverted revision"
    );
}

fn revert_on_failure() -> Options {
    Options {
        on_failure: OnFailure::Revert,
        ..deadline(8)
    }
}

#[tokio::test]
async fn the_progress_deadline_of_the_failed_revision_does_not_fail_its_revert() {
    let world = World::start().await;
    let web = |outcome: &str| {
        let mut web = deployment("web", outcome);
        web["spec"]["progressDeadlineSeconds"] = json!(6);
        web
    };
    world.submit_revision(1, deadline(60), &[web("")]).await;
    assert_eq!(world.wait_for_outcome(1).await.ending, Ending::Applied);
    let options = Options {
        on_failure: OnFailure::Revert,
        ..deadline(60)
    };
    world
        .submit_revision(2, options, &[web("ImagePullBackOff")])
        .await;
    let ending = world.wait_for_outcome(2).await;
    assert_eq!(
        (ending.ending, ending.live),
        (Ending::Reverted, Some(1)),
        "{:?}",
        ending.problems
    );
    let message = &ending.problems[0].message;
    assert!(
        message.starts_with("ImagePullBackOff") && message.contains("no progress within"),
        "{message}"
    );
}

#[tokio::test]
async fn a_job_that_may_have_run_before_a_crash_does_not_cause_a_revert() {
    let world = World::start().await;
    let mut migrate = job("migrate", "1s");
    migrate["spec"]["ttlSecondsAfterFinished"] = json!(3_600);
    world
        .submit_revision(
            1,
            Options::default(),
            &[migrate.clone(), config_map("a", "1")],
        )
        .await;
    assert_eq!(world.wait_for_outcome(1).await.ending, Ending::Applied);
    world.announce_copy_of_job("migrate", "again").await;
    migrate["metadata"]["name"] = json!("again");
    world
        .submit_revision(2, revert_on_failure(), &[migrate, config_map("a", "2")])
        .await;
    let ending = world.wait_for_outcome(2).await;
    assert_eq!(
        (ending.ending, codes(&ending.problems)),
        (Ending::Failed, vec![apply_engine::JOB_OUTCOME_UNKNOWN])
    );
}

fn database(image: &str, outcome: &str) -> Value {
    let mut set = deployment("db", outcome);
    set["kind"] = json!("StatefulSet");
    set["spec"]["serviceName"] = json!("db");
    set["spec"]["template"]["spec"]["containers"][0]["image"] = json!(image);
    set
}

#[tokio::test]
async fn a_stateful_set_with_a_bad_revision_is_reverted_and_corrected() {
    let world = World::start().await;
    world
        .submit_revision(1, deadline(30), &[database("example/db:1", "")])
        .await;
    assert_eq!(world.wait_for_outcome(1).await.ending, Ending::Applied);
    world
        .submit_revision(
            2,
            revert_on_failure(),
            &[database("example/db:2", "ImagePullBackOff")],
        )
        .await;
    let ending = world.wait_for_outcome(2).await;
    assert_eq!(
        (ending.ending, ending.live),
        (Ending::Reverted, Some(1)),
        "{:?}",
        ending.problems
    );
    world
        .submit_revision(
            3,
            deadline(3),
            &[database("example/db:3", "ImagePullBackOff")],
        )
        .await;
    assert_eq!(world.wait_for_outcome(3).await.ending, Ending::Failed);
    world
        .submit_revision(4, deadline(30), &[database("example/db:4", "")])
        .await;
    let ending = world.wait_for_outcome(4).await;
    assert_eq!(ending.ending, Ending::Applied, "{:?}", ending.problems);
}
