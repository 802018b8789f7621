//! Parses routes: from field values to routing keys and queue groups.

use document::{Reader, YamlMap, YamlValue};

use super::{
    super::{
        BallotField, Condition, ContestKind, ExpectedValue, LaneDefinition, MAX_LANES, QueueRule,
        is_contest_name,
    },
    tallies::{read_conditions, read_positions},
};

/// Maximum number of entries of `queues`.
const MAX_QUEUE_RULES: usize = 8;
/// Longest key of a lane, in bytes. AMQP allows 255, including queue group and number.
const MAX_KEY_BYTES: usize = 200;

#[derive(Default)]
pub(super) struct Routes {
    pub(super) by: Vec<usize>,
    pub(super) queues: Vec<QueueRule>,
    pub(super) lanes: Vec<LaneDefinition>,
}

pub(super) fn read_routes(
    reader: &mut Reader,
    map: &YamlMap<'_>,
    fields: &[BallotField],
    name: &str,
    kind: ContestKind,
) -> Routes {
    let at = map.get("routes");
    let mut by = Vec::new();
    let mut queues = Vec::new();
    if let Some(map) = at.and_then(|at| reader.map(at, &["by", "queues"])) {
        if let Some(at) = map.get("by") {
            by = read_route_fields(reader, at, fields);
        }
        if let Some(at) = map.get("queues") {
            queues = read_queue_rules(reader, at, fields, &by);
        }
    }

    let mut count = 1_usize;
    for field in by.iter().filter_map(|position| fields.get(*position)) {
        count = count.saturating_mul(field.field_type.values().len());
    }
    if count > MAX_LANES
        && let Some(at) = at
    {
        reader.report_problem(
            at,
            "out_of_range",
            format!("expected at most {MAX_LANES} routes, found {count}"),
        );
        return Routes::default();
    }

    let lanes = list_lanes(fields, &by, &queues, &format!("{kind}.{name}"), kind);
    if lanes.iter().any(|lane| lane.key.len() > MAX_KEY_BYTES)
        && let Some(at) = at
    {
        reader.report_problem(
            at,
            "out_of_range",
            format!("expected routing keys of at most {MAX_KEY_BYTES} bytes; use shorter values"),
        );
    }
    Routes { by, queues, lanes }
}

fn read_route_fields(
    reader: &mut Reader,
    at: &YamlValue<'_>,
    fields: &[BallotField],
) -> Vec<usize> {
    let by = read_positions(reader, at, fields);
    for field in by.iter().filter_map(|i| fields.get(*i)) {
        let values = field.field_type.values();
        if values.is_empty() || !values.iter().all(|value| is_route_word(value)) {
            let message = "expected a field whose `values` have only letters, digits, - and _, as parts of the routing key";
            reader.report_problem(at, "not_a_route", format!("`{}`: {message}", field.name));
        }

        if field.max_choices.is_some() {
            reader.report_problem(
                at,
                "not_a_route",
                format!(
                    "`{}` has several choices, but a ballot has one route",
                    field.name
                ),
            );
        }

        if field.optional {
            reader.report_problem(
                at,
                "not_a_route",
                format!(
                    "`{}` is optional, so a ballot may have no route",
                    field.name
                ),
            );
        }
    }
    by
}

fn is_route_word(value: &str) -> bool {
    value
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_')
}

fn read_queue_rules(
    reader: &mut Reader,
    at: &YamlValue<'_>,
    fields: &[BallotField],
    by: &[usize],
) -> Vec<QueueRule> {
    let items = reader.list(at).unwrap_or_default();
    if items.len() > MAX_QUEUE_RULES {
        reader.report_problem(
            at,
            "out_of_range",
            format!("expected at most {MAX_QUEUE_RULES} queues"),
        );
    }
    items
        .iter()
        .filter_map(|at| read_queue_rule(reader, at, fields, by))
        .collect()
}

fn read_queue_rule(
    reader: &mut Reader,
    at: &YamlValue<'_>,
    fields: &[BallotField],
    by: &[usize],
) -> Option<QueueRule> {
    let map = reader.map(at, &["queue", "where"])?;
    let Some(name) = map.get("queue") else {
        return reader.report_missing(&map, "queue", "the queue group's name");
    };

    let group = reader.text(name)?;
    if !is_contest_name(group) {
        reader.report_problem(
            name,
            "not_a_name",
            "expected 1 to 40 lower case letters, digits and inner hyphens",
        );
    }

    let conditions = map
        .get("where")
        .map(|at| read_conditions(reader, at, fields))
        .unwrap_or_default();
    if conditions
        .iter()
        .any(|condition| !by.contains(&condition.field))
        && let Some(at) = map.get("where")
    {
        reader.report_problem(
            at,
            "not_a_route",
            "expected only fields that `routes.by` lists",
        );
    }

    Some(QueueRule {
        group: group.to_owned(),
        conditions,
    })
}

/// Combines all values of the route fields; the last field changes fastest, as [`super::Definition::lane_index`]
/// expects.
fn list_lanes(
    fields: &[BallotField],
    by: &[usize],
    queues: &[QueueRule],
    prefix: &str,
    kind: ContestKind,
) -> Vec<LaneDefinition> {
    let mut combinations: Vec<Vec<&str>> = vec![vec![]];
    for field in by.iter().filter_map(|i| fields.get(*i)) {
        let mut longer = Vec::new();
        for words in &combinations {
            for value in field.field_type.values() {
                longer.push([&words[..], &[value.as_str()]].concat());
            }
        }
        combinations = longer;
    }

    combinations
        .iter()
        .map(|words| make_lane(words, by, queues, prefix, kind))
        .collect()
}

fn make_lane(
    words: &[&str],
    by: &[usize],
    queues: &[QueueRule],
    prefix: &str,
    kind: ContestKind,
) -> LaneDefinition {
    let queue = queues.iter().find(|queue| {
        queue
            .conditions
            .iter()
            .all(|condition| meets_condition(words, by, condition))
    });
    LaneDefinition {
        words: words.iter().map(|w| (*w).to_owned()).collect(),
        key: [&[prefix], words].concat().join("."),
        group: queue.map_or(kind.as_str(), |q| &q.group).to_owned(),
    }
}

/// Returns whether the `words` of a lane, one per field of `by`, meet `condition`.
fn meets_condition(words: &[&str], by: &[usize], condition: &Condition) -> bool {
    let ExpectedValue::Text(wanted) = &condition.value else {
        return false;
    };
    by.iter()
        .zip(words)
        .any(|(field, word)| *field == condition.field && wanted == word)
}
