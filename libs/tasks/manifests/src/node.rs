//! Tree of a YAML document, with the position of every value.

use serde_json::{Map, Number, Value};

/// Position in a file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Position {
    /// Line, from 1.
    pub line: u32,
    /// Column in characters, from 1.
    pub column: u32,
}

/// A value and its position.
#[derive(Debug, Clone, PartialEq)]
pub struct YamlNode {
    /// The value.
    pub data: Data,
    /// Position at which the value begins.
    pub at: Position,
}

/// A JSON value whose maps keep their order.
#[derive(Debug, Clone, PartialEq)]
pub enum Data {
    Null,
    Bool(bool),
    Number(Number),
    String(String),
    List(Vec<YamlNode>),
    Map(Vec<MapEntry>),
}

/// A key of a map and its value. The parser rejects duplicate keys.
#[derive(Debug, Clone, PartialEq)]
pub struct MapEntry {
    /// Key, as text.
    pub key: String,
    /// Position of the key.
    pub at: Position,
    /// Value of the key.
    pub value: YamlNode,
}

impl YamlNode {
    /// Returns the map entry with this key.
    pub fn entry(&self, key: &str) -> Option<&MapEntry> {
        self.entries().iter().find(|e| e.key == key)
    }

    /// Returns the map entry with this key for changes.
    pub fn entry_mut(&mut self, key: &str) -> Option<&mut MapEntry> {
        if let Data::Map(entries) = &mut self.data {
            entries.iter_mut().find(|e| e.key == key)
        } else {
            None
        }
    }

    /// Removes a map entry.
    pub fn remove(&mut self, key: &str) -> Option<MapEntry> {
        let Data::Map(entries) = &mut self.data else {
            return None;
        };
        let index = entries.iter().position(|e| e.key == key)?;
        Some(entries.remove(index))
    }

    /// Adds an entry to a map that has no such key yet.
    pub fn push(&mut self, entry: MapEntry) {
        if let Data::Map(entries) = &mut self.data {
            entries.push(entry);
        }
    }

    /// Converts JSON; every value gets the position `at`.
    pub fn from_json(value: &Value, at: Position) -> Self {
        let data = match value {
            Value::Null => Data::Null,
            Value::Bool(b) => Data::Bool(*b),
            Value::Number(number) => Data::Number(number.clone()),
            Value::String(text) => Data::String(text.clone()),
            Value::Array(items) => {
                Data::List(items.iter().map(|item| Self::from_json(item, at)).collect())
            }
            Value::Object(map) => Data::Map(
                map.iter()
                    .map(|(key, value)| MapEntry {
                        key: key.clone(),
                        at,
                        value: Self::from_json(value, at),
                    })
                    .collect(),
            ),
        };

        Self { data, at }
    }

    /// Returns the entries of a map; empty for other values.
    pub fn entries(&self) -> &[MapEntry] {
        if let Data::Map(entries) = &self.data {
            entries
        } else {
            &[]
        }
    }

    /// Returns the items of a list; empty for other values.
    pub fn items(&self) -> &[YamlNode] {
        if let Data::List(items) = &self.data {
            items
        } else {
            &[]
        }
    }

    /// Returns the value if it is text.
    pub fn text(&self) -> Option<&str> {
        if let Data::String(text) = &self.data {
            Some(text)
        } else {
            None
        }
    }

    /// Returns true for null, which the API server treats as absent.
    pub fn is_null(&self) -> bool {
        self.data == Data::Null
    }

    /// Returns true for null and for empty text, lists and maps.
    pub fn is_empty(&self) -> bool {
        match &self.data {
            Data::Null => true,
            Data::String(text) => text.is_empty(),
            Data::List(items) => items.is_empty(),
            Data::Map(entries) => entries.is_empty(),
            Data::Bool(_) | Data::Number(_) => false,
        }
    }

    /// Describes the type of the value for messages.
    pub fn type_name(&self) -> &'static str {
        match &self.data {
            Data::Null => "null",
            Data::Bool(_) => "a boolean",
            Data::Number(n) if n.is_f64() => "a number with a fraction or exponent",
            Data::Number(_) => "a number",
            Data::String(_) => "text",
            Data::List(_) => "a list",
            Data::Map(_) => "a map",
        }
    }

    /// Converts the value to JSON.
    pub fn to_json(&self) -> Value {
        match &self.data {
            Data::Null => Value::Null,
            Data::Bool(b) => Value::Bool(*b),
            Data::Number(n) => Value::Number(n.clone()),
            Data::String(s) => Value::String(s.clone()),
            Data::List(items) => Value::Array(items.iter().map(Self::to_json).collect()),
            Data::Map(entries) => Value::Object(
                entries
                    .iter()
                    .map(|e| (e.key.clone(), e.value.to_json()))
                    .collect::<Map<_, _>>(),
            ),
        }
    }
}
