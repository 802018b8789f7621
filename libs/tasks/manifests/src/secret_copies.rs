//! Marks and hides the places to which a chart has copied values of Secrets, such as a password in a ConfigMap.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use serde_json::{Value, json};

use crate::{annotations::SECRET_COPIES, redaction_mark::REDACTED};

/// Length of a text, and the start and end of each secret part, in bytes. Without parts, all of the text is secret.
type Mark = (usize, Vec<(usize, usize)>);

/// Place of a text, a number or a boolean in an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    /// JSON pointer.
    pub pointer: String,
    /// Like the pointer, but with the names of list items. It stays the same when items are added.
    pub path: String,
}

/// Places of an object that have values of Secrets, by [`Place::path`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SecretCopies(BTreeMap<String, Mark>);

/// Returns the places of all texts, numbers and booleans.
pub fn list_places(object: &Value) -> Vec<Place> {
    let mut places = vec![];
    add_places(object, String::new(), String::new(), &mut places);
    places
}

fn add_places(value: &Value, pointer: String, path: String, places: &mut Vec<Place>) {
    let escape = |key: &str| key.replace('~', "~0").replace('/', "~1");
    match value {
        Value::Null => {}
        Value::Object(map) => {
            for (key, child) in map {
                let key = escape(key);
                add_places(
                    child,
                    format!("{pointer}/{key}"),
                    format!("{path}/{key}"),
                    places,
                );
            }
        }
        Value::Array(items) => {
            let mut names = BTreeSet::new();
            for (index, item) in items.iter().enumerate() {
                let step = match item["name"].as_str() {
                    Some(name) if names.insert(name) => format!("name={}", escape(name)),
                    _ => index.to_string(),
                };
                add_places(
                    item,
                    format!("{pointer}/{index}"),
                    format!("{path}/{step}"),
                    places,
                );
            }
        }
        _ => places.push(Place { pointer, path }),
    }
}

impl SecretCopies {
    /// Parses the value of the annotation.
    pub fn parse(text: &str) -> Option<Self> {
        serde_json::from_str(text).ok().map(Self)
    }

    /// Returns the marks of a manifest or a live object; `None` if it has none.
    pub fn read(object: &Value) -> Option<Self> {
        Self::parse(object["metadata"]["annotations"][SECRET_COPIES].as_str()?)
    }

    /// Returns the value of the annotation; `None` without marks.
    pub fn encode(&self) -> Option<String> {
        (!self.0.is_empty()).then(|| json!(self.0).to_string())
    }

    /// Marks parts of the text at a place. Without parts, marks the whole value.
    pub fn add(&mut self, place: &Place, text: &str, mut parts: Vec<Range<usize>>) {
        parts.sort_by_key(|part| part.start);

        let mut merged: Vec<(usize, usize)> = vec![];
        for Range { start, end } in parts {
            match merged.last_mut() {
                Some((_, last_end)) if start <= *last_end => *last_end = end.max(*last_end),
                _ => merged.push((start, end)),
            }
        }
        let length = if merged.is_empty() { 0 } else { text.len() };
        self.0.insert(place.path.clone(), (length, merged));
    }

    /// Also marks the whole values that only another version of the object marks.
    pub fn include(&mut self, other: &Self) {
        for path in other.0.keys() {
            self.0.entry(path.clone()).or_default();
        }
    }

    /// Returns the marked parts of an object's texts.
    pub fn list_values<'a>(&self, object: &'a Value) -> Vec<&'a str> {
        let mut values = vec![];
        for place in list_places(object) {
            let text = object.pointer(&place.pointer).and_then(Value::as_str);
            if let Some((text, mark)) = text.zip(self.0.get(&place.path)) {
                values.extend(split_text(text, mark).into_iter().skip(1).step_by(2));
            }
        }
        values
    }

    /// Replaces the marked parts of an object.
    pub fn hide(&self, object: &mut Value) {
        for place in list_places(object) {
            let Some((value, mark)) = object
                .pointer_mut(&place.pointer)
                .zip(self.0.get(&place.path))
            else {
                continue;
            };
            *value = match value.as_str() {
                Some(text) if is_hidden(text, mark) => continue,
                Some(text) => {
                    let shown: Vec<_> = split_text(text, mark).into_iter().step_by(2).collect();
                    shown.join(REDACTED).into()
                }
                None => REDACTED.into(),
            };
        }
    }
}

/// Returns true if a text is the result of [`SecretCopies::hide`]. A text may also contain the placeholder by itself.
fn is_hidden(text: &str, (length, parts): &Mark) -> bool {
    let mut shown = 0;
    let mut last_end = 0;
    for (start, end) in parts {
        let open = start.saturating_sub(last_end);
        let rest = text.get(open.saturating_add(shown)..).unwrap_or_default();
        if !rest.starts_with(REDACTED) {
            return false;
        }
        shown += open + REDACTED.len();
        last_end = *end;
    }
    !parts.is_empty() && text.len() - shown == length.saturating_sub(last_end)
}

/// Returns the open and the secret parts of a text in turn. If the mark does not fit, because somebody has edited the
/// text, all of it is secret.
fn split_text<'a>(text: &'a str, (length, parts): &Mark) -> Vec<&'a str> {
    let mut cuts = vec![0];
    cuts.extend(parts.iter().flat_map(|(start, end)| [*start, *end]));
    cuts.push(*length);

    let pieces: Option<Vec<_>> = cuts
        .windows(2)
        .map(|cut| text.get(cut[0]..cut[1]))
        .collect();
    match pieces {
        Some(pieces) if *length == text.len() && !parts.is_empty() => pieces,
        _ => vec!["", text, ""],
    }
}
