//! Sweeps: apply ledger entries to the counters again, regularly and immediately after a fail-over.
//!
//! An entry becomes *durable* once the counters have had it for `settle_seconds`, which is longer than any fail-over.
//! Sweeps skip durable entries, and some time later the counters forget their batch ids. Replicas take turns, but
//! concurrent sweeps are harmless.
//!
//! A sweep may overtake a batch between the ledger and the counters. So it reports an entry as restored only after a
//! sign of a loss, or if the entry is older than the deadline for counting it and no `tally` is silent.

mod earlier_sweeps;
mod lost_counters;
mod regular_sweeps;
mod schedule;

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
    time::Duration,
};

use ballots::LedgerContest;
use contests::LedgerEntry;
use counters::{CounterSlot, EntryOutcome};
use futures::{StreamExt, TryStreamExt, stream::TryChunksError};
use jiff::{SignedDuration, Timestamp};
use parking_lot::Mutex;
use tokio::time::Instant;
use uuid::Uuid;

pub use self::regular_sweeps::sweep_regularly;
use self::{
    earlier_sweeps::{CompleteSweep, EarlierSweeps},
    lost_counters::CounterMismatch,
    schedule::{SweepSchedule, find_cleanup_time},
};
use crate::{
    StoreError, Stores,
    batch_counter::record_lag,
    completeness::CountingProcesses,
    counting_deadline,
    definitions::DefinitionCache,
    erasure::RoundEraser,
    ledger_contests::counter_slot,
    rebuild::Rebuilder,
    resting::{EXPIRY_CHECK_INTERVAL, check_resting_ledgers, has_expiring_ballots},
};

/// Time for which a sweep waits for the first read of the catalog.
const CATALOG_TIMEOUT: Duration = Duration::from_secs(1);
const MAX_PAGE_ENTRIES: usize = 500;
/// Maximum time per sweep for deleting a contest's old ballots. The counters of other contests wait meanwhile.
const MAX_DELETION_TIME: Duration = Duration::from_secs(5);
/// Number of earlier generations whose leftovers are deleted.
const MAX_OLD_GENERATIONS: u32 = 16;

/// Number of batches by slot.
type BatchCounts = HashMap<u16, u64>;

/// Rounds that a sweep covers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SweepScope {
    /// Those that the schedule selects. With `claim`, skips those that another process has swept within this time.
    Due { claim: Option<Duration> },
    /// All that do not rest.
    All,
    /// All, with their newest entries, because the counters may have lost writes.
    AfterLoss,
}

/// Entries of a round that are not durable, after a sweep has applied them.
#[derive(Default)]
struct AppliedEntries {
    /// Number of those that the counters have, by slot.
    present: BatchCounts,
    /// Batches that the counters did not have before.
    added: HashSet<Uuid>,
}

/// Result of a sweep.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SweepResult {
    /// Entries that the counters had lost.
    pub restored: u64,
    /// Entries that became durable.
    pub made_durable: u64,
    /// Batch ids that the counters forgot.
    pub forgotten: u64,
    /// Contests whose counters were rebuilt.
    pub rebuilt: u64,
    /// True if too much time passed between reading and counting an entry.
    pub late: bool,
}

/// Sweeps the ledger, and starts a rebuild if the counters lost durable entries, or have some that the ledger lost.
pub struct Sweeper {
    stores: Stores,
    definitions: Arc<DefinitionCache>,
    rebuilder: Arc<Rebuilder>,
    /// Time for which the counters must have had a batch before it is durable: the setting `settle_seconds`.
    settle_time: Duration,
    earlier_sweeps: EarlierSweeps,
    schedule: Mutex<SweepSchedule>,
    processes: Arc<CountingProcesses>,
    eraser: RoundEraser,
    /// Time of the last look at resting contests.
    rests_checked_at: Mutex<Option<Instant>>,
}

impl Sweeper {
    pub(crate) fn new(
        eraser: &RoundEraser,
        definitions: &Arc<DefinitionCache>,
        rebuilder: &Arc<Rebuilder>,
        processes: &Arc<CountingProcesses>,
        settle_time: Duration,
    ) -> Self {
        Self {
            stores: eraser.stores.clone(),
            eraser: eraser.clone(),
            rests_checked_at: Mutex::default(),
            definitions: definitions.clone(),
            rebuilder: rebuilder.clone(),
            settle_time,
            earlier_sweeps: EarlierSweeps::default(),
            schedule: Mutex::default(),
            processes: processes.clone(),
        }
    }

    /// Makes the next sweep compare every contest with its counters, because the ledger is another one.
    pub(crate) fn forget_earlier_sweeps(&self) {
        self.earlier_sweeps.clear();
        self.schedule.lock().repeat_all();
    }

    /// Sweeps once.
    pub(crate) async fn sweep(&self, scope: SweepScope) -> Result<SweepResult, StoreError> {
        let after_loss = scope == SweepScope::AfterLoss;
        let mut rounds = self.list_due_contests(after_loss).await?;
        rounds.retain(|round| !self.eraser.postpone_if_deleted(round));
        if matches!(scope, SweepScope::Due { .. }) {
            self.retain_scheduled(&mut rounds);
        }

        let mut swept = SweepResult::default();
        let mut failed = None;
        for contest in rounds {
            metrics::counter!("tally_rebuilds_total", "contest" => contest.name.clone())
                .increment(0);
            if let SweepScope::Due { claim: Some(every) } = scope {
                let claimed = self.stores.ballots.claim_sweep(&contest.name, every).await;
                if !claimed.inspect_err(|_| self.schedule.lock().repeat_all())? {
                    // The process that sweeps reports the backlog.
                    report_backlog(&contest, 0);
                    continue;
                }
            }

            // Continues after a contest that fails.
            let result = self.sweep_contest(&contest, after_loss, &mut swept).await;
            // Afterwards, because the sweep may have restored counters of a contest that was deleted meanwhile.
            if let Err(error) = result.and(self.eraser.erase_if_deleted(&contest).await) {
                tracing::warn!(%error, contest = contest.name, "could not sweep a contest");
                self.schedule.lock().repeat(&contest.name);
                failed.get_or_insert(error);
            }
        }

        if swept.restored > 0 || swept.rebuilt > 0 {
            // A loss seldom concerns only one round.
            self.schedule.lock().repeat_all();
        }
        if swept.restored > 0 {
            tracing::warn!(
                entries = swept.restored,
                "counted ledger entries that were missing in the counters"
            );
            metrics::counter!("tally_restored_entries_total").increment(swept.restored);
        }
        failed.map_or(Ok(swept), Err)
    }

    fn retain_scheduled(&self, rounds: &mut Vec<LedgerContest>) {
        let now = std::time::Instant::now();
        let mut last_uses = HashMap::new();
        for LedgerContest { name, .. } in rounds.iter() {
            let is_in_use = self.definitions.catalog.is_in_use(name);
            last_uses.insert(
                name.clone(),
                if is_in_use {
                    now
                } else {
                    self.processes.find_quiet_since(name)
                },
            );
        }

        let due = self
            .schedule
            .lock()
            .take_due(&last_uses, self.settle_time, now);
        rounds.retain(|round| due.contains(&round.name));
    }

    /// Returns the rounds to sweep. Those of a resting contest are due until the counters have forgotten their batch
    /// ids, after a loss, and while ballots expire.
    async fn list_due_contests(&self, after_loss: bool) -> Result<Vec<LedgerContest>, StoreError> {
        let catalog = &self.definitions.catalog;
        // Without object storage, all contests are swept.
        let _ = tokio::time::timeout(CATALOG_TIMEOUT, catalog.log.read_once()).await;

        let checks_rests = self
            .rests_checked_at
            .lock()
            .is_none_or(|at| at.elapsed() >= EXPIRY_CHECK_INTERVAL);
        let mut due = Vec::new();
        let rounds = self.stores.ballots.list_contests().await?;
        if checks_rests {
            check_resting_ledgers(&*self.stores.ballots, catalog, &rounds).await?;
        }

        for contest in rounds {
            if !after_loss
                && let Some(rest) = catalog.find_unused_rest(&contest.name)
                && !catalog.is_deleted(&contest.name)
                && Timestamp::now() > rest.since + find_cleanup_time(self.settle_time)
            {
                if !checks_rests {
                    continue;
                }
                self.stores
                    .ballots
                    .delete_expired_places(&contest.name)
                    .await?;
                if !has_expiring_ballots(&*self.stores.ballots, &contest.name, rest.retention)
                    .await?
                {
                    continue;
                }
                // The next regular audit wakes it.
                catalog.note_use(&contest.name);
            }
            due.push(contest);
        }

        if checks_rests {
            *self.rests_checked_at.lock() = Some(Instant::now());
        }

        self.earlier_sweeps.retain_contests(&due);
        Ok(due)
    }

    async fn sweep_contest(
        &self,
        contest: &LedgerContest,
        after_loss: bool,
        swept: &mut SweepResult,
    ) -> Result<(), StoreError> {
        // Counted before `present`. Otherwise, an entry that becomes durable below would be in both numbers. An error
        // is reported at the end, so that pending entries are applied in any case.
        let durable = self.count_durable_batches(contest, after_loss).await;
        let can_compare = matches!(durable, Ok(Some(_)));
        let AppliedEntries { present, added } = self
            .apply_pending_entries(contest, after_loss || can_compare, swept)
            .await?;
        let mismatch = match durable {
            Ok(Some(durable)) => self.find_mismatch(contest, present, durable).await,
            Ok(None) => Ok(None),
            Err(error) => Err(error),
        };

        let has_decreased = self
            .earlier_sweeps
            .with_contest(contest, |sweeps| std::mem::take(&mut sweeps.has_decreased));
        let is_loss_known =
            after_loss || has_decreased || matches!(mismatch, Ok(Some(CounterMismatch::Behind)));
        swept.restored += self
            .count_lost_entries(contest, &added, is_loss_known)
            .await?;

        if let Ok(Some(mismatch)) = mismatch
            && self.is_current(contest).await?
        {
            tracing::warn!(
                contest = contest.name,
                "{mismatch}; rebuilding them from the ledger"
            );
            self.rebuilder.rebuild(&contest.name).await?;
            swept.rebuilt += 1;
        } else if let Err(error) = self.delete_old_generations(contest).await {
            tracing::warn!(%error, contest = contest.name, "could not delete counters of earlier generations; trying again at the next sweep");
        }

        self.delete_old_ballots(&contest.name).await?;
        self.stores
            .ballots
            .delete_expired_places(&contest.name)
            .await?;
        mismatch.map(drop)
    }

    /// Deletes leftovers of interrupted rebuilds. Skips the first sweep of a generation, when other processes may still
    /// read the previous ones.
    async fn delete_old_generations(&self, contest: &LedgerContest) -> Result<(), StoreError> {
        let first = self.earlier_sweeps.with_contest(contest, |sweeps| {
            !std::mem::replace(&mut sweeps.was_swept, true)
        });
        if first
            || self
                .earlier_sweeps
                .with_contest(contest, |sweeps| sweeps.has_deleted_leftovers)
        {
            return Ok(());
        }

        for generation in contest
            .generation
            .saturating_sub(MAX_OLD_GENERATIONS)
            .max(1)..contest.generation
        {
            for slot in &contest.slots {
                let slot = CounterSlot {
                    contest: contest.name.clone(),
                    generation,
                    slot: *slot,
                };
                self.stores.counters.delete_slot(&slot).await?;
            }
        }

        self.earlier_sweeps
            .with_contest(contest, |sweeps| sweeps.has_deleted_leftovers = true);
        Ok(())
    }

    /// Applies entries that are not durable in this generation: all, or only those that are old enough to become
    /// durable.
    async fn apply_pending_entries(
        &self,
        contest: &LedgerContest,
        all: bool,
        swept: &mut SweepResult,
    ) -> Result<AppliedEntries, StoreError> {
        let settle_time = SignedDuration::try_from(self.settle_time).unwrap_or(SignedDuration::MAX);
        let old_before = Timestamp::now() - settle_time;
        let until = counting_deadline(self.settle_time);
        let before = if all { Timestamp::MAX } else { old_before };

        let mut left = 0;
        let mut applied = AppliedEntries::default();
        // Entries that were never durable have generation 0.
        for older_generation in 0..contest.generation {
            let mut pages = self
                .stores
                .ballots
                .stream_entries_by_durable_generation(&contest.name, older_generation, before)
                .try_chunks(MAX_PAGE_ENTRIES);
            while let Some(page) = pages.next().await {
                let page = page.map_err(|TryChunksError(_, error)| error)?;
                left += page.len()
                    - self
                        .apply_page(contest, &page, until, swept, &mut applied)
                        .await?;
            }
        }

        if left == 0 {
            let complete = CompleteSweep {
                ended: Instant::now(),
                durable_before: old_before,
            };
            self.earlier_sweeps
                .with_contest(contest, |sweeps| sweeps.complete_sweeps.push_back(complete));
        }

        report_backlog(contest, left);
        self.forget_batches(contest, swept).await?;
        Ok(applied)
    }

    /// Applies entries again and marks those as durable that were applied long enough ago. Returns the number of those.
    async fn apply_page(
        &self,
        contest: &LedgerContest,
        page: &[LedgerEntry],
        until: Timestamp,
        swept: &mut SweepResult,
        applied: &mut AppliedEntries,
    ) -> Result<usize, StoreError> {
        // Otherwise the counters could have a batch that no audit sees, and the standings would never become final.
        self.stores.ballots.register_entries(page).await?;

        let outcomes = self
            .stores
            .counters
            .apply_entries(contest.generation, page, until)
            .await?;
        let mut durable: Vec<Uuid> = Vec::new();
        for (entry, outcome) in page.iter().zip(outcomes) {
            match outcome {
                EntryOutcome::Applied => {
                    record_lag(entry);
                    applied.added.insert(entry.batch);
                }
                EntryOutcome::AlreadyApplied(since) if since >= self.settle_time => {
                    durable.push(entry.batch)
                }
                EntryOutcome::AlreadyApplied(_) => {}
                EntryOutcome::TooLate => {
                    swept.late = true;
                    continue;
                }
            }
            *applied.present.entry(entry.slot).or_default() += 1;
        }

        swept.made_durable += durable.len() as u64;
        if !durable.is_empty() {
            self.stores
                .ballots
                .mark_durable(&contest.name, contest.generation, &durable)
                .await?;
        }
        Ok(durable.len())
    }

    /// Lets the counters forget the batch ids of entries that have been durable for `settle_seconds`. By then, a
    /// process that read such an entry before it was durable can no longer count it. Waits for another
    /// `settle_seconds`, because the clocks of the writer, of this process and of the counters may differ.
    async fn forget_batches(
        &self,
        contest: &LedgerContest,
        swept: &mut SweepResult,
    ) -> Result<(), StoreError> {
        let durable = self
            .earlier_sweeps
            .with_contest(contest, |sweeps| sweeps.durable_before(self.settle_time));
        // A fixed time instead of an age, so that a pause of this process does not make it forget more.
        let Some(before) = durable.and_then(|durable| durable.checked_sub(self.settle_time).ok())
        else {
            return Ok(());
        };

        for number in &contest.slots {
            let slot = counter_slot(contest, *number);
            loop {
                let parts = self
                    .stores
                    .counters
                    .list_applied_parts(&slot, before, MAX_PAGE_ENTRIES)
                    .await?;
                self.stores.counters.forget_parts(&slot, &parts).await?;
                swept.forgotten += parts.len() as u64;
                if parts.len() < MAX_PAGE_ENTRIES {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Returns true if this generation is still the current one. Otherwise, a rebuild has replaced and deleted its
    /// counters, so they were not lost.
    async fn is_current(&self, contest: &LedgerContest) -> Result<bool, StoreError> {
        let now = self.stores.ballots.list_contests().await?;
        Ok(now
            .iter()
            .any(|now| now.name == contest.name && now.generation == contest.generation))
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
        let Some(before) = current
            .definition
            .retention
            .and_then(|kept| Timestamp::now().checked_sub(kept).ok())
        else {
            return Ok(());
        };

        let deadline = Instant::now() + MAX_DELETION_TIME;
        while Instant::now() < deadline
            && self.stores.ballots.delete_expired(contest, before).await? > 0
        {
            // More ballots probably expire soon.
            self.schedule.lock().repeat(contest);
        }
        Ok(())
    }
}

/// Reports the entries that the last sweep of this process did not make durable.
fn report_backlog(contest: &LedgerContest, entries: usize) {
    #[expect(clippy::cast_precision_loss, reason = "a gauge")]
    metrics::gauge!("tally_ledger_backlog_entries", "contest" => contest.name.clone())
        .set(entries as f64);
}
