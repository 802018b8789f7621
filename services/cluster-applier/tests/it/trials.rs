//! Trials of revisions, and edits after their end.

use serde_json::{Value, json};
use task_model::{
    FactBody, Health, Options, State, TaskId,
    fact::CommandKind,
    record::Ending,
    trial::{APPROVAL_NOTE, TrialStep},
};
use tokio_util::sync::CancellationToken;

use crate::world::{SOON, World, config_map, deployment, job};

const CORE: &str = "/api/v1/namespaces/default";
const DEPLOYMENTS: &str = "/apis/apps/v1/namespaces/default/deployments";
const POLICIES: &str = "/apis/networking.k8s.io/v1/namespaces/default/networkpolicies";
const JOBS: &str = "/apis/batch/v1/namespaces/default/jobs";

/// Returns a server with a migration and a check. Only the setting and the migration depend on `version`.
fn describe_shop(rollout: &str, version: &str) -> Vec<Value> {
    let mut web = deployment("web", "");
    web["metadata"]["annotations"] = json!({"marea.dev/rollout": rollout, "marea.dev/canary-for": "manual",
        "marea.dev/overlap-for": "1s",         "marea.dev/depends-on": "Job/migrate"});
    if rollout == "canary" {
        web["spec"]["template"]["metadata"]["labels"]["marea.dev/serves"] = "web".into();
    }
    let [mut migrate, mut check] = ["migrate", "check"].map(|name| job(name, "100ms"));
    check["metadata"]["annotations"] = json!({"marea.dev/role": "check"});
    migrate["spec"]["template"]["spec"]["containers"][0]["args"] = json!([version]);
    for reader in [&mut web, &mut migrate] {
        reader["spec"]["template"]["spec"]["containers"][0]["envFrom"] =
            json!([{"configMapRef": {"name": "settings"}}]);
    }
    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"},
        "spec": {"selector": {"app": "web"}, "ports": [{"port": 80}]}});
    let from_web = json!([{"from": [{"podSelector": {"matchLabels": {"app": "web"}}}]}]);
    let policy = json!({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "db"},
        "spec": {"podSelector": {"matchLabels": {"app": "db"}}, "ingress": from_web}});
    vec![
        check,
        web,
        migrate,
        service,
        policy,
        config_map("settings", version),
    ]
}

async fn read_field(world: &World, root: &str, rest: &str, pointer: &str) -> Value {
    world
        .get(&format!("{root}/{rest}"))
        .await
        .unwrap()
        .pointer(pointer)
        .cloned()
        .unwrap_or_default()
}

async fn count_objects(world: &World, path: &str, selector: &str) -> usize {
    world
        .get(&format!("{path}?labelSelector={selector}"))
        .await
        .unwrap()["items"]
        .as_array()
        .unwrap()
        .len()
}

async fn expect_no_copy(world: &World) {
    let core = ["pods", "services", "configmaps"].map(|plural| format!("{CORE}/{plural}"));
    for path in core
        .iter()
        .map(String::as_str)
        .chain([DEPLOYMENTS, POLICIES])
    {
        assert_eq!(
            count_objects(world, path, "marea.dev/copy-of").await,
            0,
            "{path}"
        );
    }
}

async fn install_shop() -> World {
    let world = World::start().await;
    world
        .submit_revision(1, Options::default(), &describe_shop("blue-green", "1"))
        .await;
    world.wait_for_state(1, State::Done).await;
    world
}

async fn start_canary() -> World {
    let world = install_shop().await;
    world
        .submit_revision(2, Options::default(), &describe_shop("canary", "2"))
        .await;
    world
        .wait_for_status(|status| status.trial_step == Some(TrialStep::Canary))
        .await;
    world
}

#[tokio::test]
async fn a_canary_serves_next_to_untouched_pods_until_it_is_approved() {
    let world = start_canary().await;
    world
        .wait_for_status(|status| {
            status
                .objects
                .iter()
                .any(|old| old.object.to_string() == "Deployment/web")
        })
        .await;
    let pods = format!("{CORE}/pods");
    assert_eq!(
        read_field(&world, CORE, "services/web", "/spec/selector").await,
        json!({"marea.dev/serves": "web"})
    );
    assert_eq!(
        count_objects(&world, &pods, "marea.dev/serves%3Dweb").await,
        3
    );
    assert_eq!(
        count_objects(&world, &pods, "app%3Dweb").await,
        2,
        "an autoscaler counts only the old pods"
    );
    assert_eq!(
        read_field(&world, DEPLOYMENTS, "web", "/metadata/generation").await,
        1
    );
    assert_eq!(
        read_field(&world, CORE, "configmaps/settings", "/data/key").await,
        "1"
    );
    assert_eq!(
        read_field(&world, CORE, "configmaps/settings-trial", "/data/key").await,
        "2"
    );
    let peer = "/spec/ingress/0/from/0/podSelector/matchExpressions/0/values/0";
    assert_eq!(
        read_field(&world, POLICIES, "db-peers-web-trial", peer).await,
        "web"
    );
    let migration = read_field(&world, JOBS, "migrate", "/metadata/uid").await;

    world
        .context
        .records
        .put_note(&world.key, 2, APPROVAL_NOTE, &"local")
        .await
        .unwrap();
    assert_eq!(
        world.wait_for_state(2, State::Done).await.health,
        Health::Healthy
    );
    expect_no_copy(&world).await;
    assert_eq!(
        read_field(&world, CORE, "services/web", "/spec/selector").await,
        json!({"app": "web"})
    );
    assert_eq!(
        read_field(&world, CORE, "configmaps/settings", "/data/key").await,
        "2"
    );
    assert_eq!(
        read_field(&world, JOBS, "migrate", "/metadata/uid").await,
        migration,
        "it ran once, before the copy"
    );
    let variables = read_field(
        &world,
        JOBS,
        "check",
        "/spec/template/spec/containers/0/env",
    )
    .await;
    assert_eq!(
        [&variables[0]["value"], &variables[2]["value"]],
        ["web-trial.default.svc", "canary"]
    );
}

#[tokio::test]
async fn a_copy_gets_the_keys_of_others_and_a_new_backend_starts_only_once() {
    let world = install_shop().await;
    world
        .patch(
            &format!("{CORE}/configmaps/settings"),
            &json!({"data": {"added": "by hand"}}),
        )
        .await;
    let mut cache = deployment("cache", "");
    cache["spec"]["template"]["spec"]["containers"][0]["envFrom"] =
        json!([{"configMapRef": {"name": "cache"}}]);
    let objects = [
        describe_shop("canary", "2"),
        vec![cache, config_map("cache", "1")],
    ]
    .concat();
    world.submit_revision(2, Options::default(), &objects).await;
    world
        .wait_for_status(|status| status.trial_step == Some(TrialStep::Canary))
        .await;
    let copied = read_field(&world, CORE, "configmaps/settings-trial", "/data").await;
    assert_eq!(copied, json!({"key": "2", "added": "by hand"}));

    world
        .context
        .records
        .put_note(&world.key, 2, APPROVAL_NOTE, &"local")
        .await
        .unwrap();
    world.wait_for_state(2, State::Done).await;
    assert_eq!(
        read_field(&world, DEPLOYMENTS, "cache", "/metadata/generation").await,
        1
    );
}

#[tokio::test]
async fn an_abandoned_switch_gives_the_old_pods_their_port_back() {
    let world = install_shop().await;
    let mut objects = describe_shop("blue-green", "2");
    objects[3]["spec"]["ports"][0]["targetPort"] = 9090.into();
    world.submit_revision(2, Options::default(), &objects).await;
    // The status may skip such a short step.
    let is_switched = || async {
        let port = read_field(&world, CORE, "services/web", "/spec/ports/0/targetPort").await;
        if port == 9090 {
            Ok(())
        } else {
            Err(port.to_string())
        }
    };
    testkit::until("the switch", SOON, is_switched)
        .await
        .unwrap();
    objects[1]["spec"]["template"]["metadata"]["annotations"] =
        json!({sandbox::names::OUTCOME: "ImagePullBackOff"});
    world.submit_revision(3, Options::default(), &objects).await;
    world
        .wait_for_status(|status| {
            status
                .objects
                .iter()
                .any(|object| object.reason == "ImagePullBackOff")
        })
        .await;
    assert_eq!(
        read_field(&world, CORE, "services/web", "/spec/selector").await,
        json!({"app": "web"})
    );
    assert_eq!(
        read_field(&world, CORE, "services/web", "/spec/ports/0/targetPort").await,
        80
    );
}

#[tokio::test]
async fn a_failed_check_leaves_the_original_as_it_was() {
    let world = install_shop().await;
    let mut broken = describe_shop("blue-green", "2");
    broken[0]["spec"]["template"]["metadata"]["annotations"] =
        json!({sandbox::names::OUTCOME: "OOMKilled"});
    world.submit_revision(2, Options::default(), &broken).await;
    let outcome = world.wait_for_outcome(2).await;
    assert_eq!(
        (outcome.ending, outcome.problems[0].object.as_str()),
        (Ending::Reverted, "Job/check")
    );
    expect_no_copy(&world).await;
    assert_eq!(
        read_field(&world, DEPLOYMENTS, "web", "/metadata/generation").await,
        1
    );
}

#[tokio::test]
async fn a_newer_revision_without_a_rollout_removes_the_canary() {
    let world = start_canary().await;
    let mut plain = describe_shop("blue-green", "3").split_off(1);
    plain[0]["metadata"]["annotations"] = json!({});
    world.submit_revision(3, Options::default(), &plain).await;
    world.wait_for_state(3, State::Done).await;
    expect_no_copy(&world).await;
    assert_eq!(
        read_field(&world, CORE, "services/web", "/spec/selector").await,
        json!({"app": "web"})
    );
}

#[tokio::test]
async fn a_deletion_removes_the_canary() {
    let world = start_canary().await;
    world.delete_task(3).await;
    world.wait_for_state(3, State::RolledBack).await;
    expect_no_copy(&world).await;
}

#[tokio::test]
async fn an_edit_and_a_deletion_show_after_the_end() {
    let world = World::start().await;
    world
        .submit_revision(1, Options::default(), &[config_map("a", "1")])
        .await;
    world.wait_for_state(1, State::Done).await;
    let path = format!("{CORE}/configmaps/a");
    world
        .patch(&path, &json!({"data": {"key": "by hand"}}))
        .await;
    world
        .wait_for_status(|status| {
            status.health == Health::Degraded && status.objects[0].reason == "Edited"
        })
        .await;
    let _: Value = world
        .client
        .request(http::Request::delete(path).body(vec![]).unwrap())
        .await
        .unwrap();
    world
        .wait_for_status(|status| status.objects[0].reason == "Missing")
        .await;
}

#[tokio::test]
async fn a_deletion_while_no_replica_ran_shows_after_the_next_start() {
    delete_unwatched(0).await;
}

#[tokio::test]
async fn a_deletion_while_no_replica_ran_also_shows_behind_hundreds_of_newer_tasks() {
    delete_unwatched(520).await;
}

async fn delete_unwatched(newer_tasks: usize) {
    let mut world = World::without_service().await;
    let stop = CancellationToken::new();
    let replica = world.start_replica_until(stop.clone());
    world
        .submit_revision(1, Options::default(), &[config_map("a", "1")])
        .await;
    world.wait_for_state(1, State::Done).await;
    stop.cancel();
    replica.await.unwrap();

    let own = world.key.id;
    for _ in 0..newer_tasks {
        world.key.id = TaskId::new();
        let submitted = FactBody::Submitted {
            command: CommandKind::Apply,
            files: 1,
            to: None,
            actor: None,
            take_over: false,
            context: Box::default(),
        };
        world.publish(1, submitted).await;
    }
    world
        .wait_for_status(|status| status.desired_revision == 1)
        .await;
    world.key.id = own;

    let deletion = http::Request::delete(format!("{CORE}/configmaps/a"))
        .body(vec![])
        .unwrap();
    let _: Value = world.client.request(deletion).await.unwrap();
    world.start_replica();
    world
        .wait_for_status(|status| status.objects[0].reason == "Missing")
        .await;
}
