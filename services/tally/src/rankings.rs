//! Adds to the data of standings what some rankings need besides the counters: their periods, the moments that break their
//! ties, and their parts in other contests.

use std::sync::{Arc, Weak};

use contest_records::Catalog;
use contests::{
    Definition, Standings,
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
        let others = self.others.iter().map(|other| &*other.data.definition);
        self.is_earlier_round
            || (self.find_unfinished_part().is_none()
                && self.own.data.definition.has_all_parts(others))
    }

    /// Returns the name of a contest that has a part, and is not final.
    pub(crate) fn find_unfinished_part(&self) -> Option<&str> {
        let unfinished = self.others.iter().find(|other| !other.data.is_final)?;
        Some(&unfinished.data.definition.name)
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
        let is_earlier_round =
            !definition.list_part_contests().is_empty() && self.is_earlier_round(contest).await?;
        let mut contests = vec![contest.clone()];
        if !is_earlier_round {
            contests.extend(self.find_part_contests(contest).await?);
        }
        let reads = Vec::from_iter(
            contests
                .iter()
                .map(|contest| self.read_standings_data(contest)),
        );
        let all_data = try_join_all(reads).await?;

        // Parts must have the same period, even if one contest has closed before another.
        let times = Vec::from_iter(
            contests
                .iter()
                .zip(&all_data)
                .map(|(contest, data)| choose_time(contest, data, wanted.period)),
        );
        let has_periodic_part =
            |contest: &CurrentContest| definition.combines_periods_of(&contest.definition);
        let of_parts = contests
            .iter()
            .zip(&times)
            .filter(|(contest, _)| has_periodic_part(contest));
        let common_time = of_parts.map(|(_, time)| *time).max();

        let mut rounds = Vec::new();
        for ((other, data), own_time) in contests.iter().zip(all_data).zip(times) {
            let time = if has_periodic_part(other) {
                common_time.unwrap_or(own_time)
            } else {
                own_time
            };
            let tallies = name_needed_tallies(definition, wanted.tally, &other.definition.name);

            let mut timed = Vec::new();
            for period in other.definition.list_needed_periods(&tallies, time) {
                timed.push(
                    read_timed_counters(
                        &self.counter_cache,
                        &data.log_name,
                        &other.definition,
                        period,
                        &data.counts,
                    )
                    .await?,
                );
            }
            rounds.push(TimedRound { data, timed });
        }

        Ok(RankingsData {
            own: rounds.remove(0),
            others: rounds,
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
        contest
            .definition
            .has_all_parts(others.iter().map(|other| &*other.definition))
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
}

/// Returns a time in the periods that a round shows by itself.
fn choose_time(
    contest: &CurrentContest,
    data: &StandingsData,
    date: Option<PeriodDate>,
) -> Timestamp {
    let ended = contest.find_close().or(contest.gate.withdrawn);
    match date {
        Some(date) => contest.definition.resolve_date(date),
        None => contest
            .definition
            .choose_shown_time(&data.counts, ended, Timestamp::now()),
    }
}

/// Returns the tallies of the contest `of` that the wanted ones of a definition are, or combine.
fn name_needed_tallies<'d>(
    definition: &'d Definition,
    wanted: Option<&str>,
    of: &str,
) -> Vec<&'d str> {
    let mut names = Vec::new();
    for (position, tally) in definition.tallies.iter().enumerate() {
        // The steps of a reveal follow from the board.
        let is_revealed = position == definition.board && definition.has_reveal();
        if wanted.is_some_and(|name| name != tally.name) && !is_revealed {
            continue;
        }

        if definition.name == of {
            names.push(tally.name.as_str());
        }
        for part in tally.parts() {
            if part.contest.as_ref().unwrap_or(&definition.name) == of {
                names.push(&part.tally);
            }
        }
    }
    names
}

/// Contests from files have the same owner. A contest that has just been deleted has no owner any more, but is no file's.
fn have_same_owner(catalog: &Catalog, one: &CurrentContest, other: &CurrentContest) -> bool {
    let [own, others] = [one, other].map(|contest| {
        let organized = catalog.by_name.get(&contest.definition.name);
        organized.map(|organized| (&organized.tenant, organized.is_orphaned))
    });
    own == others && !catalog.is_deleted(&one.log_name()) && !catalog.is_deleted(&other.log_name())
}
