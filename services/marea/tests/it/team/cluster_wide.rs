//! Tasks with definitions, their objects and other cluster-wide kinds.

use std::time::Duration;

use testkit::{Kubernetes, KubernetesOptions, until};

use super::{PATIENCE, Team, assert_says, write_deployment, write_settings};
use crate::program::{Up, ok};

pub const DEFINITION: &str = "\
---
{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: widgets.example.test}, spec: {
  group: example.test, scope: Namespaced, names: {kind: Widget, plural: widgets}, versions: [{name: v1, served: true,
  storage: true, schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {size: {type: integer}}}}}}}]}}
";
pub const CLUSTER_ROLE: &str = "\
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: 'widgets:read'},
  rules: [{apiGroups: [example.test], resources: [widgets], verbs: [get]}]}
";
const NAMESPACE: &str = "---\n{apiVersion: v1, kind: Namespace, metadata: {name: tools, labels: {marea.dev/scrapes: 'true'}}}\n";
const CLAIM: &str = "\
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: tools},
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
";

pub fn write_widget(metadata: &str, spec: &str) -> String {
    format!(
        "---\n{{apiVersion: example.test/v1, kind: Widget, metadata: {{{metadata}}}, spec: {{{spec}}}}}\n"
    )
}

fn list_kept(team: &Team, task: &str) -> Vec<String> {
    let kept = team.read_json(&format!("status {task}"))["kept"].take();
    let mut names: Vec<_> = kept
        .as_array()
        .into_iter()
        .flatten()
        .map(|object| object["name"].as_str().expect("a name").to_owned())
        .collect();
    names.sort();
    names
}

#[test]
fn definitions_and_namespaces_go_only_on_request_and_never_with_what_others_have_in_them() {
    let mut team = Team::start(&[]);
    let data = team.folder.path().join("durable");
    let start = || {
        Up::spawn(
            crate::program::command("http://127.0.0.1:1"),
            &data,
            &["--cluster-wide"],
        )
    };
    team.write(
        "operator.yaml",
        &[
            &write_widget("name: own, namespace: tools", "size: 1"),
            DEFINITION,
            CLUSTER_ROLE,
            NAMESPACE,
            CLAIM,
        ]
        .concat(),
    );
    team.write("user.yaml", &write_widget("name: other", "size: 2"));
    assert_says(&team.run("apply -f operator.yaml").err, &["--cluster-wide"]);

    team.up = start();
    assert_says(
        &team.run("apply -f user.yaml --wait").err,
        &["the cluster does not serve Widget"],
    );
    ok(team.run("diff -f operator.yaml"));
    ok(team.run("apply -f operator.yaml --wait"));
    ok(team.run("apply -f user.yaml --wait"));
    std::mem::replace(
        &mut team.up,
        Up::start(&team.folder.path().join("spare"), &[]),
    )
    .interrupt();
    team.up = start();
    ok(team.run("diff -f user.yaml --exit-code"));

    ok(team.run("delete operator --prune-cluster-wide --wait"));
    assert_eq!(
        list_kept(&team, "operator"),
        ["data", "tools", "widgets.example.test"]
    );
    ok(team.run("delete user --wait"));
    let deleted = team.read_json("status operator")["id"].take();
    ok(team.run(&format!(
        "delete {} --prune-cluster-wide --wait",
        deleted.as_str().expect("an id")
    )));
    assert_eq!(list_kept(&team, "operator"), ["data", "tools"]);
    ok(team.run("apply -f operator.yaml --wait"));

    team.write("operator.yaml", CLUSTER_ROLE);
    ok(team.run("apply -f operator.yaml --prune-volumes --confirm-prune --wait"));
    assert_eq!(
        list_kept(&team, "operator"),
        ["tools", "widgets.example.test"]
    );
    ok(team.run("apply -f operator.yaml --prune-cluster-wide --confirm-prune --wait"));
    assert_eq!(list_kept(&team, "operator"), [""; 0]);
}

#[test]
fn a_daemon_set_needs_a_permission_and_a_replica_set_is_not_done_with_earlier_pods() {
    let team = Team::start(&[]);
    let write = |kind: &str, image: &str| {
        team.write(
            "web.yaml",
            &write_deployment(image, "").replace("Deployment", kind),
        )
    };
    write("DaemonSet", "shop:1");
    assert_says(
        &team.run("apply -f web.yaml --wait").err,
        &["allow daemonSet"],
    );

    write("ReplicaSet", "shop:1");
    ok(team.run("apply -f web.yaml --wait"));
    write("ReplicaSet", "shop:2");
    assert_says(
        &team.run("apply -f web.yaml --wait --ready-deadline 2s").err,
        &["runs an earlier template"],
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn objects_follow_their_definition_show_edits_and_go_before_their_controller() {
    let Some(cluster) = Kubernetes::start(KubernetesOptions::default()).await else {
        return;
    };
    let Some(team) = Team::on_cluster(&cluster, &["--cluster-wide"]) else {
        return;
    };
    let kubectl = |words: &str| ok(team.run_tool("kubectl", words));
    let await_status = async |text: &str| {
        let probe = async || {
            let status = team.run("status operator").out;
            if status.contains(text) {
                Ok(())
            } else {
                Err(status)
            }
        };
        until(text, PATIENCE, probe).await.expect("in time");
    };
    let write = |definition: &str, spec: &str| {
        let widget = write_widget("name: first, finalizers: [example.test/cleanup]", spec);
        team.write(
            "operator.yaml",
            &[
                &write_deployment("operator:1", ""),
                &widget,
                definition,
                CLUSTER_ROLE,
            ]
            .concat(),
        );
    };

    write(DEFINITION, "size: 1");
    ok(team.run("apply -f operator.yaml --wait"));

    // The cluster can check the new field only with the new definition.
    let status = "status: {type: object, x-kubernetes-preserve-unknown-fields: true}, spec: {type";
    write(
        &DEFINITION
            .replace("{size:", "{color: {type: string}, size:")
            .replace("spec: {type", status),
        "size: 1, color: red",
    );
    assert_says(&ok(team.run("diff -f operator.yaml")), &["spec.color"]);
    ok(team.run("apply -f operator.yaml --wait"));

    kubectl(
        r#"patch widget first --type merge --patch {"status":{"conditions":[{"type":"Ready","status":"False","message":"jammed"}]}}"#,
    );
    await_status("not ready: jammed").await;
    kubectl(r#"patch widget first --type merge --patch {"status":null}"#);
    kubectl(
        r#"patch clusterrole widgets:read --type merge --patch {"rules":[{"apiGroups":["*"],"resources":["*"],"verbs":["get"]}]}"#,
    );
    await_status("Edited").await;
    assert_says(
        &team.run("apply -f operator.yaml --wait").err,
        &["--take-over"],
    );
    ok(team.run("apply -f operator.yaml --take-over --wait"));

    ok(team.run("delete operator"));
    await_status("example.test/cleanup").await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(
        kubectl("get deployment web --output jsonpath={.metadata.deletionTimestamp}"),
        ""
    );
    kubectl(r#"patch widget first --type merge --patch {"metadata":{"finalizers":null}}"#);
    ok(team.run("delete operator --wait"));
    assert_eq!(
        kubectl("get crds,deployments,clusterroles --selector marea.dev/task --output name").trim(),
        "customresourcedefinition.apiextensions.k8s.io/widgets.example.test"
    );

    team.write(
        "marea.yaml",
        &write_settings("settings", "").replace("{name:", "{namespace: marea, name:"),
    );
    assert_says(
        &team.run("apply -f marea.yaml --wait").err,
        &["Marea's own"],
    );
}
