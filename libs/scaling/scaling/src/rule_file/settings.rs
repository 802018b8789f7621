//! Reads the settings of sources and queries as their types declare them.

use std::collections::BTreeMap;

use document::{Node, Reader, YamlMap, YamlValue, duration};
use serde_json::{Map, Value};
use task_model::Problem;

use super::{FileReader, names::read_object_name};
use crate::{
    CredentialRef,
    catalog::{Key, ValueType, check_url},
    durations::read_duration_up_to,
    quantity::read_quantity,
    read_duration,
};

/// Headers that contain a credential.
const LOGIN_HEADERS: [&str; 3] = ["authorization", "proxy-authorization", "cookie"];

/// Limit of the texts that are checked in a tenant's file, in bytes. A check may take milliseconds per KiB, and all
/// tenants wait for it. Further texts are accepted without a check. An invalid one fails when its source is asked.
const MAX_CHECKED_BYTES: usize = 64 * 1024;
/// A shorter text counts as this many bytes, because each check has a fixed cost.
const MIN_CHECKED_BYTES: usize = 64;

/// Settings and credentials by key.
#[derive(Default)]
pub(super) struct Settings {
    pub(super) texts: BTreeMap<String, String>,
    pub(super) credentials: BTreeMap<String, CredentialRef>,
}

impl FileReader<'_> {
    /// Reads the values of `keys` from a map. Unknown keys are the caller's concern.
    pub(super) fn read_settings(&mut self, map: &YamlMap<'_>, keys: &[Key]) -> Option<Settings> {
        let mut settings = Settings::default();
        let mut is_valid = true;
        for key in keys {
            let Some(value) = map.get(key.name) else {
                is_valid &= !self.report_if_required(map, key);
                continue;
            };

            if is_reference(key.value, value.node) {
                let credential = self.read_credential(value);
                is_valid &= credential.is_some();
                settings
                    .credentials
                    .extend(credential.map(|credential| (key.name.to_owned(), credential)));
            } else {
                let text = match key.value {
                    ValueType::Headers => self.read_headers(value),
                    ValueType::CheckedText(_) if !self.may_check(value.node) => {
                        read_setting(&mut self.reader, value, ValueType::Text)
                    }
                    other => read_setting(&mut self.reader, value, other),
                };
                is_valid &= text.is_some();
                settings
                    .texts
                    .extend(text.map(|text| (key.name.to_owned(), text)));
            }
        }

        is_valid.then_some(settings)
    }

    /// Counts a text that has a check. Returns false once the counted texts exceed [`MAX_CHECKED_BYTES`].
    fn may_check(&mut self, node: &Node) -> bool {
        if let (Some(_), Node::Text(text)) = (self.scope, node) {
            self.checked_bytes += text.len().max(MIN_CHECKED_BYTES);
        }
        self.checked_bytes <= MAX_CHECKED_BYTES
    }

    /// Reports an absent key if the map needs it. Returns true if it does.
    fn report_if_required(&mut self, map: &YamlMap<'_>, key: &Key) -> bool {
        let mut expected = describe_type(key.value).to_owned();
        if let Some((other, values)) = key.required_for
            && let Some(Node::Text(chosen)) = map.get(other).map(|value| value.node)
            && values.contains(&chosen.as_str())
        {
            expected = format!("{expected}, which `{other}: {chosen}` needs");
        } else if !key.required {
            return false;
        }
        self.reader.report_missing::<()>(map, key.name, &expected);
        true
    }

    /// Reads a map of HTTP headers. Reports credentials in plain text: as errors to tenants, as warnings to
    /// administrators.
    fn read_headers(&mut self, value: &YamlValue<'_>) -> Option<String> {
        let headers = self.reader.open_map(value)?;
        let mut is_valid = true;
        for (name, header) in headers.iter() {
            is_valid &= self.reader.text(header).is_some();
            if !LOGIN_HEADERS
                .iter()
                .any(|login| name.eq_ignore_ascii_case(login))
            {
                continue;
            }

            let message = format!(
                "everybody who can read the rules sees the credential in `{name}`; use `token` or `password`, which \
                 refer to it"
            );
            match self.scope {
                Some(_) => self
                    .reader
                    .report_problem(header, "credential_in_file", message),
                None => self
                    .reader
                    .report_warning(header, "credential_in_file", message),
            }
        }

        is_valid.then(|| to_json(value.node).to_string())
    }

    fn read_credential(&mut self, value: &YamlValue<'_>) -> Option<CredentialRef> {
        if !matches!(value.node, Node::Map(_)) {
            let message = "expected a reference to the credential, not the credential itself: {env: …}, {file: …} or {secret: …}";
            self.reader
                .report_problem(value, "not_a_credential", message);
            return None;
        }

        let map = self.reader.map(value, &["env", "file", "secret"])?;
        let [(kind, reference)] = &map.iter().collect::<Vec<_>>()[..] else {
            return self
                .reader
                .report_wrong_type(value, "exactly one of `env`, `file` and `secret`");
        };

        match *kind {
            "secret" => self.read_secret(reference),
            "env" | "file" if self.scope.is_some() => {
                let message = "only `secret` is allowed here, because `env` and `file` belong to the autoscaler";
                self.reader
                    .report_problem(reference, "not_allowed", message);
                None
            }
            "env" => self
                .reader
                .text(reference)
                .map(|name| CredentialRef::Env(name.to_owned())),
            _ => self
                .reader
                .text(reference)
                .map(|path| CredentialRef::File(path.to_owned())),
        }
    }

    fn read_secret(&mut self, value: &YamlValue<'_>) -> Option<CredentialRef> {
        let map = self.reader.map(value, &["namespace", "name", "key"])?;

        let namespace = match map.get("namespace") {
            Some(value) => Some(self.read_namespace(value)?),
            None => self.scope.map(|scope| scope.namespace.clone()),
        };
        let name = match map.get("name") {
            Some(value) => read_object_name(&mut self.reader, value),
            None => self
                .reader
                .report_missing(&map, "name", "the name of a Secret"),
        };
        let key = match map.get("key") {
            Some(value) => self.reader.text(value),
            None => self
                .reader
                .report_missing(&map, "key", "a key of the Secret"),
        };

        Some(CredentialRef::Secret {
            namespace,
            name: name?.to_owned(),
            key: key?.to_owned(),
        })
    }

    /// Reads a namespace, which a tenant cannot choose.
    pub(super) fn read_namespace(&mut self, value: &YamlValue<'_>) -> Option<String> {
        let name = super::names::read_label(&mut self.reader, value)?;
        if let Some(scope) = self.scope.filter(|scope| scope.namespace != name) {
            let message = format!("only the namespace `{}` is allowed here", scope.namespace);
            self.reader.report_problem(value, "not_allowed", message);
            return None;
        }
        Some(name.to_owned())
    }
}

/// Returns true if the value names the place of the setting. A URL can also be in the file itself.
fn is_reference(value_type: ValueType, node: &Node) -> bool {
    match value_type {
        ValueType::Credential => true,
        ValueType::Url(_) => matches!(node, Node::Map(_)),
        _ => false,
    }
}

/// Reads a value and returns its text form.
fn read_setting(
    reader: &mut Reader,
    value: &YamlValue<'_>,
    value_type: ValueType,
) -> Option<String> {
    match value_type {
        ValueType::Text => read_text(reader, value).map(str::to_owned),
        ValueType::CheckedText(check) => {
            let text = read_text(reader, value)?;
            if let Err(problem) = check(text) {
                report_at(reader, value, &problem);
            }
            Some(text.to_owned())
        }
        ValueType::Url(schemes) => read_url(reader, value, schemes),
        ValueType::Integer { min, max } => reader
            .integer(value, min, max)
            .map(|number| number.to_string()),
        ValueType::Number => read_quantity(reader, value).map(|number| number.to_string()),
        ValueType::Bool => reader.bool(value).map(|flag| flag.to_string()),
        ValueType::Duration => read_duration(reader, value).map(duration::format),
        ValueType::DurationUpTo(max) => {
            read_duration_up_to(reader, value, max).map(duration::format)
        }
        ValueType::OneOf(words) => {
            let position = reader.word(value, words)?;
            words.get(position).map(|word| (*word).to_owned())
        }
        ValueType::Json => Some(to_json(value.node).to_string()),
        ValueType::Map | ValueType::Headers => reader
            .open_map(value)
            .map(|_| to_json(value.node).to_string()),
        ValueType::Credential => reader.report_wrong_type(value, "a setting without a credential"),
    }
}

/// Reads a text that is not empty.
fn read_text<'n>(reader: &mut Reader, value: &YamlValue<'n>) -> Option<&'n str> {
    let text = reader.text(value)?;
    if text.trim().is_empty() {
        reader.report_problem(value, "empty", "expected a text that is not empty");
        return None;
    }
    Some(text)
}

fn read_url(reader: &mut Reader, value: &YamlValue<'_>, schemes: &[&str]) -> Option<String> {
    let text = reader.text(value)?;
    if let Err(problem) = check_url(text, schemes) {
        report_at(reader, value, &problem);
        return None;
    }
    Some(text.to_owned())
}

/// Reports a problem without a location at a value.
pub(super) fn report_at(reader: &mut Reader, value: &YamlValue<'_>, problem: &Problem) {
    reader.report_problem(value, &problem.code, problem.message.as_str());
    if let Some(reported) = reader.problems.last_mut() {
        reported.severity = problem.severity;
    }
}

fn to_json(node: &Node) -> Value {
    match node {
        Node::Null => Value::Null,
        Node::Bool(flag) => (*flag).into(),
        Node::Integer(number) => (*number).into(),
        Node::Number(number) => (*number).into(),
        Node::Text(text) => text.as_str().into(),
        Node::List(items) => items.iter().map(|item| to_json(&item.value)).collect(),
        Node::Map(entries) => {
            let entries = entries
                .iter()
                .map(|(key, value)| (key.value.clone(), to_json(&value.value)));
            Value::Object(entries.collect::<Map<_, _>>())
        }
    }
}

fn describe_type(value_type: ValueType) -> &'static str {
    match value_type {
        ValueType::Text | ValueType::CheckedText(_) | ValueType::OneOf(_) => "a text",
        ValueType::Url(_) => "a URL",
        ValueType::Integer { .. } => "a whole number",
        ValueType::Number => "a number",
        ValueType::Bool => "true or false",
        ValueType::Duration | ValueType::DurationUpTo(_) => "a length of time such as 30s",
        ValueType::Json => "a value",
        ValueType::Map => "a map",
        ValueType::Headers => "a map of headers",
        ValueType::Credential => "a reference to a credential, for example {env: NAME}",
    }
}
