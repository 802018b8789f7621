//! Releases after kubectl, Helm and an autoscaler have had their hands on an application.

use std::process::Command;

use serde_json::{Value, json};
use testkit::{NodeInstallation, in_own_network};

use super::{User, assert_says, await_some};
use crate::program::{Ran, ok};

#[test]
#[ignore = "long"]
fn releases_work_after_edits_and_helm_and_trials_protect_the_traffic() {
    in_own_network(async || {
        let installation = NodeInstallation::start().await?;
        let user = User::new(&installation);
        adopted_edits_follow_the_files(&user).await;
        a_leftover_hook_of_helm_is_replaced(&user).await?;
        a_canary_that_is_mostly_unready_fails(&user).await;
        traffic_returns_to_as_many_pods_as_carried_it(&user).await;
        Some(())
    });
}

/// Returns a Deployment and its Service.
fn describe_server(name: &str, variables: &Value) -> [Value; 2] {
    let container = json!({"name": "main", "image": "busybox:1", "command": ["httpd", "-f", "-p", "8080"], "env": variables,
        "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}}});
    let pod = json!({"containers": [container], "terminationGracePeriodSeconds": 1, "securityContext": {"runAsUser": 65532}});
    let spec = json!({"selector": {"matchLabels": {"app": name}}, "template": {"metadata": {"labels": {"app": name}}, "spec": pod}});
    [
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}),
        json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name},
            "spec": {"selector": {"app": name}, "ports": [{"port": 80, "targetPort": 8080}]}}),
    ]
}

fn set_variable(name: &str, value: &str) -> Value {
    json!([{"name": name, "value": value}])
}

fn join_objects(objects: &[Value]) -> String {
    objects
        .iter()
        .map(Value::to_string)
        .collect::<Vec<_>>()
        .join("\n---\n")
}

async fn send(user: &User<'_>, words: &str, name: &str, objects: &[Value]) -> Ran {
    user.write("objects.yaml", join_objects(objects));
    user.run(&format!("{words} -f objects.yaml --name {name}"), &[])
        .await
}

async fn adopted_edits_follow_the_files(user: &User<'_>) {
    let with_image = |variables: &Value, image: &str| {
        let mut objects = describe_server("web", variables);
        objects[0]["spec"]["template"]["spec"]["containers"][0]["image"] = image.into();
        objects
    };
    let none = json!([]);
    ok(send(user, "apply --wait", "web", &with_image(&none, "busybox:1")).await);
    user.kubectl("set env deployment/web MAINTENANCE=on");
    assert_says(
        &ok(send(user, "diff", "web", &with_image(&none, "busybox:1")).await),
        "MAINTENANCE",
    );
    // Both names lead to the same image.
    user.kubectl("set image deployment/web main=docker.io/library/busybox:1");
    ok(send(
        user,
        "apply --wait",
        "web",
        &with_image(
            &set_variable("MAINTENANCE", "on"),
            "docker.io/library/busybox:1",
        ),
    )
    .await);
    assert_says(
        &ok(send(user, "diff", "web", &with_image(&none, "busybox:1")).await),
        "MAINTENANCE",
    );
    ok(send(user, "apply --wait", "web", &with_image(&none, "busybox:1")).await);
    assert_eq!(
        user.kubectl("get deployment web --output jsonpath={..env}"),
        ""
    );

    user.kubectl("rollout undo deployment/web");
    ok(user.run("revert web --wait", &[]).await);
    ok(send(user, "apply --wait", "web", &with_image(&none, "busybox:1")).await);
    assert_eq!(
        user.kubectl("get deployment web --output jsonpath={..env}"),
        ""
    );
    user.delete("web").await;
}

async fn a_leftover_hook_of_helm_is_replaced(user: &User<'_>) -> Option<()> {
    let [program] = testkit::find_programs(["helm"])?;
    let helm = async |words: &str| {
        let mut command = Command::new(&program);
        command
            .args(words.split(' '))
            .env("KUBECONFIG", user.installation.cluster.kubeconfig());
        command.env("HOME", user.path(""));
        ok(user.spawn(command).finish().await)
    };
    let server = describe_server("chart", &set_variable("TAG", "v{{ .Values.tag }}"));
    let mut pod = server[0]["spec"]["template"]["spec"].clone();
    pod["restartPolicy"] = "Never".into();
    pod["containers"][0]["command"] = json!(["true"]);
    let job = json!({"apiVersion": "batch/v1", "kind": "Job", "spec": {"template": {"spec": pod}},
        "metadata": {"name": "migrate", "annotations": {"helm.sh/hook": "post-install,pre-upgrade"}}});
    user.write(
        "chart/Chart.yaml",
        "{apiVersion: v2, name: chart, version: 1.0.0}",
    );
    let templates = server
        .iter()
        .chain([&job])
        .map(manifests::to_yaml)
        .collect::<Vec<_>>();
    user.write("chart/templates/all.yaml", templates.join("---\n"));
    helm("install chart ./chart --set tag=1 --wait").await;

    user.kubectl("annotate namespace default marea.dev/take-over=Deployment/chart,Service/chart");
    user.write("chart.yaml", helm("get manifest chart").await);
    ok(user
        .run("apply -f chart.yaml --take-over --wait", &[])
        .await);
    user.kubectl("annotate namespace default marea.dev/take-over-");
    user.write(
        "chart.yaml",
        helm("template chart ./chart --set tag=2").await,
    );
    ok(user.run("apply -f chart.yaml --wait", &[]).await);
    assert_eq!(
        user.kubectl("get job migrate --output jsonpath={..env[0].value}"),
        "v2"
    );
    user.delete("chart").await;
    Some(())
}

async fn a_canary_that_is_mostly_unready_fails(user: &User<'_>) {
    let describe = |probe: &str| {
        let mut objects = describe_server("flaky", &json!([]));
        objects[0]["metadata"]["annotations"] =
            json!({"marea.dev/rollout": "canary", "marea.dev/canary-for": "30s"});
        objects[0]["spec"]["template"]["spec"]["containers"][0]["readinessProbe"] = json!({"exec": {"command": ["sh", "-c", probe]}, "periodSeconds": 1, "timeoutSeconds": 5, "failureThreshold": 1});
        objects
    };
    ok(send(user, "apply --wait", "flaky", &describe("true")).await);
    let ran = send(
        user,
        "apply --wait",
        "flaky",
        &describe("test $(( $(date +%s) % 20 )) -lt 8"),
    )
    .await;
    assert_says(&ran.err, "copy_lost_readiness");
    assert_says(&ran.err, "reverted to revision 1");
    user.delete("flaky").await;
}

/// The node has no metrics, so the test shrinks the idle original as an autoscaler would.
async fn traffic_returns_to_as_many_pods_as_carried_it(user: &User<'_>) {
    let describe = |version: &str| {
        let [mut deployment, service] = describe_server("busy", &set_variable("VERSION", version));
        deployment["metadata"]["annotations"] = json!({"marea.dev/rollout": "blue-green"});
        let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "busy"});
        let autoscaler = json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": {"name": "busy"},
            "spec": {"scaleTargetRef": target, "minReplicas": 1, "maxReplicas": 6}});
        [deployment, service, autoscaler]
    };
    let read_selector = || user.kubectl("get service busy --output jsonpath={.spec.selector}");
    let await_selector = async |label: &str| {
        await_some(label, || read_selector().contains(label).then_some(())).await
    };
    let read_minimum = || user.kubectl("get hpa busy --output jsonpath={.spec.minReplicas}");
    ok(send(user, "apply --wait", "busy", &describe("1")).await);
    user.kubectl("scale deployment busy --replicas 3");
    ok(send(user, "apply", "busy", &describe("2")).await);
    await_selector("marea.dev/serves").await;
    await_selector("marea.dev/copy-of").await;
    user.kubectl("scale deployment busy --replicas 1");
    await_selector("marea.dev/serves").await;
    await_selector("\"app\"").await;
    assert_eq!(
        user.kubectl("get deployment busy --output jsonpath={.status.readyReplicas}"),
        "3"
    );
    assert_eq!(read_minimum(), "3");
    ok(user.run("wait busy", &[]).await);
    assert_eq!(read_minimum(), "1");
}
