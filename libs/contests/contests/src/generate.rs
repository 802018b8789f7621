//! Generates realistic ballots. A seed gives the same lines on every machine and in every version.
//!
//! Popular values are much more frequent than others (Zipf's law), as in real votes. The generator calculates only with
//! whole numbers, because floating-point results may differ between machines.

use serde_json::{Map, Value};

use crate::definition::{BallotField, CHOICE_SEPARATOR, Definition, FieldType, MAX_INTEGER};

mod invalid;
mod names;
pub(crate) mod random;
#[cfg(test)]
mod tests;

pub use invalid::GeneratedLine;
use names::{BANDS, FIRST_NAMES, LAST_NAMES};
use random::Random;

/// One ballot in this many omits a field with `draw`, so that ingest draws its value.
const BALLOTS_PER_DRAWN_FIELD: u64 = 10;
/// One ballot in this many lacks an optional field.
const BALLOTS_PER_OMITTED_FIELD: u64 = 5;
/// Distinct texts of a free-text field.
const DISTINCT_TEXTS: usize = 50;
/// Distinct voters.
const DISTINCT_VOTERS: u64 = 100_000;

/// Endless iterator over ballots.
pub struct Generator<'d> {
    definition: &'d Definition,
    random: Random,
    /// Invalid lines per thousand.
    invalid_per_thousand: u64,
}

impl<'d> Generator<'d> {
    /// Creates a generator. Of a thousand lines, `invalid_per_thousand` are invalid, in various ways.
    pub fn new(definition: &'d Definition, seed: u64, invalid_per_thousand: u16) -> Self {
        Self {
            definition,
            random: Random::new(seed),
            invalid_per_thousand: invalid_per_thousand.into(),
        }
    }

    fn draw_ballot(&mut self) -> Map<String, Value> {
        let definition = self.definition;
        let (band, albums) = *self.random.pick_popular(BANDS);
        let (album, year) = *self.random.pick_popular(albums);
        let has_band_fields = ["name", "album", "year"]
            .iter()
            .all(|name| definition.field_position(name).is_some());

        let mut ballot = Map::new();
        for field in &definition.fields {
            let is_omitted = (field.draw && self.random.one_in(BALLOTS_PER_DRAWN_FIELD))
                || (field.optional && self.random.one_in(BALLOTS_PER_OMITTED_FIELD));
            let known: Option<Value> = match field.name.as_str() {
                "name" if has_band_fields => Some(band.into()),
                "album" if has_band_fields => Some(album.into()),
                "year" if has_band_fields => Some(year.into()),
                _ => None,
            };

            let value = known
                .filter(|v| fits_field(field, v))
                .unwrap_or_else(|| self.draw_value(field));
            if !is_omitted {
                ballot.insert(field.name.clone(), value);
            }
        }

        if definition.voters.required {
            ballot.insert(
                "voter".to_owned(),
                format!("voter-{}", self.random.below(DISTINCT_VOTERS)).into(),
            );
        }
        ballot
    }

    fn draw_value(&mut self, field: &BallotField) -> Value {
        match &field.field_type {
            FieldType::Integer { min, max } => field.to_json(self.draw_integer(*min, *max)),
            FieldType::Text { values, .. } if field.is_ranked => self
                .draw_order(values, field.max_choices.unwrap_or(1))
                .into(),
            FieldType::Text { values, .. } if !values.is_empty() => {
                self.random.pick_popular(values).clone().into()
            }
            FieldType::Text { max_length, .. } => {
                let text = match field.name.as_str() {
                    "student" | "person" | "player" | "name" => self.draw_person(),
                    name => format!(
                        "{name} {}",
                        self.random.pick_popular_index(DISTINCT_TEXTS) + 1
                    ),
                };
                text.chars()
                    .take(*max_length)
                    .collect::<String>()
                    .trim()
                    .into()
            }
        }
    }

    /// Draws the text of a ranked field with 1 to `most` choices.
    fn draw_order(&mut self, values: &[String], most: usize) -> String {
        let mut rest = Vec::from_iter(values.iter().map(String::as_str));
        let places = 1 + self.random.below(most.min(values.len()) as u64);
        let order = Vec::from_iter(
            (0..places).map(|_| rest.remove(self.random.pick_popular_index(rest.len()))),
        );
        order.join(&CHOICE_SEPARATOR.to_string())
    }

    fn draw_person(&mut self) -> String {
        format!(
            "{} {}",
            self.random.pick_popular(FIRST_NAMES),
            self.random.pick_popular(LAST_NAMES)
        )
    }

    /// Prefers the upper end of small ranges, as for numbers of stars, and the lower end of large ones, as for ages.
    fn draw_integer(&mut self, min: i64, max: i64) -> i64 {
        let low = if min == -MAX_INTEGER { 0.min(max) } else { min };
        let width = max.abs_diff(low).min(1_000) + 1;
        let first = self.random.below(width);
        let second = self.random.below(width);
        let drawn = if width <= 10 {
            first.max(second)
        } else {
            first.min(second)
        };
        low.saturating_add_unsigned(drawn)
    }
}

impl Iterator for Generator<'_> {
    type Item = GeneratedLine;

    fn next(&mut self) -> Option<GeneratedLine> {
        let ballot = self.draw_ballot();
        let is_invalid = self.random.below(1_000) < self.invalid_per_thousand;
        Some(if is_invalid {
            invalid::make_invalid(self.definition, ballot, &mut self.random)
        } else {
            GeneratedLine::Ballot(ballot)
        })
    }
}

fn fits_field(field: &BallotField, value: &Value) -> bool {
    match (&field.field_type, value) {
        (FieldType::Integer { min, max }, Value::Number(n)) if field.decimals == 0 => {
            n.as_i64().is_some_and(|n| (min..=max).contains(&&n))
        }
        (FieldType::Text { max_length, values }, Value::String(text)) => {
            text.chars().count() <= *max_length && (values.is_empty() || values.contains(text))
        }
        _ => false,
    }
}

/// Returns the columns of a ballot table: `voter` if required, then the fields.
pub fn csv_columns(definition: &Definition) -> Vec<&str> {
    let voter = definition.voters.required.then_some("voter");
    voter
        .into_iter()
        .chain(definition.fields.iter().map(|f| f.name.as_str()))
        .collect()
}
