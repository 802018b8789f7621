//! Replaces pods when the *settings* that they read change: ConfigMaps and Secrets. Pure.
//!
//! The write that changes a setting also gives it a number above all others of the revision. A pod template has the
//! highest number of its settings. So a crash between both writes loses nothing, objects of earlier versions need no
//! number, and no hash confirms the guess of a secret value.

use domain::ObjectRef;
use manifests::annotations::RESTART;
use schema::kinds::Kind;
use serde_json::Value;

use crate::{
    desired::{DesiredObject, ObjectPair},
    health::{Assessment, Phase, WAITING},
    view,
};

/// Annotation with the number of the last change.
const CHANGE_ANNOTATION: &str = "marea.dev/settings-change";

/// A pod's use of a setting.
pub(crate) struct SettingReference {
    pub setting: ObjectRef,
    /// True if the pod also starts without it.
    pub is_optional: bool,
}

/// Calls `visit` for each setting that a pod reads as variables or files: with its name, and whether it is optional.
pub(crate) fn visit_references(value: &mut Value, visit: &mut dyn FnMut(Kind, &mut String, bool)) {
    if let Value::Array(items) = value {
        items.iter_mut().for_each(|item| visit_references(item, visit));
    }
    for (key, field) in value.as_object_mut().into_iter().flatten() {
        let kind = match key.as_str() {
            "configMap" | "configMapRef" | "configMapKeyRef" => Kind::ConfigMap,
            "secret" | "secretRef" | "secretKeyRef" | "nodePublishSecretRef" | "azureFile" => Kind::Secret,
            _ => {
                visit_references(field, visit);
                continue;
            }
        };
        let is_optional = field["optional"] == true;
        for name in ["name", "secretName"] {
            if let Some(Value::String(name)) = field.get_mut(name) {
                visit(kind, name, is_optional);
            }
        }
    }
}

/// Returns the settings that the pods of a workload read.
pub(crate) fn list_settings(workload: &Value) -> Vec<ObjectRef> {
    list_references(workload).into_iter().map(|found| found.setting).collect()
}

pub(crate) fn list_references(workload: &Value) -> Vec<SettingReference> {
    let mut found = vec![];
    visit_references(&mut workload["spec"]["template"]["spec"].clone(), &mut |kind, name, is_optional| {
        let setting = refer_to_setting(view::text(workload, "/metadata/namespace"), kind, name);
        found.push(SettingReference { setting, is_optional });
    });
    found
}

pub(crate) fn refer_to_setting(namespace: &str, kind: Kind, name: &str) -> ObjectRef {
    ObjectRef {
        namespace: namespace.to_owned(),
        api_version: "v1".to_owned(),
        kind: kind.definition().kind.to_owned(),
        name: name.to_owned(),
    }
}

/// Gives the next number to the settings that an apply will change. All other objects keep theirs.
pub(crate) fn number_changes(pairs: &mut [ObjectPair], manager: &str) {
    let numbers = pairs.iter().map(|(desired, live)| read_number(desired, live.as_ref()));
    let next = numbers.max().unwrap_or_default().saturating_add(1);
    let workloads = pairs.iter().filter(|(desired, _)| desired.kind.id.has_rollouts());
    let in_use: Vec<_> = workloads.flat_map(|(_, live)| live).flat_map(list_settings).collect();
    for (desired, live) in pairs {
        // Pods may be running without an optional setting that does not exist yet.
        let changes = in_use.contains(&desired.object)
            && allows_restart(desired)
            && live.as_ref().is_none_or(|live| changes_values(desired, live, manager));
        desired.settings_change = if changes { next } else { read_number(desired, live.as_ref()) };
    }
}

/// Returns the highest number among a workload's settings; 0 for other objects.
pub(crate) fn find_last_change<'a>(
    workload: &DesiredObject,
    numbered: impl Iterator<Item = (&'a DesiredObject, u64)>,
) -> u64 {
    let mut changed = numbered.filter(|(setting, number)| *number > 0 && allows_restart(setting)).peekable();
    if !workload.kind.id.has_rollouts() || !allows_restart(workload) || changed.peek().is_none() {
        return 0;
    }
    let read = list_settings(&workload.manifest);
    changed.filter(|(setting, _)| read.contains(&setting.object)).map(|(_, number)| number).max().unwrap_or_default()
}

/// Adds the number to a manifest that is about to be written.
pub(crate) fn write_number(desired: &DesiredObject, manifest: &mut Value) {
    if desired.settings_change > 0 {
        let marked = if desired.kind.id.has_rollouts() { &mut manifest["spec"]["template"] } else { manifest };
        marked["metadata"]["annotations"][CHANGE_ANNOTATION] = desired.settings_change.to_string().into();
    }
}

/// Returns the workloads whose settings were written after them, and marks them as not ready.
pub(crate) fn find_outdated(pairs: &[ObjectPair], assessments: &mut [Assessment]) -> Vec<ObjectRef> {
    let numbers: Vec<_> = pairs.iter().map(|(desired, live)| (desired, read_number(desired, live.as_ref()))).collect();
    let mut outdated = vec![];
    for ((desired, live), assessment) in pairs.iter().zip(assessments) {
        let is_written = live.is_some() && assessment.reason != WAITING;
        if is_written && read_number(desired, live.as_ref()) < find_last_change(desired, numbers.iter().copied()) {
            *assessment = Assessment::new(Phase::InProgress, "", "its pods have earlier settings");
            outdated.push(desired.object.clone());
        }
    }
    outdated
}

/// Returns true for the path of the number in a diff.
pub(crate) fn is_number_field(field: &str) -> bool {
    field.contains(CHANGE_ANNOTATION)
}

fn read_number(desired: &DesiredObject, live: Option<&Value>) -> u64 {
    let marked = live.map(|live| if desired.kind.id.has_rollouts() { &live["spec"]["template"] } else { live });
    marked.and_then(|marked| view::annotation(marked, CHANGE_ANNOTATION).parse().ok()).unwrap_or_default()
}

fn allows_restart(desired: &DesiredObject) -> bool {
    view::annotation(&desired.manifest, RESTART) != "false"
}

fn changes_values(desired: &DesiredObject, live: &Value, manager: &str) -> bool {
    ["data", "binaryData"].into_iter().any(|map| {
        // The API server drops the line breaks of base64.
        let ignored: &[char] = if desired.is_secret() || map == "binaryData" { &['\n', '\r'] } else { &[] };
        let read =
            |object: &Value, key: &str| Some(object[map].get(key)?.as_str().unwrap_or_default().replace(ignored, ""));
        let mut keys = [&desired.manifest, live].into_iter().filter_map(|object| object[map].as_object()).flatten();
        keys.any(|(key, _)| match read(&desired.manifest, key) {
            // If the revision adopts a value that somebody has edited, the pods still have the one before.
            wanted @ Some(_) => wanted != read(live, key) || is_foreign_key(live, map, key, manager),
            None => !is_foreign_key(live, map, key, manager),
        })
    })
}

/// Returns true if only other managers own a key.
pub(crate) fn is_foreign_key(live: &Value, map: &str, key: &str, manager: &str) -> bool {
    let owns = |entry: &&Value| {
        [map, "stringData"].iter().any(|map| entry["fieldsV1"][format!("f:{map}")].get(format!("f:{key}")).is_some())
    };
    let mut owners = view::list(live, "/metadata/managedFields").iter().filter(owns).peekable();
    owners.peek().is_some() && owners.all(|entry| entry["manager"] != manager)
}
