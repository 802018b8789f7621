//! Parses tallies and conditions.

use document::{Node, Reader, YamlMap, YamlValue};

use super::{
    super::{
        BallotField, Condition, DEFAULT_TALLY_KEYS, ExpectedValue, FieldType, MAX_SUMMED,
        MAX_TALLY_KEYS, Measure, Order, Tally,
    },
    fields::{Units, check_word, is_possible_text, read_units},
    methods::read_method,
    parse_title,
};
use crate::{decimal, period::PeriodLength, spelling::normalized};

/// Keys of a tally.
const KEYS: [&str; 16] = [
    "title",
    "by",
    "sum",
    "average",
    "best",
    "order",
    "where",
    "max_keys",
    "drop_extremes",
    "then",
    "min_ballots",
    "period",
    "ties",
    "points",
    "runoff",
    "combine",
];
/// Highest `min_ballots`.
const MAX_MIN_BALLOTS: u32 = 1_000_000;
/// Maximum number of tallies of a contest, because each ballot updates all of them.
const MAX_TALLIES: usize = 32;
/// Maximum number of fields in a tally's key.
const MAX_KEY_FIELDS: usize = 4;
/// Maximum number of tallies that break the ties of one, because each is a column.
const MAX_TIE_BREAKERS: usize = 4;

pub(super) fn read_tallies(
    reader: &mut Reader,
    map: &YamlMap<'_>,
    fields: &[BallotField],
    contest: &str,
) -> Vec<Tally> {
    let Some(at) = map.get("tallies") else {
        return reader
            .report_missing(map, "tallies", "a map of tallies")
            .unwrap_or_default();
    };
    let Some(map) = reader.open_map(at) else {
        return vec![];
    };

    if map.is_empty() || map.len() > MAX_TALLIES {
        reader.report_problem(
            at,
            "out_of_range",
            format!("expected 1 to {MAX_TALLIES} tallies"),
        );
    }

    let read = map
        .iter()
        .filter_map(|(name, at)| read_tally(reader, name, at, fields, contest));
    let (mut tallies, maps): (Vec<Tally>, Vec<YamlMap<'_>>) = read.unzip();

    for (own, map) in maps.iter().enumerate() {
        if tallies[own].is_combined() {
            tallies[own].by = find_combined_key(reader, map, &tallies[own], &tallies);
        } else if let Some(at) = map.get("then") {
            tallies[own].then = read_tie_breakers(reader, at, own, &tallies);
        }
    }
    tallies
}

/// Returns the `by` of a combined tally. By default, it is that of its first part in this contest.
fn find_combined_key(
    reader: &mut Reader,
    map: &YamlMap<'_>,
    combined: &Tally,
    tallies: &[Tally],
) -> Vec<usize> {
    if map.get("by").is_some() || combined.parts().is_empty() {
        return combined.by.clone();
    }

    let Some(first) = combined.parts().iter().find(|part| part.contest.is_none()) else {
        let expected = "the fields of this contest that name the rows of the parts";
        return reader
            .report_missing(map, "by", expected)
            .unwrap_or_default();
    };
    let found = tallies.iter().find(|tally| tally.name == first.tally);
    found.map(|tally| tally.by.clone()).unwrap_or_default()
}

/// Parses the `then` of the tally at the index `own`.
fn read_tie_breakers(
    reader: &mut Reader,
    at: &YamlValue<'_>,
    own: usize,
    tallies: &[Tally],
) -> Vec<usize> {
    let items = reader.list(at).unwrap_or_default();
    if items.len() > MAX_TIE_BREAKERS {
        reader.report_problem(
            at,
            "out_of_range",
            format!("expected at most {MAX_TIE_BREAKERS} tallies"),
        );
    }

    let mut then = Vec::new();
    for at in &items {
        let Some(other) = reader
            .text(at)
            .and_then(|name| find_tally(reader, at, name, tallies))
        else {
            continue;
        };

        if other == own || then.contains(&other) {
            reader.report_problem(
                at,
                "duplicate",
                "expected another tally, which is not listed yet",
            );
        } else if tallies[other].by != tallies[own].by {
            let message = format!(
                "`{}` must have the same `by` as `{}`",
                tallies[other].name, tallies[own].name
            );
            reader.report_problem(at, "contradiction", message);
        }
        then.push(other);
    }
    then
}

pub(super) fn find_tally(
    reader: &mut Reader,
    at: &YamlValue<'_>,
    name: &str,
    tallies: &[Tally],
) -> Option<usize> {
    let found = tallies.iter().position(|tally| tally.name == name);
    if found.is_none() {
        let suggestion =
            document::format_suggestion(name, tallies.iter().map(|tally| tally.name.as_str()));
        reader.report_problem(
            at,
            "unknown_tally",
            format!("`{name}` is not a tally of this contest{suggestion}"),
        );
    }
    found
}

/// Returns a tally without its `then`, and its map.
fn read_tally<'n>(
    reader: &mut Reader,
    name: &str,
    at: &YamlValue<'n>,
    fields: &[BallotField],
    contest: &str,
) -> Option<(Tally, YamlMap<'n>)> {
    check_word(reader, name, at);
    let map = reader.map(at, &KEYS)?;
    let title = map.get("title").and_then(|at| parse_title(reader, at));
    let by = match map.get("by") {
        Some(at) => read_positions(reader, at, fields),
        None if map.get("combine").is_some() => vec![],
        None => reader
            .report_missing(&map, "by", "a list of fields")
            .unwrap_or_default(),
    };
    if by.len() > MAX_KEY_FIELDS
        && let Some(at) = map.get("by")
    {
        reader.report_problem(
            at,
            "out_of_range",
            format!("expected at most {MAX_KEY_FIELDS} fields"),
        );
    }
    let list_count = by
        .iter()
        .filter(|f| fields[**f].max_choices.is_some())
        .count();
    if list_count > 1
        && let Some(at) = map.get("by")
    {
        reader.report_problem(
            at,
            "out_of_range",
            "expected at most one field with several choices",
        );
    }

    let key_fields = Vec::from_iter(by.iter().map(|field| &fields[*field]));
    let method = read_method(reader, at, &map, &key_fields, contest);
    let lengths = PeriodLength::ALL.map(PeriodLength::as_str);
    let period = map.get("period").and_then(|at| reader.word(at, &lengths));
    let ties = map
        .get("ties")
        .and_then(|at| reader.word(at, &["shared", "first"]));

    let measure = read_measure(reader, &map, fields);
    let drops_extremes = map
        .get("drop_extremes")
        .and_then(|at| reader.bool(at))
        .unwrap_or_default();
    if drops_extremes
        && map.get("average").is_none()
        && let Some(at) = map.get("drop_extremes")
    {
        reader.report_problem(at, "contradiction", "`drop_extremes` requires `average`");
    }
    let min_ballots = map
        .get("min_ballots")
        .and_then(|at| reader.count(at, 1..=MAX_MIN_BALLOTS));
    if let Some(at) = map.get("min_ballots")
        && map.get("sum").or(map.get("average")).is_none()
    {
        let message = "`min_ballots` requires `sum` or `average`";
        reader.report_problem(at, "contradiction", message);
    }
    let order = read_order(reader, at, &map, measure, fields);
    let conditions = map
        .get("where")
        .map(|at| read_conditions(reader, at, fields))
        .unwrap_or_default();
    let limit = i64::try_from(MAX_TALLY_KEYS).expect("a small constant");
    let max_keys = map
        .get("max_keys")
        .and_then(|at| reader.integer(at, 1, limit));
    let max_keys = max_keys
        .and_then(|keys| usize::try_from(keys).ok())
        .unwrap_or(DEFAULT_TALLY_KEYS);
    let name = name.to_owned();
    let then = vec![];
    Some((
        Tally {
            name,
            title,
            by,
            method,
            measure,
            period: period.map(|position| PeriodLength::ALL[position]),
            first_wins_ties: ties == Some(1),
            order,
            then,
            drops_extremes,
            min_ballots,
            conditions,
            max_keys,
        },
        map,
    ))
}

/// By default, the best time is the shortest. A sum of times may be that of a race, or of hours of work.
fn read_order(
    reader: &mut Reader,
    tally: &YamlValue<'_>,
    map: &YamlMap<'_>,
    measure: Measure,
    fields: &[BallotField],
) -> Order {
    if let Some(at) = map.get("order") {
        let is_ascending = reader.word(at, &["descending", "ascending"]) == Some(1);
        return if is_ascending {
            Order::Ascending
        } else {
            Order::Descending
        };
    }

    match measure {
        Measure::Best(field) if fields[field].is_duration => return Order::Ascending,
        Measure::Sum(field) | Measure::Average(field) if fields[field].is_duration => {
            let message = "expected `order: ascending` if the shortest time wins, or `order: descending` for the longest";
            reader.report_problem(tally, "unclear_order", message);
        }
        _ => {}
    }
    Order::Descending
}

/// Parses a list of field names into positions.
pub(super) fn read_positions(
    reader: &mut Reader,
    at: &YamlValue<'_>,
    fields: &[BallotField],
) -> Vec<usize> {
    let mut positions = Vec::new();
    for at in &reader.list(at).unwrap_or_default() {
        let Some(position) = reader
            .text(at)
            .and_then(|name| find_position(reader, at, name, fields))
        else {
            continue;
        };
        if positions.contains(&position) {
            reader.report_problem(at, "duplicate", "the field is listed twice");
        }
        positions.push(position);
    }
    positions
}

pub(super) fn find_position(
    reader: &mut Reader,
    at: &YamlValue<'_>,
    name: &str,
    fields: &[BallotField],
) -> Option<usize> {
    let found = fields.iter().position(|f| f.name == name);
    if found.is_none() {
        let suggestion =
            document::format_suggestion(name, fields.iter().map(|field| field.name.as_str()));
        reader.report_problem(
            at,
            "unknown_field",
            format!("`{name}` is not a field of this contest{suggestion}"),
        );
    }
    found
}

fn read_measure(reader: &mut Reader, map: &YamlMap<'_>, fields: &[BallotField]) -> Measure {
    let mut given = ["sum", "average", "best"]
        .into_iter()
        .filter_map(|key| Some((key, map.get(key)?)));
    let Some((key, at)) = given.next() else {
        return Measure::Count;
    };

    for (_, other) in given {
        reader.report_problem(
            other,
            "contradiction",
            "expected only one of `sum`, `average` and `best`",
        );
    }

    let Some(position) = reader
        .text(at)
        .and_then(|name| find_position(reader, at, name, fields))
    else {
        return Measure::Count;
    };

    let BallotField {
        field_type,
        decimals,
        ..
    } = &fields[position];
    match field_type {
        FieldType::Integer { min, max }
            if key == "best" || (*min >= -MAX_SUMMED && *max <= MAX_SUMMED) => {}
        FieldType::Text { .. } if key == "best" => {
            reader.report_problem(at, "not_summable", "expected a numeric field")
        }
        _ => {
            let kind = if *decimals == 0 { "an integer" } else { "a" };
            let limit = MAX_SUMMED / decimal::scale(*decimals);
            let message = format!(
                "expected {kind} field with `min` and `max` within {limit} of 0, so that sums fit"
            );
            reader.report_problem(at, "not_summable", message);
        }
    }

    match key {
        "sum" => Measure::Sum(position),
        "average" => Measure::Average(position),
        _ => Measure::Best(position),
    }
}

/// Parses a `where`: fields with their required values.
pub(super) fn read_conditions(
    reader: &mut Reader,
    at: &YamlValue<'_>,
    fields: &[BallotField],
) -> Vec<Condition> {
    let Some(map) = reader.open_map(at) else {
        return vec![];
    };
    map.iter()
        .filter_map(|(name, at)| read_condition(reader, name, at, fields))
        .collect()
}

fn read_condition(
    reader: &mut Reader,
    name: &str,
    at: &YamlValue<'_>,
    fields: &[BallotField],
) -> Option<Condition> {
    let field = find_position(reader, at, name, fields)?;
    let &BallotField {
        ref field_type,
        decimals,
        is_duration,
        ..
    } = fields.get(field)?;
    let own = Units {
        decimals,
        is_duration,
    };

    let value = match (field_type, at.node) {
        (FieldType::Integer { min, max }, _) if decimals > 0 || is_duration => {
            match read_units(reader, at, own)? {
                units if (*min..=*max).contains(&units) => ExpectedValue::Integer(units),
                _ => return reader.report_wrong_type(at, "a number that the field allows"),
            }
        }
        (FieldType::Integer { min, max }, Node::Integer(value)) if (min..=max).contains(&value) => {
            ExpectedValue::Integer(*value)
        }
        (FieldType::Text { max_length, values }, Node::Text(text)) => {
            let allowed = if values.is_empty() {
                Some(text.as_str())
            } else {
                fields[field].find_choice(text)
            };
            let Some(text) = allowed else {
                return reader.report_wrong_type(at, "a text that the field allows");
            };
            warn_about_impossible_text(reader, at, text, *max_length);
            if values.is_empty() && fields[field].find_current_name(text).is_some() {
                let message = format!(
                    "`{text}` cannot be in `renamed`, because ballots met this condition as they were cast"
                );
                reader.report_problem(at, "contradiction", message);
            }
            ExpectedValue::Text(text.to_owned())
        }
        (FieldType::Integer { .. }, _) => {
            return reader.report_wrong_type(at, "a whole number that the field allows");
        }
        (FieldType::Text { .. }, _) => {
            return reader.report_wrong_type(at, "a text that the field allows");
        }
    };
    Some(Condition { field, value })
}

/// Warns about a text that no ballot can have. Not an error, because stored definitions may contain one.
fn warn_about_impossible_text(
    reader: &mut Reader,
    at: &YamlValue<'_>,
    text: &str,
    max_length: usize,
) {
    if is_possible_text(&normalized(text), max_length) {
        return;
    }
    let message = format!(
        "no ballot can have this text, so none meets the condition; expected 1 to {max_length} characters on one \
         line, without surrounding spaces"
    );
    reader.report_warning(at, "impossible_value", message);
}
