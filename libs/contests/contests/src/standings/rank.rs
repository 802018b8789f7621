//! Makes standings from counters. Each tally is sorted once, however many parts of it are requested.

use std::{collections::BTreeMap, ops::Deref, sync::OnceLock};

use super::{
    Counts, FoundRow, Ranking, RankingKind, RankingRow, Reveal, Standings, Totals,
    rows::identify_key,
    sorted::{RowGroup, SortedRow, SortedTally},
    spellings::{Spellings, choose_spellings},
};
use crate::{
    Round,
    catch_up::RankingGaps,
    corrections::Corrections,
    definition::{BallotField, Definition, FieldType, Measure, Tally},
    gate::ContestState,
    ledger::KEY_SEPARATOR,
};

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
    /// Number of rows to skip.
    pub offset: usize,
    /// Row to show with its neighbors, instead of `offset` and `top`. A tally without that row shows none.
    pub around: Option<Surroundings<'a>>,
}

/// A row and its neighbors.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Surroundings<'a> {
    /// Key of the row, as a ballot would have it.
    pub key: &'a [String],
    /// Number of rows on each side.
    pub neighbors: usize,
}

impl Standings {
    /// Ranks counts once; see [`Rankings::select`].
    pub fn rank(
        definition: &Definition,
        counts: &Counts,
        status: StandingsStatus,
        filter: StandingsFilter<'_>,
    ) -> Self {
        Rankings::new(definition, counts).select(status, filter)
    }
}

/// The counts of all slots with their definition. Sorts each tally when it is first needed.
#[derive(Debug)]
pub struct Rankings<D, C> {
    definition: D,
    counts: C,
    /// With corrections, the totals and counters of the ballots that count.
    corrected: OnceLock<Option<Counts>>,
    /// One per tally.
    sorted: Vec<OnceLock<SortedTally>>,
    /// One per field.
    spellings: Vec<OnceLock<Spellings>>,
}

impl<D: Deref<Target = Definition>, C: Deref<Target = Counts>> Rankings<D, C> {
    /// Takes counts from which [struck ballots are deducted](Counts::deduct_struck).
    pub fn new(definition: D, counts: C) -> Self {
        let sorted = definition.tallies.iter().map(|_| OnceLock::new()).collect();
        let spellings = definition.fields.iter().map(|_| OnceLock::new()).collect();
        Self {
            definition,
            counts,
            corrected: OnceLock::new(),
            sorted,
            spellings,
        }
    }

    /// Returns the definition.
    pub fn definition(&self) -> &Definition {
        &self.definition
    }

    /// Returns the counts.
    pub fn counts(&self) -> &Counts {
        &self.counts
    }

    /// Returns a part of the standings. If the filter names an unknown tally, `tallies` is empty. Marks every closed and
    /// settled contest as final. Ballots that were accepted just before the close may still arrive, so a caller with
    /// live data must check that itself.
    pub fn select(&self, status: StandingsStatus, filter: StandingsFilter<'_>) -> Standings {
        let definition = self.definition();
        let is_revealing = definition.has_reveal() && status.state == ContestState::Closed;
        let tallies = definition.tallies.iter().enumerate();
        let wanted =
            tallies.filter(|(_, tally)| filter.tally.is_none_or(|name| name == tally.name));
        // Only a stored contest can have such tallies; a new file is refused.
        let (withheld, wanted): (Vec<_>, Vec<_>) =
            wanted.partition(|(_, tally)| definition.find_ranked_secret(tally).is_some());

        Standings {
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
            totals: self.read_counts().0,
            board: definition.tallies[definition.board].name.clone(),
            withheld: withheld
                .iter()
                .map(|(_, tally)| tally.name.clone())
                .collect(),
            tallies: wanted
                .into_iter()
                .map(|(index, tally)| (tally.name.clone(), self.select_rows(index, filter)))
                .collect(),
            round: status.round,
            hidden: definition.hides_standings(status.state, status.revealed_from),
            reveal: is_revealing.then(|| self.find_next_step(status.revealed_from)),
        }
    }

    fn read_counts(&self) -> (Totals, &BTreeMap<String, i64>) {
        let correct = || {
            let corrections = Corrections::read(&self.definition, &self.counts.counters);
            let mut totals = self.counts.totals;
            totals.apply_corrections(&corrections);
            Counts {
                totals,
                counters: corrections.recount(&self.definition),
            }
        };
        let corrected = self
            .corrected
            .get_or_init(|| self.definition.voters.corrections.then(correct));
        let counts = corrected.as_ref().unwrap_or(&self.counts);
        (counts.totals, &counts.counters)
    }

    fn sort_tally(&self, index: usize) -> &SortedTally {
        let sort = || {
            SortedTally::new(
                &self.definition,
                &self.definition.tallies[index],
                self.read_counts().1,
            )
        };
        self.sorted[index].get_or_init(sort)
    }

    /// Finds the worst place on the big screen that is still hidden. Rows without a place appear with the first step.
    fn find_next_step(&self, shown_from: Option<u64>) -> Reveal {
        let rows = self
            .sort_tally(self.definition.board)
            .rows
            .iter()
            .take(self.definition.count_screen_rows());
        let places = rows.filter_map(|row| row.place);
        let last = places.clone().next().is_none().then_some(1);
        let hidden = places
            .chain(last)
            .filter(|place| shown_from.is_none_or(|shown| *place < shown));
        Reveal {
            shown_from,
            next: hidden.max(),
        }
    }

    fn select_rows(&self, index: usize, filter: StandingsFilter<'_>) -> Ranking {
        let definition = self.definition();
        let tally = &definition.tallies[index];
        let fields = definition.list_key_fields(tally);
        let sorted = self.sort_tally(index);
        let position = filter
            .around
            .and_then(|around| sorted.find_position(&parse_key(around.key, &fields)?, &fields));
        let (offset, length) = match (filter.around, position) {
            (None, _) => (filter.offset, filter.top.unwrap_or(usize::MAX)),
            (Some(_), None) => (0, 0),
            (Some(Surroundings { neighbors, .. }), Some(position)) => (
                position.saturating_sub(neighbors),
                position.min(neighbors) + 1 + neighbors,
            ),
        };
        let shown = sorted.rows.iter().skip(offset).take(length);
        Ranking {
            by: fields.iter().map(|field| field.name.clone()).collect(),
            kind: find_kind(definition, tally),
            order: tally.order,
            then: definition
                .list_tie_breakers(tally)
                .map(|other| other.name.clone())
                .collect(),
            is_duration: tally
                .measure
                .field()
                .is_some_and(|field| definition.fields[field].is_duration),
            min_ballots: tally.min_ballots,
            others: sorted.others,
            gaps: RankingGaps::default(),
            size: sorted
                .rows
                .partition_point(|row| row.group <= RowGroup::WithoutKey),
            total: sorted.rows.len(),
            offset,
            found: position.map(|offset| FoundRow {
                offset,
                rank: sorted.rows[offset].place,
            }),
            rows: shown.map(|row| self.show_row(tally, sorted, row)).collect(),
        }
    }

    fn show_row(&self, tally: &Tally, sorted: &SortedTally, row: &SortedRow) -> RankingRow {
        // One part per field. Without fields, the key has no part, but splitting an empty text returns one.
        let parts = row.key.split(KEY_SEPARATOR).zip(&tally.by);
        let then = row.then.iter().zip(&sorted.formats[1..]);
        RankingRow {
            key: parts
                .map(|(part, field)| self.show_key_part(part, *field))
                .collect(),
            place: row.place,
            value: row.value.map(|value| sorted.formats[0].show(value)),
            then: then
                .map(|(value, format)| value.map(|value| format.show(value)))
                .collect(),
            is_only_listed: matches!(row.group, RowGroup::OnlyListed(_)),
        }
    }

    /// Returns a number with its decimals, and a text as the contest's file or else most people spell it.
    fn show_key_part(&self, part: &str, position: usize) -> String {
        let field = &self.definition.fields[position];
        if (field.decimals > 0 || field.is_duration)
            && let Ok(units) = part.parse()
        {
            return field.format_units(units);
        }
        let find_usual = || {
            let choose = || choose_spellings(&self.definition, position, self.read_counts().1);
            let spellings = field
                .merges_spellings()
                .then(|| self.spellings[position].get_or_init(choose))?;
            spellings
                .get(&*field.to_comparable(part))
                .map(String::as_str)
        };
        field
            .find_current_name(part)
            .or_else(find_usual)
            .unwrap_or(part)
            .to_owned()
    }
}

fn find_kind(definition: &Definition, tally: &Tally) -> RankingKind {
    let name = |field: usize| definition.fields[field].name.clone();
    match tally.measure {
        Measure::Count => RankingKind::Count,
        Measure::Sum(field) => RankingKind::Sum(name(field)),
        Measure::Average(field) => RankingKind::Average {
            field: name(field),
            drops_extremes: tally.drops_extremes,
        },
        Measure::Best(field) => RankingKind::Best(name(field)),
    }
}

/// Converts the values of a key to the key of a counter. `None` if they do not fit the fields.
fn parse_key(values: &[String], fields: &[&BallotField]) -> Option<String> {
    let parse = |(value, field): (&String, &&BallotField)| match (value.trim(), &field.field_type) {
        ("", _) => Some(String::new()),
        (text, FieldType::Text { .. }) => Some(field.guess_choice(text).unwrap_or(text).to_owned()),
        (text, FieldType::Integer { .. }) => field.parse_units(text).map(|units| units.to_string()),
    };
    let parts: Vec<String> = values
        .iter()
        .zip(fields)
        .map(parse)
        .collect::<Option<_>>()?;
    (values.len() == fields.len()).then(|| parts.join(&KEY_SEPARATOR.to_string()))
}

impl Definition {
    /// Returns the text that all spellings and earlier names of a shown key share.
    pub(super) fn identify_row(&self, tally: &Tally, key: &[String]) -> String {
        identify_key(
            &key.join(&KEY_SEPARATOR.to_string()),
            &self.list_key_fields(tally),
        )
        .into_owned()
    }
}
