//! Passes the settings of an Application that concern single objects on to their manifests. Pure.

use cli_base::{CommandResult, failure::Failure};
use manifests::annotations::ignored::{
    EXPECTED_ENTRIES, IGNORE_CHANGES, IGNORE_EDITS, MANAGER_PREFIX, parse_ignored_fields,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use task_model::{
    SourceFile,
    annotations::{KEEP_WHEN_DELETED, KEEP_WHEN_PRUNED, ON_DELETE},
};

/// Annotation with the sync options of one object.
const OPTIONS_ANNOTATION: &str = "argocd.argoproj.io/sync-options";

/// Settings of an Application for its objects.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct ObjectRules {
    pub(super) ignored: Vec<IgnoredDifference>,
    /// True with `RespectIgnoreDifferences`.
    pub(super) ignores_changes: bool,
    /// Sync options, such as `Prune`, that keep all objects. Marea cannot exempt a single one.
    #[serde(skip)]
    pub(super) keeping_options: Vec<&'static str>,
}

/// Item of `ignoreDifferences`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(super) struct IgnoredDifference {
    group: String,
    kind: String,
    name: String,
    namespace: String,
    json_pointers: Vec<String>,
    jq_path_expressions: Vec<String>,
    managed_fields_managers: Vec<String>,
}

impl IgnoredDifference {
    /// Returns the reason if Marea cannot honor the item.
    pub(super) fn parse(item: &Value) -> Result<Self, String> {
        let mut item = item.clone();
        if let Some(fields) = item.as_object_mut() {
            fields.retain(|_, value| !value.is_null());
        }
        let parsed: Self = serde_json::from_value(item).map_err(|error| error.to_string())?;

        for pattern in [&parsed.group, &parsed.kind] {
            if pattern.contains(['?', '[', '{', '\\']) || pattern.matches('*').count() > 1 {
                return Err(format!(
                    "`{pattern}`: a pattern may have one `*`, and no other wildcard"
                ));
            }
        }
        let mut entries = parsed.list_entries().into_iter();
        match entries.find(|entry| parse_ignored_fields(entry).is_none()) {
            Some(entry) => Err(format!("`{entry}`: expected {EXPECTED_ENTRIES}")),
            None => Ok(parsed),
        }
    }

    fn list_entries(&self) -> Vec<String> {
        let paths = self.json_pointers.iter().chain(&self.jq_path_expressions);
        let managers = self.managed_fields_managers.iter();
        paths
            .map(|path| path.trim().replace('\n', " "))
            .chain(managers.map(|name| format!("{MANAGER_PREFIX}{name}")))
            .collect()
    }

    fn matches(&self, object: &Value, default_namespace: Option<&str>) -> bool {
        let version = object["apiVersion"].as_str().unwrap_or_default();
        let group = version.rsplit_once('/').map_or("", |(group, _)| group);
        let metadata = &object["metadata"];
        let namespace = metadata["namespace"].as_str().or(default_namespace);

        matches_pattern(&self.group, group)
            && matches_pattern(&self.kind, object["kind"].as_str().unwrap_or_default())
            && (self.name.is_empty() || metadata["name"] == self.name)
            && (self.namespace.is_empty() || namespace == Some(&self.namespace))
    }
}

/// Argo CD has one option against pruning and one against deletion, which each keep an object in both cases in Marea.
/// Marks an object that has only one of them, and no other reason to stay. Returns true if it did.
fn limit_keeping(object: &mut Value) -> bool {
    let options = object["metadata"]["annotations"][OPTIONS_ANNOTATION]
        .as_str()
        .unwrap_or_default();
    let has_option = |key: &str| {
        let mut values = options
            .split(',')
            .filter_map(|option| option.trim().strip_prefix(key));
        values.any(|value| matches!(value, "=false" | "=confirm"))
    };
    let only = match (has_option("Prune"), has_option("Delete")) {
        (true, false) => KEEP_WHEN_PRUNED,
        (false, true) => KEEP_WHEN_DELETED,
        _ => return false,
    };

    let mut others = json!({"metadata": object["metadata"]});
    others["metadata"]["annotations"][OPTIONS_ANNOTATION] = Value::Null;
    if manifests::find_keep_annotation(&others).is_some()
        || !others["metadata"]["annotations"][ON_DELETE].is_null()
    {
        return false;
    }
    object["metadata"]["annotations"][ON_DELETE] = only.into();
    true
}

fn matches_pattern(pattern: &str, text: &str) -> bool {
    match pattern.split_once('*') {
        Some((start, end)) => text
            .strip_prefix(start)
            .is_some_and(|rest| rest.ends_with(end)),
        None => pattern == text,
    }
}

impl ObjectRules {
    /// Returns true if the rules can change a manifest.
    pub fn changes_objects(&self) -> bool {
        !self.ignored.is_empty()
    }

    /// Annotates the objects in the files with their ignored fields, and with the occasion on which they are kept.
    /// `namespace` is that of the destination.
    ///
    /// # Errors
    /// If an object overrides an option that keeps all objects.
    pub fn apply_to(&self, files: &mut [SourceFile], namespace: Option<&str>) -> CommandResult {
        for file in files {
            if !self.changes_objects() && !file.content.contains(OPTIONS_ANNOTATION) {
                continue;
            }

            let mut parsed = manifests::parse_objects(file);
            let mut is_changed = false;
            for object in &mut parsed.objects {
                self.refuse_override(object, &file.name)?;
                is_changed |= self.annotate(object, namespace);
                is_changed |= limit_keeping(object);
            }

            // The server refuses a file that is not complete.
            if is_changed && parsed.is_complete {
                let documents: Vec<_> = parsed.objects.iter().map(manifests::to_yaml).collect();
                file.content = documents.join("---\n");
            }
        }
        Ok(())
    }

    fn refuse_override(&self, object: &Value, file: &str) -> CommandResult {
        let options = &object["metadata"]["annotations"][OPTIONS_ANNOTATION];
        for option in options.as_str().unwrap_or_default().split(',') {
            if let Some(key) = option.trim().strip_suffix("=true")
                && self.keeping_options.contains(&key)
            {
                return Err(Failure::failed(format!(
                    "{file}: Marea cannot let `{key}=true` of one object override the Application; move the option \
                     `{key}` from the Application to the objects that are to stay"
                )));
            }
        }
        Ok(())
    }

    /// Returns true if the object has changed.
    fn annotate(&self, object: &mut Value, namespace: Option<&str>) -> bool {
        let matching = self
            .ignored
            .iter()
            .filter(|rule| rule.matches(object, namespace));
        let mut entries: Vec<_> = matching.flat_map(IgnoredDifference::list_entries).collect();
        let metadata = &object["metadata"];
        let has_room = metadata.is_object()
            && matches!(metadata["annotations"], Value::Null | Value::Object(_));
        if entries.is_empty() || !has_room {
            return false;
        }

        let key = if self.ignores_changes {
            IGNORE_CHANGES
        } else {
            IGNORE_EDITS
        };
        let annotation = &mut object["metadata"]["annotations"][key];
        entries.extend(annotation.as_str().map(str::to_owned));
        *annotation = entries.join("\n").into();
        true
    }
}
