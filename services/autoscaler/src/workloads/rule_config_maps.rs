//! Lists the ConfigMaps with scaling rules of tenants.

use std::collections::BTreeMap;

use apply_engine::from_kube_time;
use futures::future::join_all;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{Api, ListParams};
use task_model::annotations::SCALING_RULES;

use super::{ClusterError, Workloads};

/// ConfigMap whose entries are files with scaling rules.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct RuleConfigMap {
    /// Time of its creation. If two rules scale one workload, the older ConfigMap's applies.
    pub created: Timestamp,
    /// Namespace.
    pub namespace: String,
    /// Name.
    pub name: String,
    /// Text by file name.
    pub files: BTreeMap<String, String>,
}

/// Errors of requests for ConfigMaps, by namespace.
pub type ListErrors = BTreeMap<String, ClusterError>;

/// Key in [`ListErrors`] if all namespaces were requested together.
pub const ALL_NAMESPACES: &str = "";

impl Workloads {
    /// Lists the ConfigMaps with scaling rules, oldest first. Those of namespaces with an error are missing.
    pub async fn list_rule_config_maps(&self) -> (Vec<RuleConfigMap>, ListErrors) {
        let all = [ALL_NAMESPACES.to_owned()];
        let namespaces: &[String] = if self.namespaces.is_empty() {
            &all
        } else {
            &self.namespaces
        };

        let lists = join_all(
            namespaces
                .iter()
                .map(|namespace| self.list_rules_in(namespace)),
        )
        .await;

        let mut config_maps = Vec::new();
        let mut errors = ListErrors::new();
        for (namespace, list) in namespaces.iter().zip(lists) {
            match list {
                Ok(found) => config_maps.extend(found),
                Err(error) => {
                    errors.insert(namespace.clone(), error);
                }
            }
        }

        config_maps.sort_unstable();
        (config_maps, errors)
    }

    async fn list_rules_in(&self, namespace: &str) -> Result<Vec<RuleConfigMap>, ClusterError> {
        let api: Api<ConfigMap> = match namespace {
            ALL_NAMESPACES => Api::all(self.client.clone()),
            name => Api::namespaced(self.client.clone(), name),
        };
        let list = self
            .send(api.list(&ListParams::default().labels(SCALING_RULES)))
            .await?;
        Ok(list.items.into_iter().map(read_config_map).collect())
    }
}

fn read_config_map(config_map: ConfigMap) -> RuleConfigMap {
    let metadata = config_map.metadata;
    RuleConfigMap {
        created: metadata
            .creation_timestamp
            .map(|time| from_kube_time(time.0))
            .unwrap_or_default(),
        namespace: metadata.namespace.unwrap_or_default(),
        name: metadata.name.unwrap_or_default(),
        files: config_map.data.unwrap_or_default(),
    }
}
