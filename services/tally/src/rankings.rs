//! Adds to the data of standings what some rankings need besides the counters: their periods, the moments that break their
//! ties, and their parts in other contests.

use std::sync::{Arc, Weak};

use contest_records::Catalog;
use contests::{
    Standings,
    definition::{Part, Tally},
    period::PeriodDate,
    standings::{RankingInputs, StandingsFilter, TimedCounters},
};
use futures::future::try_join_all;
use jiff::Timestamp;

use crate::{
    StoreError,
    definitions::CurrentContest,
    standings::{StandingsData, StandingsReader, StandingsSource},
    timed_counters::read_timed_counters,
};

/// Rankings that a reader wants.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct WantedRankings<'a> {
    /// `None` for all.
    pub(crate) tally: Option<&'a str>,
    /// `None` for the current periods.
    pub(crate) period: Option<PeriodDate>,
}

/// Data from which the wanted rankings of a round are made.
pub(crate) struct RankingsData {
    pub(crate) own: TimedRound,
    /// The contests that have parts of it, as far as they exist.
    others: Vec<TimedRound>,
    is_earlier_round: bool,
}

/// A round with the counters of its periods.
pub(crate) struct TimedRound {
    pub(crate) data: StandingsData,
    timed: Vec<Arc<TimedCounters>>,
}

/// Equal for data that lead to the same standings. Unlike them, it keeps no counters in memory.
#[derive(PartialEq)]
pub(crate) struct RankingsSource {
    pub(crate) rounds: Vec<StandingsSource>,
    timed: Vec<Identity>,
    is_earlier_round: bool,
}

struct Identity(Weak<TimedCounters>);

impl PartialEq for Identity {
    fn eq(&self, other: &Self) -> bool {
        self.0.ptr_eq(&other.0)
    }
}

impl RankingsData {
    /// Returns a part of the standings. They are settled and final only if all parts are, and hidden if any part is.
    pub(crate) fn rank(&self, filter: StandingsFilter<'_>) -> Standings {
        let mut inputs = RankingInputs {
            timed: &self.own.timed,
            is_earlier_round: self.is_earlier_round,
            ..RankingInputs::default()
        };
        for TimedRound { data, timed } in &self.others {
            inputs
                .others
                .insert(&data.definition.name, data.to_source(timed));
        }

        let mut standings = self.own.data.rank_with(filter, &inputs);
        standings.r#final &= self.are_parts_final();
        for TimedRound { data, .. } in &self.others {
            standings.settled &= data.status.settled;
            standings.version += data.status.version;
        }
        if self.find_hidden_part().is_some() {
            standings.hidden = true;
            standings.reveal = None;
        }
        standings
    }

    /// Returns true if all parts in other contests can count, and are final.
    pub(crate) fn are_parts_final(&self) -> bool {
        let find_contest = |name: &str| {
            self.others
                .iter()
                .map(|other| &*other.data.definition)
                .find(|other| other.name == name)
        };
        self.is_earlier_round
            || (self.others.iter().all(|other| other.data.is_final)
                && self
                    .own
                    .data
                    .definition
                    .check_other_parts(find_contest, true)
                    .is_empty())
    }

    /// Returns the name of a contest that has a part, and hides its standings now.
    pub(crate) fn find_hidden_part(&self) -> Option<&str> {
        let mut others = self.others.iter().map(|other| &other.data);
        let hidden = others.find(|data| {
            data.definition
                .hides_standings(data.status.state, data.status.revealed_from)
        })?;
        Some(&hidden.definition.name)
    }

    pub(crate) fn identify(&self) -> RankingsSource {
        let rounds = std::iter::once(&self.own).chain(&self.others);
        let timed = rounds.clone().flat_map(|round| &round.timed);
        RankingsSource {
            rounds: rounds.map(|round| round.data.identify()).collect(),
            timed: timed.map(|timed| Identity(Arc::downgrade(timed))).collect(),
            is_earlier_round: self.is_earlier_round,
        }
    }
}

impl StandingsReader {
    /// Returns the data of some rankings, at most 25 ms old.
    pub(crate) async fn read_rankings(
        &self,
        contest: &CurrentContest,
        wanted: WantedRankings<'_>,
    ) -> Result<RankingsData, StoreError> {
        let definition = &contest.definition;
        // The steps of a reveal follow from the board.
        let is_needed = |(position, tally): &(usize, &Tally)| {
            wanted.tally.is_none_or(|name| name == tally.name)
                || (*position == definition.board && definition.has_reveal())
        };
        let tallies = Vec::from_iter(
            definition
                .tallies
                .iter()
                .enumerate()
                .filter(is_needed)
                .map(|(_, tally)| tally),
        );
        let parts: Vec<&Part> = tallies.iter().flat_map(|tally| tally.parts()).collect();
        let name_parts = |contest: Option<&str>| {
            let own = parts
                .iter()
                .filter(|part| part.contest.as_deref() == contest);
            Vec::from_iter(own.map(|part| part.tally.as_str()))
        };

        let mut names = name_parts(None);
        names.extend(tallies.iter().map(|tally| tally.name.as_str()));
        let own = self.read_timed_round(contest, names, wanted.period).await?;

        let is_earlier_round =
            !definition.list_part_contests().is_empty() && self.is_earlier_round(contest).await?;
        let mut others = Vec::new();
        if !is_earlier_round {
            let contests = self.find_part_contests(contest).await?;
            let reads = contests.iter().map(|other| {
                self.read_timed_round(
                    other,
                    name_parts(Some(&other.definition.name)),
                    wanted.period,
                )
            });
            others = try_join_all(Vec::from_iter(reads)).await?;
        }
        Ok(RankingsData {
            own,
            others,
            is_earlier_round,
        })
    }

    /// Returns true if a round and all contests that have parts of it are known to be final. Reads no counters.
    pub(crate) async fn is_known_final_with_parts(&self, contest: &CurrentContest) -> bool {
        if !self.is_known_final(contest).await {
            return false;
        }

        // Without a part, the standings are not final.
        let others = self.find_part_contests(contest).await.unwrap_or_else(|error| {
            tracing::debug!(%error, contest = contest.definition.name, "could not read the parts of a contest");
            vec![]
        });
        for other in &others {
            if !self.is_known_final(other).await {
                return false;
            }
        }
        let find_contest = |name: &str| {
            others
                .iter()
                .map(|other| &*other.definition)
                .find(|other| other.name == name)
        };
        contest
            .definition
            .check_other_parts(find_contest, true)
            .is_empty()
    }

    async fn is_earlier_round(&self, contest: &CurrentContest) -> Result<bool, StoreError> {
        let current = self
            .definitions
            .read_current(&contest.definition.name)
            .await?;
        Ok(current.is_some_and(|current| current.gate.round > contest.gate.round))
    }

    /// Returns the contests that a contest names in its parts, if they have the same owner.
    async fn find_part_contests(
        &self,
        contest: &CurrentContest,
    ) -> Result<Vec<CurrentContest>, StoreError> {
        let own_name = contest.definition.name.as_str();
        let mut others = Vec::new();

        for name in contest.definition.list_part_contests() {
            if let Some(other) = self.definitions.read_current(name).await? {
                let catalog = self.definitions.read_owners(&[own_name, name]).await?;
                if have_same_owner(&catalog, contest, &other) {
                    self.definitions.catalog.note_use(&other.log_name());
                    others.push(other);
                }
            }
        }
        Ok(others)
    }

    async fn read_timed_round(
        &self,
        contest: &CurrentContest,
        tallies: Vec<&str>,
        date: Option<PeriodDate>,
    ) -> Result<TimedRound, StoreError> {
        let data = self.read_standings_data(contest).await?;
        let definition = &contest.definition;
        let ended = contest.find_close().or(contest.gate.withdrawn);
        let time = definition.choose_shown_time(date, &data.counts, ended, Timestamp::now());

        let mut timed = Vec::new();
        for period in definition.list_needed_periods(&tallies, time) {
            timed.push(
                read_timed_counters(
                    &self.counter_cache,
                    &data.log_name,
                    definition,
                    period,
                    &data.counts,
                )
                .await?,
            );
        }
        Ok(TimedRound { data, timed })
    }
}

/// Contests from files have the same owner. A contest that has just been deleted has no owner any more, but is no file's.
fn have_same_owner(catalog: &Catalog, one: &CurrentContest, other: &CurrentContest) -> bool {
    let [own, others] = [one, other].map(|contest| {
        let organized = catalog.by_name.get(&contest.definition.name);
        organized.map(|organized| (&organized.tenant, organized.is_orphaned))
    });
    own == others && !catalog.is_deleted(&one.log_name()) && !catalog.is_deleted(&other.log_name())
}
