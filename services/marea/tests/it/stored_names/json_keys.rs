//! Keys of JSON documents, and names without their variable parts.

use std::collections::BTreeSet;

use serde_json::Value;
use uuid::Uuid;

/// Shortest hexadecimal id: the public part of a token.
const MIN_HEX_DIGITS: usize = 12;

/// Adds the keys of a document, each with the path to it. Keys of problems and of references to objects are added once
/// for all documents. Manifests are left out, because Kubernetes defines them.
pub fn collect_keys(path: &str, document: &Value, names: &mut BTreeSet<String>) {
    match document {
        Value::Object(fields) => {
            let path = if fields.contains_key("code") {
                "problem"
            } else if fields.contains_key("api_version") {
                "object"
            } else {
                path
            };
            for (key, value) in fields {
                let name = format!("{path} {}", mask_ids(key));
                if key != "manifest" {
                    collect_keys(&name, value, names);
                }
                names.insert(name);
            }
        }
        Value::Array(elements) => elements
            .iter()
            .for_each(|element| collect_keys(path, element, names)),
        _ => {}
    }
}

/// Replaces ids, hashes and numbers by `<id>`, `<hex>` and `<n>`.
pub fn mask_ids(text: &str) -> String {
    let is_separator = |c: char| !c.is_ascii_alphanumeric() && c != '-';
    let words = text.split_inclusive(is_separator).map(|part| {
        let word = part.trim_end_matches(is_separator);
        format!("{}{}", mask_word(word), &part[word.len()..])
    });
    words.collect()
}

fn mask_word(word: &str) -> &str {
    let is_hex = |byte: u8| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte);
    match word {
        id if id.contains('-') && Uuid::try_parse(id).is_ok() => "<id>",
        hex if hex.len() >= MIN_HEX_DIGITS && hex.bytes().all(is_hex) => "<hex>",
        number if !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit()) => "<n>",
        _ => word,
    }
}
