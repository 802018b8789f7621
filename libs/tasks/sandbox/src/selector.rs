//! Label and field selectors.

use std::borrow::Cow;

use schema::kinds::Kind;
use serde_json::Value;

use crate::{
    failure::Failure,
    json::{at, entries, flag, int, items, text},
    resource::Resource,
};

/// One requirement of a label selector in a query.
#[derive(Debug, Clone, PartialEq)]
enum Requirement {
    In(String, Vec<String>),
    NotIn(String, Vec<String>),
    Exists(String),
    Absent(String),
}

/// Selectors of a list, watch or deletion.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Selection {
    labels: Vec<Requirement>,
    /// Name and value of each field, and true if the field must equal the value (false: must differ).
    fields: Vec<(String, String, bool)>,
}

impl Selection {
    /// Parses `labelSelector` and `fieldSelector`. Fails for a field that the API server does not select by.
    pub(crate) fn parse(resource: &Resource, labels: &str, fields: &str) -> Result<Self, Failure> {
        let labels = split_requirements(labels)
            .into_iter()
            .map(parse_requirement)
            .collect::<Option<_>>();
        let labels = labels.ok_or_else(|| {
            Failure::bad_request("unable to parse requirement of the label selector")
        })?;

        let fields = fields
            .split(',')
            .filter(|f| !f.is_empty())
            .map(parse_field)
            .collect::<Option<Vec<_>>>();
        let fields = fields.ok_or_else(|| Failure::bad_request("invalid field selector"))?;

        if let Some((name, ..)) = fields
            .iter()
            .find(|(name, ..)| !is_supported_field(resource, name))
        {
            return Err(Failure::bad_request(format!(
                "field label not supported: {name}"
            )));
        }
        Ok(Self { labels, fields })
    }

    /// Returns true if an object is selected.
    pub(crate) fn matches(&self, object: &Value) -> bool {
        let labels = at(object, "metadata.labels");
        self.labels
            .iter()
            .all(|requirement| requirement.is_met(|key| labels.get(key).and_then(Value::as_str)))
            && self
                .fields
                .iter()
                .all(|(name, value, equal)| (field_value(object, name) == value.as_str()) == *equal)
    }

    /// Returns a label that every selected object has, as `key=value`, or as `key` if its value does not matter.
    pub(crate) fn required_label(&self) -> Option<String> {
        self.labels
            .iter()
            .find_map(|r| match r {
                Requirement::In(key, values) if values.len() == 1 => {
                    Some(format!("{key}={}", values[0]))
                }
                _ => None,
            })
            .or_else(|| {
                self.labels.iter().find_map(|r| match r {
                    Requirement::Exists(key) => Some(key.clone()),
                    _ => None,
                })
            })
    }
}

fn is_supported_field(resource: &Resource, name: &str) -> bool {
    matches!(name, "metadata.name" | "metadata.namespace")
        || selectable_fields(resource).contains(&name)
}

/// Returns the fields by which objects of a kind can be selected, besides their name and namespace.
fn selectable_fields(resource: &Resource) -> &'static [&'static str] {
    match resource.id {
        Kind::Other if resource.is("Event") => &[
            "involvedObject.apiVersion",
            "involvedObject.fieldPath",
            "involvedObject.kind",
            "involvedObject.name",
            "involvedObject.namespace",
            "involvedObject.resourceVersion",
            "involvedObject.uid",
            "reason",
            "reportingComponent",
            "source",
            "type",
        ],
        Kind::Job => &["status.successful"],
        Kind::Other if resource.is("Namespace") => &["status.phase"],
        Kind::Pod => &[
            "spec.hostNetwork",
            "spec.nodeName",
            "spec.restartPolicy",
            "spec.schedulerName",
            "spec.serviceAccountName",
            "status.nominatedNodeName",
            "status.phase",
            "status.podIP",
        ],
        Kind::Secret => &["type"],
        Kind::Service => &["spec.clusterIP", "spec.type"],
        _ => &[],
    }
}

/// Returns the value that a field selector compares.
fn field_value<'a>(object: &'a Value, name: &str) -> Cow<'a, str> {
    match name {
        "source" => text(object, "source.component").into(),
        "spec.hostNetwork" => flag(object, name).to_string().into(),
        "status.successful" => int(object, "status.succeeded", 0).to_string().into(),
        _ => text(object, name).into(),
    }
}

impl Requirement {
    fn is_met<'a>(&self, label_value: impl Fn(&str) -> Option<&'a str>) -> bool {
        let is_in = |key: &str, values: &[String]| {
            label_value(key).is_some_and(|v| values.iter().any(|w| w == v))
        };
        match self {
            Self::In(key, values) => is_in(key, values),
            Self::NotIn(key, values) => !is_in(key, values),
            Self::Exists(key) => label_value(key).is_some(),
            Self::Absent(key) => label_value(key).is_none(),
        }
    }
}

/// Splits at commas outside parentheses.
fn split_requirements(text: &str) -> Vec<&str> {
    let mut depth = 0_i32;
    let parts = text.split(|c: char| {
        match c {
            '(' => depth += 1,
            ')' => depth -= 1,
            _ => {}
        }
        c == ',' && depth == 0
    });
    parts.map(str::trim).filter(|p| !p.is_empty()).collect()
}

fn parse_requirement(text: &str) -> Option<Requirement> {
    let one = |v: &str| vec![v.trim().to_owned()];
    let list = |v: &str| -> Option<Vec<String>> {
        let inner = v.trim().strip_prefix('(')?.strip_suffix(')')?;
        Some(inner.split(',').map(|v| v.trim().to_owned()).collect())
    };
    let key = |k: &str| k.trim().to_owned();

    if let Some((k, v)) = text.split_once("!=") {
        return Some(Requirement::NotIn(key(k), one(v)));
    }
    if let Some((k, v)) = text.split_once("==").or_else(|| text.split_once('=')) {
        return Some(Requirement::In(key(k), one(v)));
    }
    if let Some((k, v)) = text.split_once(" notin ") {
        return Some(Requirement::NotIn(key(k), list(v)?));
    }
    if let Some((k, v)) = text.split_once(" in ") {
        return Some(Requirement::In(key(k), list(v)?));
    }
    if let Some(k) = text.strip_prefix('!') {
        return Some(Requirement::Absent(key(k)));
    }
    (!text.contains([' ', '('])).then(|| Requirement::Exists(key(text)))
}

fn parse_field(text: &str) -> Option<(String, String, bool)> {
    if let Some((path, value)) = text.split_once("!=") {
        return Some((path.to_owned(), value.to_owned(), false));
    }
    let (path, value) = text.split_once("==").or_else(|| text.split_once('='))?;
    Some((path.to_owned(), value.to_owned(), true))
}

/// Formats a `metav1.LabelSelector` as a `labelSelector`, sorted by key as in the API server.
pub(crate) fn format_selector(selector: &Value) -> String {
    let labels = entries(selector, "matchLabels").map(|(key, value)| {
        let value = value.as_str().unwrap_or_default();
        (key.as_str(), format!("{key}={value}"))
    });
    let expressions = items(selector, "matchExpressions")
        .iter()
        .map(|e| (text(e, "key"), format_expression(e)));
    let mut requirements: Vec<(&str, String)> = labels.chain(expressions).collect();
    requirements.sort_by_key(|(key, _)| *key);
    requirements
        .into_iter()
        .map(|(_, requirement)| requirement)
        .collect::<Vec<_>>()
        .join(",")
}

fn format_expression(expression: &Value) -> String {
    let key = text(expression, "key");
    let mut values: Vec<&str> = items(expression, "values")
        .iter()
        .filter_map(Value::as_str)
        .collect();
    values.sort_unstable();
    match text(expression, "operator") {
        "In" => format!("{key} in ({})", values.join(",")),
        "NotIn" => format!("{key} notin ({})", values.join(",")),
        "Exists" => key.to_owned(),
        _ => format!("!{key}"),
    }
}

/// Returns true if a `metav1.LabelSelector` selects an object; an absent selector selects none.
pub(crate) fn matches_labels(selector: &Value, object: &Value) -> bool {
    let labels = at(object, "metadata.labels");
    let equal = entries(selector, "matchLabels").all(|(key, value)| labels.get(key) == Some(value));
    selector.is_object()
        && equal
        && items(selector, "matchExpressions")
            .iter()
            .all(|expression| matches_expression(expression, labels))
}

fn matches_expression(expression: &Value, labels: &Value) -> bool {
    let value = labels.get(text(expression, "key"));
    let is_in_values = value.is_some_and(|v| items(expression, "values").contains(v));
    match text(expression, "operator") {
        "In" => is_in_values,
        "NotIn" => !is_in_values,
        "Exists" => value.is_some(),
        "DoesNotExist" => value.is_none(),
        _ => false,
    }
}
