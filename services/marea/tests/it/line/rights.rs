//! Minimal permissions. cluster-applier may only impersonate the tenant's ServiceAccount and read what it watches. The
//! ServiceAccount may only write the allowed kinds in the tenant's namespace.

use kube::{
    Api, Client,
    api::{DynamicObject, PostParams},
    core::{ApiResource, GroupVersionKind},
};
use schema::kinds::ALLOWED_KINDS;
use serde_json::{Value, json};

/// User in the certificate of cluster-applier.
pub const APPLIER: &str = "marea-cluster-applier";
/// ServiceAccount of the tenant.
pub const RUNNER: &str = "marea-runner";

/// Creates the ServiceAccount and the roles in an existing namespace.
pub async fn grant(client: &Client, namespace: &str) {
    let runner =
        json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": RUNNER}});
    create_object(client, namespace, runner).await;
    let all = [
        "get", "list", "watch", "create", "update", "patch", "delete",
    ];
    let mut rules: Vec<Value> = ALLOWED_KINDS
        .iter()
        .map(|kind| json!({"apiGroups": [kind.group], "resources": [kind.plural], "verbs": all}))
        .collect();
    rules.push(
        json!({"apiGroups": [""], "resources": ["pods/log", "events"], "verbs": ["get", "list"]}),
    );
    rules.push(
        json!({"apiGroups": ["apps"], "resources": ["replicasets"], "verbs": ["get", "list"]}),
    );
    let subject = json!({"kind": "ServiceAccount", "name": RUNNER, "namespace": namespace});
    bind_role(client, namespace, RUNNER, rules, subject).await;

    let mut rules: Vec<Value> = ALLOWED_KINDS
        .iter()
        .map(|kind| json!({"apiGroups": [kind.group], "resources": [kind.plural], "verbs": ["list", "watch"]}))
        .collect();
    rules.push(json!({"apiGroups": [""], "resources": ["namespaces"], "verbs": ["get"]}));
    let impersonate = json!({"apiGroups": [""], "resources": ["serviceaccounts"], "resourceNames": [RUNNER],
        "verbs": ["impersonate"]});
    rules.push(impersonate);
    let subject = json!({"kind": "User", "name": APPLIER, "apiGroup": "rbac.authorization.k8s.io"});
    bind_role(client, namespace, APPLIER, rules, subject).await;
}

async fn bind_role(
    client: &Client,
    namespace: &str,
    name: &str,
    rules: Vec<Value>,
    subject: Value,
) {
    let group = "rbac.authorization.k8s.io";
    let version = format!("{group}/v1");
    let role =
        json!({"apiVersion": version, "kind": "Role", "metadata": {"name": name}, "rules": rules});
    create_object(client, namespace, role).await;
    let binding = json!({"apiVersion": version, "kind": "RoleBinding", "metadata": {"name": name},
        "roleRef": {"apiGroup": group, "kind": "Role", "name": name}, "subjects": [subject]});
    create_object(client, namespace, binding).await;
}

async fn create_object(client: &Client, namespace: &str, object: Value) {
    let object: DynamicObject = serde_json::from_value(object).expect("an object");
    let types = object.types.clone().expect("apiVersion and kind");
    let kind = GroupVersionKind::try_from(types).expect("group and version");
    let api = Api::<DynamicObject>::namespaced_with(
        client.clone(),
        namespace,
        &ApiResource::from_gvk(&kind),
    );
    api.create(&PostParams::default(), &object)
        .await
        .expect("an administrator may create it");
}

/// Returns the objects with the label of a task, without those that a controller owns.
pub async fn left_over(client: &Client, namespace: &str) -> Vec<String> {
    let mut found = vec![];
    for kind in &ALLOWED_KINDS {
        let gvk = GroupVersionKind::gvk(kind.group, kind.version, kind.kind);
        let resource = ApiResource::from_gvk_with_plural(&gvk, kind.plural);
        let api = Api::<DynamicObject>::namespaced_with(client.clone(), namespace, &resource);
        let labelled = kube::api::ListParams::default().labels("marea.dev/task");
        let list = api
            .list(&labelled)
            .await
            .expect("an administrator may list");
        let own = list.items.into_iter().filter(|o| {
            !o.metadata
                .owner_references
                .iter()
                .flatten()
                .any(|owner| owner.controller == Some(true))
        });
        found.extend(own.map(|o| format!("{}/{}", kind.kind, o.metadata.name.unwrap_or_default())));
    }
    found
}
