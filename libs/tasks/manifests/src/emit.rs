//! Writes JSON values as YAML that YAML 1.1 and 1.2 parsers read alike.

use std::fmt::Write;

use serde_json::{Map, Value};

use crate::yaml::is_plain_text;

/// Keys written first because readers look for them.
const LEADING_KEYS: [&str; 4] = ["apiVersion", "kind", "name", "metadata"];
/// Indentation from which lists and maps are written in one line. Otherwise the spaces could fill a hundred times as
/// much memory as the values.
const MAX_INDENT: usize = 40;

/// Returns the value as a YAML document, without `---`.
pub fn to_yaml(value: &Value) -> String {
    let mut text = String::new();
    match value {
        Value::Object(map) if !map.is_empty() => write_map(&mut text, map, 0, FirstKey::OwnLine),
        Value::Array(items) if !items.is_empty() => write_list(&mut text, items, 0),
        scalar => {
            write_scalar(&mut text, scalar, 0);
            text.push('\n');
        }
    }
    text
}

fn order_entries(map: &Map<String, Value>) -> impl Iterator<Item = (&String, &Value)> {
    let first = LEADING_KEYS
        .iter()
        .filter_map(|key| map.get_key_value(*key));
    first.chain(
        map.iter()
            .filter(|(key, _)| !LEADING_KEYS.contains(&key.as_str())),
    )
}

/// Position of a map's first key.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FirstKey {
    OwnLine,
    /// On the current line, after the `- ` of a list item.
    AfterDash,
}

fn write_map(text: &mut String, map: &Map<String, Value>, indent: usize, first_key: FirstKey) {
    for (i, (key, value)) in order_entries(map).enumerate() {
        if i > 0 || first_key == FirstKey::OwnLine {
            write_indent(text, indent);
        }
        write_string(text, key, None);
        text.push(':');

        match value {
            Value::Object(inner) if !inner.is_empty() && indent < MAX_INDENT => {
                text.push('\n');
                write_map(text, inner, indent + 2, FirstKey::OwnLine);
            }
            // Like kubectl, indent items no deeper than their key.
            Value::Array(items) if !items.is_empty() => {
                text.push('\n');
                write_list(text, items, indent);
            }
            scalar => {
                text.push(' ');
                write_scalar(text, scalar, indent + 2);
                text.push('\n');
            }
        }
    }
}

fn write_list(text: &mut String, items: &[Value], indent: usize) {
    for item in items {
        write_indent(text, indent);
        text.push_str("- ");
        match item {
            Value::Object(inner) if !inner.is_empty() && indent < MAX_INDENT => {
                write_map(text, inner, indent + 2, FirstKey::AfterDash)
            }
            Value::Array(inner) if !inner.is_empty() && indent < MAX_INDENT => {
                text.push('\n');
                write_list(text, inner, indent + 2);
            }
            scalar => {
                write_scalar(text, scalar, indent + 2);
                text.push('\n');
            }
        }
    }
}

fn write_indent(text: &mut String, indent: usize) {
    text.extend(std::iter::repeat_n(' ', indent));
}

fn write_scalar(text: &mut String, value: &Value, indent: usize) {
    match value {
        Value::String(s) => write_string(text, s, Some(indent)),
        other => write_in_one_line(text, other),
    }
}

fn write_in_one_line(text: &mut String, value: &Value) {
    match value {
        Value::String(s) => write_quoted(text, s, None),
        Value::Array(items) => {
            text.push('[');
            for (i, item) in items.iter().enumerate() {
                if i > 0 {
                    text.push_str(", ");
                }
                write_in_one_line(text, item);
            }
            text.push(']');
        }
        Value::Object(map) => {
            text.push('{');
            for (i, (key, inner)) in order_entries(map).enumerate() {
                if i > 0 {
                    text.push_str(", ");
                }
                write_quoted(text, key, None);
                text.push_str(": ");
                write_in_one_line(text, inner);
            }
            text.push('}');
        }
        other => text.push_str(&other.to_string()),
    }
}

/// Writes a string. With `indent`, it may span several lines with that indentation.
fn write_string(text: &mut String, value: &str, indent: Option<usize>) {
    match indent.filter(|indent| *indent > 0 && has_line_breaks(value)) {
        Some(indent) if fits_block_style(value) => write_block(text, value, indent),
        Some(indent) => write_quoted(text, value, Some(indent)),
        None if fits_plain_style(value) => text.push_str(value),
        None => write_quoted(text, value, None),
    }
}

/// Writes text in double quotes; with `indent`, one line of output per line of text.
fn write_quoted(text: &mut String, value: &str, indent: Option<usize>) {
    text.push('"');
    let mut characters = value.chars().peekable();
    while let Some(c) = characters.next() {
        match c {
            '"' | '\\' => text.extend(['\\', c]),
            '\n' => text.push_str("\\n"),
            '\t' => text.push_str("\\t"),
            '\r' => text.push_str("\\r"),
            c if is_readable(c) => text.push(c),
            c if u32::from(c) <= 0xffff => text.push_str(&format!("\\u{:04x}", u32::from(c))),
            c => text.push_str(&format!("\\U{:08x}", u32::from(c))),
        }

        if let (Some(indent), '\n', Some(next)) = (indent, c, characters.peek()) {
            // A trailing backslash excludes the line break and the next line's indentation from the text.
            text.push_str("\\\n");
            write_indent(text, indent);
            text.push_str(if *next == ' ' { "\\" } else { "" });
        }
    }
    text.push('"');
}

/// Returns true if the text has more than one line.
fn has_line_breaks(value: &str) -> bool {
    value.strip_suffix('\n').unwrap_or(value).contains('\n')
}

/// Returns true if the character needs no escape: it is harmless and every YAML parser accepts it.
fn is_readable(c: char) -> bool {
    !task_model::text::is_disruptive(c) && !matches!(c, '\u{fffe}' | '\u{ffff}')
}

/// Returns true if a block scalar reproduces the text exactly.
fn fits_block_style(value: &str) -> bool {
    !value.trim().is_empty()
        && value
            .chars()
            .all(|c| matches!(c, '\n' | '\t') || is_readable(c))
}

fn write_block(text: &mut String, value: &str, indent: usize) {
    text.push('|');
    if value.starts_with([' ', '\n', '\t']) {
        // Without this digit, parsers would derive the indentation from the first line.
        text.push('2');
    }
    text.push_str(match value {
        _ if value.ends_with("\n\n") => "+",
        _ if value.ends_with('\n') => "",
        _ => "-",
    });
    for line in value.strip_suffix('\n').unwrap_or(value).split('\n') {
        text.push('\n');
        if !line.is_empty() {
            write_indent(text, indent);
        }
        let _ = write!(text, "{line}");
    }
}

/// Returns true if the text can be written without quotes.
fn fits_plain_style(value: &str) -> bool {
    value.starts_with(|c: char| c.is_ascii_alphanumeric() || "/._$(+".contains(c))
        && value
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "-_./@+$()=,;%*! :".contains(c))
        && !value.ends_with([' ', ':'])
        && !value.contains(": ")
        && value.len() < 1_000
        && is_plain_text(value)
}

#[cfg(test)]
mod tests;
