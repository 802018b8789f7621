//! Compares the fields of all log statements and spans with each other, and with the template of the index.

use std::{collections::BTreeMap, fs, path::Path};

use serde_json::Value;

/// Beginnings of the calls that declare fields.
const CALLS: [&str; 8] = [
    "trace!(", "debug!(", "info!(", "warn!(", "error!(", "event!(", "span!(", " fields(",
];

/// What Logstash and the template make of a field.
struct Index {
    pipeline: String,
    template: Value,
}

impl Index {
    fn read() -> Self {
        let folder = testkit::workspace().join("k8s/resources/base");
        let pipeline = fs::read_to_string(folder.join("logstash.yaml")).expect("the pipeline");
        let template = fs::read(folder.join("logs/template.json")).expect("the template");
        Self {
            pipeline,
            template: serde_json::from_slice(&template).expect("JSON"),
        }
    }

    /// Returns the name of a field in the index.
    fn rename(&self, field: &str) -> String {
        let Some((_, rest)) = self
            .pipeline
            .split_once(&format!("\"[app][{field}]\" => \""))
        else {
            return format!("marea.{field}");
        };
        rest.split('"')
            .next()
            .expect("a name")
            .trim_matches(['[', ']'])
            .replace("][", ".")
    }

    /// Returns the type that the values of a field must have. A field that the template does not list is a text.
    fn find_type(&self, field: &str) -> &str {
        let mut mapping = &self.template["template"]["mappings"];
        for part in self.rename(field).split('.') {
            assert!(
                mapping["type"].is_null(),
                "the template has a value where `{field}` needs an object"
            );
            mapping = &mapping["properties"][part];
        }

        assert!(
            mapping["properties"].is_null(),
            "`{field}` is an object in the template"
        );
        match mapping["type"].as_str() {
            None | Some("keyword" | "wildcard" | "match_only_text") => "text",
            Some(other) => other,
        }
    }
}

/// Checks the types in real lines.
pub fn check_lines(lines: &[Value]) {
    let index = Index::read();
    for line in lines {
        for (field, value) in line.as_object().expect("an object") {
            let found = match value {
                Value::String(_) => "text",
                Value::Number(_) => "long",
                Value::Bool(_) => "boolean",
                _ => "flattened",
            };
            assert_eq!(found, index.find_type(field), "`{field}` in {line}");
        }
    }
}

/// Returns the arguments of the call whose parenthesis opens just before `code`.
fn split_arguments(code: &str) -> Vec<&str> {
    let mut arguments = Vec::new();
    let (mut start, mut depth, mut is_quoted) = (0, 0, false);
    let mut characters = code.char_indices();

    while let Some((at, character)) = characters.next() {
        match character {
            '\\' => _ = characters.next(),
            '"' => is_quoted = !is_quoted,
            _ if is_quoted => {}
            ',' | ')' if depth == 0 => {
                arguments.push(code[start..at].trim());
                start = at + 1;
                if character == ')' {
                    break;
                }
            }
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' => depth -= 1,
            _ => {}
        }
    }
    arguments
}

/// Returns the name and the expression of each field in a file.
fn list_fields(code: &str) -> Vec<(&str, &str)> {
    let mut fields = Vec::new();
    for (at, call) in CALLS.iter().flat_map(|call| code.match_indices(call)) {
        for argument in split_arguments(&code[at + call.len()..]) {
            // The message of an event follows its fields.
            if argument.starts_with('"') && call != "span!(" {
                break;
            }

            let (name, value) = argument
                .split_once(" =")
                .unwrap_or((argument.trim_start_matches(['%', '?']), argument));
            if !name.is_empty()
                && name
                    .chars()
                    .all(|c| c.is_alphanumeric() || "._".contains(c))
            {
                fields.push((name, value.trim()));
            }
        }
    }
    fields
}

/// Returns the type of an expression, if its text shows it.
fn infer_type(value: &str) -> Option<&'static str> {
    let ends_with = |ends: &[&str]| ends.iter().any(|end| value.ends_with(end));

    if value.starts_with(['%', '?', '"'])
        || value.starts_with("format!")
        || ends_with(&["_str()", "_string()", "name"])
    {
        Some("text")
    } else if value.parse::<i64>().is_ok()
        || ends_with(&[".len()", ".count()", "_secs()", "_seconds"])
    {
        Some("long")
    } else if value.parse::<bool>().is_ok() || value.rsplit('.').next()?.starts_with("is_") {
        Some("boolean")
    } else {
        None
    }
}

fn read_sources(folder: &Path, sources: &mut BTreeMap<String, String>) {
    for entry in fs::read_dir(folder).expect("a folder") {
        let path = entry.expect("an entry").path();
        if path.is_dir() && !path.ends_with("tests") {
            read_sources(&path, sources);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            sources.insert(
                path.display().to_string(),
                fs::read_to_string(&path).expect("UTF-8"),
            );
        }
    }
}

#[test]
fn a_field_has_one_type_in_all_statements_and_in_the_template() {
    let index = Index::read();
    let mut sources = BTreeMap::new();
    for folder in ["libs", "services"] {
        read_sources(&testkit::workspace().join(folder), &mut sources);
    }

    let mut files_by_field = BTreeMap::new();
    for (file, code) in &sources {
        for (field, value) in list_fields(code) {
            let expected = index.find_type(field);
            let found = infer_type(value).unwrap_or(expected);
            assert_eq!(
                found, expected,
                "`{field}` in {file}: rename it, or list it in logs/template.json"
            );
            files_by_field.insert(index.rename(field), file);
        }
    }
    assert!(
        ["trace.id", "marea.task.stage", "marea.tally"]
            .iter()
            .all(|field| files_by_field.contains_key(*field))
    );

    for (field, file) in &files_by_field {
        for (end, _) in field.match_indices('.') {
            assert_eq!(
                files_by_field.get(&field[..end]),
                None,
                "the parent of `{field}` in {file} is a value"
            );
        }
    }
}
