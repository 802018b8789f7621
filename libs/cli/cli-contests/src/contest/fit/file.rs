//! Writes the contest file for a surveyed file of ballots.

use std::{fmt::Write as _, path::Path};

use cli_base::ui::{escape_controls, format_count};
use contests::{
    definition::{DEFAULT_TALLY_KEYS, MAX_TALLY_KEYS, Measure, Order, shorten_title},
    duration,
    spelling::join_lines,
};
use serde_json::json;

use super::{
    choices::count_fitting_choices,
    column::FittingType,
    numbers::NumberType,
    plan::{ContestPlan, FittedField, FittedTally},
    survey::FileSurvey,
};
use crate::options::{InitOptions, KindName};

/// Words that YAML reads as other types than text.
const YAML_WORDS: [&str; 9] = ["true", "false", "null", "yes", "no", "y", "n", "on", "off"];
/// Factor by which `max_keys` exceeds the keys in the file, if its limit allows.
const KEY_ROOM: usize = 2;

/// Returns the text of the file. Users' texts are JSON in it, so they stay texts.
pub fn write_contest(
    options: &InitOptions,
    ballots: &Path,
    survey: &FileSurvey,
    plan: &ContestPlan<'_>,
) -> String {
    let name = &options.name;
    let source = escape_controls(&join_lines(
        ballots.file_name().unwrap_or_default().to_string_lossy(),
    ));
    let count = format_count(survey.ballots, "ballot");
    let kind = if options.kind == KindName::Votes {
        "votes"
    } else {
        "scores"
    };
    let quoted = if name.starts_with(|c: char| c.is_ascii_digit()) {
        json!(name).to_string()
    } else {
        quote_word(name)
    };

    let field_lines: String = plan
        .fields
        .iter()
        .map(|field| write_field(field, survey.ballots))
        .collect();
    let tally_lines: String = plan
        .tallies
        .iter()
        .map(|tally| write_tally(tally, &plan.fields))
        .collect();
    let personal = plan.fields.iter().filter(|field| field.is_personal);
    let hidden: String = personal
        .flat_map(|field| [", ".to_owned(), quote_word(&field.name)])
        .collect();

    format!(
        "\
# Contest for the {count} in {source}. Create it with: marea contest apply {name}.yaml
# Clients then send ballots to: POST /{kind}/{name}
name: {quoted}
title: {quoted}
kind: {kind}
# Fields of a ballot. The limits leave room for later values; narrow them if you know better. To prevent made-up
# texts, list the allowed ones: `values: [one, other]`. `decimals` cannot change after the first ballot.
fields:
{field_lines}\
# Rankings: the number of ballots, or the `sum`, `average` or `best` value of a field, for each value of `by`.
# Standings show the first one by default.
tallies:
{tally_lines}\
# The log of ballots is public, except for these fields. Add those with personal data.
hidden: [voter{hidden}]
# To count one ballot per voter, every ballot needs a `voter`:
# voters: {{ignore_case: true, max_ballots: 1}}
"
    )
}

fn quote_word(word: &str) -> String {
    if YAML_WORDS.contains(&word) {
        json!(word).to_string()
    } else {
        word.to_owned()
    }
}

fn write_field(
    FittedField {
        name,
        field_type,
        column,
        is_personal,
    }: &FittedField<'_>,
    ballots: u64,
) -> String {
    let mut keys = match field_type {
        FittingType::Text { max_length } => {
            format!("type: string, max_length: {max_length}, ignore_case: true")
        }
        FittingType::Flag => r#"type: string, values: ["true", "false"]"#.to_owned(),
        FittingType::Choices(values) => {
            let limit = count_fitting_choices(values);
            let ranked = if column.is_ranked(field_type) {
                ", ranked: true"
            } else {
                ""
            };
            format!(
                "type: string, values: {}{ranked}, max_choices: {limit}, ignore_case: true",
                json!(values)
            )
        }
        FittingType::Number(NumberType {
            decimals: 0,
            min,
            max,
            ..
        }) => {
            format!("type: integer, min: {min}, max: {max}")
        }
        FittingType::Number(NumberType {
            decimals,
            min,
            max,
            rounds,
        }) => {
            let round = if *rounds { ", round: true" } else { "" };
            format!("type: decimal, decimals: {decimals}{round}, min: {min}, max: {max}")
        }
        FittingType::Duration {
            decimals: duration::DEFAULT_DECIMALS,
        } => "type: duration".to_owned(),
        FittingType::Duration { decimals } => format!("type: duration, decimals: {decimals}"),
    };

    if let (FittingType::Number(_), Some(unit)) = (field_type, column.find_unit()) {
        _ = write!(keys, ", unit: {}", json!(unit));
    }

    // The title lets ballots keep the name that the file has.
    if column.heading != *name {
        _ = write!(keys, ", title: {}", json!(shorten_title(&column.heading)));
    }

    // An export lacks hidden fields.
    if *is_personal || column.has_gaps(field_type, ballots) {
        keys += ", optional: true";
    }
    format!(
        "  {}: {{{keys}}}   # in the file: {}\n",
        quote_word(name),
        column.describe_values(field_type)
    )
}

fn write_tally(tally: &FittedTally, fields: &[FittedField<'_>]) -> String {
    let ranking = &tally.ranking;
    let name = |field: usize| quote_word(&fields[field].name);
    let mut keys = format!(
        "by: [{}]",
        ranking
            .by
            .iter()
            .map(|field| name(*field))
            .collect::<Vec<_>>()
            .join(", ")
    );
    keys += &match ranking.measure {
        Measure::Count if ranking.by.iter().any(|field| fields[*field].is_ranked()) => {
            ", runoff: true".to_owned()
        }
        Measure::Count => String::new(),
        Measure::Sum(field) => format!(", sum: {}", name(field)),
        Measure::Average(field) => format!(", average: {}", name(field)),
        Measure::Best(field) => format!(", best: {}", name(field)),
    };

    let measured = ranking
        .measure
        .field()
        .map(|field| &fields[field].field_type);
    if ranking.order == Order::Ascending {
        keys += ", order: ascending";
    } else if matches!(measured, Some(FittingType::Duration { .. })) {
        keys += ", order: descending";
    }
    if let Some(count @ 1..) = ranking.min_ballots {
        _ = write!(keys, ", min_ballots: {count}");
    }
    if let Some(other) = &tally.then {
        _ = write!(keys, ", then: [{other}]");
    }

    let max_keys = (KEY_ROOM * tally.keys)
        .next_multiple_of(DEFAULT_TALLY_KEYS)
        .min(MAX_TALLY_KEYS);
    if max_keys > DEFAULT_TALLY_KEYS {
        _ = write!(keys, ", max_keys: {max_keys}");
    }
    format!("  {}: {{{keys}}}\n", quote_word(&tally.name))
}
