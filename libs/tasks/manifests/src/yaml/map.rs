//! Collects the entries of a map: rejects duplicate keys and applies merge keys.

use std::collections::HashMap;

use task_model::Problem;

use crate::node::{Data, MapEntry, Position, YamlNode};

/// Number of entries up to which keys are searched one after another instead of in a table.
const MAX_SCANNED_ENTRIES: usize = 16;

/// A map that is still open.
#[derive(Default)]
pub struct OpenMap {
    /// Entries so far.
    pub entries: Vec<MapEntry>,
    /// For each entry, true if it came from a merge key, so that a later key may replace it.
    merged: Vec<bool>,
    positions: HashMap<String, usize>,
    /// Key of the value that comes next.
    pub key: Option<Key>,
}

/// A parsed map key.
pub enum Key {
    /// Ordinary key.
    Text(String, Position),
    /// Merge key `<<`.
    Merge(Position),
    /// Invalid key; its value is dropped.
    Invalid,
}

impl OpenMap {
    fn find_position(&mut self, key: &str) -> Option<usize> {
        if self.entries.len() <= MAX_SCANNED_ENTRIES {
            return self.entries.iter().position(|e| e.key == key);
        }
        for (i, entry) in self.entries.iter().enumerate().skip(self.positions.len()) {
            self.positions.insert(entry.key.clone(), i);
        }
        self.positions.get(key).copied()
    }

    /// Adds the value of the current key. Returns a problem if there is one.
    pub fn add_value(&mut self, node: YamlNode) -> Option<(Position, Problem)> {
        match self.key.take()? {
            Key::Invalid => None,
            Key::Merge(at) => self.merge(node, at),
            Key::Text(key, at) => self.insert(key, at, node),
        }
    }

    fn insert(
        &mut self,
        key: String,
        at: Position,
        value: YamlNode,
    ) -> Option<(Position, Problem)> {
        let Some(i) = self.find_position(&key) else {
            self.entries.push(MapEntry { key, at, value });
            self.merged.push(false);
            return None;
        };
        if std::mem::replace(&mut self.merged[i], false) {
            self.entries[i] = MapEntry { key, at, value };
            return None;
        }

        let first = self.entries[i].at;
        let advice = match key.as_str() {
            "apiVersion" | "kind" => {
                "keep one, or put `---` on a line before it if another object starts here"
            }
            _ => "keep one",
        };

        // After the typo `{password:VALUE}`, a secret value is part of the key.
        let is_name = key
            .bytes()
            .all(|b| b.is_ascii_alphanumeric() || b"-._/".contains(&b));
        let quoted = if is_name {
            format!(" `{key}`")
        } else {
            String::new()
        };
        let message = format!(
            "duplicate key{quoted}, first at {}:{}; {advice}",
            first.line, first.column
        );
        Some((at, Problem::error("duplicate_key", message)))
    }

    /// Merges as goyaml does: `<<` overwrites earlier keys, and later keys overwrite merged ones.
    fn merge(&mut self, node: YamlNode, at: Position) -> Option<(Position, Problem)> {
        let maps = match node.data {
            Data::Map(_) => vec![node],
            Data::List(items) => items,
            _ => vec![YamlNode {
                data: Data::Null,
                at: node.at,
            }],
        };
        if maps.iter().any(|m| !matches!(m.data, Data::Map(_))) {
            let message = "the merge key `<<` expects a map or a list of maps";
            return Some((at, Problem::error("merge_key", message)));
        }

        let mut overwritten = false;
        // The first map takes precedence, so it is merged last.
        for map in maps.into_iter().rev() {
            let Data::Map(entries) = map.data else {
                continue;
            };
            entries
                .into_iter()
                .for_each(|entry| overwritten |= self.merge_entry(entry));
        }

        let message =
            "`<<` overwrites earlier keys, as in kubectl; move it to the start of the map";
        overwritten.then(|| (at, Problem::warning("merge_overwrites", message)))
    }

    /// Returns true if the entry overwrites a key that is written out.
    fn merge_entry(&mut self, entry: MapEntry) -> bool {
        match self.find_position(&entry.key) {
            Some(i) => {
                self.entries[i].value = entry.value;
                !self.merged[i]
            }
            None => {
                self.entries.push(entry);
                self.merged.push(true);
                false
            }
        }
    }
}
