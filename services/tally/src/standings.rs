//! Combines counters and audits into the data of standings, and decides whether they are settled or final.
//!
//! `batches` is the number of batches that the counters contain. The ledger has one entry per batch, so the counters
//! are complete when they contain as many batches as the ledger has entries. `version` leaves out the late ones.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use contests::{
    Definition, Standings,
    catch_up::Coverage,
    seal::FinalResult,
    standings::{
        Counts, RankingInputs, RoundSource, StandingsFilter, StandingsHistory, StandingsStatus,
        TimedCounters,
    },
};

use crate::{
    StoreError,
    audit::Auditor,
    catch_up::CatchUp,
    contest_close::ContestClose,
    counter_cache::{CounterCache, unfinished_repair},
    definitions::{CurrentContest, DefinitionCache},
    finalizer::Finalizer,
    round_state::counters::{CountsSum, SharedRankings},
    seals::Seals,
};

/// Data from which standings are made.
#[derive(Clone)]
pub struct StandingsData {
    /// Current definition.
    pub definition: Arc<Definition>,
    /// Log name of the round.
    pub(crate) log_name: String,
    pub(crate) counts: Arc<Counts>,
    /// Rankings of the counts.
    rankings: Arc<SharedRankings>,
    /// What the rankings lack.
    coverage: Arc<Coverage>,
    /// State of the contest, whether it is settled, and the number of batches as `version`.
    pub status: StandingsStatus,
    /// True if these are the standings that the seal of the round names.
    pub is_final: bool,
    /// Time taken to read and add up the counts.
    pub took: Duration,
    /// History, if it was requested.
    pub history: Option<Arc<StandingsHistory>>,
}

impl StandingsData {
    /// Returns the counts.
    pub fn counts(&self) -> &Counts {
        &self.counts
    }

    /// Returns what another contest needs to combine its tallies.
    pub(crate) fn to_source<'a>(
        &'a self,
        timed: &'a [Arc<TimedCounters>],
    ) -> (RoundSource<'a>, &'a Coverage) {
        (self.rankings.to_source(timed), &self.coverage)
    }

    /// Returns a part of the standings from the counters alone, so without periods, `ties` and other contests.
    pub fn rank(&self, filter: StandingsFilter<'_>) -> Standings {
        self.rank_with(filter, &RankingInputs::default())
    }

    pub(crate) fn rank_with(
        &self,
        filter: StandingsFilter<'_>,
        inputs: &RankingInputs<'_>,
    ) -> Standings {
        let mut ranked = self.rankings.select(self.status, filter, inputs);
        self.coverage.annotate(&self.definition, &mut ranked);
        ranked.totals.batches = self.status.version;
        // `select` takes every closed and settled contest for final, but it may not be sealed yet.
        ranked.r#final &= self.is_final;
        ranked
    }

    pub(crate) fn identify(&self) -> StandingsSource {
        StandingsSource {
            log_name: self.log_name.clone(),
            rankings: Arc::downgrade(&self.rankings),
            coverage: self.coverage.clone(),
            status: (self.status, self.is_final),
            history: self.history.clone(),
        }
    }
}

/// Equal for data that lead to the same standings. Unlike them, it keeps no counters in memory.
pub(crate) struct StandingsSource {
    pub(crate) log_name: String,
    rankings: Weak<SharedRankings>,
    coverage: Arc<Coverage>,
    status: (StandingsStatus, bool),
    history: Option<Arc<StandingsHistory>>,
}

impl PartialEq for StandingsSource {
    fn eq(&self, other: &Self) -> bool {
        self.rankings.ptr_eq(&other.rankings)
            && Arc::ptr_eq(&self.coverage, &other.coverage)
            && self.status == other.status
            && self.history.as_ref().map(Arc::as_ptr) == other.history.as_ref().map(Arc::as_ptr)
    }
}

/// Reads the data of standings.
pub struct StandingsReader {
    pub(crate) definitions: Arc<DefinitionCache>,
    pub(crate) counter_cache: Arc<CounterCache>,
    pub(crate) auditor: Arc<Auditor>,
    pub(crate) seals: Arc<Seals>,
    pub(crate) finalizer: Arc<Finalizer>,
    pub(crate) catch_up: Arc<CatchUp>,
}

impl StandingsReader {
    /// Returns the data of a contest's standings, at most 25 ms old. Waits for standings that are becoming final.
    pub(crate) async fn read_standings_data(
        &self,
        contest: &CurrentContest,
    ) -> Result<StandingsData, StoreError> {
        let (data, is_finalizing) = self.check_standings(contest).await?;
        if !is_finalizing {
            return Ok(data);
        }

        self.finalizer.wait(&data.log_name).await;
        Ok(self.check_standings(contest).await?.0)
    }

    /// Returns the data of standings, and true if this process has begun to make them final. Fails if it cannot find out
    /// whether they are final, because another process may have said so.
    pub(crate) async fn check_standings(
        &self,
        contest: &CurrentContest,
    ) -> Result<(StandingsData, bool), StoreError> {
        let CurrentContest { definition, gate } = contest;
        let log_name = contest.log_name();
        let (mut sum, mut coverage) = self.read_counts(contest).await?;

        let unread = self.definitions.read_unread(contest).await?;
        let close = if unread.need_decision() {
            None
        } else {
            ContestClose::find(&self.definitions, contest).await?
        };
        let is_closing = close.is_some() && self.read_result(&log_name, close).await?.is_none();
        let batches = sum.counts.totals.batches;
        let audited = self
            .auditor
            .read_last_audit(&log_name, batches, is_closing)
            .await;

        // Read again, because that audit may have found a loss.
        let mut result = self.read_result(&log_name, close).await?;
        if result.is_some_and(|result| sum.counts.version() < result.version) {
            let entries = self.counter_cache.repair_counts(&log_name).await?;
            (sum, coverage) = self.read_counts(contest).await?;
            if sum.counts.totals.batches < entries {
                return Err(unfinished_repair());
            }
        }
        let version = sum.counts.version();
        if let Some(outdated) = result.take_if(|result| result.version != version) {
            // An organizer has changed the standings.
            self.seals.revoke_result(&log_name, outdated).await?;
            result = self.read_result(&log_name, close).await?;
        }

        // A settled audit describes the ledger. The counters are settled only if they have all of its batches.
        let audited = audited.filter(|last| {
            last.audit.settled && last.audit.totals.batches == sum.counts.totals.batches
        });
        let can_be_final = coverage.is_complete() && coverage.cut.is_empty();
        let result = result.filter(|result| result.version == version && can_be_final);

        let mut is_finalizing = false;
        match (close, result, &audited) {
            (Some(close), Some(result), _) => {
                self.finalizer.announcer.note_end(&log_name, close, result)
            }
            (Some(close), None, Some(last)) if can_be_final && last.is_final(close) => {
                self.finalizer.start(&log_name, close, version);
                is_finalizing = true;
            }
            _ => {}
        }

        let (lost, unaccepted) = match (result, self.auditor.find_latest_audit(&log_name)) {
            (Some(result), _) => (result.lost, 0),
            (None, Some(last)) => (last.audit.lost, last.audit.count_unaccepted_loss()),
            (None, None) => (0, 0),
        };
        let lost = lost + unread.records;
        let status = StandingsStatus {
            state: contest.find_state(),
            settled: result.is_some() || (audited.is_some() && coverage.is_complete()),
            lost,
            loss_accepted: lost > 0 && unaccepted == 0 && !unread.need_decision(),
            version,
            round: gate.round,
            revealed_from: gate.revealed_from,
        };

        let data = StandingsData {
            definition: definition.clone(),
            log_name,
            counts: sum.counts.clone(),
            rankings: sum.rank(definition),
            coverage,
            status,
            is_final: result.is_some(),
            took: sum.took,
            history: None,
        };
        Ok((data, is_finalizing))
    }

    /// Returns true if a round is known to be final. Reads no counters, and nothing of a resting contest.
    pub(crate) async fn is_known_final(&self, contest: &CurrentContest) -> bool {
        let definition = &contest.definition;
        let Some(closed) = contest.find_close() else {
            return false;
        };
        if let Some(rest) = self.definitions.catalog.find_unused_rest(&definition.name)
            && rest.closed >= Some(closed)
        {
            return true;
        }

        let found = async {
            let close = ContestClose::find(&self.definitions, contest).await?;
            let result = self.read_result(&contest.log_name(), close).await?;
            let unread = self.definitions.read_unread(contest).await?;
            Ok(result.is_some() && !unread.need_decision())
        };
        found.await.unwrap_or_else(|error: StoreError| {
            tracing::debug!(%error, contest = definition.name, "could not read whether a contest is final");
            false
        })
    }

    async fn read_counts(
        &self,
        contest: &CurrentContest,
    ) -> Result<(CountsSum, Arc<Coverage>), StoreError> {
        let log_name = contest.log_name();
        let mut sum = self.counter_cache.read_counts(&log_name).await?;
        let mut coverage = self.catch_up.check_counts(contest, &sum).await?;
        if self.catch_up.wait_for_strikes(&log_name, &coverage).await {
            sum = self.counter_cache.read_counts(&log_name).await?;
            coverage = self.catch_up.check_counts(contest, &sum).await?;
        }
        Ok((sum, coverage))
    }

    async fn read_result(
        &self,
        log_name: &str,
        close: Option<ContestClose>,
    ) -> Result<Option<FinalResult>, StoreError> {
        match close {
            Some(close) => self.seals.read_result(log_name, close).await,
            None => Ok(None),
        }
    }
}
