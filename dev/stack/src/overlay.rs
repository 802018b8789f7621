//! Applies `k8s/overlays/single` with the addresses of the local servers, as a kustomization on top of it.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use testkit::Kubernetes;

use crate::{
    accounts::{NAMESPACE, create_kubeconfig},
    front::Front,
    stores::Stores,
};

/// Selects the Deployments of the services.
const SERVICE_LABEL: &str = "marea.dev/part=service";

/// Local values for the manifests.
pub(crate) struct Addresses<'a> {
    pub stores: &'a Stores,
    pub front: &'a Front,
    pub prometheus: &'a str,
    pub adapter_port: u16,
    pub pod_port: u16,
}

/// Returns a JSON patch for the objects of a kind whose names match a regular expression.
pub fn patch(kind: &str, name: &str, operations: &Value) -> Value {
    json!({"target": {"kind": kind, "name": name}, "patch": operations.to_string()})
}

/// Returns a patch that leaves out the objects of a kind that match a label selector; all of them if it is empty.
pub fn leave_out(kind: &str, labels: &str) -> Value {
    let gone =
        json!({"$patch": "delete", "apiVersion": "v1", "kind": kind, "metadata": {"name": "any"}});
    json!({"target": {"kind": kind, "labelSelector": labels}, "patch": gone.to_string()})
}

/// Returns a patch that sets a variable of the services whose names match a regular expression.
pub fn set_variable(services: &str, name: &str, value: &str) -> Value {
    patch_variables(services, &json!([{"name": name, "value": value}]))
}

/// Returns a Secret in the namespace of the services.
pub fn create_secret(name: &str, key: &str, value: &str) -> Value {
    let metadata = json!({"name": name, "namespace": NAMESPACE});
    json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {key: value}})
}

fn patch_variables(services: &str, variables: &Value) -> Value {
    let pod = json!({"containers": [{"name": "service", "env": variables}]});
    let deployment = json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "any"}, "spec": {"template": {"spec": pod}},
    });
    let target = json!({"kind": "Deployment", "name": services, "labelSelector": SERVICE_LABEL});
    json!({"target": target, "patch": deployment.to_string()})
}

/// Writes the kustomization, and applies it.
pub(crate) async fn apply(
    kubernetes: &Kubernetes,
    folder: &Path,
    addresses: &Addresses<'_>,
    patches: &[Value],
    objects: &[Value],
) -> Result<()> {
    let folder = folder.join("overlay");
    std::fs::create_dir_all(&folder)?;
    // Kustomize accepts no absolute paths.
    std::os::unix::fs::symlink(
        testkit::workspace().join("k8s/overlays/single"),
        folder.join("single"),
    )?;
    let objects = json!({"apiVersion": "v1", "kind": "List", "items": objects});
    std::fs::write(folder.join("objects.json"), objects.to_string())?;

    let patches = [&list_local_patches(kubernetes, addresses)?, patches].concat();
    let kustomization = json!({
        "apiVersion": "kustomize.config.k8s.io/v1beta1",
        "kind": "Kustomization",
        "resources": ["single", "objects.json"],
        "secretGenerator": list_store_secrets(addresses.stores),
        "patches": patches,
    });
    std::fs::write(folder.join("kustomization.yaml"), kustomization.to_string())?;

    let mut kubectl =
        tokio::process::Command::from(kubernetes.kubectl().context("kubectl is not installed")?);
    kubectl
        .args(["apply", "--server-side", "-k"])
        .arg(&folder)
        .env("KUBECACHEDIR", &folder)
        .kill_on_drop(true);
    let output = kubectl.output().await?;
    ensure!(
        output.status.success(),
        "kubectl apply: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(())
}

fn list_store_secrets(stores: &Stores) -> [Value; 2] {
    let platform = vec![
        format!("amqp={}", stores.rabbit.url(0)),
        format!("redis={}", stores.redis.url()),
        format!("blobs-options={}", stores.blobs_options()),
    ];
    let tally = vec![format!("mongo={}", stores.mongo.url("marea"))];

    [("marea-platform", platform), ("marea-tally", tally)].map(
        |(name, literals)| json!({"name": name, "namespace": NAMESPACE, "behavior": "merge", "literals": literals}),
    )
}

/// Returns the patches that replace the names of Services, and the ports and tokens of pods.
fn list_local_patches(kubernetes: &Kubernetes, to: &Addresses<'_>) -> Result<Vec<Value>> {
    let by_name = json!({"type": "ExternalName", "externalName": "localhost"});
    let pod_port = json!([
        {"op": "replace", "path": "/spec/template/spec/containers/0/ports/0/containerPort", "value": to.pod_port},
    ]);
    let listen = json!([
        {"name": "POD_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}},
        {"name": "MAREA_LISTEN", "value": format!("$(POD_IP):{}", to.pod_port)},
    ]);

    let mut patches = vec![
        patch(
            "Service",
            "prometheus-adapter",
            &json!([{"op": "replace", "path": "/spec", "value": by_name}]),
        ),
        patch(
            "APIService",
            ".*",
            &json!([{"op": "add", "path": "/spec/service/port", "value": to.adapter_port}]),
        ),
        json!({"target": {"kind": "Deployment", "labelSelector": SERVICE_LABEL}, "patch": pod_port.to_string()}),
        set_variable("console", "MAREA_SERVER", &to.front.url),
        set_variable(
            "entrypoint|status-worker",
            "MAREA_APPLIER_URL",
            &to.front.applier_url,
        ),
        set_variable("autoscaler", "OPTIONAL_MAREA_PROMETHEUS_URL", to.prometheus),
        set_variable(
            "autoscaler",
            "MAREA_OWN_URL",
            &format!("http://$(POD_IP):{}", to.pod_port),
        ),
        patch_variables(
            "ingest",
            &json!([{"name": "OPTIONAL_MAREA_DIRECT_LISTEN", "$patch": "delete"}]),
        ),
        // A patch moves its variables to the front, and POD_IP must come before those that use it.
        patch_variables(".*", &listen),
    ];
    for service in ["cluster-applier", "autoscaler", "versions"] {
        let kubeconfig = create_kubeconfig(kubernetes, service)?;
        patches.push(set_variable(
            service,
            "MAREA_KUBECONFIG",
            &kubeconfig.to_string_lossy(),
        ));
    }
    Ok(patches)
}
