//! Parses and writes YAML documents, and finds fields in the files of Helm and kustomize.

use std::path::Path;

use serde_json::Value;
use task_model::SourceFile;

use crate::sources::read_documents;

/// Parses a text that has no file of its own.
pub fn parse_text(text: &str) -> manifests::ParsedObjects {
    manifests::parse_objects(&SourceFile {
        name: "rendered.yaml".to_owned(),
        content: text.to_owned(),
    })
}

/// Returns the valid documents of a text.
pub fn parse_documents(text: &str) -> Vec<Value> {
    parse_text(text).objects
}

/// Returns objects as the documents of a file.
pub fn write_documents(objects: &[Value]) -> String {
    objects
        .iter()
        .flat_map(|object| ["---\n".to_owned(), manifests::to_yaml(object)])
        .collect()
}

/// Returns the first document of a file, such as `Chart.yaml`; null if it cannot be read.
pub fn read_main_file(path: &Path) -> Value {
    read_documents(path)
        .ok()
        .and_then(|documents| documents.into_iter().next())
        .unwrap_or_default()
}

/// Returns the values of a map's fields with this key. Helm and kustomize ignore the case of keys.
fn find_fields<'a>(map: &'a Value, key: &str) -> Vec<&'a Value> {
    let fields = map.as_object().into_iter().flatten();
    fields
        .filter(|(own, _)| own.to_uppercase().to_lowercase() == key.to_lowercase())
        .map(|(_, value)| value)
        .collect()
}

/// Like [`find_fields`], but returns the items of lists.
pub fn find_items<'a>(map: &'a Value, key: &str) -> Vec<&'a Value> {
    let lists = find_fields(map, key).into_iter();
    lists
        .flat_map(|value| {
            value
                .as_array()
                .map_or(std::slice::from_ref(value), Vec::as_slice)
        })
        .collect()
}

/// Like [`find_items`], but returns only texts.
pub fn find_texts<'a>(map: &'a Value, key: &str) -> Vec<&'a str> {
    find_items(map, key)
        .into_iter()
        .filter_map(Value::as_str)
        .collect()
}
