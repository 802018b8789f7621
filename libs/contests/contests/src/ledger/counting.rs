//! Counts ballots for one tally.

use core::fmt::NumBuffer;
use std::collections::HashMap;

use super::{
    Increment, KEY_SEPARATOR, MAX_VALUE_COUNTERS, MISSING_PREFIX, Moment, NON_POSITIVE_PREFIX,
    REACHED_PREFIX, ValueCounter, combine_amounts, list_value_counters, timed::CHANGING_GRADE,
};
use crate::{
    ballot::FieldValue,
    definition::{BallotField, Condition, ExpectedValue, Measure, Method, Tally},
    spelling::normalized,
};

/// What ballots add to the counters of one key.
#[derive(Default)]
struct KeyAmounts {
    own: Option<i64>,
    /// One per [`ValueCounter`].
    values: [Option<i64>; MAX_VALUE_COUNTERS],
    missing: i64,
    non_positive: i64,
    /// The [`Moment`] at which the key has reached its value, if that breaks ties.
    reached: Option<i64>,
}

/// Sums of one tally, by key.
struct TallyAmounts<'t> {
    tally: &'t Tally,
    value_counters: Vec<ValueCounter>,
    averages_times: bool,
    by_key: HashMap<String, KeyAmounts>,
}

/// Returns what the ballots add to one tally, by key. Each comes with its position among the counted ballots of its batch.
pub(crate) fn count_tally<'b>(
    tally: &Tally,
    fields: &[BallotField],
    ballots: impl IntoIterator<Item = (usize, &'b [FieldValue<'b>])>,
) -> Vec<Increment> {
    if tally.is_combined() {
        return vec![];
    }

    let mut amounts = TallyAmounts {
        tally,
        value_counters: list_value_counters(tally),
        averages_times: tally.measures_time(fields) && matches!(tally.measure, Measure::Average(_)),
        by_key: HashMap::new(),
    };
    let several = tally
        .by
        .iter()
        .copied()
        .find(|field| fields[*field].max_choices.is_some());
    let mut key = String::new();

    for (position, values) in ballots {
        if !tally
            .conditions
            .iter()
            .all(|condition| meets_condition(condition, fields, values))
        {
            continue;
        }
        let mut add = |choice, measured| {
            write_key(&mut key, tally, values, choice);
            amounts.add(&key, position, measured);
        };

        let choices = several.and_then(|field| match values.get(field) {
            Some(FieldValue::Text(text)) => Some(
                fields[field]
                    .split_choices(text)
                    .map(move |choice| (field, choice)),
            ),
            _ => None,
        });
        match (&tally.method, choices) {
            (Method::Measured, None) => add(None, measure_ballot(tally, fields, values)),
            (Method::Measured, Some(choices)) => {
                let measured = measure_ballot(tally, fields, values);
                choices.for_each(|choice| add(Some(choice), measured));
            }
            (Method::Points(points), Some(choices)) => {
                for ((field, choice), points) in choices.zip(points) {
                    if !choice.is_empty() && *points > 0 {
                        add(Some((field, choice)), Some((*points, 0)));
                    }
                }
            }
            // The whole order is the key.
            (Method::Runoff, Some(_)) => add(None, Some((1, 0))),
            (Method::Points(_) | Method::Runoff, None) | (Method::Combined(_), _) => {}
        }
    }
    amounts.into_increments()
}

impl TallyAmounts<'_> {
    /// Adds a ballot with the result of [`measure_ballot`].
    fn add(&mut self, key: &str, position: usize, measured: Option<(i64, i64)>) {
        // Most ballots have the key of an earlier one, and need no copy of it.
        let amounts = match self.by_key.get_mut(key) {
            Some(amounts) => amounts,
            None => self.by_key.entry(key.to_owned()).or_default(),
        };
        let Some((amount, value)) = measured else {
            return amounts.missing += 1;
        };

        *amounts.own.get_or_insert(0) += amount;
        if amount <= 0 || (self.averages_times && value == 0) {
            amounts.non_positive += 1;
        }
        for (counter, old) in self.value_counters.iter().zip(&mut amounts.values) {
            let new = counter.sign * value;
            *old = Some(old.map_or(new, |old| combine_amounts(&counter.name, old, new)));
        }

        if self.tally.first_wins_ties {
            let grade = match self.tally.measure {
                Measure::Best(_) => self.value_counters[0].sign * value,
                Measure::Sum(_) if amount == 0 => 0,
                Measure::Count | Measure::Sum(_) | Measure::Average(_) => CHANGING_GRADE,
            };
            amounts.reached = amounts.reached.max(Some(Moment::encode(grade, position)));
        }
    }

    fn into_increments(self) -> Vec<Increment> {
        let name = &self.tally.name;
        let mut increments = Vec::with_capacity(self.by_key.len());

        for (key, amounts) in self.by_key {
            let mut push = |tally, amount| {
                increments.push(Increment {
                    tally,
                    key: key.clone(),
                    amount,
                })
            };
            for (counter, amount) in self
                .value_counters
                .iter()
                .zip(amounts.values.into_iter().flatten())
            {
                push(counter.name.clone(), amount);
            }
            for (prefix, amount) in [
                (MISSING_PREFIX, amounts.missing),
                (NON_POSITIVE_PREFIX, amounts.non_positive),
            ] {
                if amount > 0 {
                    push(format!("{prefix}{name}"), amount);
                }
            }
            if let Some(amount) = amounts.reached {
                push(format!("{REACHED_PREFIX}{name}"), amount);
            }

            if let Some(amount) = amounts.own {
                increments.push(Increment {
                    tally: name.clone(),
                    key,
                    amount,
                });
            }
        }
        increments
    }
}

fn meets_condition(
    condition: &Condition,
    fields: &[BallotField],
    values: &[FieldValue<'_>],
) -> bool {
    match (&condition.value, values.get(condition.field)) {
        (ExpectedValue::Text(wanted), Some(FieldValue::Text(text))) => {
            let field = &fields[condition.field];
            field.split_choices(text).any(|choice| {
                let is_wanted =
                    wanted == choice || field.to_comparable(wanted) == field.to_comparable(choice);
                // A tally that catches up meets the names that choices had then.
                is_wanted
                    || (!field.renamed.is_empty() && field.find_choice(choice) == Some(wanted))
            })
        }
        (ExpectedValue::Integer(wanted), Some(FieldValue::Integer(number))) => wanted == number,
        _ => false,
    }
}

/// Returns a ballot's amount for the tally's own counter, and its value for the further ones. `None` if it lacks the
/// value.
fn measure_ballot(
    tally: &Tally,
    fields: &[BallotField],
    values: &[FieldValue<'_>],
) -> Option<(i64, i64)> {
    let number = match tally.measure.field().and_then(|field| values.get(field)) {
        Some(FieldValue::Integer(number)) => Some(*number),
        _ => None,
    };
    match tally.measure {
        Measure::Count => Some((1, 0)),
        Measure::Sum(_) => Some((number?, 1)),
        // Sums and averages keep such a time, because their `order` may change later.
        Measure::Best(_) if number == Some(0) && tally.ranks_shortest_time(fields) => None,
        Measure::Best(_) | Measure::Average(_) => Some((1, number?)),
    }
}

/// Replaces `key` by that of a ballot, with normalized texts. `choice` replaces the value of the field at its position.
fn write_key(
    key: &mut String,
    tally: &Tally,
    values: &[FieldValue<'_>],
    choice: Option<(usize, &str)>,
) {
    key.clear();
    for (i, field) in tally.by.iter().enumerate() {
        if i > 0 {
            key.push(KEY_SEPARATOR);
        }
        match (values.get(*field), choice) {
            (_, Some((at, one))) if at == *field => key.push_str(&normalized(one)),
            (Some(FieldValue::Text(text)), _) => key.push_str(&normalized(text)),
            (Some(FieldValue::Integer(number)), _) => {
                key.push_str(number.format_into(&mut NumBuffer::new()));
            }
            (Some(FieldValue::Missing) | None, _) => {}
        }
    }
}
