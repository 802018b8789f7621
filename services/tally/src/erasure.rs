//! Removes the data of deleted contests from all stores.
//!
//! One change of the catalog deletes a contest. Everything here only removes the data of earlier
//! [editions](contests::edition), so any process may repeat any step, and none can harm a later contest of that name.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use ballots::LedgerContest;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use bootstrap::CoreContext;
use contest_records::Catalog;
use contests::{Batch, Round, batch::EVENT_TYPE, edition::parse_stored_name};
use counters::CounterSlot;
use messaging::DeadLetter;
use task_model::api::AuditEntry;

use crate::{StoreError, Stores, catalog::ContestCatalog};

/// Time after which every running process knows of a deletion, and has ended its writes for the contest.
const PROPAGATION_TIME: Duration = Duration::from_millis(2_400);
/// Time for which the process that got the request may erase a contest alone. Also the pause after a failure.
const TAKEOVER_TIME: Duration = Duration::from_secs(5);
/// Interval of searches for records that a paused process wrote late, or that came back from a backup.
const SEARCH_INTERVAL: Duration = Duration::from_hours(1);

/// Removes deleted rounds from counters, log and ledger.
#[derive(Clone)]
pub(crate) struct RoundEraser {
    pub(crate) stores: Stores,
    pub(crate) catalog: Arc<ContestCatalog>,
}

impl RoundEraser {
    /// Removes a round if it is deleted, and returns true then. `known` has the slots and the generation that the caller
    /// has written to, which the ledger may have lost already.
    pub(crate) async fn erase_if_deleted(&self, known: &LedgerContest) -> Result<bool, StoreError> {
        if !self.catalog.is_deleted(&known.name) {
            return Ok(false);
        }
        let listed = self.stores.ballots.list_contests().await?;
        // The counters first, because only the ledger knows their slots.
        for round in listed.iter().filter(|listed| listed.name == known.name).chain([known]) {
            // An interrupted rebuild has begun the next generation.
            for generation in 1..=round.generation + 1 {
                for slot in &round.slots {
                    let slot = CounterSlot { contest: round.name.clone(), generation, slot: *slot };
                    self.stores.counters.delete_slot(&slot).await?;
                }
            }
        }
        self.stores.ballots.delete_round(&known.name).await?;
        Ok(true)
    }
}

/// Removes deleted contests from all stores.
pub(crate) struct ContestEraser {
    context: CoreContext,
    rounds: RoundEraser,
    turn: tokio::sync::Mutex<()>,
}

impl ContestEraser {
    pub(crate) fn new(context: &CoreContext, rounds: &RoundEraser) -> Self {
        Self { context: context.clone(), rounds: rounds.clone(), turn: tokio::sync::Mutex::default() }
    }

    /// Continues the deletions of other processes. Never returns.
    pub(crate) async fn erase_regularly(&self) {
        let mut searched_at = None::<Instant>;
        loop {
            tokio::time::sleep(TAKEOVER_TIME).await;
            let catalog = self.rounds.catalog.log.last();
            let erased = if catalog.has_erasures() {
                self.finish_deletions().await
            } else if catalog.has_deletions() && searched_at.is_none_or(|at| at.elapsed() >= SEARCH_INTERVAL) {
                searched_at = Some(Instant::now());
                self.erase_records(&catalog).await
            } else {
                self.rounds.catalog.log.write_snapshot_if_due().await.map_err(Into::into)
            };
            match erased {
                Err(error) if catalog.has_erasures() => {
                    tracing::warn!(%error, "deleted contest not erased; trying again")
                }
                Err(error) => tracing::debug!(%error, "could not tidy up the records of contests"),
                Ok(()) => {}
            }
        }
    }

    /// Erases all contests that are deleted by now.
    pub(crate) async fn finish_deletions(&self) -> anyhow::Result<()> {
        let _turn = self.turn.lock().await;
        let log = &self.rounds.catalog.log;
        let catalog = log.read().await?;
        if !catalog.has_erasures() {
            return Ok(());
        }
        tokio::time::sleep(PROPAGATION_TIME).await;
        let mut rounds = self.rounds.stores.ballots.list_contests().await?;
        rounds.retain(|round| catalog.is_deleted(&round.name));
        for round in &rounds {
            self.rounds.erase_if_deleted(round).await?;
        }
        self.erase_records(&catalog).await?;
        self.context.bus.delete_dead_letters(&|letter| is_about_deleted(letter, &catalog)).await?;
        self.context.records.edit_audit_log(&|entry| erase_detail(entry, &catalog)).await?;
        log.finish_erasures(&catalog).await?;
        tracing::info!(rounds = rounds.len(), "deleted contests erased");
        Ok(())
    }

    async fn erase_records(&self, catalog: &Catalog) -> anyhow::Result<()> {
        let all = self.context.contest_records();
        for stored_name in all.list_stored_names().await?.iter().filter(|name| catalog.is_deleted(name)) {
            let Some((name, edition)) = parse_stored_name(stored_name) else { continue };
            let records = all.in_edition(edition);
            let last = match records.read_gate(name).await {
                Err(blobs::Error::Corrupt { .. }) => Round::FIRST,
                gate => gate?.round,
            };
            // After a crash, the log may have a round that the ledger lacks.
            for round in last.list_up_to() {
                let name = round.name_log(stored_name);
                self.context.records.delete_announced_end(&name).await?;
                self.rounds.erase_if_deleted(&LedgerContest { name, generation: 1, slots: vec![] }).await?;
            }
            records.erase_contest(name).await?;
        }
        Ok(())
    }
}

/// Erases the detail of a line about a deleted contest, because it may name a voter. Returns true if it did.
fn erase_detail(entry: &mut AuditEntry, catalog: &Catalog) -> bool {
    let is_about_contest = entry.action.starts_with("contest.") && entry.action != "contest.deleted";
    is_about_contest && catalog.is_being_erased(&entry.subject) && !std::mem::take(&mut entry.detail).is_empty()
}

/// Returns true for a batch of a deleted contest.
fn is_about_deleted(letter: &DeadLetter, catalog: &Catalog) -> bool {
    let body = (letter.kind == EVENT_TYPE).then(|| BASE64_STANDARD.decode(&letter.body).ok()).flatten();
    body.is_some_and(|body| Batch::decode(&body).is_ok_and(|batch| catalog.is_deleted(&batch.header.contest)))
}
