//! Decides which parts of a Secret may be displayed, and hides the rest, and the marked copies of its values.

use serde_json::{Map, Value};
use task_model::{Rendered, SourceFile};

use crate::{
    SecretCopies,
    redaction_mark::{REDACTED, redact_key},
    report::Report,
};

#[cfg(test)]
mod tests;

/// Replacement for a file that may contain a Secret but cannot be parsed.
const HIDDEN_SOURCE: &str = "# hidden: the file may contain a Secret and is not valid YAML\n";

/// Hides the values in every Secret, at any depth, except `apiVersion`, `kind`, `type`, `metadata.name` and
/// `metadata.namespace`. Unknown fields are hidden as well because they may be a misspelled `stringData`. Also hides
/// the [`SecretCopies`] of other objects.
pub fn redact(value: &Value) -> Value {
    match value {
        Value::Object(map) if is_secret(map) => redact_secret(map),
        Value::Object(map) => {
            let mut shown = map
                .iter()
                .map(|(key, value)| (key.clone(), redact(value)))
                .collect();
            if let Some(copies) = SecretCopies::read(value) {
                copies.hide(&mut shown);
            }
            shown
        }
        Value::Array(items) => items.iter().map(redact).collect(),
        scalar => scalar.clone(),
    }
}

/// Hides the values in every Secret of a revision.
pub fn redact_rendered(mut rendered: Rendered) -> Rendered {
    for object in &mut rendered.objects {
        object.manifest = redact(&object.manifest);
    }
    rendered
}

/// Returns the text of a file as submitted if it contains no Secret. Otherwise returns the text without Secret values
/// and comments, or a note if the file cannot be parsed.
pub fn redact_source(file: &SourceFile) -> String {
    if !may_contain_secret(&file.content) {
        return file.content.clone();
    }
    let mut report = Report::default();
    let documents = crate::read_documents(std::slice::from_ref(file), &mut report);
    if report.error_count() > 0 {
        return HIDDEN_SOURCE.to_owned();
    }

    // One document at a time, because each form of a large one takes much memory.
    let mut shown = vec![];
    let mut has_secrets = false;
    for (_, document) in documents {
        let sent = document.root.to_json();
        drop(document);
        let hidden = redact(&sent);
        has_secrets |= hidden != sent;
        shown.push(hidden);
    }
    if !has_secrets {
        return file.content.clone();
    }
    let documents = shown.iter().map(crate::to_yaml).collect::<Vec<_>>();
    format!(
        "# rewritten without comments because the file contains a Secret\n{}",
        documents.join("---\n")
    )
}

/// Returns true if the file must be parsed to find Secrets and their copies: it contains the word `secret`, or escapes
/// or tags such as `!!binary`, which can hide this word.
fn may_contain_secret(text: &str) -> bool {
    text.contains(['\\', '!']) || text.to_ascii_lowercase().contains("secret")
}

fn is_secret(map: &Map<String, Value>) -> bool {
    map.iter()
        .any(|(key, kind)| key.trim().eq_ignore_ascii_case("kind") && names_secret(kind))
}

fn names_secret(kind: &Value) -> bool {
    match kind {
        Value::String(text) => ["Secret", "Secrets", "SecretList"]
            .iter()
            .any(|known| known.eq_ignore_ascii_case(text.trim())),
        Value::Array(kinds) => kinds.iter().any(names_secret),
        _ => false,
    }
}

/// Redacts a Secret, or a list of Secrets whose items may omit the kind.
fn redact_secret(map: &Map<String, Value>) -> Value {
    let shown = map.iter().map(|(key, value)| {
        let shown = match (key.as_str(), value) {
            ("apiVersion" | "kind" | "type", Value::String(_)) => value.clone(),
            ("metadata", Value::Object(metadata)) => redact_metadata(metadata),
            ("items", Value::Array(items)) => items.iter().map(redact_item).collect(),
            _ => hide_values(value),
        };
        (redact_key(key).to_owned(), shown)
    });
    shown.collect()
}

fn redact_item(value: &Value) -> Value {
    value
        .as_object()
        .map_or_else(|| hide_values(value), redact_secret)
}

fn redact_metadata(metadata: &Map<String, Value>) -> Value {
    let shown = metadata
        .iter()
        .map(|(key, value)| match (key.as_str(), value) {
            ("name" | "namespace", Value::String(_)) => (key.clone(), value.clone()),
            _ => (redact_key(key).to_owned(), hide_values(value)),
        });
    shown.collect()
}

/// Hides every scalar, and every key without a value: in `{VALUE}`, the secret value is the key.
fn hide_values(value: &Value) -> Value {
    match value {
        Value::Null => Value::Null,
        Value::Array(items) => items.iter().map(hide_values).collect(),
        Value::Object(map) => map
            .iter()
            .map(|(k, v)| {
                (
                    if v.is_null() {
                        REDACTED.to_owned()
                    } else {
                        redact_key(k).to_owned()
                    },
                    hide_values(v),
                )
            })
            .collect(),
        _ => REDACTED.into(),
    }
}
