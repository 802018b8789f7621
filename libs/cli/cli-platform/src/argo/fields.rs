//! Reads the fields of an Application besides its source. A field that is not known to be harmless is refused. Pure.

use serde_json::Value;

use super::{
    list_fields,
    object_rules::{IgnoredDifference, ObjectRules},
};

/// Sync options that change how Argo CD works, but not the objects of a sync that succeeds.
const HARMLESS_OPTIONS: [&str; 8] = [
    "ApplyOutOfSyncOnly",
    "ClientSideApplyMigration",
    "CreateNamespace",
    "FailOnSharedResource",
    "PruneLast",
    "ServerSideApply",
    "SkipDryRunOnMissingResource",
    "Validate",
];
/// Beginning of the annotations of Argo CD's Image Updater.
const UPDATER_PREFIX: &str = "argocd-image-updater.argoproj.io/";

/// Treatment of objects that leave the files.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Pruning {
    #[default]
    Always,
    /// They stay until somebody confirms their deletion.
    Confirmed,
    Never,
}

/// What the fields ask for.
#[derive(Default)]
pub(super) struct Fields {
    /// Paths of those that would change the result, and that Marea cannot honor.
    pub unsupported: Vec<String>,
    pub pruning: Pruning,
    /// True if the objects outlive their task.
    pub keeps_objects: bool,
    pub rules: ObjectRules,
}

impl Fields {
    pub(super) fn add_annotations(&mut self, annotations: &Value) {
        // Other methods store new images only in Argo CD.
        let method = annotations[format!("{UPDATER_PREFIX}write-back-method")].as_str();
        let writes_to_git = method.is_some_and(|method| method.starts_with("git"));

        for (key, _) in list_fields(annotations) {
            if key.strip_prefix(UPDATER_PREFIX) == Some("image-list") && !writes_to_git {
                self.unsupported.push(format!(
                    "the annotation {key} without `write-back-method: git`"
                ));
            } else if key == "argocd.argoproj.io/hook" {
                self.unsupported.push(format!("the annotation {key}"));
            }
        }
    }

    pub(super) fn add_spec(&mut self, spec: &Value) {
        // A manual sync of Argo CD prunes only on request.
        let automated = &spec["syncPolicy"]["automated"];
        if !automated.is_object() || automated["enabled"] == false {
            self.pruning = Pruning::Confirmed;
        } else if automated["prune"] != true {
            self.pruning = Pruning::Never;
        }
        for (key, value) in list_fields(spec) {
            match (key, value) {
                ("source" | "sources" | "project" | "info" | "revisionHistoryLimit", _) => {}
                ("destination", _) => self.add_destination(value),
                ("syncPolicy", _) => self.add_policy(value),
                ("ignoreDifferences", Value::Array(items)) => self.add_differences(items),
                _ => self.unsupported.push(format!("spec.{key}")),
            }
        }
    }

    fn add_differences(&mut self, items: &[Value]) {
        for item in items {
            // Applications are followed, and never applied.
            if item["group"] == "argoproj.io" && item["kind"] == "Application" {
                continue;
            }
            match IgnoredDifference::parse(item) {
                Ok(difference) => self.rules.ignored.push(difference),
                Err(reason) => self
                    .unsupported
                    .push(format!("spec.ignoreDifferences ({reason})")),
            }
        }
    }

    fn add_destination(&mut self, destination: &Value) {
        for (key, _) in list_fields(destination) {
            if !["namespace", "name", "server"].contains(&key) {
                self.unsupported.push(format!("spec.destination.{key}"));
            }
        }
    }

    fn add_policy(&mut self, policy: &Value) {
        // With `allowEmpty`, a commit without objects is refused when it comes.
        for (key, value) in list_fields(&policy["automated"]) {
            if !["enabled", "prune", "selfHeal", "allowEmpty"].contains(&key) || value != true {
                self.unsupported
                    .push(format!("spec.syncPolicy.automated.{key}"));
            }
        }

        for (key, value) in list_fields(policy) {
            match (key, value) {
                ("automated" | "retry" | "managedNamespaceMetadata", _) => {}
                ("syncOptions", Value::Array(options)) => {
                    for option in options {
                        self.add_option(option.as_str().unwrap_or_default());
                    }
                }
                _ => self.unsupported.push(format!("spec.syncPolicy.{key}")),
            }
        }
    }

    fn add_option(&mut self, option: &str) {
        match option.split_once('=').unwrap_or_default() {
            ("Prune", "false") => {
                self.pruning = Pruning::Never;
                self.rules.keeping_options.push("Prune");
            }
            ("Prune", "confirm") => {
                self.pruning = self.pruning.max(Pruning::Confirmed);
                self.rules.keeping_options.push("Prune");
            }
            ("Delete", "false" | "confirm") => {
                self.keeps_objects = true;
                self.rules.keeping_options.push("Delete");
            }
            ("RespectIgnoreDifferences", "true") => self.rules.ignores_changes = true,
            ("Prune" | "Delete", "true")
            | ("Replace" | "Force" | "RespectIgnoreDifferences", "false")
            | ("PrunePropagationPolicy", "foreground" | "background") => {}
            (key, "true" | "false") if HARMLESS_OPTIONS.contains(&key) => {}
            _ => self
                .unsupported
                .push(format!("spec.syncPolicy.syncOptions {option}")),
        }
    }
}
