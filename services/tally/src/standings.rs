//! Combines counters and audits into the data of standings, and decides whether they are settled or final.
//!
//! `batches` is the number of batches that the counters contain. The ledger has one entry per batch, so the counters
//! are complete when they contain as many batches as the ledger has entries. Standings publish the number as `version`.

use std::{sync::Arc, time::Duration};

use contests::{
    Definition, Gate, Standings,
    catch_up::Coverage,
    standings::{StandingsFilter, StandingsHistory, StandingsStatus},
    unread::UnreadRecords,
};
use jiff::Timestamp;
use task_records::ContestEnd;

use crate::{
    StoreError,
    announcer::EndAnnouncer,
    audit::{Auditor, TimedAudit},
    catch_up::CatchUp,
    contest_close::ContestClose,
    counter_cache::{CounterCache, SharedRankings},
    definitions::{CurrentContest, DefinitionCache},
};

/// How far the standings may still change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Finality {
    /// Accepted ballots may be missing.
    Provisional,
    /// All accepted ballots are counted, but more may follow.
    Settled,
    /// No more ballots will follow.
    Final,
}

/// Data from which standings are made.
#[derive(Clone)]
pub struct StandingsData {
    /// Current definition.
    pub definition: Arc<Definition>,
    /// Log name of the round.
    pub(crate) log_name: String,
    /// Rankings of the sum over all slots.
    rankings: Arc<SharedRankings>,
    /// What the rankings lack.
    coverage: Arc<Coverage>,
    /// State of the contest, whether it is settled, and the number of batches as `version`.
    pub status: StandingsStatus,
    /// True if the standings are final: settled long enough after the close.
    pub is_final: bool,
    /// Time taken to read and add up the counts.
    pub took: Duration,
    /// History, if it was requested.
    pub history: Option<Arc<StandingsHistory>>,
}

impl StandingsData {
    /// Returns the sum over all slots.
    pub fn counts(&self) -> &contests::standings::Counts {
        self.rankings.counts()
    }

    /// Returns a part of the standings.
    pub fn rank(&self, filter: StandingsFilter<'_>) -> Standings {
        let mut ranked = self.rankings.select(self.status, filter);
        self.coverage.annotate(&mut ranked);
        // `select` takes every closed and settled contest for final, but a late ballot may still arrive.
        Standings {
            r#final: ranked.r#final && self.is_final,
            ..ranked
        }
    }

    /// Returns true if both lead to the same standings.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.rankings, &other.rankings)
            && Arc::ptr_eq(&self.coverage, &other.coverage)
            && (self.status, self.is_final) == (other.status, other.is_final)
            && self.history.as_ref().map(Arc::as_ptr) == other.history.as_ref().map(Arc::as_ptr)
    }
}

/// Reads the data of standings.
pub struct StandingsReader {
    pub(crate) definitions: Arc<DefinitionCache>,
    pub(crate) counter_cache: Arc<CounterCache>,
    pub(crate) auditor: Arc<Auditor>,
    pub(crate) announcer: EndAnnouncer,
    pub(crate) catch_up: Arc<CatchUp>,
}

impl StandingsReader {
    /// Returns the data of a contest's standings, at most 25 ms old.
    pub(crate) async fn read_standings_data(
        &self,
        definition: Arc<Definition>,
        gate: &Gate,
    ) -> Result<StandingsData, StoreError> {
        let log_name = gate.name_log(&definition.name);
        let contest = CurrentContest {
            definition: definition.clone(),
            gate: gate.clone(),
        };
        let mut sum = self.counter_cache.read_counts(&log_name).await?;
        let mut coverage = self.catch_up.check_counts(&contest, &sum).await?;
        if self.catch_up.wait_for_strikes(&log_name, &coverage).await {
            sum = self.counter_cache.read_counts(&log_name).await?;
            coverage = self.catch_up.check_counts(&contest, &sum).await?;
        }
        let batches = sum.counts.totals.batches;

        let now = Timestamp::now();
        let (close, unread) = self.find_close(&contest, now).await;
        if let Some(close) = close {
            self.auditor.recall_rest(&log_name, close);
        }
        let is_closing = close.is_some() && !self.is_known_final(&log_name, batches, close);
        let audited = self
            .auditor
            .read_last_audit(&log_name, batches, is_closing)
            .await;

        let finality = if coverage.is_complete() {
            self.find_finality(&log_name, batches, close, audited.as_deref(), now)
        } else {
            self.auditor.forget_final(&log_name);
            Finality::Provisional
        };

        let audit = self.auditor.find_latest_audit(&log_name);
        let (lost, unaccepted) = audit.map_or((0, 0), |latest| {
            (latest.audit.lost, latest.audit.count_unaccepted_loss())
        });
        let lost = lost + unread.records;
        let settled = finality != Finality::Provisional;
        let is_final = finality == Finality::Final;
        if is_final && let Some(close) = close {
            self.announcer.note_end(
                &definition.name,
                &log_name,
                ContestEnd {
                    closed: close.at,
                    batches,
                },
            );
        }

        let status = StandingsStatus {
            state: gate.state_at(&definition.open, now),
            settled,
            lost,
            loss_accepted: lost > 0 && unaccepted == 0 && !unread.need_decision(),
            version: batches,
            round: gate.round,
            revealed_from: gate.revealed_from,
        };

        let rankings = sum.rank(&definition);
        Ok(StandingsData {
            definition,
            log_name,
            rankings,
            coverage,
            status,
            is_final,
            took: sum.took,
            history: None,
        })
    }

    /// Returns the close after which the standings can become final, if there is one, and the unread records.
    async fn find_close(
        &self,
        contest: &CurrentContest,
        now: Timestamp,
    ) -> (Option<ContestClose>, UnreadRecords) {
        let CurrentContest { definition, gate } = contest;
        let Some(close) = ContestClose::find(&self.definitions, definition, gate, now).await else {
            return (None, UnreadRecords::default());
        };

        match self.definitions.read_unread(definition, gate).await {
            Ok(unread) if unread.need_decision() => {
                self.auditor.forget_final(&contest.log_name());
                (None, unread)
            }
            Ok(unread) => (Some(close), unread),
            Err(error) => {
                tracing::debug!(%error, contest = definition.name, "could not read the unread records");
                (None, UnreadRecords::default())
            }
        }
    }

    fn is_known_final(&self, contest: &str, batches: u64, close: Option<ContestClose>) -> bool {
        close.and_then(|close| self.auditor.find_final_batches(contest, close)) == Some(batches)
    }

    /// Finds out whether counters with this number of batches may still change.
    fn find_finality(
        &self,
        contest: &str,
        batches: u64,
        close: Option<ContestClose>,
        audited: Option<&TimedAudit>,
        now: Timestamp,
    ) -> Finality {
        // A settled audit describes the ledger. The counters are settled only if they have all of its batches. If some
        // are not counted yet, a later call finds them.
        let audited =
            audited.filter(|last| last.audit.settled && last.audit.totals.batches == batches);

        if let (Some(last), Some(close)) = (&audited, close)
            && last.is_final(close)
            && close.is_known_to_all(now)
        {
            self.auditor.note_final(contest, close, batches);
        }

        // Checked again, because the contest may just have become final.
        if self.is_known_final(contest, batches, close) {
            return Finality::Final;
        }
        if audited.is_some() {
            Finality::Settled
        } else {
            Finality::Provisional
        }
    }
}
