//! Parses the annotations that name the fields of an object which others may change.

#[cfg(test)]
mod tests;

use serde_json::Value;

/// Fields that keep the value which others have given them, until the files change them. One entry per line.
pub const IGNORE_EDITS: &str = "marea.dev/ignore-edits";
/// Fields that keep their live value, even if the files change them. One entry per line.
pub const IGNORE_CHANGES: &str = "marea.dev/ignore-changes";
/// Beginning of an entry that names a field manager.
pub const MANAGER_PREFIX: &str = "manager=";
/// Forms and limits of the entries, for error messages.
pub const EXPECTED_ENTRIES: &str = "at most 100 lines of up to 500 bytes, each a JSON pointer, `manager=NAME`, or a \
    jq path of keys, `[N]`, `[]` and `[] | select(.KEY == VALUE)`";

/// Each entry is applied in each check of the object.
const MAX_ENTRIES: usize = 100;
const MAX_ENTRY_BYTES: usize = 500;

/// One line of such an annotation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum IgnoredFields {
    /// Everything at and below this path.
    Path(Vec<PathStep>),
    /// The fields that this manager owns in the live object.
    Manager(String),
}

/// Part of a path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PathStep {
    /// Key of a map, or position in a list.
    Key(String),
    /// All items of a list, or all values of a map.
    Each,
    /// Those of them that have this key and value.
    Select(String, Value),
}

/// Returns true if a manifest has one of these annotations.
pub fn has_ignored_fields(manifest: &Value) -> bool {
    [IGNORE_EDITS, IGNORE_CHANGES]
        .iter()
        .any(|key| manifest["metadata"]["annotations"][key].is_string())
}

/// Returns the entries of an annotation; `None` if one is malformed or a limit is exceeded.
pub fn parse_ignored_fields(text: &str) -> Option<Vec<IgnoredFields>> {
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    if lines.clone().count() > MAX_ENTRIES {
        return None;
    }

    lines.map(parse_entry).collect()
}

fn parse_entry(line: &str) -> Option<IgnoredFields> {
    if line.len() > MAX_ENTRY_BYTES {
        return None;
    }

    if let Some(name) = line.strip_prefix(MANAGER_PREFIX) {
        return (!name.is_empty()).then(|| IgnoredFields::Manager(name.to_owned()));
    }
    if let Some(pointer) = line.strip_prefix('/') {
        let keys = pointer
            .split('/')
            .map(|key| PathStep::Key(key.replace("~1", "/").replace("~0", "~")));
        return Some(IgnoredFields::Path(keys.collect()));
    }
    if line.starts_with('.') {
        return parse_jq_path(line).map(IgnoredFields::Path);
    }
    None
}

fn parse_jq_path(mut rest: &str) -> Option<Vec<PathStep>> {
    let mut steps = vec![];
    while !rest.is_empty() {
        if let Some(condition) = rest.strip_prefix("select(") {
            let (key, after) = take_key(condition.trim_start().strip_prefix('.')?)?;
            let (value, after) = take_literal(after.trim_start().strip_prefix("==")?)?;
            if steps.pop()? != PathStep::Each {
                return None;
            }
            steps.push(PathStep::Select(key, value));
            rest = after.trim_start().strip_prefix(')')?;
        } else if let Some(inner) = rest.strip_prefix(".[").or(rest.strip_prefix('[')) {
            let (step, after) = take_index(inner)?;
            steps.push(step);
            rest = after;
        } else {
            let (key, after) = take_key(rest.strip_prefix('.')?)?;
            steps.push(PathStep::Key(key));
            rest = after;
        }

        // A path that leads nowhere has no effect anyway, so `?` changes nothing.
        rest = rest.trim_start_matches(['?', ' ']);
        if let Some(next) = rest.strip_prefix('|') {
            rest = next.trim_start();
            if !rest.starts_with(['.', 's']) {
                return None;
            }
        }
    }
    Some(steps)
}

/// Takes what follows an opening bracket, up to and including the closing one.
fn take_index(text: &str) -> Option<(PathStep, &str)> {
    if let Some(rest) = text.strip_prefix(']') {
        return Some((PathStep::Each, rest));
    }

    let (index, rest) = take_literal(text)?;
    let key = match index {
        Value::String(key) => key,
        number => number.as_u64()?.to_string(),
    };
    Some((PathStep::Key(key), rest.strip_prefix(']')?))
}

/// Takes a name, or a text in quotes.
fn take_key(text: &str) -> Option<(String, &str)> {
    if text.starts_with('"') {
        let (key, rest) = take_literal(text)?;
        return Some((key.as_str()?.to_owned(), rest));
    }

    let rest = text.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || c == '_');
    let key = &text[..text.len() - rest.len()];
    (!key.is_empty()).then(|| (key.to_owned(), rest))
}

/// Takes a text in quotes, a number or a boolean.
fn take_literal(text: &str) -> Option<(Value, &str)> {
    let text = text.trim_start();
    if text.starts_with('"') {
        let mut values = serde_json::Deserializer::from_str(text).into_iter();
        let value = values.next()?.ok()?;
        return Some((value, &text[values.byte_offset()..]));
    }

    let (literal, rest) = text.split_at(text.find([']', ')'])?);
    Some((serde_json::from_str(literal).ok()?, rest))
}
