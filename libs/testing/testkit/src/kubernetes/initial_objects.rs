//! Initial objects of a cluster: nodes, a StorageClass, namespaces.

use std::fmt::Debug;
use std::time::Duration;

use k8s_openapi::api::core::v1::{Namespace, Node, ServiceAccount};
use k8s_openapi::api::storage::v1::StorageClass;
use kube::api::PostParams;
use kube::{Api, Client, Resource};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::until;

/// Time until a controller has created the ServiceAccount `default`; it takes a second on an idle machine.
const ACCOUNT_TIMEOUT: Duration = Duration::from_secs(60);

/// Creates the nodes and the StorageClass, and waits until the namespace `default` is ready for pods.
pub(super) async fn create_nodes(client: &Client, nodes: usize, kubelet_port: u16) {
    if nodes == 0 {
        return;
    }
    for number in 0..nodes {
        create_object(
            &Api::<Node>::all(client.clone()),
            node_manifest(number, kubelet_port),
        )
        .await;
    }
    let default = json!({"storageclass.kubernetes.io/is-default-class": "true"});
    let metadata = json!({"name": "standard", "annotations": default});
    let class = json!({"metadata": metadata, "provisioner": "kubernetes.io/host-path"});
    create_object(&Api::<StorageClass>::all(client.clone()), class).await;
    await_account(client, "default").await;
}

/// Creates a namespace. If controllers run, waits until it is ready for pods.
pub(super) async fn create_namespace(client: &Client, name: &str) {
    create_object(
        &Api::<Namespace>::all(client.clone()),
        json!({"metadata": {"name": name}}),
    )
    .await;
    let nodes = Api::<Node>::all(client.clone())
        .list_metadata(&kube::api::ListParams::default())
        .await;
    if nodes.is_ok_and(|nodes| !nodes.items.is_empty()) {
        await_account(client, name).await;
    }
}

fn node_manifest(number: usize, kubelet_port: u16) -> Value {
    let name = format!("node-{number}");
    let labels = json!({"kubernetes.io/hostname": name, "kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"});
    let status = json!({"daemonEndpoints": {"kubeletEndpoint": {"Port": kubelet_port}}});
    json!({"metadata": {"name": name, "labels": labels}, "status": status})
}

async fn create_object<K>(api: &Api<K>, object: Value)
where
    K: Resource + Clone + Debug + Serialize + DeserializeOwned,
{
    let object = serde_json::from_value(object).expect("our own object is of this kind");
    let created = api.create(&PostParams::default(), &object).await;
    created.unwrap_or_else(|e| panic!("cannot create {object:?}: {e}"));
}

/// Waits for the ServiceAccount, without which pods are rejected.
async fn await_account(client: &Client, namespace: &str) {
    let accounts = Api::<ServiceAccount>::namespaced(client.clone(), namespace);
    let account = until("the ServiceAccount `default`", ACCOUNT_TIMEOUT, || {
        accounts.get_metadata("default")
    })
    .await;
    account.unwrap_or_else(|e| panic!("{e}"));
}
