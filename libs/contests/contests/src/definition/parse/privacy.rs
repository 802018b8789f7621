//! Parses who may read what: `hidden` and `access.readers`.

use document::{Reader, YamlMap};

use super::super::{BallotField, Definition, is_contest_name};

pub(super) fn read_hidden_names(
    reader: &mut Reader,
    map: &YamlMap<'_>,
    fields: &[BallotField],
) -> Vec<String> {
    let Some(items) = map.get("hidden").and_then(|at| reader.list(at)) else {
        return vec![];
    };

    let mut hidden = Vec::new();
    for at in &items {
        let Some(name) = reader.text(at) else {
            continue;
        };
        if name != "voter" && fields.iter().all(|f| f.name != name) {
            let known = fields
                .iter()
                .map(|field| field.name.as_str())
                .chain(["voter"]);
            let suggestion = document::format_suggestion(name, known);
            let message =
                format!("`{name}` is neither a field of this contest nor `voter`{suggestion}");
            reader.report_problem(at, "unknown_field", message);
        } else if !hidden.iter().any(|h| h == name) {
            hidden.push(name.to_owned());
        }
    }

    hidden.sort();
    hidden
}

/// Reports a tally whose ranking would show a hidden field.
pub(super) fn check_hidden_rankings(
    reader: &mut Reader,
    map: &YamlMap<'_>,
    definition: &Definition,
) {
    let Some(at) = map.get("hidden") else { return };
    for tally in &definition.tallies {
        if let Some(field) = definition.find_ranked_secret(tally) {
            let message = format!(
                "the tally `{}` would show the hidden field `{field}` in public standings; remove the tally, or take \
                 the field out of `hidden`",
                tally.name
            );
            reader.report_problem(at, "contradiction", message);
        }
    }
}

/// Returns `access.readers`, sorted.
pub(super) fn read_readers(reader: &mut Reader, root: &YamlMap<'_>) -> Vec<String> {
    // Problems of `access` itself are reported with its other keys.
    let access = root
        .get("access")
        .and_then(|at| Reader::default().open_map(at));
    let Some(at) = access.as_ref().and_then(|access| access.get("readers")) else {
        return vec![];
    };

    let items = reader.list(at).unwrap_or_default();
    let mut readers = Vec::new();
    for at in &items {
        match reader.text(at) {
            // Tenants are named by the same rule as contests.
            Some(name) if is_contest_name(name) => readers.push(name.to_owned()),
            Some(_) => {
                let message = "expected the name of a tenant: 1 to 40 lower case letters, digits and inner hyphens";
                reader.report_problem(at, "not_a_name", message);
            }
            None => {}
        }
    }
    readers.sort();
    readers.dedup();
    readers
}
