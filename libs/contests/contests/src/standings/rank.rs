//! Makes standings from counters.

use std::{
    ops::Deref,
    sync::{Arc, Mutex, MutexGuard, OnceLock},
};

use super::{
    Counts, FoundRow, Ranking, RankingIndex, RankingKind, RankingRow, Reveal, Standings,
    rows::identify_key,
    sorted::{RowGroup, RowReader, SortedRow},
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

/// The counts of a round with their definition. Sorts each tally when it is first needed.
#[derive(Debug)]
pub struct Rankings<D, C> {
    definition: D,
    counts: C,
    /// With corrections, the totals and counters of the ballots that count.
    corrected: OnceLock<Option<Counts>>,
    index: Arc<Mutex<RankingIndex>>,
}

impl<D: Deref<Target = Definition>, C: Deref<Target = Counts>> Rankings<D, C> {
    /// Takes counts from which [struck ballots are deducted](Counts::deduct_struck).
    pub fn new(definition: D, counts: C) -> Self {
        Self::with_index(definition, counts, Arc::default())
    }

    /// Like [`Rankings::new`], but shares an index with other counts of the round. Only the rows that differ from the
    /// counts that have used it last are sorted again.
    pub fn with_index(definition: D, counts: C, index: Arc<Mutex<RankingIndex>>) -> Self {
        Self {
            definition,
            counts,
            corrected: OnceLock::new(),
            index,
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
        let index = &mut *self.update_index();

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
            cut: vec![],
            version: status.version,
            totals: self.read_counts().totals,
            board: definition.tallies[definition.board].name.clone(),
            withheld: withheld
                .iter()
                .map(|(_, tally)| tally.name.clone())
                .collect(),
            tallies: wanted
                .into_iter()
                .map(|(at, tally)| (tally.name.clone(), self.select_rows(index, at, filter)))
                .collect(),
            round: status.round,
            hidden: definition.hides_standings(status.state, status.revealed_from),
            reveal: is_revealing.then(|| self.find_next_step(index, status.revealed_from)),
        }
    }

    fn read_counts(&self) -> &Counts {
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
        corrected.as_ref().unwrap_or(&self.counts)
    }

    fn update_index(&self) -> MutexGuard<'_, RankingIndex> {
        let counters = &self.read_counts().counters;
        let mut index = RankingIndex::lock(&self.index);
        index.update(&self.definition, counters);
        index
    }

    /// Finds the worst place on the big screen that is still hidden. Rows without a place appear with the first step.
    fn find_next_step(&self, index: &mut RankingIndex, shown_from: Option<u64>) -> Reveal {
        let filter = StandingsFilter {
            top: Some(self.definition.count_screen_rows()),
            ..StandingsFilter::default()
        };
        let board = self.select_rows(index, self.definition.board, filter);

        let places = board.rows.iter().filter_map(|row| row.place);
        let last = places.clone().next().is_none().then_some(1);
        let hidden = places
            .chain(last)
            .filter(|place| shown_from.is_none_or(|shown| *place < shown));
        Reveal {
            shown_from,
            next: hidden.max(),
        }
    }

    fn select_rows(
        &self,
        index: &mut RankingIndex,
        at: usize,
        filter: StandingsFilter<'_>,
    ) -> Ranking {
        let definition = self.definition();
        let tally = &definition.tallies[at];
        let fields = definition.list_key_fields(tally);
        index.add_tally(definition, at);
        let sorted = &index.sorted[&at];
        let reader = RowReader::new(definition, tally, &self.read_counts().counters);

        let position = filter
            .around
            .and_then(|around| sorted.find_position(&reader, &parse_key(around.key, &fields)?));
        let (offset, length) = match (filter.around, position) {
            (None, _) => (filter.offset, filter.top.unwrap_or(usize::MAX)),
            (Some(_), None) => (0, 0),
            (Some(Surroundings { neighbors, .. }), Some(position)) => (
                position.saturating_sub(neighbors),
                position.min(neighbors) + 1 + neighbors,
            ),
        };
        let shown = sorted.list_rows(&reader, offset).take(length);
        let rows = Vec::from_iter(shown.map(|(place, row)| self.show_row(index, at, place, &row)));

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
            others: reader.columns[0].others,
            gaps: RankingGaps::default(),
            size: sorted.count_rows_before(RowGroup::OnlyListed(0)),
            total: sorted.count_rows(),
            offset,
            found: position.map(|position| FoundRow {
                offset: position,
                rank: rows.get(position - offset).and_then(|row| row.place),
            }),
            rows,
        }
    }

    fn show_row(
        &self,
        index: &RankingIndex,
        at: usize,
        place: Option<u64>,
        row: &SortedRow,
    ) -> RankingRow {
        let (tally, sorted) = (&self.definition.tallies[at], &index.sorted[&at]);
        // One part per field. Without fields, the key has no part, but splitting an empty text returns one.
        let parts = row.key.split(KEY_SEPARATOR).zip(&tally.by);
        let then = row.then.iter().zip(&sorted.formats[1..]);
        RankingRow {
            key: parts
                .map(|(part, field)| self.show_key_part(index, part, *field))
                .collect(),
            place,
            value: row.value.map(|value| sorted.formats[0].show(value)),
            then: then
                .map(|(value, format)| value.map(|value| format.show(value)))
                .collect(),
            is_only_listed: matches!(row.group, RowGroup::OnlyListed(_)),
        }
    }

    /// Returns a number with its decimals, and a text as the contest's file or else most people spell it.
    fn show_key_part(&self, index: &RankingIndex, part: &str, position: usize) -> String {
        let field = &self.definition.fields[position];
        if (field.decimals > 0 || field.is_duration)
            && let Ok(units) = part.parse()
        {
            return field.format_units(units);
        }

        field
            .find_current_name(part)
            .or_else(|| index.spellings.get(&position)?.choose(field, part))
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
