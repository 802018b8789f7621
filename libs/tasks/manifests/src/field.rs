//! Access to the fields of an object, with path and position.

use std::rc::Rc;

use crate::{
    node::{Data, MapEntry, Position, YamlNode},
    redaction_mark::{REDACTED, redact_key},
};

/// A node within an object. Cheap to clone; the path is formatted only when a problem needs it.
#[derive(Clone)]
pub struct Field<'n> {
    /// Value of the field.
    pub node: &'n YamlNode,
    at: Position,
    path: Option<Rc<Step<'n>>>,
    /// True within a Secret, where a typo can turn a value into a key.
    is_in_secret: bool,
}

struct Step<'n> {
    parent: Option<Rc<Step<'n>>>,
    part: Part<'n>,
}

#[derive(Clone, Copy)]
enum Part<'n> {
    Key(&'n str),
    Index(usize),
}

impl<'n> Field<'n> {
    /// Returns a field for the whole object.
    pub fn root(node: &'n YamlNode) -> Self {
        Self {
            node,
            at: node.at,
            path: None,
            is_in_secret: node.entry("kind").and_then(|kind| kind.value.text()) == Some("Secret"),
        }
    }

    /// Returns the position of the key, or that of the value if the field is a list item or the whole object.
    pub fn at(&self) -> Position {
        self.at
    }

    /// Returns a field of a map. Null counts as absent, as in the API server.
    pub fn get(&self, key: &str) -> Option<Field<'n>> {
        let entry = self.node.entry(key)?;
        (!entry.value.is_null()).then(|| self.child(entry))
    }

    /// Returns the field at the end of a path of keys.
    pub fn get_path(&self, keys: &[&str]) -> Option<Field<'n>> {
        keys.iter()
            .try_fold(self.clone(), |field, key| field.get(key))
    }

    /// Returns the text of a child field.
    pub fn text_of(&self, key: &str) -> Option<&'n str> {
        self.get(key).and_then(|f| f.text())
    }

    /// Returns the items of a list.
    pub fn items(&self) -> impl Iterator<Item = Field<'n>> + use<'n> {
        let parent = self.path.clone();
        let is_in_secret = self.is_in_secret;
        self.node
            .items()
            .iter()
            .enumerate()
            .map(move |(i, node)| Self {
                node,
                at: node.at,
                path: Some(Rc::new(Step {
                    parent: parent.clone(),
                    part: Part::Index(i),
                })),
                is_in_secret,
            })
    }

    /// Returns the items of a child list; empty if it is absent.
    pub fn list(&self, key: &str) -> Vec<Field<'n>> {
        self.get(key)
            .map(|f| f.items().collect())
            .unwrap_or_default()
    }

    /// Returns the entries of a map, including null values.
    pub fn entries(&self) -> impl Iterator<Item = (&'n str, Field<'n>)> + use<'n> {
        let parent = self.clone();
        self.node
            .entries()
            .iter()
            .map(move |e| (e.key.as_str(), parent.child(e)))
    }

    /// Returns the entries of a child map; empty if it is absent.
    pub fn map(&self, key: &str) -> Vec<(&'n str, Field<'n>)> {
        self.get(key)
            .map(|f| f.entries().collect())
            .unwrap_or_default()
    }

    /// Returns the field of a map entry.
    pub fn child(&self, entry: &'n MapEntry) -> Field<'n> {
        let key = if !self.is_in_secret {
            &entry.key
        } else if entry.value.is_null() {
            REDACTED
        } else {
            redact_key(&entry.key)
        };

        let path = Some(Rc::new(Step {
            parent: self.path.clone(),
            part: Part::Key(key),
        }));
        Self {
            node: &entry.value,
            at: entry.at,
            path,
            is_in_secret: self.is_in_secret,
        }
    }

    /// Returns a field for a problem about a missing child. It has the path of the child, but the value and the
    /// position of the parent.
    pub fn absent(&self, key: &'n str) -> Field<'n> {
        let path = Some(Rc::new(Step {
            parent: self.path.clone(),
            part: Part::Key(key),
        }));
        Self {
            node: self.node,
            at: self.at,
            path,
            is_in_secret: self.is_in_secret,
        }
    }

    /// Returns a child field, or [`Self::absent`] if it is missing.
    pub fn get_or_absent(&self, key: &'n str) -> Field<'n> {
        self.get(key).unwrap_or_else(|| self.absent(key))
    }

    /// Returns the value if it is text.
    pub fn text(&self) -> Option<&'n str> {
        self.node.text()
    }

    /// Returns the value if it is a boolean.
    pub fn bool(&self) -> Option<bool> {
        if let Data::Bool(b) = &self.node.data {
            Some(*b)
        } else {
            None
        }
    }

    /// Returns the value if it is a whole number.
    pub fn int(&self) -> Option<i64> {
        if let Data::Number(n) = &self.node.data {
            n.as_i64()
        } else {
            None
        }
    }

    /// Returns the boolean value of a child field.
    pub fn bool_of(&self, key: &str) -> Option<bool> {
        self.get(key).and_then(|f| f.bool())
    }

    /// Returns the path, for example `spec.template.spec.containers[0].image`.
    pub fn path(&self) -> String {
        let mut parts = Vec::new();
        let mut step = self.path.as_ref();
        while let Some(s) = step {
            parts.push(s.part);
            step = s.parent.as_ref();
        }
        let mut text = String::new();
        for part in parts.into_iter().rev() {
            write_part(&mut text, part);
        }
        text
    }
}

fn write_part(text: &mut String, part: Part<'_>) {
    match part {
        Part::Index(i) => text.push_str(&format!("[{i}]")),
        Part::Key(REDACTED) => text.push_str(REDACTED),
        // Like kubectl and the API server, put keys with special characters in brackets.
        Part::Key(key) if key.contains(['.', '/', '[', ']']) => text.push_str(&format!("[{key}]")),
        Part::Key(key) => {
            if !text.is_empty() {
                text.push('.');
            }
            text.push_str(key);
        }
    }
}
