//! Reads the scaling rules: the administrator's file, and ConfigMaps in the namespaces of tenants.
//!
//! A file with problems leaves its last valid rules in force, also after a restart. If it was never valid, its rules
//! without problems apply. While the ConfigMaps of a namespace cannot be listed, the rules that were read there last
//! stay in force; after a restart, the last valid ones. A tenant's rules may use only what [`TenantScope`] allows.

mod rule_set;
mod rule_text;
mod tenants;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    sync::Arc,
};

use bootstrap::RecordsContext;
use jiff::Timestamp;
use scaling::{Catalog, SourceDefinition, TenantScope};
use task_model::Problem;

pub use rule_set::{NamedRule, RuleSet};
use rule_text::RuleText;
use tenants::TenantLimits;

use crate::workloads::{ALL_NAMESPACES, ListErrors, RuleConfigMap, Workloads};

/// Identifies a text with rules. If two texts define the same name or scale the same workload, the first in this order
/// applies.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum TextKey {
    /// The administrator's file.
    File,
    /// Rules of the program that runs this service.
    BuiltIn,
    /// Entry of a ConfigMap. The oldest ConfigMap comes first.
    Entry {
        created: Timestamp,
        namespace: String,
        config_map: String,
        name: String,
    },
}

impl TextKey {
    /// Returns the key of an entry that an earlier leader stored under the name `namespace/ConfigMap/entry`; `None` for
    /// other texts. The age of the ConfigMap is not stored, so the names decide which entry comes first.
    fn parse_stored(name: &str) -> Option<Self> {
        match name.split('/').collect::<Vec<_>>()[..] {
            [namespace, config_map, name] if !namespace.is_empty() => Some(Self::Entry {
                created: Timestamp::UNIX_EPOCH,
                namespace: namespace.to_owned(),
                config_map: config_map.to_owned(),
                name: name.to_owned(),
            }),
            _ => None,
        }
    }

    fn namespace(&self) -> Option<&str> {
        match self {
            Self::File | Self::BuiltIn => None,
            Self::Entry { namespace, .. } => Some(namespace),
        }
    }
}

/// Reads the texts with rules, and again when they change.
pub struct RuleReader {
    context: RecordsContext,
    workloads: Workloads,
    catalog: Catalog,
    /// The administrator's file; `None` if there is none.
    path: Option<PathBuf>,
    /// Rules of the program that runs this service; may be empty.
    built_in: Arc<str>,
    texts: BTreeMap<TextKey, RuleText>,
    tenants: TenantLimits,
    /// Last valid texts as stored, by the name that problems show.
    stored: BTreeMap<String, String>,
    /// Namespaces whose ConfigMaps could not be listed the last time.
    list_errors: ListErrors,
}

impl RuleReader {
    /// Creates a reader, and reads the valid texts that an earlier leader stored.
    pub async fn open(
        context: &RecordsContext,
        workloads: &Workloads,
        catalog: Catalog,
        path: Option<PathBuf>,
        built_in: Arc<str>,
    ) -> Self {
        let stored = context.records.scaling().read_valid_rules().await.unwrap_or_else(|error| {
            tracing::warn!(%error, "could not read the last valid rules; files with problems have none");
            BTreeMap::new()
        });

        Self {
            context: context.clone(),
            workloads: workloads.clone(),
            catalog,
            texts: restore_entries(&stored, path.as_deref()),
            path,
            built_in,
            tenants: TenantLimits::default(),
            stored,
            list_errors: ListErrors::new(),
        }
    }

    /// Returns true if a tenant's rule may exist although it was not read, because the ConfigMaps of its namespace
    /// cannot be listed.
    pub fn may_have_unread_rule(&self, name: &str) -> bool {
        // The name of a tenant's rule begins with its namespace and a slash.
        name.split_once('/')
            .is_some_and(|(namespace, _)| !self.is_listed(namespace))
    }

    /// Returns false while the ConfigMaps of a namespace cannot be listed.
    fn is_listed(&self, namespace: &str) -> bool {
        !self.list_errors.contains_key(ALL_NAMESPACES) && !self.list_errors.contains_key(namespace)
    }

    /// Reads all texts. Returns the rules if anything has changed.
    pub async fn read_changes(&mut self) -> Option<RuleSet> {
        let is_first_time = self.read_built_in();
        let is_file_changed = self.read_file().await || is_first_time;
        let (config_maps, errors) = self.workloads.list_rule_config_maps().await;
        let is_right_changed = self.replace_list_errors(errors);
        let is_entry_changed = self.read_config_maps(config_maps).await;
        if !is_file_changed && !is_right_changed && !is_entry_changed {
            return None;
        }
        self.store_valid_texts().await;
        let mut set = RuleSet::merge(self.texts.iter().map(|(key, text)| (key.namespace(), text)));
        set.problems
            .extend(describe_missing_rights(&self.list_errors));
        Some(set)
    }

    /// Logs new errors. Returns true if this service has lost or got the right to list ConfigMaps somewhere.
    fn replace_list_errors(&mut self, errors: ListErrors) -> bool {
        for (namespace, error) in &errors {
            if self.list_errors.get(namespace) != Some(error) {
                tracing::warn!(
                    namespace, %error, "could not list the ConfigMaps with rules; the known ones stay in force"
                );
            }
        }
        let before = std::mem::replace(&mut self.list_errors, errors);
        describe_missing_rights(&before) != describe_missing_rights(&self.list_errors)
    }

    /// Reads the administrator's file. Returns true if its content has changed.
    async fn read_file(&mut self) -> bool {
        let Some(path) = &self.path else { return false };
        let name = path.display().to_string();
        let content = tokio::fs::read(path).await.map_err(|error| {
            Problem::error(
                "unreadable",
                format!("cannot read the file: {error}; its last valid rules stay in force"),
            )
        });
        let text = self
            .texts
            .entry(TextKey::File)
            .or_insert_with(|| RuleText::new(name, &self.stored));
        text.update(content, None, &self.catalog)
    }

    /// Reads the rules of the program. Returns true the first time.
    fn read_built_in(&mut self) -> bool {
        if self.built_in.is_empty() {
            return false;
        }
        let text = self
            .texts
            .entry(TextKey::BuiltIn)
            .or_insert_with(|| RuleText::new("built-in rules".to_owned(), &BTreeMap::new()));
        text.update(Ok(self.built_in.as_bytes().to_vec()), None, &self.catalog)
    }

    /// Reads the entries of the listed ConfigMaps. Entries in namespaces that could not be listed stay. Returns true if
    /// any has changed, was added or was removed.
    async fn read_config_maps(&mut self, config_maps: Vec<RuleConfigMap>) -> bool {
        let administrator_keys = [TextKey::File, TextKey::BuiltIn];
        let texts = administrator_keys
            .iter()
            .filter_map(|key| self.texts.get(key));
        let shareable_sources: Vec<_> = texts.flat_map(RuleText::sources).cloned().collect();

        let mut is_changed = false;
        let mut found = BTreeSet::from(administrator_keys);
        for config_map in config_maps {
            let scope = self
                .find_scope(&config_map.namespace, &shareable_sources)
                .await;
            for (name, text) in config_map.files {
                let shown = format!("{}/{}/{name}", config_map.namespace, config_map.name);
                let key = TextKey::Entry {
                    created: config_map.created,
                    namespace: config_map.namespace.clone(),
                    config_map: config_map.name.clone(),
                    name,
                };
                found.insert(key.clone());
                let entry = self
                    .texts
                    .entry(key)
                    .or_insert_with(|| RuleText::new(shown, &self.stored));
                is_changed |= entry.update(Ok(text.into_bytes()), Some(&scope), &self.catalog);
                // The Lease is renewed between two texts, because many of them take seconds.
                tokio::task::yield_now().await;
            }
        }

        for key in self.find_unlisted_entries() {
            let scope = self
                .find_scope(key.namespace().unwrap_or_default(), &shareable_sources)
                .await;
            if let Some(entry) = self.texts.get_mut(&key) {
                is_changed |= entry.update_scope(&scope, &self.catalog);
            }
            found.insert(key);
        }

        let before = self.texts.len();
        self.texts.retain(|key, _| found.contains(key));
        is_changed || self.texts.len() != before
    }

    /// Returns the known entries in namespaces whose ConfigMaps could not be listed.
    fn find_unlisted_entries(&self) -> Vec<TextKey> {
        self.texts
            .keys()
            .filter(|key| {
                key.namespace()
                    .is_some_and(|namespace| !self.is_listed(namespace))
            })
            .cloned()
            .collect()
    }

    async fn find_scope(&mut self, namespace: &str, sources: &[SourceDefinition]) -> TenantScope {
        let max_replicas = self
            .tenants
            .find_max_replicas(&self.context, namespace)
            .await;
        TenantScope::new(namespace, max_replicas, sources)
    }

    /// Stores the valid texts, so that the next leader has them while a file has problems or cannot be read.
    async fn store_valid_texts(&mut self) {
        let texts = self.texts.values();
        let valid: BTreeMap<_, _> = texts
            .filter_map(|text| Some((text.name.clone(), text.valid_text()?.to_owned())))
            .collect();
        if valid == self.stored {
            return;
        }
        match self.context.records.scaling().put_valid_rules(&valid).await {
            Ok(()) => self.stored = valid,
            Err(error) => {
                tracing::warn!(%error, "could not store the valid rules for the next leader")
            }
        }
    }
}

/// Returns the entries of ConfigMaps that an earlier leader stored. The first list of ConfigMaps replaces them, except
/// in namespaces where it fails.
fn restore_entries(
    stored: &BTreeMap<String, String>,
    file: Option<&Path>,
) -> BTreeMap<TextKey, RuleText> {
    // The path of the administrator's file may look like the name of an entry.
    let file = file.map(|path| path.display().to_string());
    let names = stored.keys().filter(|name| Some(*name) != file.as_ref());
    names
        .filter_map(|name| {
            Some((
                TextKey::parse_stored(name)?,
                RuleText::new(name.clone(), stored),
            ))
        })
        .collect()
}

/// Returns a problem for each namespace in which this service lacks the right to list ConfigMaps. Outages are not among
/// them, because they end by themselves.
fn describe_missing_rights(errors: &ListErrors) -> Vec<Problem> {
    let forbidden = errors.iter().filter(|(_, error)| error.is_forbidden());
    forbidden
        .map(|(namespace, _)| describe_missing_right(namespace))
        .collect()
}

fn describe_missing_right(namespace: &str) -> Problem {
    if namespace == ALL_NAMESPACES {
        // Only a warning, because an installation without rules of tenants does not need the right.
        let message = "the autoscaler lacks the right to list ConfigMaps in all namespaces, so it does not read the \
                       rules of tenants; grant it, or name their namespaces in the setting `scaling_namespaces`";
        return Problem::warning("unreadable", message);
    }
    let message = format!(
        "the autoscaler lacks the right to list ConfigMaps in the namespace `{namespace}`, so changes of its rules \
         have no effect; bind the ClusterRole `marea-autoscaler` there"
    );
    Problem {
        file: namespace.to_owned(),
        ..Problem::error("unreadable", message)
    }
}
