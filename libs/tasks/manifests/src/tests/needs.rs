//! Tests of the annotation `marea.dev/needs`.

use std::collections::BTreeSet;

use serde_json::json;
use task_model::{TaskServer, credentials_secret_name};

use super::*;

const NEEDS: &str = "annotations: {marea.dev/needs: 'rabbitmq, storage'}";

fn credentials() -> Value {
    json!({"secretRef": {"name": credentials_secret_name(task())}})
}

#[test]
fn pods_get_the_credentials_before_their_own_variables() {
    let own = "envFrom: [{configMapRef: {name: settings}}]";
    let both = format!(
        "{}---\n{}",
        deployment("a", NEEDS, "", own),
        deployment("b", "", "", own)
    );
    let rendered = rendering(&both).rendered.unwrap();
    assert_eq!(
        rendered.needs,
        BTreeSet::from([TaskServer::Rabbitmq, TaskServer::Storage])
    );
    assert!(
        rendered
            .added
            .contains(&"credentials for rabbitmq, storage: Deployment/a".to_owned())
    );
    let template = |i: usize| &rendered.objects[i].manifest["spec"]["template"];
    let sources = |i| &template(i)["spec"]["containers"][0]["envFrom"];
    assert_eq!(
        *sources(0),
        json!([credentials(), {"configMapRef": {"name": "settings"}}])
    );
    assert_eq!(*sources(1), json!([{"configMapRef": {"name": "settings"}}]));
    let labels = |i| {
        template(i)["metadata"]["labels"]
            .as_object()
            .unwrap()
            .keys()
            .cloned()
            .collect::<Vec<_>>()
    };
    let expected = [
        "a",
        "marea.dev/needs-rabbitmq",
        "marea.dev/needs-storage",
        "marea.dev/task",
        "marea.dev/tenant",
    ];
    assert_eq!(labels(0), expected);
    assert_eq!(labels(1), ["a", "marea.dev/task", "marea.dev/tenant"]);
}

#[test]
fn every_container_of_every_kind_of_pod_gets_the_credentials() {
    let containers = "initContainers: [{name: i, image: i}], containers: [{name: c, image: i}]";
    let pod = format!(
        "apiVersion: v1\nkind: Pod\nmetadata: {{name: p, {NEEDS}}}\nspec: {{{containers}}}\n"
    );
    let template = format!("template: {{spec: {{restartPolicy: Never, {containers}}}}}");
    let cron = format!(
        "apiVersion: batch/v1\nkind: CronJob\nmetadata: {{name: c, {NEEDS}}}\n\
         spec: {{schedule: '@daily', jobTemplate: {{spec: {{{template}}}}}}}\n"
    );
    for (text, path) in [(pod, ""), (cron, "/spec/jobTemplate/spec/template")] {
        let object = objects(&rendering(&text)).remove(0);
        let pod = object.pointer(path).unwrap();
        assert_eq!(
            pod["metadata"]["labels"]["marea.dev/needs-storage"], "true",
            "{text}"
        );
        for list in ["initContainers", "containers"] {
            assert_eq!(
                pod["spec"][list][0]["envFrom"],
                json!([credentials()]),
                "{text}"
            );
        }
    }
}

#[test]
fn a_server_whose_credentials_no_pod_gets_causes_a_warning() {
    let config = format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: m, {NEEDS}}}\n");
    let found = rendering(&config);
    let places = found
        .problems
        .iter()
        .map(|p| (p.object.as_str(), p.code.as_str()))
        .collect::<Vec<_>>();
    assert_eq!(places, [("ConfigMap/m", "annotation_unused")]);
    assert_eq!(found.rendered.unwrap().needs.len(), 2);
    assert_eq!(
        rendering(&format!("{config}---\n{}", deployment("a", NEEDS, "", ""))).problems,
        []
    );
}
