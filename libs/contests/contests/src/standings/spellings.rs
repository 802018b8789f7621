//! Chooses how a row is spelled if people have typed its text in several ways.

use std::cmp::Reverse;

use super::Counters;
use crate::{
    Definition,
    definition::{BallotField, Measure},
    ledger::KEY_SEPARATOR,
    period::PeriodLength,
    text_map::TextMap,
};

/// Separates the comparable form of a text from a spelling. No text of a ballot contains it.
const FORM_END: char = '\0';

/// How often each text of a field was typed in each way.
#[derive(Debug)]
pub(super) struct Spellings {
    /// Period of the tallies that its counters have.
    period: Option<PeriodLength>,
    uses: TextMap<i64>,
}

impl Spellings {
    pub(super) fn new(period: Option<PeriodLength>) -> Self {
        Self {
            period,
            uses: TextMap::default(),
        }
    }

    /// Follows the tally that says most about the field, so that all rankings show the same spellings.
    pub(super) fn update(
        &mut self,
        definition: &Definition,
        field: usize,
        old: &Counters,
        new: &Counters,
    ) {
        let tallies = definition
            .tallies
            .iter()
            .filter(|tally| tally.period == self.period && !tally.is_combined());
        let with_field = tallies
            .filter_map(|tally| Some((tally, tally.by.iter().position(|own| *own == field)?)));
        let is_sum = |measure| matches!(measure, Measure::Sum(_));
        let source = with_field.min_by_key(|(tally, _)| {
            (
                is_sum(tally.measure),
                tally.conditions.len(),
                tally.by.len(),
            )
        });
        let Some((tally, part)) = source else {
            return;
        };

        let count_ballots = |amount: Option<&i64>| match amount {
            Some(_) if is_sum(tally.measure) => 1,
            Some(ballots) => *ballots,
            None => 0,
        };
        for (key, old, new) in old
            .select(&tally.name)
            .list_changes(new.select(&tally.name))
        {
            let text = key.split(KEY_SEPARATOR).nth(part).unwrap_or_default();
            let form = definition.fields[field].to_comparable(text);
            let spelling = format!("{form}{FORM_END}{text}");

            let before = self.uses.get(&spelling).copied().unwrap_or(0);
            match before + count_ballots(new) - count_ballots(old) {
                0 => self.uses.remove(&spelling),
                uses => self.uses.insert(&spelling, uses),
            }
        }
    }

    /// Returns the most frequent spelling of a text.
    pub(super) fn choose(&self, field: &BallotField, text: &str) -> Option<&str> {
        let prefix = format!("{}{FORM_END}", field.to_comparable(text));
        let all = self.uses.list_prefixed(prefix);
        let best = all.max_by_key(|(text, uses)| (**uses, rate_spelling(text), Reverse(*text)));
        best.map(|(text, _)| text)
    }
}

/// Returns more for a spelling that looks more careful: single spaces, mixed case, and separate words.
fn rate_spelling(text: &str) -> (bool, bool, usize) {
    let has_mixed_case = text.starts_with(char::is_uppercase) && text.contains(char::is_lowercase);
    (
        !text.contains("  "),
        has_mixed_case,
        text.split_whitespace().count(),
    )
}
