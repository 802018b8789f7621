//! Chooses how a row is spelled if people have typed its text in several ways.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashMap},
};

use crate::{
    Definition,
    definition::Measure,
    ledger::{KEY_SEPARATOR, list_counters},
};

/// The most frequent spelling of each text of a field, by its comparable form.
pub(super) type Spellings = HashMap<String, String>;

/// Reads the spellings from the tally that says most about the field, so that all rankings show the same ones.
pub(super) fn choose_spellings(
    definition: &Definition,
    field: usize,
    counters: &BTreeMap<String, i64>,
) -> Spellings {
    let tallies = definition.tallies.iter();
    let with_field =
        tallies.filter_map(|tally| Some((tally, tally.by.iter().position(|own| *own == field)?)));
    let is_sum = |measure| matches!(measure, Measure::Sum(_));
    let source = with_field.min_by_key(|(tally, _)| {
        (
            is_sum(tally.measure),
            tally.conditions.len(),
            tally.by.len(),
        )
    });
    let Some((tally, part)) = source else {
        return Spellings::new();
    };
    let mut uses = HashMap::<&str, i64>::new();
    for (key, amount) in list_counters(counters, &tally.name) {
        let ballots = if is_sum(tally.measure) { 1 } else { amount };
        *uses
            .entry(key.split(KEY_SEPARATOR).nth(part).unwrap_or_default())
            .or_default() += ballots;
    }
    let mut uses: Vec<_> = uses.into_iter().collect();
    // The best spelling comes last, and so replaces the others.
    uses.sort_by_cached_key(|(text, ballots)| (*ballots, rate_spelling(text), Reverse(*text)));
    let field = &definition.fields[field];
    uses.into_iter()
        .map(|(text, _)| (field.to_comparable(text).into_owned(), text.to_owned()))
        .collect()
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
