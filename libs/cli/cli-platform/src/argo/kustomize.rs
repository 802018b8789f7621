//! Applies an Application's options for kustomize to a kustomization, as Argo CD does with `kustomize edit`. Pure.

use serde_json::{Map, Value, json};

use super::list_fields;

const SUPPORTED_OPTIONS: [&str; 14] = [
    "commonAnnotations",
    "commonLabels",
    "components",
    "forceCommonAnnotations",
    "forceCommonLabels",
    "ignoreMissingComponents",
    "images",
    "labelIncludeTemplates",
    "labelWithoutSelector",
    "namePrefix",
    "nameSuffix",
    "namespace",
    "patches",
    "replicas",
];

/// Returns the options that Marea cannot honor.
pub(super) fn list_unsupported(options: &Value) -> impl Iterator<Item = String> {
    let unsupported = list_fields(options).filter(|(key, value)| {
        let has_variable =
            ["images", "commonLabels"].contains(key) && value.to_string().contains('$');
        has_variable || !SUPPORTED_OPTIONS.contains(key)
    });
    unsupported.map(|(key, _)| format!("kustomize.{key}"))
}

/// Edits a kustomization. `exists` says whether the folder of a component exists.
///
/// # Errors
/// If Argo CD would refuse an option.
pub fn edit_kustomization(
    kustomization: &mut Value,
    options: &Value,
    exists: impl Fn(&str) -> bool,
) -> Result<(), String> {
    if !kustomization.is_object() {
        *kustomization = json!({});
    }

    for (key, value) in list_fields(options) {
        match key {
            "namePrefix" | "nameSuffix" | "namespace" => kustomization[key] = value.clone(),
            "patches" => edit_list(kustomization, key).extend(list(value).cloned()),
            "components" => {
                for component in list(value) {
                    let is_missing = options["ignoreMissingComponents"] == true
                        && !exists(component.as_str().unwrap_or_default());
                    let own = edit_list(kustomization, key);
                    if !is_missing && !own.contains(component) {
                        own.push(component.clone());
                    }
                }
            }
            "images" => {
                for image in list(value) {
                    set_image(
                        edit_list(kustomization, key),
                        image
                            .as_str()
                            .ok_or("`kustomize.images` has an item that is no text")?,
                    );
                }
            }
            "replicas" => {
                for replicas in list(value) {
                    let count = replicas["count"]
                        .as_u64()
                        .or_else(|| replicas["count"].as_str()?.parse().ok());
                    let count =
                        count.ok_or("`kustomize.replicas` has a count that is no number")?;
                    set_named(
                        edit_list(kustomization, key),
                        json!({"name": replicas["name"], "count": count}),
                    );
                }
            }
            "commonLabels" if options["labelWithoutSelector"] == true => {
                let labels = json!({"pairs": value, "includeTemplates": options["labelIncludeTemplates"] == true});
                edit_list(kustomization, "labels").push(labels);
            }
            "commonLabels" => add_pairs(
                kustomization,
                key,
                value,
                options["forceCommonLabels"] == true,
            )?,
            "commonAnnotations" => add_pairs(
                kustomization,
                key,
                value,
                options["forceCommonAnnotations"] == true,
            )?,
            _ => {}
        }
    }

    Ok(())
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn edit_list<'k>(kustomization: &'k mut Value, key: &str) -> &'k mut Vec<Value> {
    if !kustomization[key].is_array() {
        kustomization[key] = json!([]);
    }
    kustomization[key]
        .as_array_mut()
        .expect("it was made a list above")
}

fn set_named(items: &mut Vec<Value>, new: Value) {
    items.retain(|item| item["name"] != new["name"]);
    items.push(new);
}

/// `image` is `[NAME=]IMAGE[:TAG][@DIGEST]`. A `*` keeps that part of the earlier entry.
fn set_image(images: &mut Vec<Value>, image: &str) {
    let (old, new) = image.split_once('=').unwrap_or(("", image));
    let (new, digest) = new.split_once('@').unwrap_or((new, ""));
    let (new, tag) = new
        .rsplit_once(':')
        .filter(|(_, tag)| !tag.contains('/'))
        .unwrap_or((new, ""));
    let (name, new_name) = if old.is_empty() {
        (new, "")
    } else {
        (old, new)
    };

    let earlier = images
        .iter()
        .find(|item| item["name"] == name)
        .cloned()
        .unwrap_or_default();
    let mut entry = Map::from_iter([("name".to_owned(), name.into())]);
    for (key, text) in [("newName", new_name), ("newTag", tag), ("digest", digest)] {
        let value = if text == "*" {
            earlier[key].clone()
        } else {
            text.into()
        };
        if value.as_str().is_some_and(|text| !text.is_empty()) {
            entry.insert(key.to_owned(), value);
        }
    }

    set_named(images, entry.into());
    images.sort_by_key(|item| item["name"].as_str().map(str::to_owned));
}

fn add_pairs(
    kustomization: &mut Value,
    key: &str,
    pairs: &Value,
    replaces: bool,
) -> Result<(), String> {
    if !kustomization[key].is_object() {
        kustomization[key] = json!({});
    }

    for (name, value) in pairs.as_object().into_iter().flatten() {
        if !replaces && !kustomization[key][name].is_null() {
            return Err(format!(
                "the kustomization already has `{name}` in `{key}`; remove it, or force the option"
            ));
        }
        kustomization[key][name] = value.clone();
    }
    Ok(())
}
