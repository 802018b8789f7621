//! Checks that the pods of manifests go through Kueue.

use serde_json::{Value, json};
use testkit::BUSYBOX_IMAGE;

use super::{CAPACITY, Person, adding::add_team};
use crate::user::{User, assert_says, await_ok};

fn describe_pod(script: &str, restart_policy: &str) -> Value {
    let container = json!({"name": "app", "image": BUSYBOX_IMAGE, "command": ["sh", "-c", script]});
    json!({"restartPolicy": restart_policy, "terminationGracePeriodSeconds": 1, "containers": [container]})
}

fn describe_job(name: &str, labels: &Value) -> Value {
    json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name},
        "spec": {"template": {"metadata": {"labels": labels}, "spec": describe_pod("sleep 2", "Never")}}})
}

fn describe_server() -> Value {
    let labels = json!({"app": "server"});
    let template =
        json!({"metadata": {"labels": labels}, "spec": describe_pod("exec sleep 1000", "Always")});
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "server"},
        "spec": {"selector": {"matchLabels": labels}, "template": template}})
}

/// The run has the server's priority, and waiting workers that would take any free room.
pub(super) async fn check_server_first(alpha: &Person<'_>) {
    alpha.start_run("filler", 1_000, "normal").await;
    alpha.await_workers("filler", CAPACITY).await;
    alpha.user.write("web.yaml", &describe_server().to_string());
    alpha
        .marea("apply -f web.yaml --wait --timeout 2m")
        .await
        .expect_success();
    alpha.await_workers("filler", CAPACITY - 1).await;

    let list_running =
        "get pods --selector app=server --field-selector status.phase=Running -o name";
    let before = alpha.kubectl(list_running).await;
    alpha
        .marea("restart web --wait --timeout 2m")
        .await
        .expect_success();
    let after = alpha.kubectl(list_running).await;
    assert!(
        after.lines().any(|pod| !before.contains(pod)),
        "the server has no new pod: {after}"
    );
}

/// A Job, a Deployment and a pod of `alpha` wait behind its urgent run. The same objects of `beta` displace its run,
/// which has a low priority.
pub(super) async fn check_admission(alpha: &Person<'_>, beta: &Person<'_>) {
    let deployment = describe_server();
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "single"},
        "spec": describe_pod("sleep 2", "Never")});
    let job = describe_job("batch", &json!({}));
    alpha.user.write(
        "mixed.yaml",
        &format!("{job}\n---\n{deployment}\n---\n{pod}\n"),
    );

    alpha.marea("apply -f mixed.yaml").await.expect_success();
    beta.marea("apply -f mixed.yaml --wait --timeout 3m")
        .await
        .expect_success();
    await_ok("all three pods of alpha wait", async || {
        let queue = alpha.ask_marea("queue").await;
        let task = queue["tasks"]
            .as_array()
            .into_iter()
            .flatten()
            .find(|task| task["name"] == "mixed");
        let waits = task.is_some_and(|task| task["running"] == 0 && task["waiting"] == 3);
        if waits {
            Ok(())
        } else {
            Err(queue.to_string())
        }
    })
    .await;
    assert_eq!(
        alpha
            .kubectl("get job batch -o jsonpath={.spec.suspend}")
            .await,
        "true"
    );
    assert_says(
        &alpha.marea("status mixed").await.expect_success(),
        "share of the cluster",
    );

    let (own, other) = tokio::join!(
        alpha.marea("delete mixed --wait"),
        beta.marea("delete mixed --wait")
    );
    own.expect_success();
    other.expect_success();
}

pub(super) async fn check_own_labels(alpha: &Person<'_>) {
    let job = describe_job(
        "labelled",
        &json!({"kueue.x-k8s.io/priority-class": "marea-high"}),
    );
    alpha.user.write("labelled.yaml", &job.to_string());
    let ran = alpha
        .marea("apply -f labelled.yaml --wait --timeout 1m")
        .await;
    assert_says(
        &format!("{}{}", ran.out, ran.err),
        "remove kueue.x-k8s.io/priority-class",
    );
    assert_ne!(ran.code, Some(0));
    assert_eq!(
        alpha.kubectl("get job labelled --ignore-not-found").await,
        ""
    );
}

/// The controller of ReplicationControllers plays an operator: it creates pods without Marea's labels.
pub(super) async fn check_extra_kind(user: &User) {
    let gamma = add_team(user, "gamma", "--cpu 200m").await;
    let rule = json!({"apiGroups": [""], "resources": ["replicationcontrollers"],
        "verbs": ["get", "list", "watch", "create", "patch", "delete"]});
    let patch = json!([{"op": "add", "path": "/rules/-", "value": rule}]);
    for role in ["marea-runner", "marea-applier"] {
        user.kubectl(&format!(
            "patch clusterrole {role} --type json --patch {patch}"
        ))
        .await;
    }
    Person::administrator(user)
        .marea("tenant set gamma --allow-kind replicationcontrollers")
        .await
        .expect_success();
    let template = json!({"metadata": {"labels": {"app": "many"}}, "spec": describe_pod("exec sleep 1000", "Always")});
    let controller = json!({"apiVersion": "v1", "kind": "ReplicationController", "metadata": {"name": "many"},
        "spec": {"replicas": 5, "template": template}});
    user.write("operated.yaml", &controller.to_string());
    await_ok("the kind is allowed", async || {
        let ran = gamma
            .marea("apply -f operated.yaml --no-check --wait --timeout 1m")
            .await;
        if ran.code == Some(0) {
            Ok(())
        } else {
            Err(ran.err)
        }
    })
    .await;
    await_ok(
        "two pods run and are measured, and three wait",
        async || {
            let pods = gamma.kubectl("get pods").await;
            let usage = gamma.ask_marea("usage --by task").await;
            let counts = ["Running", "SchedulingGated"].map(|state| pods.matches(state).count());
            let is_measured = usage["rows"][0]["task"] == "operated";
            if counts == [2, 3] && is_measured {
                Ok(())
            } else {
                Err(format!("{pods}{usage}"))
            }
        },
    )
    .await;
    gamma.marea("delete operated --wait").await.expect_success();

    gamma
        .kubectl(&format!(
            "run stray --image {BUSYBOX_IMAGE} --restart Never -- sleep 3"
        ))
        .await;
    await_ok("a pod without an owner is measured", async || {
        let usage = gamma.marea("usage --by task").await.expect_success();
        if usage.contains("other-pods") {
            Ok(())
        } else {
            Err(usage)
        }
    })
    .await;
}
