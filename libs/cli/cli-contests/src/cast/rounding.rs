//! Checks that fields with `round` keep the order of the rows in a file.

use std::collections::BTreeMap;

use cli_base::{CommandResult, failure::Failure, report, text_file::TextFile, ui::escape_controls};
use contests::{
    Definition, decimal,
    definition::{BallotField, Measure, Tally},
};
use document::amounts::{format_count, format_phrase};
use serde_json::Value;

use super::{Fields, columns::ExpectedColumns, records::Records, unreadable};
use crate::options::FileFormat;

/// Relative difference below which two values are equal, because programs write `0.1 + 0.2` as 0.30000000000000004.
const FLOAT_NOISE: f64 = 1e-13;

/// Prints a note per field whose values are rounded. Reads the file only if the contest rounds at all.
///
/// # Errors
/// If rounding would tie or swap two rows of a ranking of this file.
pub fn check_rounding(
    file: &TextFile,
    format: FileFormat,
    expected: &ExpectedColumns<'_>,
) -> CommandResult {
    let Some(definition) = expected.definition() else {
        return Ok(());
    };
    let rounded = definition
        .fields
        .iter()
        .enumerate()
        .filter(|(_, field)| field.rounds);
    let mut surveys: Vec<_> = rounded
        .map(|(position, _)| RoundingSurvey::new(&definition, position))
        .collect();
    if surveys.is_empty() {
        return Ok(());
    }

    let mut records = Records::open(file, format, expected)?;
    while let Some(record) = records
        .next()
        .map_err(|error| unreadable(file.path(), &error))?
    {
        if let Some(Ok(ballot)) = record.ballot {
            for survey in &mut surveys {
                survey.add_ballot(&definition, &ballot);
            }
        }
    }
    surveys.iter().try_for_each(RoundingSurvey::check)
}

/// Value of a row with and without rounding. Both are negated in a `best` of which the lowest wins.
struct RowValues {
    exact: f64,
    units: i128,
    /// Number of values in an average, else 1.
    divisor: u32,
}

/// What rounding changes in one field.
struct RoundingSurvey<'d> {
    field: &'d BallotField,
    changed: u64,
    example: Option<String>,
    /// Tallies that rank by the field, each with up to `max_keys` rows.
    tallies: Vec<(&'d Tally, BTreeMap<Vec<String>, RowValues>)>,
}

impl<'d> RoundingSurvey<'d> {
    fn new(definition: &'d Definition, position: usize) -> Self {
        let tallies = definition
            .tallies
            .iter()
            .filter(|tally| tally.measure.field() == Some(position));
        Self {
            field: &definition.fields[position],
            changed: 0,
            example: None,
            tallies: tallies.map(|tally| (tally, BTreeMap::new())).collect(),
        }
    }

    fn add_ballot(&mut self, definition: &Definition, ballot: &Fields) {
        let text = read_text(ballot, self.field);
        let (Some(rounded), Some(exact)) = (
            decimal::round(&text, self.field.decimals),
            decimal::to_float(&text),
        ) else {
            return;
        };
        if !rounded.is_exact {
            self.changed += 1;
            self.example.get_or_insert_with(|| {
                format!(
                    "{text} counts as {}",
                    self.field.format_units(rounded.units)
                )
            });
        }

        for (tally, rows) in &mut self.tallies {
            let is_best = matches!(tally.measure, Measure::Best(_));
            let sign: i8 = if is_best && !tally.order.is_descending() {
                -1
            } else {
                1
            };
            let exact = exact * f64::from(sign);
            let units = i128::from(rounded.units) * i128::from(sign);

            // A tally with `where` is checked for each value of the fields that it names.
            let conditions = tally.conditions.iter().map(|condition| &condition.field);
            let fields = conditions
                .chain(&tally.by)
                .map(|field| &definition.fields[*field]);
            let key: Vec<String> = fields
                .map(|field| field.to_comparable(&read_text(ballot, field)).into_owned())
                .collect();

            if let Some(row) = rows.get_mut(&key) {
                if is_best {
                    row.exact = row.exact.max(exact);
                    row.units = row.units.max(units);
                } else {
                    row.exact += exact;
                    row.units += units;
                }
                if matches!(tally.measure, Measure::Average(_)) {
                    row.divisor += 1;
                }
            } else if rows.len() < tally.max_keys {
                rows.insert(
                    key,
                    RowValues {
                        exact,
                        units,
                        divisor: 1,
                    },
                );
            }
        }
    }

    fn check(&self) -> CommandResult {
        let Some(example) = &self.example else {
            return Ok(());
        };
        let name = &self.field.name;
        let decimals = format_count(self.field.decimals, "decimal");

        for (tally, rows) in &self.tallies {
            if let Some([one, other]) = find_lost_difference(rows, tally.conditions.len()) {
                let message = format!(
                    "`{one}` and `{other}` differ in `{name}`, but would tie or swap places, because it keeps only {decimals}"
                );
                return Err(Failure::usage(escape_controls(&message)).hint(
                    "use a smaller unit, for example by multiplying the column by 1000; if they should tie, round the \
                     values in the file",
                ));
            }
        }

        let values = format_phrase(self.changed, "value is", "values are");
        report!("note: {values} rounded to {decimals} in `{name}`: {example}");
        Ok(())
    }
}

fn read_text(ballot: &Fields, field: &BallotField) -> String {
    match ballot.get(&field.name) {
        Some(Value::String(text)) => text.trim().to_owned(),
        Some(Value::Null) | None => String::new(),
        Some(other) => other.to_string(),
    }
}

/// Returns the keys of two rows whose order is lost by rounding. Rows compete if the first `shared` parts of their keys
/// are equal.
fn find_lost_difference(
    rows: &BTreeMap<Vec<String>, RowValues>,
    shared: usize,
) -> Option<[String; 2]> {
    let to_exact = |row: &RowValues| row.exact / f64::from(row.divisor);
    let mut sorted: Vec<_> = rows
        .iter()
        .map(|(key, row)| (key.split_at(shared), row))
        .collect();
    sorted.sort_by(|(one_key, one), (other_key, other)| {
        one_key
            .0
            .cmp(other_key.0)
            .then(to_exact(other).total_cmp(&to_exact(one)))
    });

    sorted
        .array_windows()
        .find_map(|[(one_key, one), (other_key, other)]| {
            let differs = to_exact(one) - to_exact(other) > FLOAT_NOISE * to_exact(one).abs();
            let keeps_order =
                one.units * i128::from(other.divisor) > other.units * i128::from(one.divisor);
            let is_lost = one_key.0 == other_key.0 && differs && !keeps_order;
            is_lost.then(|| [one_key.1.join(" "), other_key.1.join(" ")])
        })
}
