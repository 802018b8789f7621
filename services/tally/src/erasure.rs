//! Removes the data of deleted contests from all stores.
//!
//! One change of the catalog deletes a contest. Everything here only removes the data of earlier
//! [editions](contests::edition), so any process may repeat any step, and none can harm a later contest of that name.
//! One replica at a time does it, apart from counting and sweeps. Contests take turns, so a large one holds up no other.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use ballots::LedgerContest;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use bootstrap::{CoreContext, Periodic};
use contest_records::Catalog;
use contests::{Batch, Round, batch::EVENT_TYPE, edition::parse_stored_name, round::strip_round};
use counters::CounterSet;
use messaging::DeadLetter;
use parking_lot::Mutex;
use task_model::api::AuditEntry;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use crate::{StoreError, Stores, catalog::ContestCatalog, lease::WorkLease};

/// Time after which every running process knows of a deletion, and has ended its writes for the contest. Not even
/// one that was paused accepts a ballot then.
const PROPAGATION_TIME: Duration = contests::gate::GATE_LEASE;
/// Time for which a large contest is erased before the other deleted ones have their turn.
const TURN_TIME: Duration = Duration::from_secs(2);
/// Interval of checks for unfinished deletions. Also the longest pause after a failure.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Pause between two looks at the catalog in memory while a request waits.
const WAIT_PAUSE: Duration = Duration::from_millis(50);
/// Interval of searches for records that a paused process wrote late, or that came back from a backup.
const SEARCH_INTERVAL: Duration = Duration::from_hours(1);

/// Removes deleted rounds from counters, log and ledger.
#[derive(Clone)]
pub(crate) struct RoundEraser {
    pub(crate) stores: Stores,
    pub(crate) catalog: Arc<ContestCatalog>,
    /// Deleted rounds that are left to the [`ContestEraser`].
    postponed: Arc<Mutex<Vec<LedgerContest>>>,
}

impl RoundEraser {
    pub(crate) fn new(stores: &Stores, catalog: &Arc<ContestCatalog>) -> Self {
        Self {
            stores: stores.clone(),
            catalog: catalog.clone(),
            postponed: Arc::default(),
        }
    }

    /// Removes the late writes to a round if it is deleted. `known` has the generation that the caller has
    /// written to, which the ledger may have lost already. Does not wait while the round may still have its whole log.
    pub(crate) async fn erase_if_deleted(&self, known: &LedgerContest) -> Result<(), StoreError> {
        let catalog = self.catalog.log.last();
        if catalog.is_deleted(&known.name) && !catalog.awaits_erasure(&known.name) {
            return self.erase_round(known).await;
        }

        if self.postpone_if_deleted(known) {
            // At once, because only the caller may know this generation.
            self.erase_counters(known).await?;
        }
        Ok(())
    }

    /// Has a round removed in the background if it is deleted, and returns true then.
    pub(crate) fn postpone_if_deleted(&self, known: &LedgerContest) -> bool {
        let is_deleted = self.catalog.is_deleted(&known.name);
        let mut postponed = self.postponed.lock();
        if is_deleted && !postponed.contains(known) {
            postponed.push(known.clone());
        }
        is_deleted
    }

    /// Erases the postponed rounds whose names are selected.
    async fn erase_postponed(&self, is_selected: impl Fn(&str) -> bool) -> Result<(), StoreError> {
        let mut rounds = self.postponed.lock().clone();
        rounds.retain(|round| is_selected(&round.name));

        for round in &rounds {
            self.erase_round(round).await?;
        }
        self.postponed
            .lock()
            .retain(|round| !rounds.contains(round));
        Ok(())
    }

    async fn erase_counters(&self, round: &LedgerContest) -> Result<(), StoreError> {
        // An interrupted rebuild has begun the next generation.
        for generation in 1..=round.generation + 1 {
            let contest = round.name.clone();
            self.stores
                .counters
                .delete_set(&CounterSet {
                    contest,
                    generation,
                })
                .await?;
        }
        Ok(())
    }

    async fn erase_round(&self, known: &LedgerContest) -> Result<(), StoreError> {
        while !self.erase_part(known, TURN_TIME).await? {}
        Ok(())
    }

    /// Erases a round for about this time. Returns true if nothing of it is left.
    async fn erase_part(&self, known: &LedgerContest, time: Duration) -> Result<bool, StoreError> {
        let listed = self.stores.ballots.list_contests().await?;
        // The counters first, because only the ledger knows their generation.
        for round in listed
            .iter()
            .filter(|listed| listed.name == known.name && *listed != known)
            .chain([known])
        {
            self.erase_counters(round).await?;
        }
        Ok(self.stores.ballots.delete_round(&known.name, time).await?)
    }
}

/// Removes deleted contests from all stores.
pub(crate) struct ContestEraser {
    context: CoreContext,
    rounds: RoundEraser,
    lease: WorkLease,
    /// Starts the next check at once.
    due: Notify,
    searched_at: Mutex<Option<Instant>>,
}

impl ContestEraser {
    pub(crate) fn new(context: &CoreContext, rounds: &RoundEraser) -> Self {
        Self {
            context: context.clone(),
            rounds: rounds.clone(),
            lease: WorkLease::new(rounds.stores.ballots.clone(), "erasure"),
            due: Notify::new(),
            searched_at: Mutex::default(),
        }
    }

    /// Erases deleted contests until `shutdown`.
    pub(crate) async fn erase_regularly(&self, shutdown: &CancellationToken) {
        let checks = Periodic::every("contest_erasure", CHECK_INTERVAL).first_after(CHECK_INTERVAL);
        checks
            .retry_within(CHECK_INTERVAL)
            .woken_by(&self.due)
            .run(shutdown, || self.erase_due())
            .await;
    }

    /// Starts erasing, and waits until any replica has erased the deleted contests of this name.
    pub(crate) async fn wait_until_erased(&self, name: &str) {
        self.due.notify_one();
        while self.rounds.catalog.log.last().is_being_erased(name) {
            tokio::time::sleep(WAIT_PAUSE).await;
        }
    }

    async fn erase_due(&self) -> anyhow::Result<()> {
        let log = &self.rounds.catalog.log;
        let catalog = log.last();
        if catalog.has_erasures() || !self.rounds.postponed.lock().is_empty() {
            return self.lease.hold(Box::pin(self.finish_deletions())).await;
        }

        log.write_snapshot_if_due().await?;
        if catalog.has_deletions()
            && self
                .searched_at
                .lock()
                .is_none_or(|at| at.elapsed() >= SEARCH_INTERVAL)
        {
            self.lease
                .hold(Box::pin(
                    self.erase_records(|name| catalog.is_deleted(name)),
                ))
                .await?;
            *self.searched_at.lock() = Some(Instant::now());
        }
        Ok(())
    }

    /// Erases deleted contests until none is left.
    async fn finish_deletions(&self) -> anyhow::Result<()> {
        let log = &self.rounds.catalog.log;
        let mut propagated = Arc::<Catalog>::default();
        let mut erased_rounds = Vec::new();

        loop {
            let catalog = log.read().await?;
            self.rounds
                .erase_postponed(|name| !log.last().awaits_erasure(name))
                .await?;
            if !catalog.has_erasures() {
                return Ok(());
            }

            if !catalog.has_same_editions(&propagated) {
                tokio::time::sleep(PROPAGATION_TIME).await;
                propagated = catalog.clone();
            }

            let emptied = self
                .erase_logs_in_turn(&catalog, &mut erased_rounds)
                .await?;
            if emptied.has_erasures() {
                self.erase_remains(&emptied).await?;
                let rounds = erased_rounds
                    .extract_if(.., |name| emptied.awaits_erasure(name))
                    .count();
                tracing::info!(rounds, "deleted contests erased");
            }
        }
    }

    /// Gives each deleted contest one turn. Returns the catalog with only those erasures whose log and ledger are gone.
    /// Adds the names of the rounds that it has erased to `erased`.
    async fn erase_logs_in_turn(
        &self,
        catalog: &Catalog,
        erased: &mut Vec<String>,
    ) -> Result<Catalog, StoreError> {
        let mut emptied = catalog.clone();
        let rounds = self.rounds.stores.ballots.list_contests().await?;
        let mut turns = HashMap::new();

        for round in &rounds {
            if !emptied.awaits_erasure(&round.name) {
                continue;
            }
            let contest = strip_round(&round.name);
            let began = turns.entry(contest).or_insert_with(Instant::now);
            let time_left = TURN_TIME.saturating_sub(began.elapsed());
            if time_left.is_zero() || !self.rounds.erase_part(round, time_left).await? {
                emptied.leave_out_erasure(contest);
            } else {
                erased.push(round.name.clone());
            }
        }
        Ok(emptied)
    }

    /// Erases everything else of the contests that await erasure in this catalog, and records that they are erased.
    async fn erase_remains(&self, catalog: &Catalog) -> anyhow::Result<()> {
        self.rounds
            .erase_postponed(|name| catalog.awaits_erasure(name))
            .await?;
        self.erase_records(|name| catalog.awaits_erasure(name))
            .await?;
        self.context
            .bus
            .delete_dead_letters(&|letter| is_about_deleted(letter, catalog))
            .await?;
        self.context
            .records
            .edit_audit_log(&|entry| erase_detail(entry, catalog))
            .await?;

        self.rounds.catalog.log.finish_erasures(catalog).await?;
        Ok(())
    }

    /// Erases the deleted contests whose stored names are selected.
    async fn erase_records(&self, is_selected: impl Fn(&str) -> bool) -> anyhow::Result<()> {
        let all = self.context.contest_records();
        for stored_name in all
            .list_stored_names()
            .await?
            .iter()
            .filter(|name| is_selected(name))
        {
            let Some((name, edition)) = parse_stored_name(stored_name) else {
                continue;
            };
            let records = all.in_edition(edition);
            let last = match records.read_gate(name).await {
                Err(blobs::Error::Corrupt { .. }) => Round::FIRST,
                gate => gate?.round,
            };

            // After a crash, the log may have a round that the ledger lacks.
            for round in last.list_up_to() {
                let name = round.name_log(stored_name);
                self.context.records.delete_announced_end(&name).await?;
                self.rounds
                    .erase_round(&LedgerContest {
                        name,
                        generation: 1,
                    })
                    .await?;
            }

            records.erase_contest(name).await?;
        }
        Ok(())
    }
}

/// Erases the detail of a line about a deleted contest, because it may name a voter. Returns true if it did.
fn erase_detail(entry: &mut AuditEntry, catalog: &Catalog) -> bool {
    let is_about_contest =
        entry.action.starts_with("contest.") && entry.action != "contest.deleted";
    is_about_contest
        && catalog.is_being_erased(&entry.subject)
        && !std::mem::take(&mut entry.detail).is_empty()
}

/// Returns true for a batch of a deleted contest.
fn is_about_deleted(letter: &DeadLetter, catalog: &Catalog) -> bool {
    let body = (letter.kind == EVENT_TYPE)
        .then(|| BASE64_STANDARD.decode(&letter.body).ok())
        .flatten();
    body.is_some_and(|body| {
        Batch::decode(&body).is_ok_and(|batch| catalog.is_deleted(&batch.header.contest))
    })
}
