//! Tasks of a tenant that may apply every kind.

use serde_json::{Value, json};
use task_model::{SourceFile, TaskId, Tenant};

use crate::{Defaults, check_rendered, render};

const OPERATOR: &str = "
{apiVersion: example.test/v1, kind: Service, metadata: {name: first, namespace: shop}}
---
{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: services.example.test}, spec: {
  group: example.test, scope: Cluster, names: {kind: Service, plural: services}, versions: [{name: v1, served: true}]}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: operator, namespace: kube-system}, spec: {selector: {matchLabels: {app: operator}},
  template: {metadata: {labels: {app: operator}}, spec: {hostPID: true, containers: [{name: main, image: 'operator:1'}]}}}}
---
{apiVersion: v1, kind: Service, metadata: {name: webhook, namespace: kube-system}, spec: {selector: {app: operator}, ports: [{port: 443}]}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: guard}, webhooks: [{
  clientConfig: {caBundle: Cg==, service: {name: webhook, namespace: kube-system}}, rules: [{apiGroups: [example.test], resources: ['*']}]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: 'operator:all'}, aggregationRule: {}, rules: []}
";

fn render_for(cluster_wide: bool, text: &str) -> crate::Rendering {
    let files = [SourceFile {
        name: "all.yaml".to_owned(),
        content: text.to_owned(),
    }];
    render(
        &files,
        &Tenant {
            cluster_wide,
            ..Tenant::local()
        },
        TaskId::new(),
        Defaults::Add,
    )
}

#[test]
fn a_custom_object_has_the_scope_of_its_definition_and_waits_for_its_webhook() {
    let rendering = render_for(true, OPERATOR);
    let rendered = rendering
        .rendered
        .unwrap_or_else(|| panic!("{:?}", rendering.problems));
    let read = |index: usize, pointer| {
        rendered.objects[index]
            .manifest
            .pointer(pointer)
            .cloned()
            .unwrap_or_default()
    };

    assert_eq!(read(0, "/metadata/namespace"), Value::Null);
    assert_eq!(
        read(0, "/metadata/annotations/marea.dev~1depends-on"),
        "kube-system/Deployment/operator"
    );
    assert_eq!(
        read(2, "/spec/template/spec"),
        json!({"hostPID": true, "containers": [{"name": "main", "image": "operator:1"}]})
    );
    assert_eq!(
        [
            read(4, "/webhooks/0/clientConfig/caBundle"),
            read(5, "/rules")
        ],
        [Value::Null, Value::Null]
    );

    assert_eq!(
        check_rendered(
            &rendered,
            &Tenant {
                cluster_wide: true,
                ..Tenant::local()
            }
        ),
        []
    );
    assert_ne!(check_rendered(&rendered, &Tenant::local()), []);
}

#[test]
fn an_ordinary_tenant_gets_no_kind_from_a_definition_and_learns_the_option() {
    let rendering = render_for(false, OPERATOR);
    let refusals: Vec<_> = rendering
        .problems
        .iter()
        .filter(|problem| problem.code == "kind_not_allowed")
        .collect();
    assert_eq!(refusals.len(), 4, "{refusals:?}");
    assert!(
        refusals
            .iter()
            .all(|problem| problem.message.contains("--cluster-wide")),
        "{refusals:?}"
    );
}

#[test]
fn the_namespaces_of_marea_stay_closed() {
    for object in [
        "kind: Namespace, metadata: {name: marea}",
        "kind: ConfigMap, metadata: {name: a, namespace: marea-stores}",
    ] {
        let problems = render_for(true, &format!("{{apiVersion: v1, {object}}}")).problems;
        assert_eq!(
            problems
                .iter()
                .map(|problem| problem.code.as_str())
                .collect::<Vec<_>>(),
            ["foreign_namespace"]
        );
    }
}
