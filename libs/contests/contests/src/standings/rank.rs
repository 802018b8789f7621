//! Ranks counters.

use std::collections::BTreeMap;

use super::{
    Counts, Ranking, RankingRow, Reveal, Standings, Totals,
    rows::{AVERAGE_DECIMALS, KeyValue, choose_shown_decimals, list_rows},
};
use crate::{
    Round,
    corrections::{Corrections, LogVerdict},
    decimal,
    definition::{BallotField, Definition, Measure, Order, Tally},
    gate::ContestState,
    ledger::{KEY_SEPARATOR, LedgerEntry, combine_amounts},
    spelling::{is_same_text, normalized},
};

impl Totals {
    /// Returns the number of valid ballots and rulings that arrived, whether they count or not. The ballot log may
    /// hold fewer, because it has no duplicates.
    pub fn received(&self) -> u64 {
        self.counted + self.duplicate + self.over_limit + self.replaced + self.struck + self.rulings
    }

    /// Moves the ballots that do not count out of `counted`. The ledger has them there, because its entries never change.
    pub fn apply_corrections(&mut self, corrections: &Corrections<'_>) {
        let mut take = |wanted: u64| {
            let taken = wanted.min(self.counted);
            self.counted -= taken;
            taken
        };
        self.replaced = take(corrections.count_verdicts(|verdict| verdict == LogVerdict::Replaced));
        self.struck = take(corrections.struck.len() as u64);
        self.rulings = take(corrections.count_verdicts(|verdict| matches!(verdict, LogVerdict::Ruling(_))));
        self.over_limit += take(corrections.excess);
    }

    /// Adds one entry.
    pub fn add_entry(&mut self, entry: &LedgerEntry) {
        self.merge(&Self {
            batches: 1,
            counted: entry.counted,
            duplicate: entry.duplicate,
            conflicting: entry.conflicting,
            over_limit: entry.over_limit,
            dead: entry.dead,
            ..Self::default()
        });
    }

    /// Adds other totals.
    pub fn merge(&mut self, other: &Self) {
        self.batches += other.batches;
        self.counted += other.counted;
        self.duplicate += other.duplicate;
        self.conflicting += other.conflicting;
        self.over_limit += other.over_limit;
        self.dead += other.dead;
    }
}

impl Counts {
    /// Adds one entry, which must not be included yet.
    pub fn add_entry(&mut self, entry: &LedgerEntry) {
        self.totals.add_entry(entry);
        for increment in &entry.increments {
            self.add(&increment.counter_name(), increment.amount);
        }
    }

    /// Adds to a counter. Older entries may spell one key in several ways; normalizing merges them.
    fn add(&mut self, counter: &str, amount: i64) {
        let counter = normalized(counter);
        match self.counters.get_mut(&*counter) {
            Some(sum) => *sum = combine_amounts(&counter, *sum, amount),
            None => drop(self.counters.insert(counter.into_owned(), amount)),
        }
    }

    /// Adds another slot's counts.
    pub fn merge(&mut self, other: &Self) {
        self.totals.merge(&other.totals);
        for (counter, amount) in &other.counters {
            self.add(counter, *amount);
        }
    }
}

/// Facts that standings show next to the counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StandingsStatus {
    /// State of the contest.
    pub state: ContestState,
    /// True if every ballot that was accepted until a few seconds ago is included.
    pub settled: bool,
    /// Accepted ballots that are lost.
    pub lost: u64,
    /// True if an organizer has accepted that loss.
    pub loss_accepted: bool,
    /// Version of the counters: their number of batches.
    pub version: u64,
    /// Round of the counters.
    pub round: Round,
    /// Best place that the organizer has revealed.
    pub revealed_from: Option<u64>,
}

impl StandingsStatus {
    /// Returns the status of a first round that is not settled.
    pub const fn new(state: ContestState) -> Self {
        Self {
            state,
            settled: false,
            lost: 0,
            loss_accepted: false,
            version: 0,
            round: Round::FIRST,
            revealed_from: None,
        }
    }
}

/// Selects a part of the standings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct StandingsFilter<'a> {
    /// Tally to show; `None` shows all.
    pub tally: Option<&'a str>,
    /// Maximum number of rows per tally; `None` shows all.
    pub top: Option<usize>,
}

impl Standings {
    /// Ranks the counts of all slots. If the filter names an unknown tally, `tallies` is empty. Marks every closed and
    /// settled contest as final. Ballots that were accepted just before the close may still arrive, so a caller with
    /// live data must check that itself.
    pub fn rank(
        definition: &Definition,
        counts: &Counts,
        status: StandingsStatus,
        filter: StandingsFilter<'_>,
    ) -> Self {
        let mut totals = counts.totals;
        let recounted = definition.voters.corrections.then(|| {
            let corrections = Corrections::read(definition, &counts.counters);
            totals.apply_corrections(&corrections);
            corrections.recount(definition)
        });
        let counters = recounted.as_ref().unwrap_or(&counts.counters);
        let is_revealing = definition.has_reveal() && status.state == ContestState::Closed;
        let wanted = definition.tallies.iter().filter(|t| filter.tally.is_none_or(|name| name == t.name));
        let ranked = |t: &Tally| (t.name.clone(), rank_tally(definition, t, counters, filter.top));
        Self {
            contest: definition.name.clone(),
            title: definition.title.clone(),
            kind: definition.kind,
            revision: definition.revision(),
            state: status.state,
            r#final: status.state == ContestState::Closed && status.settled,
            settled: status.settled,
            lost: status.lost,
            loss_accepted: status.loss_accepted,
            version: status.version,
            totals,
            board: definition.tallies.get(definition.board).map(|t| t.name.clone()).unwrap_or_default(),
            tallies: wanted.map(ranked).collect(),
            round: status.round,
            hidden: definition.hides_standings(status.state, status.revealed_from),
            reveal: is_revealing.then(|| find_next_step(definition, counters, status.revealed_from)),
        }
    }
}

/// Finds the worst place on the big screen that is still hidden. Choices without ballots follow the last row.
fn find_next_step(definition: &Definition, counters: &BTreeMap<String, i64>, shown_from: Option<u64>) -> Reveal {
    let top = Some(definition.count_screen_rows());
    let board = rank_tally(definition, &definition.tallies[definition.board], counters, top);
    let empty_place = (board.rows.is_empty() || !board.without_ballots.is_empty()).then_some(board.size as u64 + 1);
    let places = board.rows.iter().map(|row| row.rank).chain(empty_place);
    Reveal { shown_from, next: places.filter(|place| shown_from.is_none_or(|shown| *place < shown)).max() }
}

fn rank_tally(definition: &Definition, tally: &Tally, counters: &BTreeMap<String, i64>, top: Option<usize>) -> Ranking {
    let key_fields: Vec<&BallotField> = tally.by.iter().filter_map(|field| definition.fields.get(*field)).collect();
    let (mut sorted, others) = list_rows(tally, &key_fields, counters);
    // The sort is stable and rows are ordered by key, so equal values stay ordered by key.
    match tally.order {
        Order::Descending => sorted.sort_by(|one, other| other.value.compare(one.value)),
        Order::Ascending => sorted.sort_by(|one, other| one.value.compare(other.value)),
    }
    let measured = tally.measure.field().and_then(|field| definition.fields.get(field));
    let own_decimals = measured.map_or(0, |field| field.decimals);
    let is_average = matches!(tally.measure, Measure::Average(_));
    let added_decimals = if is_average { AVERAGE_DECIMALS } else { 0 };
    let shown_decimals = is_average.then(|| choose_shown_decimals(&sorted, own_decimals));
    let top = top.unwrap_or(usize::MAX);
    let mut rows = Vec::new();
    let mut rank = 1;
    for (position, KeyValue { key, value, amount }) in sorted.iter().take(top).enumerate() {
        if position > 0 && sorted[position - 1].value.compare(*value).is_ne() {
            rank = position as u64 + 1;
        }
        rows.push(RankingRow {
            // One part per field. Without fields, the key has no part, but splitting an empty text returns one.
            key: key.split(KEY_SEPARATOR).zip(&key_fields).map(|(part, field)| show_key_part(part, field)).collect(),
            value: value.round(added_decimals),
            decimals: own_decimals + added_decimals,
            rank,
            count: is_average.then_some(amount.unsigned_abs()),
            text: shown_decimals.map(|shown| decimal::format(value.round(shown - own_decimals), shown)),
        });
    }
    // Beyond the limit of keys, a choice may have ballots but no row.
    let choices = definition.list_choices(tally).into_iter().filter(|_| others.is_none());
    let without_ballots = choices.filter(|choice| sorted.iter().all(|row| !is_same_text(&row.key, choice)));
    let without_ballots = without_ballots.take(top - rows.len()).map(str::to_owned).collect();
    let name_if = |is_used: bool| measured.filter(|_| is_used).map(|field| field.name.clone());
    Ranking {
        by: key_fields.iter().map(|field| field.name.clone()).collect(),
        sum: name_if(matches!(tally.measure, Measure::Sum(_))),
        average: name_if(matches!(tally.measure, Measure::Average(_))),
        best: name_if(matches!(tally.measure, Measure::Best(_))),
        order: tally.order,
        others,
        size: sorted.len(),
        rows,
        without_ballots,
        drop_extremes: tally.drops_extremes,
    }
}

/// Returns a listed text as the contest's file spells it, and a number with its decimals.
fn show_key_part(part: &str, field: &BallotField) -> String {
    match Some(part).filter(|_| field.decimals > 0).and_then(|part| part.parse().ok()) {
        Some(units) => decimal::format(units, field.decimals),
        None if part.is_ascii() => part.to_owned(),
        None => field.find_choice(part).unwrap_or(part).to_owned(),
    }
}
