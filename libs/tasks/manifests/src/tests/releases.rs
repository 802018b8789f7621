use serde_json::json;
use task_model::api::ContainerImage;

use super::{errors, file, rendering};
use crate::{find_keep_annotation, replace_images};

const SHOP: &str = include_str!("../../../../../docs/samples/shop.yaml");

fn expect_error(text: &str, cause: &str) {
    let problems = rendering(text).problems;
    assert!(
        problems
            .iter()
            .any(|problem| problem.is_error() && problem.message.contains(cause)),
        "{cause}: {problems:?}"
    );
}

#[test]
fn a_workload_that_cannot_run_twice_is_refused_with_the_cause() {
    assert_eq!(errors(SHOP), [""; 0]);
    let claim = "---\n{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: www}, \
        spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";
    for (from, to, cause) in [
        (
            "replicas: 2",
            "strategy: {type: Recreate}",
            "the strategy Recreate",
        ),
        (
            "kind: Deployment",
            "kind: StatefulSet",
            "it is not a Deployment",
        ),
        (
            "emptyDir: {}",
            "persistentVolumeClaim: {claimName: www}",
            "PersistentVolumeClaim/www is ReadWriteOnce",
        ),
        (
            "canary-for: 20s",
            "canary-for: soon",
            "for example 5m, or manual",
        ),
        ("name: shop-check", "name: shop-trial", "need this name"),
    ] {
        expect_error(&(SHOP.replace(from, to) + claim), cause);
    }
}

#[test]
fn a_hidden_value_is_refused_in_every_form() {
    for values in [
        "stringData: {a: '[redacted]'}",
        "data: {a: '[redacted]'}",
        "data: {a: W3JlZGFjdGVkXQ==}",
    ] {
        expect_error(
            &format!("{{apiVersion: v1, kind: Secret, metadata: {{name: s}}, {values}}}"),
            "send the real value",
        );
    }
}

#[test]
fn a_node_port_belongs_to_one_service_and_protocol() {
    let describe = |name: &str, protocol: &str| {
        format!(
            "---\n{{apiVersion: v1, kind: Service, metadata: {{name: {name}}}, spec: {{type: NodePort, ports: [\
             {{name: a, port: 1, nodePort: 30412}}, {{name: b, port: 2, nodePort: 30412, protocol: {protocol}}}]}}}}\n"
        )
    };
    assert_eq!(errors(&describe("a", "UDP")), [""; 0]);
    expect_error(
        &describe("a", "TCP"),
        "Service/a already uses the node port 30412",
    );
    expect_error(
        &(describe("a", "UDP") + &describe("b", "UDP")),
        "Service/a already uses",
    );
}

#[test]
fn the_marks_of_other_tools_keep_an_object() {
    for (map, key, value, keeps) in [
        (
            "labels",
            "kustomize.toolkit.fluxcd.io/prune",
            "disabled",
            true,
        ),
        (
            "annotations",
            "kustomize.toolkit.fluxcd.io/prune",
            "enabled",
            false,
        ),
        (
            "annotations",
            "kapp.k14s.io/delete-strategy",
            "orphan",
            true,
        ),
        (
            "annotations",
            "argocd.argoproj.io/sync-options",
            "Replace=true,Delete=confirm",
            true,
        ),
    ] {
        assert_eq!(
            find_keep_annotation(&json!({"metadata": {map: {key: value}}})).is_some(),
            keeps,
            "{key}"
        );
    }
}

#[test]
fn images_are_matched_by_name_and_repository_and_never_guessed() {
    let offer = |container: &str, image: &str| ContainerImage {
        object: "Deployment/staging".into(),
        container: container.into(),
        image: image.into(),
    };
    let replace = |offered: &[ContainerImage]| replace_images(vec![file("a.yaml", SHOP)], offered);
    let replaced =
        replace(&[offer("shop", "busybox:2"), offer("check", "busybox:1")]).expect("both match");
    let list_manifests = |text: &str| crate::parse_objects(&file("a.yaml", text)).objects;
    assert_eq!(
        list_manifests(&replaced[0].content),
        list_manifests(&SHOP.replacen("busybox:1", "busybox:2", 1))
    );
    assert!(
        replace(&[offer("a", "busybox:2"), offer("b", "busybox:3")])
            .is_err_and(|text| text.contains("both"))
    );
    assert!(replace(&[offer("shop", "other:2")]).is_err_and(|text| text.contains("no container")));
}
