//! Reads typed values from the YAML tree and collects all problems.

use std::{ops::RangeInclusive, time::Duration};

use crate::{Problem, Severity};
use jiff::Timestamp;

use crate::{
    duration, find_nearest, find_stray_character,
    invisible::describe_invisible,
    text::shorten_to_bytes,
    tree::{Node, Root, narrow},
};

/// Length of a key or name that a problem repeats. Each value below a key has a copy of it in its path.
const MAX_REPEATED_NAME_BYTES: usize = 320;

/// A value with its location in the file.
#[derive(Debug, Clone)]
pub struct YamlValue<'n> {
    /// The value itself.
    pub node: &'n Node,
    /// Path, for example `fields.rank.min`.
    pub path: String,
    line: u32,
    column: u32,
}

impl<'n> YamlValue<'n> {
    /// Returns the value of a whole document.
    pub fn root(root: &'n Root) -> Self {
        Self::new(root, String::new())
    }

    fn new(node: &'n Root, path: String) -> Self {
        let location = &node.referenced;
        Self {
            node: &node.value,
            path,
            line: narrow(location.line()),
            column: narrow(location.column()),
        }
    }

    /// Returns line and path for a message, for example `line 7, rules[0].metrics[1]`.
    pub fn describe_place(&self) -> String {
        format!("line {}, {}", self.line, self.path)
    }

    /// Describes an invisible character in the value or its key, which may be the reason for a problem.
    fn describe_stray_character(&self) -> Option<String> {
        if let Node::Text(text) = self.node
            && let Some(stray) = find_stray_character(text)
        {
            return Some(format!("the value has {}", stray.description));
        }
        let stray = find_stray_character(self.path.rsplit('.').next()?)?;
        Some(format!("the key has {}", stray.description))
    }

    fn child_path(&self, key: &str) -> String {
        let key = shorten_to_bytes(key, MAX_REPEATED_NAME_BYTES);
        if self.path.is_empty() {
            key
        } else {
            format!("{}.{key}", self.path)
        }
    }
}

/// Entries of a map, with their locations.
#[derive(Debug, Clone)]
pub struct YamlMap<'n> {
    /// The map as a value.
    pub value: YamlValue<'n>,
    entries: Vec<(&'n str, YamlValue<'n>)>,
}

impl<'n> YamlMap<'n> {
    /// Returns the value of a key; `null` counts as absent.
    pub fn get(&self, key: &str) -> Option<&YamlValue<'n>> {
        let found = self
            .entries
            .iter()
            .find(|(name, _)| *name == key)
            .map(|(_, value)| value);
        found.filter(|value| !matches!(value.node, Node::Null))
    }

    /// Iterates over keys and values in the order of the file.
    pub fn iter(&self) -> impl Iterator<Item = &(&'n str, YamlValue<'n>)> {
        self.entries.iter()
    }

    /// Returns the number of keys.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Returns true if the map has no keys.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }
}

/// Reads typed values and collects problems. Methods that return `None` have reported a problem.
#[derive(Debug, Default)]
pub struct Reader {
    /// Problems found so far.
    pub problems: Vec<Problem>,
    /// Object that the following problems concern, as `Kind/name`; empty if none.
    pub object: String,
}

impl Reader {
    /// Returns all problems in the order of the file.
    pub fn into_problems(mut self) -> Vec<Problem> {
        self.problems.sort_by_key(|p| (p.line, p.column));
        self.problems
    }

    /// Reports a problem at a value, and names an invisible character that may cause it.
    pub fn report_problem(
        &mut self,
        value: &YamlValue<'_>,
        code: &str,
        message: impl Into<String>,
    ) {
        let message = match value.describe_stray_character() {
            Some(stray) => format!("{}; {stray}", message.into()),
            None => message.into(),
        };
        self.push_problem(value, code, message);
    }

    fn push_problem(&mut self, value: &YamlValue<'_>, code: &str, message: String) {
        let problem = Problem {
            line: value.line,
            column: value.column,
            ..Problem::error(code, message)
        };
        let object = shorten_to_bytes(&self.object, MAX_REPEATED_NAME_BYTES);
        self.problems
            .push(problem.on(&object).at(value.path.clone()));
    }

    /// Like [`Reader::report_problem`], for a value that is used nevertheless.
    pub fn report_warning(
        &mut self,
        value: &YamlValue<'_>,
        code: &str,
        message: impl Into<String>,
    ) {
        self.report_problem(value, code, message);
        if let Some(problem) = self.problems.last_mut() {
            problem.severity = Severity::Warning;
        }
    }

    /// Reports a value of the wrong type.
    pub fn report_wrong_type<T>(&mut self, value: &YamlValue<'_>, expected: &str) -> Option<T> {
        let hint = match value.node {
            Node::Integer(_) | Node::Number(_) | Node::Bool(_) if expected.contains("text") => {
                "; quote it"
            }
            Node::Text(text)
                if expected.ends_with("number")
                    && text.parse::<f64>().is_ok_and(f64::is_finite) =>
            {
                "; remove the quotes"
            }
            Node::Null if value.path.is_empty() => "; the file is empty",
            _ => "",
        };

        self.report_problem(
            value,
            "wrong_type",
            format!(
                "expected {expected}, found {}{hint}",
                value.node.type_name()
            ),
        );
        None
    }

    /// Reports a missing key.
    pub fn report_missing<T>(&mut self, map: &YamlMap<'_>, key: &str, expected: &str) -> Option<T> {
        let value = YamlValue {
            path: map.value.child_path(key),
            ..map.value.clone()
        };
        let disguised =
            map.iter()
                .filter(|(name, _)| name.contains(key))
                .find_map(|(name, entry)| {
                    Some(format!(
                        "; the key in line {} has {}",
                        entry.line,
                        find_stray_character(name)?.description
                    ))
                });

        self.push_problem(
            &value,
            "missing",
            format!("expected {expected}{}", disguised.unwrap_or_default()),
        );
        None
    }

    /// Reads a map with any keys.
    pub fn open_map<'n>(&mut self, value: &YamlValue<'n>) -> Option<YamlMap<'n>> {
        let Node::Map(entries) = value.node else {
            return self.report_wrong_type(value, "a map");
        };
        let entries = entries.iter().map(|(key, node)| {
            let entry = YamlValue::new(node, value.child_path(&key.value));
            (key.value.as_str(), entry)
        });
        Some(YamlMap {
            value: value.clone(),
            entries: entries.collect(),
        })
    }

    /// Reads a map and reports unknown keys.
    pub fn map<'n>(&mut self, value: &YamlValue<'n>, known: &[&str]) -> Option<YamlMap<'n>> {
        let map = self.open_map(value)?;
        self.check_keys(&map, known);
        Some(map)
    }

    /// Reports the keys of a map that are not `known`, and suggests the nearest known one.
    pub fn check_keys(&mut self, map: &YamlMap<'_>, known: &[&str]) {
        let Node::Map(entries) = map.value.node else {
            return;
        };

        for (key, node) in entries
            .iter()
            .filter(|(key, _)| !known.contains(&key.value.as_str()))
        {
            let name = &key.value;
            let suggestion = match (
                describe_invisible(name),
                find_nearest(name, known.iter().copied()),
            ) {
                (Some(description), _) => format!("it has {description}"),
                (None, Some(near)) => format!("did you mean `{near}`?"),
                (None, None) => format!("expected one of {}", known.join(", ")),
            };

            // The value can begin several lines below its key.
            let line = narrow(key.referenced.line());
            let column = narrow(key.referenced.column());
            let place = YamlValue {
                line,
                column,
                ..YamlValue::new(node, map.value.child_path(name))
            };
            self.push_problem(
                &place,
                "unknown_key",
                format!("`{name}` is not a setting here; {suggestion}"),
            );
        }
    }

    /// Reads a text.
    pub fn text<'n>(&mut self, value: &YamlValue<'n>) -> Option<&'n str> {
        let Node::Text(text) = value.node else {
            return self.report_wrong_type(value, "a text");
        };
        let follows_stray_character =
            find_stray_character(text).is_some_and(|at| (at.line, at.column) == (1, 1));
        if follows_stray_character
            && text
                .chars()
                .nth(1)
                .is_some_and(|second| matches!(second, '"' | '\''))
        {
            self.report_warning(
                value,
                "invisible_character",
                "the quotes are read as part of the text",
            );
        }
        Some(text)
    }

    /// Reads one of the given words and returns its position in `words`.
    pub fn word(&mut self, value: &YamlValue<'_>, words: &[&str]) -> Option<usize> {
        let text = self.text(value)?;
        let found = words.iter().position(|word| *word == text);
        if found.is_none() {
            self.report_problem(
                value,
                "unknown_word",
                format!("expected {}", join_words(words)),
            );
        }
        found
    }

    /// Reads a whole number between two limits.
    pub fn integer(&mut self, value: &YamlValue<'_>, min: i64, max: i64) -> Option<i64> {
        let Node::Integer(number) = *value.node else {
            return self.report_wrong_type(value, "a whole number");
        };
        if (min..=max).contains(&number) {
            return Some(number);
        }
        self.report_problem(
            value,
            "out_of_range",
            format!("expected a whole number from {min} to {max}"),
        );
        None
    }

    /// Reads a whole number within a range.
    pub fn count(&mut self, value: &YamlValue<'_>, range: RangeInclusive<u32>) -> Option<u32> {
        let number = self.integer(value, i64::from(*range.start()), i64::from(*range.end()))?;
        u32::try_from(number).ok()
    }

    /// Reads a finite number, whole or not.
    #[expect(
        clippy::cast_precision_loss,
        reason = "numbers above 2^53 are rounded, as everywhere in JSON"
    )]
    pub fn number(&mut self, value: &YamlValue<'_>) -> Option<f64> {
        match *value.node {
            Node::Integer(number) => Some(number as f64),
            Node::Number(number) if number.is_finite() => Some(number),
            _ => self.report_wrong_type(value, "a number"),
        }
    }

    /// Reads true or false.
    pub fn bool(&mut self, value: &YamlValue<'_>) -> Option<bool> {
        match *value.node {
            Node::Bool(flag) => Some(flag),
            _ => self.report_wrong_type(value, "true or false"),
        }
    }

    /// Reads a list.
    pub fn list<'n>(&mut self, value: &YamlValue<'n>) -> Option<Vec<YamlValue<'n>>> {
        let Node::List(items) = value.node else {
            return self.report_wrong_type(value, "a list");
        };
        Some(
            items
                .iter()
                .enumerate()
                .map(|(i, item)| YamlValue::new(item, format!("{}[{i}]", value.path)))
                .collect(),
        )
    }

    /// Reads a length of time such as `30m`. A number without a unit gets the advice to add one.
    pub fn duration(&mut self, value: &YamlValue<'_>) -> Option<Duration> {
        let message = match value.node {
            Node::Text(text) => {
                match duration::require_unit(text).and_then(duration::parse_positive) {
                    Some(parsed) => return Some(parsed),
                    None => "expected a length of time such as 30m, 24h or 365d".to_owned(),
                }
            }
            Node::Integer(number) => {
                format!(
                    "expected a length of time with its unit, for example {}s",
                    (*number).max(1)
                )
            }
            _ => return self.report_wrong_type(value, "a length of time such as 30m, 24h or 365d"),
        };
        self.report_problem(value, "not_a_duration", message);
        None
    }

    /// Reads a point in time.
    pub fn time(&mut self, value: &YamlValue<'_>) -> Option<Timestamp> {
        let text = self.text(value)?;
        let parsed = text.parse().ok();
        if parsed.is_none() {
            self.report_problem(
                value,
                "not_a_time",
                "expected a time such as 2026-11-01T00:00:00Z",
            );
        }
        parsed
    }
}

/// Lists words as `a, b or c`.
fn join_words(words: &[&str]) -> String {
    match words {
        [] => String::new(),
        [only] => (*only).to_owned(),
        [first @ .., last] => format!("{} or {last}", first.join(", ")),
    }
}
