//! Finds the ConfigMaps and Secrets that pods read. Pure.

use schema::kinds::Kind;
use serde_json::Value;
use task_model::ObjectRef;

use crate::view;

/// A pod's use of a setting.
pub(crate) struct SettingReference {
    pub setting: ObjectRef,
    /// Keys that the pod reads; empty if it reads all.
    pub keys: Vec<String>,
    /// True if the pod also starts without it.
    pub is_optional: bool,
}

/// Calls `visit` for each setting that a pod reads as variables or files: with the field that has its name, and the key
/// of the name in that field.
pub(crate) fn visit_references(value: &mut Value, visit: &mut dyn FnMut(Kind, &mut Value, &str)) {
    if let Value::Array(items) = value {
        items
            .iter_mut()
            .for_each(|item| visit_references(item, visit));
    }

    for (key, field) in value.as_object_mut().into_iter().flatten() {
        let kind = match key.as_str() {
            "configMap" | "configMapRef" | "configMapKeyRef" => Kind::ConfigMap,
            "secret" | "secretRef" | "secretKeyRef" | "nodePublishSecretRef" | "azureFile" => {
                Kind::Secret
            }
            _ => {
                visit_references(field, visit);
                continue;
            }
        };

        if let Some(name) = ["name", "secretName"]
            .into_iter()
            .find(|name| field[*name].is_string())
        {
            visit(kind, field, name);
        }
    }
}

/// Returns the spec of an object's pods; null if it has none.
pub(crate) fn find_pod_spec(object: &Value) -> &Value {
    let path = view::kind(object).definition().template;
    path.map_or(&Value::Null, |path| {
        &path.iter().fold(object, |value, key| &value[key])["spec"]
    })
}

/// Returns the settings that the pods of an object read.
pub(crate) fn list_settings(object: &Value) -> Vec<ObjectRef> {
    list_references(object)
        .into_iter()
        .map(|found| found.setting)
        .collect()
}

pub(crate) fn list_references(object: &Value) -> Vec<SettingReference> {
    let mut found = vec![];
    visit_references(
        &mut find_pod_spec(object).clone(),
        &mut |kind, field, name| {
            let with_keys = view::list(field, "/items").iter().chain([&*field]);
            found.push(SettingReference {
                setting: refer_to_neighbour(object, kind, field[name].as_str().unwrap_or_default()),
                keys: with_keys
                    .filter_map(|item| item["key"].as_str().map(str::to_owned))
                    .collect(),
                is_optional: field["optional"] == true,
            });
        },
    );
    found
}

/// Returns the reference to another object in the namespace of `object`.
pub(crate) fn refer_to_neighbour(object: &Value, kind: Kind, name: &str) -> ObjectRef {
    ObjectRef {
        namespace: view::text(object, "/metadata/namespace").to_owned(),
        api_version: kind.definition().api_version(),
        kind: kind.definition().kind.to_owned(),
        name: name.to_owned(),
    }
}
