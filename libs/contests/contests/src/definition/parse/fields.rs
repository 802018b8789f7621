//! Parses the fields of a ballot.

use std::collections::{HashMap, HashSet};

use document::{Node, Reader, YamlMap, YamlValue};

use super::{
    super::{
        BallotField, CHOICE_SEPARATOR, COMMON_FIELDS, DEFAULT_TEXT_LENGTH, FieldType,
        MAX_EDITED_TEXTS, MAX_FIELDS, MAX_INTEGER, MAX_SUMMED, MAX_TEXT_LENGTH, MAX_VALUES,
        TypedTexts,
    },
    parse_title,
};
use crate::{decimal, duration, spelling::normalized};

mod unit;

/// Keys of a field.
const KEYS: [&str; 16] = [
    "type",
    "title",
    "max_length",
    "values",
    "min",
    "max",
    "optional",
    "draw",
    "decimals",
    "max_choices",
    "renamed",
    "removed",
    "ignore_case",
    "round",
    "unit",
    "ranked",
];
/// Default `decimals` of a decimal field.
const DEFAULT_DECIMALS: u8 = 2;
/// Names of the types, for messages.
const TYPES: &str = "string, integer, decimal or duration";

/// Meaning of a field's numbers.
#[derive(Clone, Copy, Default)]
pub(super) struct Units {
    pub(super) decimals: u8,
    pub(super) is_duration: bool,
}

/// Returns the fields, or `None` if any of them has a problem.
pub(super) fn read_fields(reader: &mut Reader, map: &YamlMap<'_>) -> Option<Vec<BallotField>> {
    let earlier_problems = reader.problems.len();
    let fields = read_field_map(reader, map)?;
    (reader.problems.len() == earlier_problems).then_some(fields)
}

fn read_field_map(reader: &mut Reader, map: &YamlMap<'_>) -> Option<Vec<BallotField>> {
    let Some(at) = map.get("fields") else {
        return reader.report_missing(map, "fields", "a map of fields");
    };
    let map = reader.open_map(at)?;
    if map.is_empty() || map.len() > MAX_FIELDS {
        reader.report_problem(
            at,
            "out_of_range",
            format!("expected 1 to {MAX_FIELDS} fields"),
        );
    }
    Some(
        map.iter()
            .filter_map(|(name, at)| read_field(reader, name, at))
            .collect(),
    )
}

fn read_field(reader: &mut Reader, name: &str, at: &YamlValue<'_>) -> Option<BallotField> {
    check_word(reader, name, at);
    if COMMON_FIELDS.contains(&name) {
        reader.report_problem(
            at,
            "reserved",
            format!("`{name}` is part of every ballot; choose another name"),
        );
    }

    let map = reader.map(at, &KEYS)?;
    let title = map.get("title").and_then(|at| parse_title(reader, at));
    let field_type = read_type(reader, &map);
    let optional = map
        .get("optional")
        .and_then(|at| reader.bool(at))
        .unwrap_or_default();
    let draw = map
        .get("draw")
        .and_then(|at| reader.bool(at))
        .unwrap_or_default();

    let (
        field_type,
        Units {
            decimals,
            is_duration,
        },
    ) = field_type?;

    if draw && let Some(at) = map.get("draw") {
        if field_type.values().is_empty() {
            reader.report_problem(
                at,
                "contradiction",
                "only a field with `values` can be drawn",
            );
        }
        if optional {
            reader.report_problem(
                at,
                "contradiction",
                "a drawn field is never missing; remove `optional`",
            );
        }
    }

    let rounds = map
        .get("round")
        .and_then(|at| reader.bool(at))
        .unwrap_or_default();
    if let Some(at) = map.get("round")
        && (decimals == 0 || is_duration)
    {
        reader.report_problem(at, "contradiction", "only a `decimal` can be rounded");
    }

    let (max_choices, is_ranked) = read_choices(reader, &map, field_type.values());
    let removed = map
        .get("removed")
        .map(|at| read_removed(reader, at, field_type.values()))
        .unwrap_or_default();

    let mut field = BallotField {
        unit: unit::read_unit(reader, &map, &field_type, is_duration),
        name: name.to_owned(),
        title,
        field_type,
        optional,
        draw,
        decimals,
        is_duration,
        rounds,
        max_choices,
        is_ranked,
        renamed: vec![],
        removed,
        ignores_case: map
            .get("ignore_case")
            .and_then(|at| reader.bool(at))
            .unwrap_or_default(),
        has_plain_quotes: false,
        typed: TypedTexts::default(),
    };

    if let Some(at) = map.get("renamed") {
        field.renamed = if field.is_typed() {
            read_renamed_texts(reader, at, &field)
        } else {
            read_renamed(
                reader,
                at,
                &[field.field_type.values(), &field.removed].concat(),
            )
        };
    }
    field.typed = TypedTexts::index(&field);
    Some(field)
}

fn read_removed(reader: &mut Reader, at: &YamlValue<'_>, values: &[String]) -> Vec<String> {
    let limit = if values.is_empty() {
        MAX_EDITED_TEXTS
    } else {
        MAX_VALUES
    };
    let removed = read_values(reader, at, MAX_TEXT_LENGTH, limit).unwrap_or_default();
    let gone: HashSet<_> = removed.iter().map(|value| normalized(value)).collect();
    if let Some(value) = values
        .iter()
        .find(|value| gone.contains(&normalized(value)))
    {
        reader.report_problem(
            at,
            "contradiction",
            format!("`{value}` is still one of the `values`"),
        );
    }
    removed
}

/// Parses `max_choices` and `ranked`. By default, a voter may rank all values, also those that are added later.
fn read_choices(
    reader: &mut Reader,
    map: &YamlMap<'_>,
    values: &[String],
) -> (Option<usize>, bool) {
    let ranked = map.get("ranked").filter(|at| reader.bool(at) == Some(true));
    let (at, limit) = match (map.get("max_choices"), ranked) {
        (Some(at), _) => (
            at,
            reader
                .count(at, 1..=MAX_VALUES as u32)
                .map(|limit| limit as usize),
        ),
        (None, Some(at)) => (at, Some(MAX_VALUES)),
        (None, None) => return (None, false),
    };

    if let Some(limit) = limit {
        check_choices(reader, at, values, limit);
    }
    (limit, ranked.is_some())
}

/// Checks that a ballot's text can hold this many of the values.
fn check_choices(reader: &mut Reader, at: &YamlValue<'_>, values: &[String], limit: usize) {
    let mut lengths: Vec<usize> = values
        .iter()
        .map(|value| value.chars().count() + 1)
        .collect();
    lengths.sort_unstable_by(|one, other| other.cmp(one));

    if values.is_empty() {
        reader.report_problem(
            at,
            "contradiction",
            "only a field with `values` can have several choices",
        );
    } else if let Some(value) = values.iter().find(|value| value.contains(CHOICE_SEPARATOR)) {
        let message = format!(
            "`{CHOICE_SEPARATOR}` separates the choices of a ballot, so `{value}` must not contain it"
        );
        reader.report_problem(at, "contradiction", message);
    } else if lengths.iter().take(limit).sum::<usize>() > MAX_TEXT_LENGTH + 1 {
        let message = format!(
            "this many choices can have over {MAX_TEXT_LENGTH} characters; allow fewer with `max_choices`, or shorten them"
        );
        reader.report_problem(at, "out_of_range", message);
    }
}

/// Parses a map from earlier names to listed values. A value may be its own earlier name, after it was renamed back.
fn read_renamed(
    reader: &mut Reader,
    at: &YamlValue<'_>,
    values: &[String],
) -> Vec<(String, String)> {
    let Some(map) = reader.open_map(at) else {
        return vec![];
    };

    let listed: HashSet<&str> = values.iter().map(String::as_str).collect();
    let mut by_spelling = HashMap::<_, Vec<&str>>::new();
    for value in values {
        by_spelling
            .entry(normalized(value))
            .or_default()
            .push(value);
    }

    let mut renamed = Vec::new();
    for (old, at) in map.iter() {
        let Some(new) = reader.text(at) else { continue };
        if !listed.contains(new) {
            reader.report_problem(
                at,
                "not_a_value",
                format!("`{new}` is not one of the field's `values`"),
            );
        } else if let Some(namesakes) = by_spelling.get(&normalized(old))
            && namesakes.iter().any(|value| *value != new)
        {
            let message =
                format!("`{old}` is still one of the `values`, so its votes cannot go to `{new}`");
            reader.report_problem(at, "contradiction", message);
        }
        renamed.push(((*old).to_owned(), new.to_owned()));
    }
    renamed
}

/// Parses a map from typed texts to the names under which they count.
fn read_renamed_texts(
    reader: &mut Reader,
    at: &YamlValue<'_>,
    field: &BallotField,
) -> Vec<(String, String)> {
    let Some(map) = reader.open_map(at) else {
        return vec![];
    };

    if map.len() > MAX_EDITED_TEXTS {
        reader.report_problem(
            at,
            "out_of_range",
            format!("expected at most {MAX_EDITED_TEXTS} texts"),
        );
        return vec![];
    }

    let mut renamed = Vec::new();
    let mut new_names = HashMap::new();
    for (old, at) in map.iter() {
        let Some(new) = reader.text(at) else { continue };
        if !is_possible_text(old, MAX_TEXT_LENGTH) || !is_possible_text(new, MAX_TEXT_LENGTH) {
            let message = format!(
                "expected 1 to {MAX_TEXT_LENGTH} characters on one line, without surrounding spaces"
            );
            reader.report_problem(at, "not_a_value", message);
        }

        for name in [old, new] {
            let known = *new_names.entry(field.to_comparable(name)).or_insert(new);
            if known != new {
                let message = format!("`{name}` cannot count for both `{known}` and `{new}`");
                reader.report_problem(at, "contradiction", message);
            }
        }
        renamed.push(((*old).to_owned(), new.to_owned()));
    }
    renamed
}

/// Checks the name of a field or tally, which is used in JSON, store keys and on the command line.
pub(super) fn check_word(reader: &mut Reader, name: &str, at: &YamlValue<'_>) {
    let fits = name.len() <= 40
        && name.starts_with(|c: char| c.is_ascii_lowercase())
        && name
            .bytes()
            .all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'_');
    if !fits {
        let message = "expected a name of 1 to 40 lower case letters, digits and underscores, beginning with a letter";
        reader.report_problem(at, "not_a_name", message);
    }
}

fn read_type(reader: &mut Reader, map: &YamlMap<'_>) -> Option<(FieldType, Units)> {
    const TEXT_KEYS: [&str; 8] = [
        "ranked",
        "max_length",
        "values",
        "draw",
        "max_choices",
        "renamed",
        "removed",
        "ignore_case",
    ];

    let Some(at) = map.get("type") else {
        return reader.report_missing(map, "type", TYPES);
    };

    let whole = Units::default();
    let (field_type, units, disallowed) = match reader.text(at)? {
        "string" => (
            read_text_type(reader, map),
            whole,
            vec!["min", "max", "decimals"],
        ),
        "integer" => (
            read_number_type(reader, map, whole),
            whole,
            [&TEXT_KEYS[..], &["decimals"]].concat(),
        ),
        name @ ("decimal" | "duration") => {
            let is_duration = name == "duration";
            let (fewest, default) = if is_duration {
                (0, duration::DEFAULT_DECIMALS)
            } else {
                (1, DEFAULT_DECIMALS)
            };
            let given = map
                .get("decimals")
                .and_then(|at| reader.count(at, fewest..=decimal::MAX_DECIMALS.into()));
            let decimals = given
                .and_then(|given| u8::try_from(given).ok())
                .unwrap_or(default);
            let units = Units {
                decimals,
                is_duration,
            };
            (
                read_number_type(reader, map, units),
                units,
                TEXT_KEYS.to_vec(),
            )
        }
        _ => {
            reader.report_problem(at, "not_a_type", format!("expected {TYPES}"));
            return None;
        }
    };

    for at in disallowed.iter().filter_map(|key| map.get(key)) {
        reader.report_problem(at, "contradiction", "not allowed for a field of this type");
    }
    Some((field_type?, units))
}

fn read_number_type(reader: &mut Reader, map: &YamlMap<'_>, units: Units) -> Option<FieldType> {
    let limit = |reader: &mut Reader, key, default| {
        map.get(key)
            .map_or(Some(default), |at| read_units(reader, at, units))
    };
    let min = limit(
        reader,
        "min",
        if units.is_duration { 0 } else { -MAX_INTEGER },
    );
    let max = limit(
        reader,
        "max",
        if units.is_duration {
            MAX_SUMMED
        } else {
            MAX_INTEGER
        },
    );

    let min = min?;
    let max = max?;

    if max < min
        && let Some(at) = map.get("max")
    {
        let message = format!(
            "expected at least `min`, which is {}",
            decimal::format(min, units.decimals)
        );
        reader.report_problem(at, "contradiction", message);
    }
    Some(FieldType::Integer { min, max })
}

/// Parses a number or a time of a field.
pub(super) fn read_units(reader: &mut Reader, at: &YamlValue<'_>, units: Units) -> Option<i64> {
    let Units {
        decimals,
        is_duration,
    } = units;
    if is_duration {
        let text = match at.node {
            Node::Text(text) => text.clone(),
            _ => reader.number(at)?.to_string(),
        };
        let units = duration::parse(&text, decimals).filter(|units| *units <= MAX_INTEGER);
        return units
            .or_else(|| reader.report_wrong_type(at, "a time such as 24:43, 1:07:45 or 58.31"));
    }

    if decimals == 0 {
        return reader.integer(at, -MAX_INTEGER, MAX_INTEGER);
    }
    let units = decimal::from_float(reader.number(at)?, decimals)
        .filter(|units| units.abs() <= MAX_INTEGER);
    if units.is_none() {
        let limit = MAX_INTEGER / decimal::scale(decimals);
        let message =
            format!("expected a number within {limit} of 0, with at most {decimals} decimals");
        reader.report_problem(at, "out_of_range", message);
    }
    units
}

fn read_text_type(reader: &mut Reader, map: &YamlMap<'_>) -> Option<FieldType> {
    let limit = i64::try_from(MAX_TEXT_LENGTH).expect("a small constant");
    let max_length = match map.get("max_length") {
        Some(at) => usize::try_from(reader.integer(at, 1, limit)?).ok()?,
        None => DEFAULT_TEXT_LENGTH,
    };
    let values = match map.get("values") {
        Some(at) => read_values(reader, at, max_length, MAX_VALUES)?,
        None => vec![],
    };
    Some(FieldType::Text { max_length, values })
}

/// Returns true if a ballot may have this text in a field without `values`.
pub(super) fn is_possible_text(text: &str, max_length: usize) -> bool {
    let length = text.chars().count();
    text.trim() == text && (1..=max_length).contains(&length) && !text.chars().any(char::is_control)
}

fn read_values(
    reader: &mut Reader,
    at: &YamlValue<'_>,
    max_length: usize,
    limit: usize,
) -> Option<Vec<String>> {
    let items = reader.list(at)?;
    if items.is_empty() || items.len() > limit {
        reader.report_problem(at, "out_of_range", format!("expected 1 to {limit} values"));
    }
    if items.len() > limit {
        return None;
    }

    let mut values: Vec<String> = Vec::new();
    let mut known = HashSet::new();
    for at in &items {
        let Some(value) = reader.text(at) else {
            continue;
        };
        if !is_possible_text(value, max_length) {
            let message = format!(
                "expected 1 to {max_length} characters on one line, without surrounding spaces"
            );
            reader.report_problem(at, "not_a_value", message);
        } else if !known.insert(value) {
            reader.report_problem(at, "duplicate", format!("`{value}` is listed twice"));
        } else {
            values.push(value.to_owned());
        }
    }
    Some(values)
}
