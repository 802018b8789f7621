//! Reads objects for the model. Shares no code with the engine, so that both cannot make the same mistake.

use std::{collections::BTreeMap, sync::Arc};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::Value;

/// Objects of a namespace by `Kind/name`.
pub type Objects = BTreeMap<String, Arc<Value>>;
/// The image of a pod, and its variables with the values of their settings.
pub type PodView = BTreeMap<String, String>;

pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

pub fn name_object(object: &Value) -> String {
    format!(
        "{}/{}",
        text(&object["kind"]),
        text(&object["metadata"]["name"])
    )
}

pub fn index_objects(objects: impl IntoIterator<Item = Value>) -> Objects {
    objects
        .into_iter()
        .map(|object| (name_object(&object), Arc::new(object)))
        .collect()
}

pub fn of_kind<'a>(objects: &'a Objects, kind: &'a str) -> impl Iterator<Item = &'a Value> {
    objects
        .values()
        .map(|object| &**object)
        .filter(move |object| object["kind"] == kind && !is_terminating(object))
}

pub fn is_terminating(object: &Value) -> bool {
    !object["metadata"]["deletionTimestamp"].is_null()
}

pub fn has_condition(object: &Value, kind: &str) -> bool {
    items(&object["status"]["conditions"])
        .any(|condition| condition["type"] == kind && condition["status"] == "True")
}

pub fn selects(service: &Value, pod: &Value) -> bool {
    let mut selector = service["spec"]["selector"]
        .as_object()
        .into_iter()
        .flatten();
    selector.all(|(key, value)| pod["metadata"]["labels"][key] == *value)
}

pub fn count_ready_pods(service: &Value, objects: &Objects) -> usize {
    of_kind(objects, "Pod")
        .filter(|pod| selects(service, pod) && has_condition(pod, "Ready"))
        .count()
}

fn read_setting(objects: &Objects, kind: &str, reference: &Value) -> PodView {
    let Some(setting) = objects.get(&format!("{kind}/{}", text(&reference["name"]))) else {
        return PodView::new();
    };
    let read = |map: &str, is_encoded: bool| {
        let entries = setting[map].as_object().into_iter().flatten();
        entries.map(move |(key, value)| {
            if is_encoded {
                (
                    key.clone(),
                    String::from_utf8(STANDARD.decode(text(value)).unwrap()).unwrap(),
                )
            } else {
                (key.clone(), text(value).to_owned())
            }
        })
    };
    read("data", kind == "Secret")
        .chain(read("stringData", false))
        .collect()
}

/// Returns what a pod with this spec sees if it starts now.
pub fn view_pod(spec: &Value, objects: &Objects) -> PodView {
    let container = &spec["containers"][0];
    let sources = items(&container["envFrom"]);
    let mut view: PodView = sources
        .flat_map(|source| read_setting(objects, "ConfigMap", &source["configMapRef"]))
        .collect();
    for variable in items(&container["env"]) {
        let read = |kind, field| {
            let reference = &variable["valueFrom"][field];
            read_setting(objects, kind, reference).remove(text(&reference["key"]))
        };
        let value = read("Secret", "secretKeyRef").or_else(|| read("ConfigMap", "configMapKeyRef"));
        view.insert(
            text(&variable["name"]).to_owned(),
            value.unwrap_or_else(|| text(&variable["value"]).to_owned()),
        );
    }
    view.insert("image".to_owned(), text(&container["image"]).to_owned());
    view
}

/// Returns what the pods of `web` see with these files.
pub fn view_web(files: &Objects) -> PodView {
    view_pod(&files["Deployment/web"]["spec"]["template"]["spec"], files)
}

/// Returns true if a spec needs the Service or the setting with this `Kind/name`.
pub fn needs(spec: &Value, wanted: &str) -> bool {
    match spec {
        Value::Array(items) => items.iter().any(|item| needs(item, wanted)),
        Value::Object(fields) => fields.iter().any(|(key, field)| {
            let kind = match key.as_str() {
                "configMapRef" | "configMapKeyRef" => "ConfigMap",
                "secretKeyRef" => "Secret",
                "service" => "Service",
                _ => return needs(field, wanted),
            };
            field["optional"] != true && wanted == format!("{kind}/{}", text(&field["name"]))
        }),
        _ => false,
    }
}

/// Returns the part of an object that every installation of its manifest has.
pub fn extract_content(object: &Value) -> Value {
    let mut content = object.get("spec").unwrap_or(&object["data"]).clone();
    if let Some(spec) = content.as_object_mut() {
        spec.retain(|key, _| {
            !["clusterIP", "clusterIPs", "volumeName", "storageClassName"].contains(&key.as_str())
        });
        // An autoscaler chooses the number, and only then does the manifest have a time.
        if spec
            .get("minReadySeconds")
            .is_some_and(|seconds| seconds != 0)
        {
            spec.remove("replicas");
        }
    }
    if let Some(Value::Object(metadata)) = content.pointer_mut("/template/metadata")
        && let Some(Value::Object(mut annotations)) = metadata.remove("annotations")
    {
        annotations.retain(|key, _| !key.starts_with("marea.dev/"));
        metadata.extend(
            (!annotations.is_empty()).then(|| ("annotations".to_owned(), annotations.into())),
        );
    }
    content
}
