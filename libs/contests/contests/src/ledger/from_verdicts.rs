//! Creates ledger entries from batches and their verdicts.

use core::fmt::NumBuffer;
use std::collections::HashMap;

use super::{
    BallotVerdict, Increment, KEY_SEPARATOR, LedgerEntry, MAX_VALUE_COUNTERS, MISSING_PREFIX,
    NON_POSITIVE_PREFIX, combine_amounts, list_value_counters, versions::list_versions,
};
use crate::{
    ballot::FieldValue,
    batch::Batch,
    catch_up::count_revision,
    definition::{BallotField, Condition, Definition, ExpectedValue, Measure, Tally},
    spelling::normalized,
    strike::{BatchRuling, RULING_COUNT, Ruling},
};

/// The verdicts or the definition do not belong to the batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected one verdict per ballot, and the definition that the batch was checked against")]
pub struct BatchMismatch;

impl LedgerEntry {
    /// Creates the entry of a batch from one verdict per ballot. Counted ballots must have passed
    /// [`Definition::check_ballot`].
    ///
    /// # Errors
    /// If the number of verdicts differs, or the batch has another contest, revision or fields.
    pub fn from_verdicts(
        definition: &Definition,
        batch: &Batch<'_>,
        verdicts: &[BallotVerdict],
    ) -> Result<Self, BatchMismatch> {
        if verdicts.len() != batch.ballots.len() || !definition.matches_header(&batch.header) {
            return Err(BatchMismatch);
        }

        let increments = if definition.voters.corrections {
            list_versions(definition, batch, verdicts)
        } else {
            count_tallies(definition, batch, verdicts)
        };

        let mut entry = Self {
            increments,
            ..Self::without_increments(batch, verdicts)
        };
        entry.increments.extend(count_revision(&entry));
        entry.increments.sort();
        Ok(entry)
    }

    /// Creates the entry of a batch without any valid ballot, for example of an unknown contest.
    pub fn all_dead(batch: &Batch<'_>) -> Self {
        Self::without_increments(batch, &vec![BallotVerdict::Dead; batch.ballots.len()])
    }

    fn without_increments(batch: &Batch<'_>, verdicts: &[BallotVerdict]) -> Self {
        let header = &batch.header;
        let count =
            |wanted: BallotVerdict| verdicts.iter().filter(|v| **v == wanted).count() as u64;
        let conflicting = count(BallotVerdict::Conflicting);
        Self {
            batch: header.batch,
            contest: header.contest.clone(),
            revision: header.revision,
            producer: header.producer,
            number: header.number,
            cumulative: header.cumulative,
            confirmed: header.confirmed,
            last: header.last,
            time: header.time,
            ballots: verdicts.len() as u64,
            counted: count(BallotVerdict::Counted),
            duplicate: count(BallotVerdict::Duplicate) + conflicting,
            conflicting,
            over_limit: count(BallotVerdict::OverLimit),
            dead: count(BallotVerdict::Dead),
            increments: vec![],
        }
    }
}

/// Returns what a batch adds to all tallies, and to the number of rulings.
fn count_tallies(
    definition: &Definition,
    batch: &Batch<'_>,
    verdicts: &[BallotVerdict],
) -> Vec<Increment> {
    let logged = batch
        .ballots
        .iter()
        .zip(verdicts)
        .filter(|(_, verdict)| **verdict == BallotVerdict::Counted);
    let ballots = logged.filter(|(ballot, _)| Ruling::of_tenant(ballot.tenant).is_none());
    let counted: Vec<_> = ballots.map(|(ballot, _)| batch.values(ballot)).collect();
    let count = |tally| count_tally(tally, &definition.fields, counted.iter().copied());
    let amount = BatchRuling::list(batch, verdicts).len() as i64;
    let rulings = (amount > 0).then(|| Increment {
        tally: RULING_COUNT.to_owned(),
        key: String::new(),
        amount,
    });
    definition
        .tallies
        .iter()
        .flat_map(count)
        .chain(rulings)
        .collect()
}

/// What ballots add to the counters of one key.
#[derive(Default)]
struct KeyAmounts {
    own: Option<i64>,
    /// One per [`ValueCounter`](super::ValueCounter).
    values: [Option<i64>; MAX_VALUE_COUNTERS],
    missing: i64,
    non_positive: i64,
}

/// Returns what the ballots add to one tally, by key.
pub(crate) fn count_tally<'b>(
    tally: &Tally,
    fields: &[BallotField],
    ballots: impl Iterator<Item = &'b [FieldValue<'b>]>,
) -> Vec<Increment> {
    let value_counters = list_value_counters(tally);
    let has_times = tally.measures_time(fields);
    let several = tally
        .by
        .iter()
        .copied()
        .find(|field| fields[*field].max_choices.is_some());

    let mut by_key: HashMap<String, KeyAmounts> = HashMap::new();
    let mut key = String::new();
    for values in ballots.filter(|values| {
        tally
            .conditions
            .iter()
            .all(|c| meets_condition(c, fields, values))
    }) {
        let measured = measure_ballot(tally, fields, values);
        let mut add = |choice| {
            write_key(&mut key, tally, values, choice);
            // Most ballots have the key of an earlier one, and need no copy of it.
            let amounts = match by_key.get_mut(&key) {
                Some(amounts) => amounts,
                None => by_key.entry(key.clone()).or_default(),
            };

            let Some((amount, value)) = measured else {
                return amounts.missing += 1;
            };
            *amounts.own.get_or_insert(0) += amount;
            if amount <= 0
                || (has_times && value == 0 && matches!(tally.measure, Measure::Average(_)))
            {
                amounts.non_positive += 1;
            }
            for (counter, old) in value_counters.iter().zip(&mut amounts.values) {
                let new = counter.sign * value;
                *old = Some(old.map_or(new, |old| combine_amounts(&counter.name, old, new)));
            }
        };
        match several.map(|field| (field, values.get(field))) {
            Some((field, Some(FieldValue::Text(text)))) => {
                fields[field]
                    .split_choices(text)
                    .for_each(|choice| add(Some((field, choice))));
            }
            _ => add(None),
        }
    }

    let mut increments = Vec::with_capacity(by_key.len());
    for (
        key,
        KeyAmounts {
            own,
            values,
            missing,
            non_positive,
        },
    ) in by_key
    {
        for (counter, amount) in value_counters.iter().zip(values.into_iter().flatten()) {
            increments.push(Increment {
                tally: counter.name.clone(),
                key: key.clone(),
                amount,
            });
        }
        for (prefix, amount) in [
            (MISSING_PREFIX, missing),
            (NON_POSITIVE_PREFIX, non_positive),
        ] {
            if amount > 0 {
                increments.push(Increment {
                    tally: format!("{prefix}{}", tally.name),
                    key: key.clone(),
                    amount,
                });
            }
        }
        increments.extend(own.map(|amount| Increment {
            tally: tally.name.clone(),
            key,
            amount,
        }));
    }
    increments
}

fn meets_condition(
    condition: &Condition,
    fields: &[BallotField],
    values: &[FieldValue<'_>],
) -> bool {
    match (&condition.value, values.get(condition.field)) {
        (ExpectedValue::Text(wanted), Some(FieldValue::Text(text))) => {
            let field = &fields[condition.field];
            let is_wanted = |choice| {
                wanted == choice || field.to_comparable(wanted) == field.to_comparable(choice)
            };
            // A tally that catches up meets the names that choices had then.
            let was_renamed =
                |choice| !field.renamed.is_empty() && field.find_choice(choice) == Some(wanted);
            field
                .split_choices(text)
                .any(|choice| is_wanted(choice) || was_renamed(choice))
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
