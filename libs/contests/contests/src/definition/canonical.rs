//! Canonical JSON of a definition, in the shape of a contest file. Fields and tallies keep their order. `board` and the
//! limits of fields are written even if the file omits them.

use std::collections::BTreeMap;

use document::duration;
use serde::{Serialize, Serializer};
use serde_json::{Number, Value};

use super::{
    Audience, BallotField, Condition, ContestKind, DEFAULT_TALLY_KEYS, Definition, ExpectedValue,
    FieldType, MAX_VALUES, Measure, Method, OpenPeriod, Order, Part, PartYield, Tally, VoterRules,
    WEIGHT_DECIMALS,
};
use crate::{decimal, period::PeriodLength, spelling::normalized};

/// Map that serializes in insertion order.
struct OrderedMap<'a, T>(Vec<(&'a str, T)>);

impl<T: Serialize> Serialize for OrderedMap<'_, T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(key, value)| (key, value)))
    }
}

#[derive(Serialize)]
struct DefinitionJson<'a> {
    name: &'a str,
    title: &'a str,
    kind: ContestKind,
    fields: OrderedMap<'a, FieldJson<'a>>,
    tallies: OrderedMap<'a, TallyJson<'a>>,
    board: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    routes: Option<RoutesJson<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    voters: Option<VoterRulesJson<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    open: Option<BTreeMap<&'static str, String>>,
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    hidden: &'a [String],
    #[serde(skip_serializing_if = "Option::is_none")]
    retention: Option<String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    access: BTreeMap<&'static str, Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    audience: Option<Audience>,
    #[serde(skip_serializing_if = "Option::is_none")]
    time_zone: Option<&'a str>,
}

#[derive(Serialize)]
struct FieldJson<'a> {
    r#type: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    title: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_length: Option<usize>,
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    values: &'a [String],
    #[serde(skip_serializing_if = "Option::is_none")]
    min: Option<Number>,
    #[serde(skip_serializing_if = "Option::is_none")]
    max: Option<Number>,
    #[serde(skip_serializing_if = "is_false")]
    optional: bool,
    #[serde(skip_serializing_if = "is_false")]
    draw: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    decimals: Option<u8>,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_choices: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    renamed: Option<OrderedMap<'a, &'a str>>,
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    removed: &'a [String],
    #[serde(skip_serializing_if = "is_false")]
    ignore_case: bool,
    #[serde(skip_serializing_if = "is_false")]
    round: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    unit: Option<&'a str>,
    #[serde(skip_serializing_if = "is_false")]
    ranked: bool,
}

#[derive(Serialize)]
struct TallyJson<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    title: Option<&'a str>,
    by: Vec<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    sum: Option<&'a str>,
    #[serde(rename = "where", skip_serializing_if = "Option::is_none")]
    conditions: Option<BTreeMap<&'a str, Value>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_keys: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    average: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    best: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    order: Option<Order>,
    #[serde(skip_serializing_if = "is_false")]
    drop_extremes: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    then: Vec<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    min_ballots: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    period: Option<PeriodLength>,
    #[serde(skip_serializing_if = "Option::is_none")]
    ties: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    points: Option<&'a [i64]>,
    #[serde(skip_serializing_if = "is_false")]
    runoff: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    combine: Option<OrderedMap<'a, PartJson<'a>>>,
}

#[derive(Serialize)]
struct PartJson<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    title: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    contest: Option<&'a str>,
    tally: &'a str,
    weight: Number,
    #[serde(skip_serializing_if = "Option::is_none")]
    by: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    points: Option<&'a [i64]>,
}

#[derive(Serialize)]
struct RoutesJson<'a> {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    by: Vec<&'a str>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    queues: Vec<QueueRuleJson<'a>>,
}

#[derive(Serialize)]
struct QueueRuleJson<'a> {
    queue: &'a str,
    #[serde(rename = "where", skip_serializing_if = "Option::is_none")]
    conditions: Option<BTreeMap<&'a str, Value>>,
}

#[derive(Serialize)]
struct VoterRulesJson<'a> {
    required: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_ballots: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    every: Option<String>,
    #[serde(skip_serializing_if = "is_false")]
    ignore_case: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    per: Option<&'a str>,
    #[serde(skip_serializing_if = "is_false")]
    corrections: bool,
    #[serde(skip_serializing_if = "is_false")]
    jury: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    judges: Option<u32>,
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde passes a reference"
)]
fn is_false(flag: &bool) -> bool {
    !flag
}

/// Returns the canonical JSON of a definition.
pub(super) fn to_json(definition: &Definition) -> String {
    let document = DefinitionJson {
        name: &definition.name,
        title: &definition.title,
        kind: definition.kind,
        fields: OrderedMap(
            definition
                .fields
                .iter()
                .map(|f| (f.name.as_str(), field_json(f)))
                .collect(),
        ),
        tallies: OrderedMap(
            definition
                .tallies
                .iter()
                .map(|t| (t.name.as_str(), tally_json(definition, t)))
                .collect(),
        ),
        board: definition
            .tallies
            .get(definition.board)
            .map_or("", |t| &t.name),
        routes: routes_json(definition),
        voters: voters_json(definition),
        open: open_json(definition.open),
        hidden: &definition.hidden,
        retention: definition.retention.map(duration::format),
        access: access_json(definition),
        audience: definition.audience,
        time_zone: definition
            .time_zone
            .as_ref()
            .and_then(|zone| zone.iana_name()),
    };

    serde_json::to_string(&document).expect("a definition has text keys only")
}

fn access_json(definition: &Definition) -> BTreeMap<&'static str, Value> {
    let mut access = BTreeMap::new();
    if definition.tokens {
        access.insert("tokens", true.into());
    }
    if let Some(limit) = definition.per_address {
        access.insert("per_address", limit.into());
    }
    if !definition.readers.is_empty() {
        access.insert("readers", definition.readers.clone().into());
    }
    access
}

fn field_json(field: &BallotField) -> FieldJson<'_> {
    let (r#type, max_length, min, max) = match &field.field_type {
        FieldType::Text { max_length, .. } => ("string", Some(*max_length), None, None),
        FieldType::Integer { min, max } => {
            let [min, max] = [min, max].map(|limit| Some(decimal::to_json(*limit, field.decimals)));
            let number = if field.decimals == 0 {
                "integer"
            } else {
                "decimal"
            };
            (
                if field.is_duration {
                    "duration"
                } else {
                    number
                },
                None,
                min,
                max,
            )
        }
    };

    let renamed = OrderedMap(
        field
            .renamed
            .iter()
            .map(|(old, new)| (old.as_str(), new.as_str()))
            .collect(),
    );

    FieldJson {
        r#type,
        title: field.title.as_deref(),
        max_length,
        values: field.field_type.values(),
        min,
        max,
        optional: field.optional,
        draw: field.draw,
        decimals: (field.decimals > 0 || field.is_duration).then_some(field.decimals),
        max_choices: field
            .max_choices
            .filter(|limit| !field.is_ranked || *limit < MAX_VALUES),
        ranked: field.is_ranked,
        renamed: Some(renamed).filter(|renamed| !renamed.0.is_empty()),
        removed: &field.removed,
        ignore_case: field.ignores_case,
        round: field.rounds,
        unit: field.unit.as_deref(),
    }
}

fn field_name(definition: &Definition, field: usize) -> &str {
    definition.fields.get(field).map_or("", |f| &f.name)
}

fn field_names<'a>(definition: &'a Definition, fields: &[usize]) -> Vec<&'a str> {
    fields.iter().map(|f| field_name(definition, *f)).collect()
}

fn conditions_json<'a>(
    definition: &'a Definition,
    all: &[Condition],
) -> Option<BTreeMap<&'a str, Value>> {
    if all.is_empty() {
        return None;
    }

    let conditions = all.iter().map(|Condition { field, value }| {
        let field = &definition.fields[*field];
        let value = match value {
            ExpectedValue::Text(text) => text.as_str().into(),
            ExpectedValue::Integer(units) => {
                Value::Number(decimal::to_json(*units, field.decimals))
            }
        };
        (field.name.as_str(), value)
    });
    Some(conditions.collect())
}

fn tally_json<'a>(definition: &'a Definition, tally: &'a Tally) -> TallyJson<'a> {
    let measured = tally
        .measure
        .field()
        .map(|field| field_name(definition, field));
    let (sum, average, best) = match tally.measure {
        Measure::Sum(_) => (measured, None, None),
        Measure::Average(_) => (None, measured, None),
        Measure::Best(_) => (None, None, measured),
        Measure::Count => (None, None, None),
    };
    // Times have another default.
    let has_times = tally
        .measure
        .field()
        .is_some_and(|field| definition.fields[field].is_duration);

    let mut json = TallyJson {
        title: tally.title.as_deref(),
        by: field_names(definition, &tally.by),
        sum,
        conditions: conditions_json(definition, &tally.conditions),
        max_keys: (tally.max_keys != DEFAULT_TALLY_KEYS).then_some(tally.max_keys),
        average,
        best,
        order: (has_times || !tally.order.is_descending()).then_some(tally.order),
        drop_extremes: tally.drops_extremes,
        then: definition
            .list_tie_breakers(tally)
            .map(|other| other.name.as_str())
            .collect(),
        min_ballots: tally.min_ballots,
        period: tally.period,
        ties: tally.first_wins_ties.then_some("first"),
        points: None,
        runoff: false,
        combine: None,
    };

    match &tally.method {
        Method::Measured => {}
        Method::Points(points) => json.points = Some(points),
        Method::Runoff => json.runoff = true,
        Method::Combined(combination) => {
            let parts = &combination.parts;
            json.combine = Some(OrderedMap(
                parts
                    .iter()
                    .map(|part| (part.name.as_str(), part_json(part)))
                    .collect(),
            ));
            json.then = combination
                .then
                .iter()
                .map(|part| parts[*part].name.as_str())
                .collect();
        }
    }
    json
}

fn part_json(part: &Part) -> PartJson<'_> {
    let (by, points) = match &part.yields {
        PartYield::Value => (Some("value"), None),
        PartYield::Share => (Some("share"), None),
        PartYield::Points(points) => (None, Some(points.as_slice())),
    };
    PartJson {
        title: part.title.as_deref(),
        contest: part.contest.as_deref(),
        tally: &part.tally,
        weight: decimal::to_json(part.weight, WEIGHT_DECIMALS),
        by,
        points,
    }
}

/// Describes how a tally counts, independent of its name, its title, its limits, its `then`, the length of its periods, and
/// the spellings and later names of its texts. The order matters only for the best value.
pub(super) fn describe_counting(definition: &Definition, tally: &Tally) -> String {
    if tally.is_combined() {
        return String::new();
    }

    // Only with `min_ballots` does a sum count its values.
    let counts_values = tally.is_sum_with_minimum() && !definition.voters.corrections;
    let mut tally = Tally {
        then: vec![],
        min_ballots: counts_values.then_some(1),
        period: tally.period.and(Some(PeriodLength::Day)),
        first_wins_ties: tally.first_wins_ties && !definition.voters.corrections,
        ..tally.clone()
    };
    for Condition { field, value } in &mut tally.conditions {
        if let ExpectedValue::Text(text) = value {
            *text = definition.fields[*field].original_name(text).to_owned();
        }
    }
    let order = matches!(tally.measure, Measure::Best(_)).then_some(tally.order);
    // With corrections, tallies are computed from the ballots each time.
    tally.drops_extremes &= !definition.voters.corrections;
    let used = tally.by.iter().copied().chain(tally.measure.field());
    let decimals: Vec<u8> = used
        .map(|field| definition.fields[field].decimals)
        .collect();
    // Rows are merged when they are read, but conditions apply when a ballot is counted.
    let folded = tally
        .conditions
        .iter()
        .filter(|condition| definition.fields[condition.field].merges_spellings())
        .count()
        * usize::from(!definition.voters.corrections);
    let counting = TallyJson {
        title: None,
        max_keys: None,
        order,
        ..tally_json(definition, &tally)
    };
    let counting = (counting, decimals, folded);
    normalized(&serde_json::to_string(&counting).expect("a tally has text keys only")).into_owned()
}

fn routes_json(definition: &Definition) -> Option<RoutesJson<'_>> {
    let by = &definition.route_by;
    let queues = &definition.queues;
    (!by.is_empty() || !queues.is_empty()).then(|| RoutesJson {
        by: field_names(definition, by),
        queues: queues
            .iter()
            .map(|q| QueueRuleJson {
                queue: &q.group,
                conditions: conditions_json(definition, &q.conditions),
            })
            .collect(),
    })
}

fn voters_json(definition: &Definition) -> Option<VoterRulesJson<'_>> {
    let voters = definition.voters;
    (voters != VoterRules::default()).then(|| VoterRulesJson {
        required: voters.required,
        max_ballots: voters.max_ballots,
        every: voters.every.map(duration::format),
        ignore_case: voters.ignores_case,
        per: voters.per.map(|field| field_name(definition, field)),
        corrections: voters.corrections,
        jury: voters.is_jury,
        judges: voters.judges,
    })
}

fn open_json(period: OpenPeriod) -> Option<BTreeMap<&'static str, String>> {
    let mut times = BTreeMap::new();
    if let Some(from) = period.from {
        times.insert("from", from.to_string());
    }
    if let Some(to) = period.to {
        times.insert("to", to.to_string());
    }
    if times.is_empty() { None } else { Some(times) }
}
