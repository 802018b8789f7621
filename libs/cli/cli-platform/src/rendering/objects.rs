//! The objects of a rendering, and the texts in them. Pure.

use std::ops::Range;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bstr::ByteSlice as _;
use jiff::Timestamp;
use manifests::{
    Place,
    annotations::{GENERATED, REPLACE_VALUES},
    list_places,
};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use serde_json::Value;

use super::RenderedFile;
use crate::documents::parse_text;

/// Shortest hash in hexadecimal digits that a chart uses as a checksum, which is one of 128 bits.
const MIN_CHECKSUM_LENGTH: usize = 32;
/// A shorter word can be the base64 of a text by chance.
const MIN_ENCODED_LENGTH: usize = 8;

/// Returns the objects of the files that can be parsed. The check refuses the others.
pub(super) fn parse_files(files: &[RenderedFile]) -> Vec<Value> {
    let parsed = files.iter().map(|file| parse_text(&file.content));
    parsed
        .filter(|parsed| parsed.is_complete)
        .flat_map(|parsed| parsed.objects)
        .collect()
}

/// Writes the result of [`parse_files`] back. Files whose objects are unchanged keep their text.
pub(super) fn write_files(files: &mut [RenderedFile], mut objects: &[Value]) {
    for file in files {
        let parsed = parse_text(&file.content);
        if !parsed.is_complete {
            // The server hides a broken file that has this word.
            file.content.push_str("# may contain a secret\n");
            continue;
        }

        let (own, rest) = objects.split_at(parsed.objects.len());
        objects = rest;
        if own != parsed.objects {
            let documents = own
                .iter()
                .map(|object| format!("---\n{}", manifests::to_yaml(object)));
            file.content = documents.collect();
        }
    }
}

/// Returns for each object its version in another rendering; null if there is none.
pub(super) fn align_objects(objects: &[Value], others: &[Value]) -> Vec<Value> {
    let mut aligned = vec![];
    for (index, object) in objects.iter().enumerate() {
        let at_index = others.get(index);
        let named = at_index
            .into_iter()
            .chain(others)
            .find(|other| is_same_object(object, other));
        // The name itself may be random.
        let renamed = at_index
            .filter(|other| others.len() == objects.len() && other["kind"] == object["kind"]);
        aligned.push(named.or(renamed).cloned().unwrap_or_default());
    }
    aligned
}

fn is_same_object(one: &Value, other: &Value) -> bool {
    name_object(one) == name_object(other)
        && one["metadata"]["namespace"] == other["metadata"]["namespace"]
}

/// Returns `Kind/name`.
pub(super) fn name_object(object: &Value) -> String {
    let [kind, name] = [&object["kind"], &object["metadata"]["name"]]
        .map(|text| text.as_str().unwrap_or_default());
    format!("{kind}/{name}")
}

pub(super) fn is_secret(object: &Value) -> bool {
    object["kind"] == "Secret"
}

/// Returns the key of a ConfigMap or Secret that is at this place.
pub(super) fn find_key<'a>(object: &Value, place: &'a Place) -> Option<&'a str> {
    if !is_secret(object) && object["kind"] != "ConfigMap" {
        return None;
    }
    ["/data/", "/stringData/", "/binaryData/"]
        .iter()
        .find_map(|map| place.pointer.strip_prefix(map))
}

/// Returns true for a hash in an annotation, with which a chart replaces pods when their settings change.
pub(super) fn is_checksum(object: &Value, place: &Place) -> bool {
    let text = object
        .pointer(&place.pointer)
        .and_then(Value::as_str)
        .unwrap_or_default();
    is_annotation(place)
        && text.len() >= MIN_CHECKSUM_LENGTH
        && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Also recognizes the fields of custom resources, such as `podAnnotations`.
pub(super) fn is_annotation(place: &Place) -> bool {
    place.pointer.to_ascii_lowercase().contains("annotations/")
}

fn is_encoded(object: &Value, pointer: &str) -> bool {
    pointer.starts_with("/binaryData/") || (is_secret(object) && pointer.starts_with("/data/"))
}

/// Returns the text at a place, without the base64 that its field requires.
pub(super) fn read_text(object: &Value, pointer: &str) -> Option<Vec<u8>> {
    let text = object.pointer(pointer)?.as_str()?;
    if is_encoded(object, pointer)
        && let Ok(decoded) = STANDARD.decode(text.replace(['\n', '\r'], ""))
    {
        return Some(decoded);
    }
    Some(text.into())
}

/// Returns the text that another version of an object has at a place. Its lists may have other items.
pub(super) fn read_text_by_path(object: &Value, place: &Place) -> Option<Vec<u8>> {
    let stored = place.path.replacen("/stringData/", "/data/", 1);
    let places = list_places(object);
    let own = places
        .iter()
        .find(|own| own.path == place.path || own.path == stored)?;
    read_text(object, &own.pointer)
}

/// The reverse of [`read_text`].
pub(super) fn write_text(object: &mut Value, pointer: &str, text: &[u8]) {
    let value = match std::str::from_utf8(text) {
        Ok(plain) if !is_encoded(object, pointer) => plain.to_owned(),
        _ => STANDARD.encode(text),
    };

    // Only `data` can hold a live value that is not UTF-8.
    if let (Some(key), Err(_)) = (
        pointer.strip_prefix("/stringData/"),
        std::str::from_utf8(text),
    ) && matches!(object["data"], Value::Null | Value::Object(_))
        && let Some(values) = object["stringData"].as_object_mut()
    {
        values.remove(key);
        object["data"][key] = value.into();
    } else if let Some(field) = object.pointer_mut(pointer) {
        *field = value.into();
    }
}

/// Adds an item to an annotation that is a list with commas.
pub(super) fn add_to_annotation(object: &mut Value, key: &str, item: &str) {
    let known = object["metadata"]["annotations"][key]
        .as_str()
        .unwrap_or_default();
    let mut items: Vec<_> = known.split_terminator(',').chain([item]).collect();
    items.sort_unstable();
    items.dedup();

    let text = items.join(",");
    set_annotation(object, key, text);
}

/// Marks a key of a setting as generated. The list of replaceable keys shows, even if it is empty, that the command
/// line has looked for live values.
pub(super) fn mark_generated(object: &mut Value, key: &str) {
    add_to_annotation(object, GENERATED, key);
    if object["metadata"]["annotations"][REPLACE_VALUES].is_null() {
        set_annotation(object, REPLACE_VALUES, String::new());
    }
}

/// Leaves an object with invalid metadata alone. The check refuses it.
pub(super) fn set_annotation(object: &mut Value, key: &str, text: String) {
    let metadata = &object["metadata"];
    if metadata.is_object() && matches!(metadata["annotations"], Value::Null | Value::Object(_)) {
        object["metadata"]["annotations"][key] = text.into();
    }
}

/// Returns a value as it is, in base64, and as part of an address.
pub(super) fn list_forms(value: &[u8]) -> [Vec<u8>; 3] {
    [
        value.to_vec(),
        STANDARD.encode(value).into_bytes(),
        escape_for_query(value),
    ]
}

/// Does the same as Helm's function `urlquery`.
pub(super) fn escape_for_query(value: &[u8]) -> Vec<u8> {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'-')
        .remove(b'_')
        .remove(b'.')
        .remove(b'~');
    percent_encode(value, ESCAPED)
        .to_string()
        .replace("%20", "+")
        .into_bytes()
}

/// Returns the words of a text that are the base64 of another text, each with that text.
pub(super) fn list_encoded_words(text: &[u8]) -> Vec<(Range<usize>, Vec<u8>)> {
    let mut words = vec![];
    let mut start = 0;
    for word in text.split(|byte| !byte.is_ascii_alphanumeric() && !b"+/".contains(byte)) {
        let range = start..start + word.len().next_multiple_of(4);
        start += word.len() + 1;

        let decoded = text
            .get(range.clone())
            .and_then(|padded| STANDARD.decode(padded).ok());
        if let Some(decoded) = decoded
            && decoded.len() >= MIN_ENCODED_LENGTH
            && decoded
                .iter()
                .all(|byte| byte.is_ascii_graphic() || byte.is_ascii_whitespace())
        {
            words.push((range, decoded));
        }
    }
    words
}

/// Returns true if two texts have the current year or Unix time, and differ only in digits.
pub(super) fn is_time(one: &[u8], other: &[u8], now: Timestamp) -> bool {
    let marks = [
        now.strftime("%Y").to_string(),
        (now.as_second() / 100_000).to_string(),
    ];
    let is_word = |byte: &&u8| !byte.is_ascii_digit();

    marks
        .iter()
        .any(|mark| one.contains_str(mark) && other.contains_str(mark))
        && one.iter().filter(is_word).eq(other.iter().filter(is_word))
}
