//! Sweeps: [repair](crate::repair) the counters of rounds and delete their expired ballots, regularly and immediately after
//! a fail-over. Concurrent sweeps are harmless.

mod regular_sweeps;

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use jiff::Timestamp;
use parking_lot::Mutex;
use uuid::Uuid;

pub use self::regular_sweeps::sweep_regularly;
use crate::{
    StoreError, Stores,
    completeness::CountingProcesses,
    definitions::DefinitionCache,
    repair::{RepairResult, Repairer},
    resting::{EXPIRY_CHECK_INTERVAL, check_resting_ledgers, has_expiring_ballots},
    schedule::{RoundSchedule, find_last_use},
};

/// Number of quiet rounds in each sweep. By default, 200 rounds have their turn within ten minutes.
pub(crate) const QUIET_ROUNDS: usize = 4;
/// Time for which a sweep waits for the first read of the catalog.
const CATALOG_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum time per sweep for deleting a contest's old ballots. The counters of other contests wait meanwhile.
const MAX_DELETION_TIME: Duration = Duration::from_secs(5);
/// Lease for deleting old ballots, because equal deletions of several replicas would hold each other up.
const RETENTION_LEASE: &str = "retention";

/// Rounds that a sweep covers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SweepScope {
    /// Those that the schedule selects.
    Due,
    /// All that do not rest.
    All,
    /// All, because the counters may have lost writes.
    AfterLoss,
}

/// Sweeps the rounds of the ledger.
pub struct Sweeper {
    stores: Stores,
    definitions: Arc<DefinitionCache>,
    repairer: Arc<Repairer>,
    processes: Arc<CountingProcesses>,
    schedule: Mutex<RoundSchedule>,
    /// Time of the last look at resting contests.
    rests_checked_at: Mutex<Option<Instant>>,
    lease_holder: Uuid,
}

impl Sweeper {
    pub(crate) fn new(
        definitions: &Arc<DefinitionCache>,
        repairer: &Arc<Repairer>,
        processes: &Arc<CountingProcesses>,
    ) -> Self {
        Self {
            stores: repairer.stores.clone(),
            definitions: definitions.clone(),
            repairer: repairer.clone(),
            processes: processes.clone(),
            schedule: Mutex::default(),
            rests_checked_at: Mutex::default(),
            lease_holder: Uuid::now_v7(),
        }
    }

    /// Sweeps once. Continues after a round that fails.
    pub(crate) async fn sweep(&self, scope: SweepScope) -> Result<RepairResult, StoreError> {
        let after_loss = scope == SweepScope::AfterLoss;
        let mut rounds = self.list_due_contests(after_loss).await?;
        if scope == SweepScope::Due {
            self.retain_scheduled(&mut rounds);
        }

        let mut swept = RepairResult::default();
        let mut failed = None;
        for name in rounds {
            metrics::counter!("tally_rebuilds_total", "contest" => name.clone()).increment(0);
            if let Err(error) = self.sweep_contest(&name, after_loss, &mut swept).await {
                tracing::warn!(%error, contest = name, "could not sweep a contest");
                self.schedule.lock().repeat(&name);
                failed.get_or_insert(error);
            }
        }

        if swept != RepairResult::default() {
            // A loss seldom concerns only one round.
            self.schedule.lock().repeat_all();
        }
        failed.map_or(Ok(swept), Err)
    }

    fn retain_scheduled(&self, rounds: &mut Vec<String>) {
        let (catalog, mut last_uses) = (&self.definitions.catalog, HashMap::new());
        for name in rounds.iter() {
            last_uses.insert(name.clone(), find_last_use(catalog, &self.processes, name));
        }

        let mut schedule = self.schedule.lock();
        let due = schedule.take_due(&last_uses, QUIET_ROUNDS, Instant::now());
        rounds.retain(|round| due.contains(round));
    }

    /// Returns the rounds to sweep. Those of a resting contest are due after a loss, and while ballots expire.
    async fn list_due_contests(&self, after_loss: bool) -> Result<Vec<String>, StoreError> {
        let (catalog, ballots) = (&self.definitions.catalog, &*self.stores.ballots);
        // Without object storage, all contests are swept.
        let _ = tokio::time::timeout(CATALOG_TIMEOUT, catalog.log.read_once()).await;

        let age = self.rests_checked_at.lock().map(|at| at.elapsed());
        let checks_rests = age.is_none_or(|age| age >= EXPIRY_CHECK_INTERVAL);
        let mut rounds = self.repairer.ledger_contests.list_contests().await?;
        rounds.retain(|round| !self.repairer.eraser.postpone_if_deleted(round));
        let rounds = Vec::from_iter(rounds.into_iter().map(|round| round.contest));
        if checks_rests {
            check_resting_ledgers(ballots, catalog, &rounds).await?;
        }

        let mut due = Vec::new();
        for contest in rounds {
            if !after_loss && let Some(rest) = catalog.find_unused_rest(&contest) {
                if !checks_rests {
                    continue;
                }
                ballots.delete_expired_places(&contest).await?;
                if !has_expiring_ballots(ballots, &contest, rest.retention).await? {
                    continue;
                }
                // The next regular audit wakes it.
                catalog.note_use(&contest);
            }
            due.push(contest);
        }

        if checks_rests {
            *self.rests_checked_at.lock() = Some(Instant::now());
        }
        Ok(due)
    }

    async fn sweep_contest(
        &self,
        contest: &str,
        after_loss: bool,
        swept: &mut RepairResult,
    ) -> Result<(), StoreError> {
        let repaired = self.repairer.repair(contest, after_loss).await?;
        swept.restored += repaired.restored;
        swept.rebuilt += repaired.rebuilt;

        self.delete_old_ballots(contest).await?;
        Ok(self.stores.ballots.delete_expired_places(contest).await?)
    }

    /// Deletes ballots that are older than the contest's retention.
    async fn delete_old_ballots(&self, contest: &str) -> Result<(), StoreError> {
        if self.definitions.catalog.find_unused_rest(contest).is_some() {
            return Ok(());
        }

        // If the records do not answer, this is done at a later sweep.
        let Ok(Some(current)) = self.definitions.read_round(contest).await else {
            return Ok(());
        };
        let retention = current.definition.retention;
        let Some(before) = retention.and_then(|kept| Timestamp::now().checked_sub(kept).ok())
        else {
            return Ok(());
        };

        let ballots = &self.stores.ballots;
        let set_lease = |time| ballots.set_lease(RETENTION_LEASE, self.lease_holder, time);
        if !set_lease(2 * MAX_DELETION_TIME).await? {
            self.schedule.lock().repeat(contest);
            return Ok(());
        }

        let deadline = Instant::now() + MAX_DELETION_TIME;
        while Instant::now() < deadline && ballots.delete_expired(contest, before).await? > 0 {
            // More ballots probably expire soon.
            self.schedule.lock().repeat(contest);
        }
        set_lease(Duration::ZERO).await?;
        Ok(())
    }
}
