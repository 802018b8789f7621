//! Parses `points`, `runoff` and `combine`.

use document::{Reader, YamlMap, YamlValue};

use super::{
    super::{
        BallotField, Combination, MAX_VALUES, Method, Part, PartYield, WEIGHT_DECIMALS,
        is_contest_name,
    },
    fields::check_word,
    parse_title,
};
use crate::decimal;

/// Keys that a combined tally may have. Its parts decide everything else.
const COMBINED_KEYS: [&str; 5] = ["combine", "title", "by", "order", "then"];
/// Keys that a runoff may have.
const RUNOFF_KEYS: [&str; 6] = ["runoff", "title", "by", "where", "period", "max_keys"];
/// Keys of a part.
const PART_KEYS: [&str; 6] = ["tally", "contest", "title", "weight", "by", "points"];
/// Maximum number of parts, because each is a column.
const MAX_PARTS: usize = 8;
/// Most points for one place.
const MAX_POINTS: i64 = 1_000_000;
/// Highest weight of a part.
const MAX_WEIGHT: i64 = 10_000;
/// Default weight of a part by share, whose rows then get percentages.
const SHARE_WEIGHT: i64 = 100;

/// Parses the method of the tally at `at`, whose key has the fields `by`. `contest` is the name of its contest.
pub(super) fn read_method(
    reader: &mut Reader,
    at: &YamlValue<'_>,
    map: &YamlMap<'_>,
    by: &[&BallotField],
    contest: &str,
) -> Method {
    if let Some(parts) = map.get("combine") {
        refuse_other_keys(
            reader,
            map,
            &COMBINED_KEYS,
            "not with `combine`; the tallies that it combines may have this key",
        );
        return Method::Combined(read_combination(reader, parts, map.get("then"), contest));
    }

    if let Some(runoff) = map.get("runoff")
        && reader.bool(runoff) == Some(true)
    {
        let message = "not with `runoff`, which counts ballots and has its own rule for ties";
        refuse_other_keys(reader, map, &RUNOFF_KEYS, message);
        if !matches!(by, [field] if field.is_ranked) {
            let message = "a runoff needs `by` to be one field with `ranked: true`";
            reader.report_problem(runoff, "contradiction", message);
        }
        return Method::Runoff;
    }

    let ranked = by.iter().find(|field| field.is_ranked);
    if let Some(points) = map.get("points") {
        for other in ["sum", "average", "best"]
            .iter()
            .filter_map(|key| map.get(key))
        {
            reader.report_problem(
                other,
                "contradiction",
                "not with `points`, which are the values",
            );
        }
        if ranked.is_none() {
            let message =
                "points need a field with `ranked: true` in `by`; to add up a number, use `sum`";
            reader.report_problem(points, "contradiction", message);
        }
        return Method::Points(read_points(reader, points));
    }

    if let Some(field) = ranked {
        let message = format!(
            "`{}` is ranked, so expected `runoff: true` or `points: [3, 2, 1]`; `points: [1]` counts first choices",
            field.name
        );
        reader.report_problem(at, "contradiction", message);
    }
    Method::Measured
}

fn refuse_other_keys(reader: &mut Reader, map: &YamlMap<'_>, allowed: &[&str], message: &str) {
    for (key, at) in map.iter() {
        if !allowed.contains(key) {
            reader.report_problem(at, "contradiction", message);
        }
    }
}

/// Parses the points for each place, best first.
fn read_points(reader: &mut Reader, at: &YamlValue<'_>) -> Vec<i64> {
    let Some(items) = reader.list(at) else {
        return vec![];
    };
    if !(1..=MAX_VALUES).contains(&items.len()) {
        reader.report_problem(
            at,
            "out_of_range",
            format!("expected points for 1 to {MAX_VALUES} places"),
        );
        return vec![];
    }

    let points = Vec::from_iter(
        items
            .iter()
            .filter_map(|item| reader.integer(item, 0, MAX_POINTS)),
    );
    if !points.is_sorted_by(|better, worse| better >= worse) || points.first() == Some(&0) {
        let message = "expected the most points first, and at least 1 for the first place";
        reader.report_problem(at, "contradiction", message);
    }
    points
}

fn read_combination(
    reader: &mut Reader,
    at: &YamlValue<'_>,
    then: Option<&YamlValue<'_>>,
    contest: &str,
) -> Combination {
    let mut combination = Combination {
        parts: vec![],
        then: vec![],
    };
    if !matches!(at.node, document::Node::Map(_)) {
        let expected = "a map of tallies, such as `{jury: {weight: 2}, audience: {by: share}}`";
        reader.report_wrong_type::<()>(at, expected);
        return combination;
    }

    let Some(map) = reader.open_map(at) else {
        return combination;
    };
    if !(1..=MAX_PARTS).contains(&map.len()) {
        reader.report_problem(
            at,
            "out_of_range",
            format!("expected 1 to {MAX_PARTS} parts"),
        );
    }
    combination.parts = map
        .iter()
        .filter_map(|(name, at)| read_part(reader, name, at, contest))
        .collect();
    if combination.parts.iter().map(|part| part.weight).max() == Some(0) {
        reader.report_problem(
            at,
            "contradiction",
            "expected a part with a `weight` above 0",
        );
    }

    for at in &then.and_then(|then| reader.list(then)).unwrap_or_default() {
        let Some(name) = reader.text(at) else {
            continue;
        };
        match combination.parts.iter().position(|part| part.name == name) {
            Some(part) if !combination.then.contains(&part) => combination.then.push(part),
            _ => reader.report_problem(
                at,
                "unknown_tally",
                "expected one of the parts in `combine`, which is not listed yet",
            ),
        }
    }
    combination
}

fn read_part(
    reader: &mut Reader,
    name: &str,
    at: &YamlValue<'_>,
    own_contest: &str,
) -> Option<Part> {
    check_word(reader, name, at);
    let map = reader.map(at, &PART_KEYS)?;

    let mut contest = None;
    if let Some(at) = map.get("contest")
        && let Some(other) = reader.text(at)
        && other != own_contest
    {
        if !is_contest_name(other) {
            reader.report_problem(at, "not_a_name", "expected the name of a contest");
        }
        contest = Some(other.to_owned());
    }

    let yields = match (map.get("points"), map.get("by")) {
        (Some(points), by) => {
            if let Some(by) = by {
                reader.report_problem(by, "contradiction", "not with `points`, which go by place");
            }
            PartYield::Points(read_points(reader, points))
        }
        (None, Some(by)) if reader.word(by, &["value", "share"]) == Some(1) => PartYield::Share,
        (None, _) => PartYield::Value,
    };

    let default_weight = if yields == PartYield::Share {
        SHARE_WEIGHT
    } else {
        1
    };
    let weight = map.get("weight").and_then(|at| read_weight(reader, at));
    Some(Part {
        name: name.to_owned(),
        title: map.get("title").and_then(|at| parse_title(reader, at)),
        contest,
        tally: map
            .get("tally")
            .and_then(|at| reader.text(at))
            .unwrap_or(name)
            .to_owned(),
        weight: weight.unwrap_or(default_weight * decimal::scale(WEIGHT_DECIMALS)),
        yields,
    })
}

fn read_weight(reader: &mut Reader, at: &YamlValue<'_>) -> Option<i64> {
    let allowed = 0..=MAX_WEIGHT * decimal::scale(WEIGHT_DECIMALS);
    let weight = decimal::from_float(reader.number(at)?, WEIGHT_DECIMALS)
        .filter(|weight| allowed.contains(weight));
    if weight.is_none() {
        let message = format!(
            "expected a number from 0 to {MAX_WEIGHT}, with at most {WEIGHT_DECIMALS} decimals"
        );
        reader.report_problem(at, "out_of_range", message);
    }
    weight
}
