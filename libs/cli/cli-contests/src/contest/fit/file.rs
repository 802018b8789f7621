//! Writes the contest file for a surveyed file of ballots.

use std::{fmt::Write as _, path::Path};

use cli_base::ui::{escape_controls, format_count};
use contests::{
    decimal,
    definition::{COMMON_FIELDS, MAX_SUMMED, MAX_TITLE_LENGTH},
    spelling::{fold_accents, join_lines},
};
use serde_json::json;

use super::{
    FileSurvey,
    column::{ColumnSurvey, FittingType},
};
use crate::options::KindName;

/// Longest name of a field that is made from a heading. Leaves room for a number, and for `average_` in a tally's name.
const MAX_NAME_LENGTH: usize = 29;
/// Words that YAML reads as other types than text.
const YAML_WORDS: [&str; 9] = ["true", "false", "null", "yes", "no", "y", "n", "on", "off"];

/// Field of the new contest.
struct FittedField<'a> {
    name: String,
    field_type: FittingType,
    column: &'a ColumnSurvey,
}

/// Returns the text of the file. Users' texts are JSON in it, so they stay texts.
pub fn write_contest(name: &str, kind: KindName, ballots: &Path, survey: &FileSurvey) -> String {
    let mut fields: Vec<FittedField<'_>> = Vec::new();
    for column in &survey.columns {
        let name = name_field(&column.heading, &fields);
        fields.push(FittedField { name, field_type: column.find_type(), column });
    }
    let source = escape_controls(&join_lines(ballots.file_name().unwrap_or_default().to_string_lossy()));
    let count = format_count(survey.ballots, "ballot");
    let kind = if kind == KindName::Votes { "votes" } else { "scores" };
    let quoted =
        if name.starts_with(|c: char| c.is_ascii_digit()) { json!(name).to_string() } else { quote_word(name) };
    let field_lines: String = fields.iter().map(|field| write_field(field, survey.ballots)).collect();
    let (personal, public): (Vec<_>, Vec<_>) = fields.into_iter().partition(|field| field.column.is_personal());
    let tally_lines = write_tallies(if public.is_empty() { &personal } else { &public });
    let hidden: String = personal.iter().flat_map(|field| [", ".to_owned(), quote_word(&field.name)]).collect();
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

/// Returns a name that is made of the heading's letters and digits, and that no other field has.
fn name_field(heading: &str, others: &[FittedField<'_>]) -> String {
    let letters: String = fold_accents(heading).collect();
    let words: Vec<&str> = letters.split(|c: char| !c.is_ascii_alphanumeric()).filter(|w| !w.is_empty()).collect();
    let mut name = words.join("_");
    if !name.starts_with(|c: char| c.is_ascii_lowercase()) {
        name.insert_str(0, "field_");
    }
    name.truncate(MAX_NAME_LENGTH);
    let name = name.trim_end_matches('_');
    let is_free = |name: &String| !COMMON_FIELDS.contains(&name.as_str()) && others.iter().all(|f| f.name != *name);
    let numbered = (2..).map(|number| format!("{name}_{number}"));
    [name.to_owned()].into_iter().chain(numbered).find(is_free).expect("there are more numbers than fields")
}

fn quote_word(word: &str) -> String {
    if YAML_WORDS.contains(&word) { json!(word).to_string() } else { word.to_owned() }
}

fn write_field(FittedField { name, field_type, column }: &FittedField<'_>, ballots: u64) -> String {
    let mut keys = match field_type {
        FittingType::Text { max_length } => format!("type: string, max_length: {max_length}, ignore_case: true"),
        FittingType::Flag => r#"type: string, values: ["true", "false"]"#.to_owned(),
        FittingType::Choices(values) => {
            format!("type: string, values: {}, max_choices: {}", json!(values), values.len())
        }
        FittingType::Number { decimals: 0, min, max } => format!("type: integer, min: {min}, max: {max}"),
        FittingType::Number { decimals, min, max } => {
            format!("type: decimal, decimals: {decimals}, min: {min}, max: {max}")
        }
    };
    // The title lets ballots keep the name that the file has.
    if column.heading != *name {
        let title: String = join_lines(column.heading.trim().into()).chars().take(MAX_TITLE_LENGTH).collect();
        _ = write!(keys, ", title: {}", json!(title));
    }
    if column.filled < ballots {
        keys += ", optional: true";
    }
    let seen = match (field_type, column.format_range()) {
        (FittingType::Number { .. }, Some([low, high])) => format!("{low} to {high}"),
        _ => format_count(column.count_different(), "value"),
    };
    format!("  {}: {{{keys}}}   # in the file: {seen}\n", quote_word(name))
}

/// Counts by each text that repeats, and averages each number by the first of them.
fn write_tallies(fields: &[FittedField<'_>]) -> String {
    let texts = || fields.iter().filter(|field| !matches!(field.field_type, FittingType::Number { .. }));
    let mut keys: Vec<&FittedField<'_>> = texts().filter(|field| field.column.has_repeats()).collect();
    if keys.is_empty() {
        let filled = texts().filter(|field| field.column.filled > 0);
        keys.extend(filled.min_by_key(|field| field.column.count_different()).or(fields.first()));
    }
    let mut lines: String =
        keys.iter().map(|field| format!("  {0}: {{by: [{0}]}}\n", quote_word(&field.name))).collect();
    let Some(first) = keys.first() else { return lines };
    for FittedField { name, field_type, column } in fields.iter().filter(|field| field.name != first.name) {
        let tally = format!("average_{name}");
        if let FittingType::Number { decimals, max, .. } = field_type
            && max * decimal::scale(*decimals) <= MAX_SUMMED
            && !column.has_years()
            && keys.iter().all(|key| key.name != tally)
        {
            _ = writeln!(lines, "  {tally}: {{by: [{}], average: {}}}", quote_word(&first.name), quote_word(name));
        }
    }
    lines
}
