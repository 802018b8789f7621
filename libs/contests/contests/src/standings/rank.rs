//! Makes standings from counters.

use std::{
    ops::Deref,
    sync::{Arc, Mutex, OnceLock},
};

use super::{Counts, RankingIndex, RankingInputs, Reveal, RoundSource, Standings, TimedCounters};
use crate::{Definition, Round, corrections::Corrections, gate::ContestState};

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

    /// Returns what its tallies are ranked from, for another contest that combines them.
    pub fn to_source<'a>(&'a self, timed: &'a [Arc<TimedCounters>]) -> RoundSource<'a> {
        RoundSource {
            definition: &self.definition,
            counters: &self.read_counts().counters,
            index: &self.index,
            timed,
        }
    }

    /// Returns a part of the standings from the counts alone; see [`Rankings::select_with`].
    pub fn select(&self, status: StandingsStatus, filter: StandingsFilter<'_>) -> Standings {
        self.select_with(status, filter, &RankingInputs::default())
    }

    /// Returns a part of the standings. If the filter names an unknown tally, `tallies` is empty. Marks every closed and
    /// settled contest as final. Ballots that were accepted just before the close may still arrive, so a caller with
    /// live data must check that itself.
    pub fn select_with(
        &self,
        status: StandingsStatus,
        filter: StandingsFilter<'_>,
        inputs: &RankingInputs<'_>,
    ) -> Standings {
        let definition = self.definition();
        let is_revealing = definition.has_reveal() && status.state == ContestState::Closed;
        let tallies = definition.tallies.iter().enumerate();
        let wanted =
            tallies.filter(|(_, tally)| filter.tally.is_none_or(|name| name == tally.name));
        // Only a stored contest can have such tallies; a new file is refused.
        let (withheld, wanted): (Vec<_>, Vec<_>) =
            wanted.partition(|(_, tally)| definition.find_ranked_secret(tally).is_some());
        let source = self.to_source(inputs.timed);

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
                .map(|(at, tally)| (tally.name.clone(), source.rank(at, filter, inputs)))
                .collect(),
            round: status.round,
            hidden: definition.hides_standings(status.state, status.revealed_from),
            reveal: is_revealing.then(|| self.find_next_step(inputs, status.revealed_from)),
        }
    }

    fn read_counts(&self) -> &Counts {
        let corrected = self.corrected.get_or_init(|| {
            self.definition
                .voters
                .corrections
                .then(|| self.correct_counts())
        });
        corrected.as_ref().unwrap_or(&self.counts)
    }

    /// Recounts the tallies from each voter's current ballots.
    fn correct_counts(&self) -> Counts {
        let corrections = Corrections::read(&self.definition, &self.counts.counters);
        let mut totals = self.counts.totals;
        totals.apply_corrections(&corrections);
        Counts {
            totals,
            counters: corrections.recount(&self.definition),
        }
    }

    /// Finds the worst place on the big screen that is still hidden. Rows without a place appear with the first step.
    fn find_next_step(&self, inputs: &RankingInputs<'_>, shown_from: Option<u64>) -> Reveal {
        let filter = StandingsFilter {
            top: Some(self.definition.count_screen_rows()),
            ..StandingsFilter::default()
        };
        let board = self
            .to_source(inputs.timed)
            .rank(self.definition.board, filter, inputs);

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
}
