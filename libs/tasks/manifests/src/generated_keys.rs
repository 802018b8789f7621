//! Reads the annotations with which the command line marks the values that a chart has generated.

use serde_json::Value;

use crate::annotations::{GENERATED, KEEP_VALUES, REPLACE_VALUES};

/// Keys of a ConfigMap or Secret whose values its chart has generated.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GeneratedKeys {
    /// All such keys.
    pub all: Vec<String>,
    /// Keys whose live values the command line could not read. The manifest has substitutes.
    pub kept: Vec<String>,
    /// Keys whose live values may be replaced: the command line has read them, or was asked to generate them again.
    pub replaceable: Vec<String>,
    /// True if the command line has looked for live values. Otherwise these may be values that never ran, or only until
    /// the next revision.
    pub is_compared: bool,
    /// Keys that only the live Secret has, and that stay; see [`Self::insert_dropped_keys`].
    pub dropped: Vec<String>,
}

impl GeneratedKeys {
    /// Reads the keys of a manifest, and removes the annotations that concern only its revision.
    pub fn take(manifest: &mut Value) -> Self {
        let list = |annotation: &str| {
            let keys = manifest["metadata"]["annotations"][annotation].as_str();
            keys.unwrap_or_default()
                .split_terminator(',')
                .map(|key| key.trim().to_owned())
                .collect()
        };
        let keys = Self {
            all: list(GENERATED),
            kept: list(KEEP_VALUES),
            replaceable: list(REPLACE_VALUES),
            is_compared: manifest["metadata"]["annotations"][REPLACE_VALUES].is_string(),
            dropped: vec![],
        };

        remove_annotations(manifest, &[KEEP_VALUES, REPLACE_VALUES]);
        keys
    }

    /// Replaces the substitutes in a Secret's `data` by the live values.
    pub fn insert_kept_values(&self, manifest: &mut Value, live: &Value) {
        for key in &self.kept {
            let own = manifest.get_mut("data").and_then(|data| data.get_mut(key));
            if let Some((own, live)) = own.zip(live["data"].get(key)) {
                own.clone_from(live);
            }
        }
    }

    /// Adds the generated keys of the live Secret that its manifest no longer has, unless they may be replaced.
    pub fn insert_dropped_keys(&mut self, manifest: &mut Value, live: &Value) {
        let listed = live["metadata"]["annotations"][GENERATED].as_str();
        for key in listed
            .unwrap_or_default()
            .split_terminator(',')
            .map(str::to_owned)
        {
            if let Some(value) = live["data"].get(&key)
                && manifest["data"].get(&key).is_none()
                && !self.replaceable.contains(&key)
            {
                manifest["data"][&key] = value.clone();
                self.all.push(key.clone());
                self.all.sort();
                manifest["metadata"]["annotations"][GENERATED] = self.all.join(",").into();
                self.dropped.push(key);
            }
        }
    }
}

/// Removes annotations, and their map if nothing else was in it.
pub(crate) fn remove_annotations(manifest: &mut Value, keys: &[&str]) {
    let Some(Value::Object(metadata)) = manifest.get_mut("metadata") else {
        return;
    };
    let Some(Value::Object(annotations)) = metadata.get_mut("annotations") else {
        return;
    };

    let count = annotations.len();
    annotations.retain(|key, _| !keys.contains(&key.as_str()));
    if count > 0 && annotations.is_empty() {
        metadata.remove("annotations");
    }
}
