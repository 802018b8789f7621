//! Notices that the database was emptied, or replaced by an older copy, while this process runs.
//!
//! The process remembers what it has registered and summed. With that, it remembers *witnesses*: the newest ledger
//! entries that it knows. Entries are removed only with their round. So if a witness of any other round is gone, all
//! that it remembers is void. A witness is checked after the work that relies on it, so that no replacement slips in between.

use std::{
    collections::HashSet,
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use mongodb::bson::{Document, doc};
use parking_lot::Mutex;
use uuid::Uuid;

use super::{
    Store, WRITE_INTERVAL, erasure, fields::to_binary, indexes, sums::CachedSums, upgrade,
};
use crate::Error;

/// Interval at which a process that has a witness also checks the indexes.
const INDEX_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// What this process remembers of the database.
#[derive(Debug, Default)]
pub(super) struct DatabaseMemory {
    /// Number of replacements before this memory began.
    pub(super) replacements: u64,
    /// Contests that are already registered.
    pub(super) contests: Mutex<HashSet<String>>,
    /// Witness for these registrations: round and batch of the entry that this process wrote last.
    pub(super) last_written: Mutex<Option<(String, Uuid)>>,
    /// Sums of the audit, with their witnesses.
    pub(super) sums: CachedSums,
    /// Time at which a write last checked its witness.
    pub(super) written_at: Mutex<Option<Instant>>,
    indexes_checked_at: Mutex<Option<Instant>>,
}

impl Store {
    /// Returns the current memory. Work that began before a replacement only changes the earlier one.
    pub(super) fn memory(&self) -> Arc<DatabaseMemory> {
        self.memory.lock().clone()
    }

    /// Returns true if the entry of this batch still exists, or if there is no such witness.
    pub(super) async fn check_batch(
        &self,
        memory: &DatabaseMemory,
        witness: Option<&(String, Uuid)>,
    ) -> Result<bool, Error> {
        let Some((contest, batch)) = witness else {
            return Ok(true);
        };
        let entry = doc! { "_id": to_binary(*batch) };
        self.check_witness(memory, contest, entry, None).await
    }

    /// Returns true if an entry of a round matches, or the round is deleted. Otherwise, begins a new memory and creates the indexes.
    pub(super) async fn check_witness(
        &self,
        memory: &DatabaseMemory,
        contest: &str,
        witness: Document,
        order: Option<Document>,
    ) -> Result<bool, Error> {
        let mut find = self.ledger.find_one(witness).projection(doc! { "_id": 1 });
        if let Some(order) = order {
            find = find.sort(order);
        }
        if find.await?.is_some() {
            return Ok(true);
        }

        if !erasure::is_deleted(self, contest).await? {
            self.note_missing_witness(memory).await?;
            return Ok(false);
        }

        // The registrations may have lost their witness.
        *memory.last_written.lock() = None;
        memory.contests.lock().clear();
        memory.sums.forget(contest);
        Ok(true)
    }

    pub(super) async fn note_missing_witness(&self, memory: &DatabaseMemory) -> Result<(), Error> {
        self.forget_memory(memory, "entries of the ledger are gone");
        self.restore_indexes().await
    }

    fn forget_memory(&self, void: &DatabaseMemory, sign: &str) {
        let mut memory = self.memory.lock();
        if memory.replacements == void.replacements {
            *memory = Arc::new(DatabaseMemory {
                replacements: void.replacements + 1,
                ..DatabaseMemory::default()
            });
            self.lacks_indexes.store(true, Ordering::Relaxed);
            tracing::error!(
                sign,
                "MongoDB's database was emptied or replaced; making its indexes again, and counting on"
            );
        }
    }

    async fn restore_indexes(&self) -> Result<(), Error> {
        if self.lacks_indexes.load(Ordering::Relaxed) {
            let prepared = Box::pin(upgrade::prepare_database(self)).await;
            prepared.map_err(|error| Error(error.to_string()))?;
            self.lacks_indexes.store(false, Ordering::Relaxed);
        }
        Ok(())
    }
}

pub(super) async fn check_for_replacement(store: &Store) -> Result<(), Error> {
    store.restore_indexes().await?;
    let memory = store.memory();
    let last_written = memory.last_written.lock().clone();
    let is_writing = is_within(&memory.written_at, WRITE_INTERVAL);
    if !is_writing && !store.check_batch(&memory, last_written.as_ref()).await? {
        return Ok(());
    }

    // A process that has written nothing has no witness.
    if last_written.is_some() && is_within(&memory.indexes_checked_at, INDEX_CHECK_INTERVAL) {
        return Ok(());
    }

    if indexes::has_ledger_indexes(store).await? {
        *memory.indexes_checked_at.lock() = Some(Instant::now());
    } else {
        store.forget_memory(&memory, "indexes of the ledger are gone");
        store.restore_indexes().await?;
    }
    Ok(())
}

fn is_within(last: &Mutex<Option<Instant>>, time: Duration) -> bool {
    last.lock().is_some_and(|at| at.elapsed() < time)
}
