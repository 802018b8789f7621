//! Collects the required settings that have no value, so that one error names them all.

use std::env;

use crate::ConnectError;

/// Required settings that have no value, each as a sentence.
#[derive(Debug, Default)]
pub struct MissingSettings(Vec<String>);

impl MissingSettings {
    /// Adds a setting if its value is empty.
    pub fn require(&mut self, setting: &str, value: &str, example: &str) {
        if value.is_empty() {
            self.add(setting, "is required", example);
        }
    }

    /// Adds a setting. `need` continues the sentence after its name.
    pub fn add(&mut self, setting: &str, need: &str, example: &str) {
        let variable = setting.to_ascii_uppercase();
        self.0.push(format!(
            "the setting `{setting}` {need}, for example MAREA_{variable}={example}"
        ));
    }

    /// Adds `kubeconfig` if it is empty, and the process has no other way to a cluster.
    pub fn require_kubeconfig(&mut self, value: &str) {
        let has_variable = ["KUBECONFIG", "KUBERNETES_SERVICE_HOST"]
            .iter()
            .any(|name| env::var_os(name).is_some());
        let has_default = env::home_dir().is_some_and(|home| home.join(".kube/config").exists());

        if value.is_empty() && !has_variable && !has_default {
            self.add(
                "kubeconfig",
                "is required without a pod or a default kubeconfig",
                "/path/to/kubeconfig",
            );
        }
    }

    /// Fails with all settings that `collect` adds.
    pub fn check(collect: impl FnOnce(&mut Self)) -> Result<(), ConnectError> {
        let mut missing = Self::default();
        collect(&mut missing);

        match missing.0.as_slice() {
            [] => Ok(()),
            [one] => Err(ConnectError::Setting(one.clone())),
            all => Err(ConnectError::Setting(format!(
                "{} settings are missing:\n  {}",
                all.len(),
                all.join("\n  ")
            ))),
        }
    }
}
