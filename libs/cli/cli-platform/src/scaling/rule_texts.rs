//! Finds scaling rules in files: a rule file is one text, and a manifest can have several in its ConfigMaps.

use document::{Node, Root, find_nearest, parse_documents};
use manifests::annotations::SCALING_RULES;
use scaling::rule_file::MAX_FILE_BYTES;
use task_model::{Problem, Severity, Tenant};

/// Text with scaling rules.
pub struct RuleText {
    /// The text.
    pub content: String,
    /// Namespace of the ConfigMap that contains the text; `None` for a rule file.
    pub namespace: Option<String>,
    place: Place,
}

/// Place of a text in its file.
#[derive(Debug, Clone, Copy)]
enum Place {
    /// The text is the whole file.
    WholeFile,
    /// The text is a block of lines.
    Block { lines_before: u32, indentation: u32 },
    /// The text is written in another form, for example in quotes, so its lines are not those of the file.
    Value { line: u32, column: u32 },
}

impl RuleText {
    /// Converts the place of a problem from the text to its file.
    pub fn locate(&self, problem: Problem) -> Problem {
        match self.place {
            Place::WholeFile => problem,
            Place::Block {
                lines_before,
                indentation,
            } => Problem {
                line: problem.line + lines_before,
                column: problem.column + indentation,
                ..problem
            },
            Place::Value { line, column } => Problem {
                line,
                column,
                ..problem
            },
        }
    }
}

/// Returns the texts with scaling rules in a file. A manifest without such ConfigMaps has none.
pub fn find_rule_texts(file: &str) -> Vec<RuleText> {
    // A file that cannot be parsed is checked, and thereby reported, as a rule file.
    let documents = parse_documents(file, MAX_FILE_BYTES).unwrap_or_default();
    if !documents
        .iter()
        .any(|document| find_value(document, &["apiVersion"]).is_some())
    {
        return vec![RuleText {
            content: file.to_owned(),
            namespace: None,
            place: Place::WholeFile,
        }];
    }
    documents
        .iter()
        .filter(|document| has_rules(document))
        .flat_map(|map| read_entries(map, file))
        .collect()
}

/// Returns the problems of objects that are meant to hold rules, but in which the autoscaler would find none.
pub fn find_unread_rules(file: &str) -> Vec<Problem> {
    parse_documents(file, MAX_FILE_BYTES)
        .unwrap_or_default()
        .iter()
        .filter_map(check_object)
        .collect()
}

fn check_object(object: &Root) -> Option<Problem> {
    let Some(label) = find_value(object, &["metadata", "labels", SCALING_RULES]) else {
        return check_label(object);
    };

    let kind = find_value(object, &["kind"]);
    let data = find_value(object, &["data"]);
    if !has_rules(object) {
        let message =
            format!("the label {SCALING_RULES} has an effect only with `kind: ConfigMap`");
        // Kustomize may add the label to all objects, so one of another kind may be right.
        let is_other_kind = kind
            .and_then(read_text)
            .is_some_and(|kind| find_nearest(kind, ["ConfigMap"]).is_none());
        let severity = if is_other_kind && data.is_none() {
            Severity::Warning
        } else {
            Severity::Error
        };
        let problem = Problem {
            severity,
            ..Problem::error("unread_rules", message)
        };
        return Some(place_at(problem, kind.unwrap_or(label), "kind"));
    }

    let version = find_value(object, &["apiVersion"]);
    if version.and_then(read_text) != Some("v1") {
        let problem = Problem::error("unread_rules", "expected v1 for a ConfigMap");
        return Some(place_at(problem, version.unwrap_or(label), "apiVersion"));
    }

    let Some(Node::Map(entries)) = data.map(|data| &data.value) else {
        let problem = Problem::warning(
            "unread_rules",
            "this ConfigMap has no rules; expected rule files below `data`",
        );
        return Some(place_at(problem, data.unwrap_or(label), "data"));
    };

    let (name, value) = entries
        .iter()
        .find(|(_, value)| read_text(value).is_none())?;
    let problem = Problem::error(
        "unread_rules",
        "expected a rule file as a text; write `|` after its name",
    );
    Some(place_at(problem, value, &format!("data.{}", name.value)))
}

/// Reports the label of rules if it is misspelled, or among the annotations.
fn check_label(object: &Root) -> Option<Problem> {
    ["labels", "annotations"].into_iter().find_map(|place| {
        let Node::Map(entries) = &find_value(object, &["metadata", place])?.value else {
            return None;
        };
        let (_, value) = entries
            .iter()
            .find(|(name, _)| find_nearest(&name.value, [SCALING_RULES]).is_some())?;
        let problem = Problem::error(
            "unread_rules",
            format!("expected {SCALING_RULES} in metadata.labels"),
        );
        Some(place_at(problem, value, &format!("metadata.{place}")))
    })
}

fn place_at(problem: Problem, value: &Root, field: &str) -> Problem {
    Problem {
        line: narrow(value.referenced.line()),
        column: narrow(value.referenced.column()),
        ..problem.at(field)
    }
}

fn narrow(position: u64) -> u32 {
    u32::try_from(position).unwrap_or_default()
}

fn has_rules(document: &Root) -> bool {
    let kind = find_value(document, &["kind"]).and_then(read_text);
    kind == Some("ConfigMap")
        && find_value(document, &["metadata", "labels", SCALING_RULES]).is_some()
}

fn read_entries(map: &Root, file: &str) -> Vec<RuleText> {
    let namespace = find_value(map, &["metadata", "namespace"])
        .and_then(read_text)
        .map(str::to_owned);
    let namespace = namespace.unwrap_or_else(|| Tenant::local().default_namespace().to_owned());

    let Some(Node::Map(entries)) = find_value(map, &["data"]).map(|data| &data.value) else {
        return vec![];
    };
    entries
        .iter()
        .filter_map(|(_, value)| {
            let text = read_text(value)?;
            let place = find_place(value, text, file);
            Some(RuleText {
                content: text.to_owned(),
                namespace: Some(namespace.clone()),
                place,
            })
        })
        .collect()
}

fn find_value<'n>(document: &'n Root, path: &[&str]) -> Option<&'n Root> {
    path.iter().try_fold(document, |value, key| {
        let Node::Map(entries) = &value.value else {
            return None;
        };
        entries
            .iter()
            .find(|(name, _)| name.value == *key)
            .map(|(_, found)| found)
    })
}

fn read_text(value: &Root) -> Option<&str> {
    if let Node::Text(text) = &value.value {
        Some(text)
    } else {
        None
    }
}

fn find_place(value: &Root, text: &str, file: &str) -> Place {
    let line = narrow(value.referenced.line());
    let column = narrow(value.referenced.column());

    // The location of a block is its first line that is not empty.
    let empty_lines = text
        .lines()
        .take_while(|line| line.trim().is_empty())
        .count();
    let lines_before = line
        .saturating_sub(1)
        .saturating_sub(narrow(empty_lines as u64));

    let lines_in_file = file
        .lines()
        .skip(usize::try_from(lines_before).unwrap_or_default());
    if lines_in_file
        .zip(text.lines())
        .all(|(in_file, own)| in_file.trim() == own.trim())
    {
        return Place::Block {
            lines_before,
            indentation: column.saturating_sub(1),
        };
    }
    Place::Value { line, column }
}
