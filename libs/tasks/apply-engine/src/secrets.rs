//! Moves `stringData` of Secrets into `data`. The API server would copy it without recording an owner, and a
//! server-side apply would never remove a key that was dropped from the manifest. Pure.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Map, Value};

use crate::view;

/// Moves `stringData` into `data`, as the API server does.
pub(crate) fn encode_string_data(manifest: &mut Value) {
    let Some(Value::Object(plain)) = manifest
        .as_object_mut()
        .and_then(|fields| fields.remove("stringData"))
    else {
        return;
    };
    if !manifest["data"].is_object() {
        manifest["data"] = Value::Object(Map::new());
    }
    for (key, value) in plain {
        // Values of other types stay unchanged, so that the API server refuses them.
        manifest["data"][key] = value
            .as_str()
            .map_or(value.clone(), |text| STANDARD.encode(text).into());
    }
}

/// Returns the keys of `data` that no manager owns after an apply. Such keys come from `stringData` of earlier
/// revisions.
pub(crate) fn unowned_keys(applied: &Value) -> Vec<String> {
    let managers = view::list(applied, "/metadata/managedFields");
    // Without managers, the origin of the keys is unknown.
    if managers.is_empty() {
        return vec![];
    }

    let keys = applied["data"]
        .as_object()
        .into_iter()
        .flatten()
        .map(|(key, _)| key);
    keys.filter(|key| !is_owned(key, managers))
        .cloned()
        .collect()
}

fn is_owned(key: &str, managers: &[Value]) -> bool {
    let field = format!("f:{key}");
    managers.iter().any(|m| {
        ["f:data", "f:stringData"]
            .iter()
            .any(|map| m["fieldsV1"][*map].get(&field).is_some())
    })
}

/// Returns the keys that this manager applied as `stringData` in the past, as fields of `data`. The manager may take
/// these fields over.
pub(crate) fn string_data_fields(live: &Value, manager: &str) -> Vec<String> {
    let entries = view::list(live, "/metadata/managedFields")
        .iter()
        .filter(|entry| entry["manager"] == manager);
    let keys = entries
        .filter_map(|entry| entry["fieldsV1"]["f:stringData"].as_object())
        .flat_map(Map::keys);
    keys.filter_map(|key| key.strip_prefix("f:"))
        .map(|key| format!(".data.{key}"))
        .collect()
}
