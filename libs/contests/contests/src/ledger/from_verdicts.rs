//! Creates ledger entries from batches and their verdicts.

use std::{borrow::Cow, collections::HashMap};

use super::{
    BallotVerdict, Increment, KEY_SEPARATOR, LedgerEntry, MAX_VALUE_COUNTERS, combine_amounts, list_value_counters,
    versions::list_versions,
};
use crate::{
    ballot::FieldValue,
    batch::Batch,
    definition::{BallotField, Condition, Definition, ExpectedValue, Measure, Tally},
    spelling::{is_same_text, normalized},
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
        let counted = || {
            let pairs = batch.ballots.iter().zip(verdicts);
            pairs.filter(|(_, v)| **v == BallotVerdict::Counted).map(|(cast, _)| batch.values(cast))
        };
        let mut increments: Vec<_> = match definition.voters.corrections {
            true => list_versions(definition, batch, verdicts),
            false => definition.tallies.iter().flat_map(|t| count_tally(t, &definition.fields, counted())).collect(),
        };
        increments.sort();
        Ok(Self { increments, ..Self::without_increments(batch, verdicts) })
    }

    /// Creates the entry of a batch without any valid ballot, for example of an unknown contest.
    pub fn all_dead(batch: &Batch<'_>) -> Self {
        Self::without_increments(batch, &vec![BallotVerdict::Dead; batch.ballots.len()])
    }

    fn without_increments(batch: &Batch<'_>, verdicts: &[BallotVerdict]) -> Self {
        let header = &batch.header;
        let count = |wanted: BallotVerdict| verdicts.iter().filter(|v| **v == wanted).count() as u64;
        let conflicting = count(BallotVerdict::Conflicting);
        Self {
            batch: header.batch,
            contest: header.contest.clone(),
            revision: header.revision,
            slot: header.slot,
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

/// Returns what the ballots add to one tally, by key.
pub(crate) fn count_tally<'b>(
    tally: &Tally,
    fields: &[BallotField],
    ballots: impl Iterator<Item = &'b [FieldValue<'b>]>,
) -> Vec<Increment> {
    let value_counters = list_value_counters(tally);
    let several = tally.by.iter().copied().find(|field| fields[*field].max_choices.is_some());
    // The amount of the tally's own counter, and of the further ones.
    let mut amounts: HashMap<Cow<'b, str>, (i64, [Option<i64>; MAX_VALUE_COUNTERS])> = HashMap::new();
    for values in ballots.filter(|values| tally.conditions.iter().all(|c| meets_condition(c, fields, values))) {
        let Some((amount, value)) = measure_ballot(tally, values) else { continue };
        let mut add = |choice| {
            let (sum, further) = amounts.entry(tally_key(tally, values, choice)).or_default();
            *sum += amount;
            for (counter, old) in value_counters.iter().zip(further) {
                let new = counter.sign * value;
                *old = Some(old.map_or(new, |old| combine_amounts(&counter.name, old, new)));
            }
        };
        match several.map(|field| (field, values.get(field))) {
            Some((field, Some(FieldValue::Text(text)))) => {
                fields[field].split_choices(text).for_each(|choice| add(Some((field, choice))));
            }
            _ => add(None),
        }
    }
    let mut increments = Vec::with_capacity(amounts.len());
    for (key, (amount, further)) in amounts {
        for (counter, amount) in value_counters.iter().zip(further.into_iter().flatten()) {
            increments.push(Increment { tally: counter.name.clone(), key: key.to_string(), amount });
        }
        increments.push(Increment { tally: tally.name.clone(), key: key.into_owned(), amount });
    }
    increments
}

fn meets_condition(condition: &Condition, fields: &[BallotField], values: &[FieldValue<'_>]) -> bool {
    match (&condition.value, values.get(condition.field)) {
        (ExpectedValue::Text(wanted), Some(FieldValue::Text(text))) => {
            fields[condition.field].split_choices(text).any(|choice| is_same_text(wanted, choice))
        }
        (ExpectedValue::Integer(wanted), Some(FieldValue::Integer(number))) => wanted == number,
        _ => false,
    }
}

/// Returns a ballot's amount for the tally's own counter, and its value for the further ones. `None` if it has no value for an
/// average or a best value.
fn measure_ballot(tally: &Tally, values: &[FieldValue<'_>]) -> Option<(i64, i64)> {
    let number = match tally.measure.field().and_then(|field| values.get(field)) {
        Some(FieldValue::Integer(number)) => Some(*number),
        _ => None,
    };
    match tally.measure {
        Measure::Count => Some((1, 0)),
        Measure::Sum(_) => Some((number.unwrap_or(0), 0)),
        Measure::Best(_) | Measure::Average(_) => Some((1, number?)),
    }
}

/// Returns a ballot's key with normalized texts. `choice` replaces the value of the field at its position. Borrows the
/// common case: one text field that is already normalized.
fn tally_key<'b>(tally: &Tally, values: &'b [FieldValue<'b>], choice: Option<(usize, &'b str)>) -> Cow<'b, str> {
    let select_text = |field: usize, text: &'b str| choice.filter(|(at, _)| *at == field).map_or(text, |(_, one)| one);
    if let [field] = tally.by.as_slice()
        && let Some(FieldValue::Text(text)) = values.get(*field)
    {
        return normalized(select_text(*field, text));
    }
    let mut key = String::with_capacity(64);
    for (i, field) in tally.by.iter().enumerate() {
        if i > 0 {
            key.push(KEY_SEPARATOR);
        }
        match values.get(*field) {
            Some(FieldValue::Text(text)) => key.push_str(&normalized(select_text(*field, text))),
            Some(FieldValue::Integer(number)) => key.push_str(&number.to_string()),
            Some(FieldValue::Missing) | None => {}
        }
    }
    Cow::Owned(key)
}
