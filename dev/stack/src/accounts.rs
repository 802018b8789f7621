//! Kubeconfigs for the processes that would use the tokens of their pods.

use std::path::{Path, PathBuf};

use anyhow::Result;
use serde_json::Value;
use testkit::Kubernetes;

/// Namespace of the services.
pub const NAMESPACE: &str = "marea";

/// Returns a kubeconfig with the permissions of a ServiceAccount in the manifests.
pub fn create_kubeconfig(kubernetes: &Kubernetes, account: &str) -> Result<PathBuf> {
    let groups = [
        "system:serviceaccounts",
        &format!("system:serviceaccounts:{NAMESPACE}"),
    ];
    set_namespace(&kubernetes.kubeconfig_as(
        &format!("system:serviceaccount:{NAMESPACE}:{account}"),
        &groups,
    ))
}

/// Returns a copy of a kubeconfig whose default namespace is that of the services.
pub fn set_namespace(kubeconfig: &Path) -> Result<PathBuf> {
    let mut config: Value = serde_json::from_slice(&std::fs::read(kubeconfig)?)?;
    config["contexts"][0]["context"]["namespace"] = NAMESPACE.into();

    let copy = kubeconfig.with_extension(NAMESPACE);
    std::fs::write(&copy, config.to_string())?;
    Ok(copy)
}
