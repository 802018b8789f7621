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

use crate::{
    StoreError, Stores, catalog::ContestCatalog, lease::WorkLease,
    ledger_contests::LedgerContestCache,
};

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
pub(crate) struct RoundEraser {
    pub(crate) stores: Stores,
    pub(crate) catalog: Arc<ContestCatalog>,
    pub(crate) ledger_contests: Arc<LedgerContestCache>,
    /// Deleted rounds that are left to the [`ContestEraser`].
    pub(crate) postponed: Mutex<Vec<CounterSet>>,
}

impl RoundEraser {
    /// Removes the late writes to a round if it is deleted. `known` has the generation that the caller has
    /// written to, which the ledger may have lost already. Does not wait while the round may still have its whole log.
    pub(crate) async fn erase_if_deleted(&self, known: &CounterSet) -> Result<(), StoreError> {
        let catalog = self.catalog.log.last();
        if catalog.is_deleted(&known.contest) && !catalog.awaits_erasure(&known.contest) {
            return self.erase_round(known).await;
        }

        if self.postpone_if_deleted(known) {
            // At once, because only the caller may know this generation.
            self.erase_counters(known).await?;
        }
        Ok(())
    }

    /// Has a round removed in the background if it is deleted, and returns true then.
    pub(crate) fn postpone_if_deleted(&self, known: &CounterSet) -> bool {
        let is_deleted = self.catalog.is_deleted(&known.contest);
        let mut postponed = self.postponed.lock();
        if is_deleted && !postponed.contains(known) {
            postponed.push(known.clone());
        }
        is_deleted
    }

    /// Erases the postponed rounds whose names are selected.
    async fn erase_postponed(&self, is_selected: impl Fn(&str) -> bool) -> Result<(), StoreError> {
        let mut rounds = self.postponed.lock().clone();
        rounds.retain(|round| is_selected(&round.contest));

        for round in &rounds {
            self.erase_round(round).await?;
        }
        self.postponed.lock().retain(|one| !rounds.contains(one));
        Ok(())
    }

    async fn erase_counters(&self, round: &CounterSet) -> Result<(), StoreError> {
        // An interrupted rebuild has begun the next generation.
        let mut set = round.clone();
        for generation in 1..=round.generation + 1 {
            set.generation = generation;
            self.stores.counters.delete_set(&set).await?;
        }
        Ok(())
    }

    async fn erase_round(&self, known: &CounterSet) -> Result<(), StoreError> {
        while !self.erase_part(known, TURN_TIME).await? {}
        Ok(())
    }

    /// Erases a round for about this time. Returns true if nothing of it is left.
    async fn erase_part(&self, known: &CounterSet, time: Duration) -> Result<bool, StoreError> {
        let mut listed = self.ledger_contests.list_contests().await?;
        listed.retain(|listed| listed.contest == known.contest && listed != known);

        // The counters first, because only the ledger knows their generation.
        for round in listed.iter().chain([known]) {
            self.erase_counters(round).await?;
        }
        let log = &self.stores.ballots;
        Ok(log.delete_round(&known.contest, time).await?)
    }
}

/// Removes deleted contests from all stores.
pub(crate) struct ContestEraser {
    context: CoreContext,
    rounds: Arc<RoundEraser>,
    lease: WorkLease,
    /// Starts the next check at once.
    due: Notify,
    searched_at: Mutex<Option<Instant>>,
}

impl ContestEraser {
    pub(crate) fn new(context: &CoreContext, rounds: &Arc<RoundEraser>) -> Self {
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
        let checks = checks.retry_within(CHECK_INTERVAL).woken_by(&self.due);
        checks.run(shutdown, || self.erase_due()).await;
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
        let age = self.searched_at.lock().map(|at| at.elapsed());
        if catalog.has_deletions() && age.is_none_or(|age| age >= SEARCH_INTERVAL) {
            let search = self.erase_records(|name| catalog.is_deleted(name));
            self.lease.hold(Box::pin(search)).await?;
            *self.searched_at.lock() = Some(Instant::now());
        }
        Ok(())
    }

    /// Erases deleted contests until none is left.
    async fn finish_deletions(&self) -> anyhow::Result<()> {
        let log = &self.rounds.catalog.log;
        let mut propagated = Arc::<Catalog>::default();
        let mut erased = Vec::new();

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

            let emptied = self.erase_logs_in_turn(&catalog, &mut erased).await?;
            if emptied.has_erasures() {
                self.erase_remains(&emptied).await?;
                let rounds = erased.extract_if(.., |name| emptied.awaits_erasure(name));
                let rounds = rounds.count();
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
        let rounds = self.rounds.ledger_contests.list_contests().await?;
        let mut turns = HashMap::new();

        for round in &rounds {
            if !emptied.awaits_erasure(&round.contest) {
                continue;
            }
            let contest = strip_round(&round.contest);
            let began = turns.entry(contest).or_insert_with(Instant::now);
            let time_left = TURN_TIME.saturating_sub(began.elapsed());
            if time_left.is_zero() || !self.rounds.erase_part(round, time_left).await? {
                emptied.leave_out_erasure(contest);
            } else {
                erased.push(round.contest.clone());
            }
        }
        Ok(emptied)
    }

    /// Erases everything else of the contests that await erasure in this catalog, and records that they are erased.
    async fn erase_remains(&self, catalog: &Catalog) -> anyhow::Result<()> {
        let is_selected = |name: &str| catalog.awaits_erasure(name);
        self.rounds.erase_postponed(is_selected).await?;
        self.erase_records(is_selected).await?;

        let (bus, records) = (&self.context.bus, &self.context.records);
        bus.delete_dead_letters(&|letter| is_about_deleted(letter, catalog))
            .await?;
        records
            .audit_log()
            .edit_entries(&|entry| erase_detail(entry, catalog))
            .await?;

        self.rounds.catalog.log.finish_erasures(catalog).await?;
        Ok(())
    }

    /// Erases the deleted contests whose stored names are selected.
    async fn erase_records(&self, is_selected: impl Fn(&str) -> bool) -> anyhow::Result<()> {
        let all = self.context.contest_records();
        let stored_names = all.list_stored_names().await?;
        for stored_name in stored_names.iter().filter(|name| is_selected(name)) {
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
                self.context
                    .records
                    .announcements()
                    .delete_end(&name)
                    .await?;
                self.rounds.erase_round(&CounterSet::first(&name)).await?;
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
    letter.kind == EVENT_TYPE
        && BASE64_STANDARD.decode(&letter.body).is_ok_and(|body| {
            Batch::decode(&body).is_ok_and(|batch| catalog.is_deleted(&batch.header.contest))
        })
}
