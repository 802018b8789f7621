//! Limits the memory that the rows of one tenant take in Redis, over all its contests and rounds. Contests from files
//! count as one more tenant.
//!
//! An entry adds the size of its new rows to a counter of its round. Each process reads these every few seconds, so the
//! rows that other processes add meanwhile may exceed the limit.

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    time::{Duration, Instant},
};

use contests::{
    edition::parse_stored_name,
    ledger::{KEY_SEPARATOR, ROW_BYTES},
    round::strip_round,
};
use counters::CounterStore;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use parking_lot::Mutex;

use crate::{StoreError, definitions::DefinitionCache, ledger_contests::LedgerContestCache};

/// Time after which the sizes of a tenant's rounds are read again.
const MAX_AGE: Duration = Duration::from_secs(2);
/// Number of them that are read at once.
const PARALLEL_READS: usize = 32;

/// Knows how much room each tenant has for further rows.
pub(crate) struct TenantRows {
    pub(crate) counters: Arc<dyn CounterStore>,
    pub(crate) ledger_contests: Arc<LedgerContestCache>,
    pub(crate) definitions: Arc<DefinitionCache>,
    pub(crate) max_bytes: i64,
    pub(crate) by_tenant: Mutex<HashMap<Option<String>, Arc<Room>>>,
}

/// Bytes that a tenant has left.
pub(crate) struct Room {
    bytes: AtomicI64,
    read_at: Instant,
}

impl Room {
    pub(crate) fn is_empty(&self) -> bool {
        self.bytes.load(Ordering::Relaxed) <= 0
    }

    pub(crate) fn spend(&self, bytes: u64) {
        self.bytes.fetch_sub(bytes.cast_signed(), Ordering::Relaxed);
    }
}

fn name_contest(log_name: &str) -> &str {
    parse_stored_name(strip_round(log_name)).map_or(log_name, |(name, _)| name)
}

impl TenantRows {
    /// Returns the room of the tenant that owns a round.
    pub(crate) async fn find_room(&self, log_name: &str) -> Result<Arc<Room>, StoreError> {
        let name = name_contest(log_name);
        let catalog = self.definitions.read_owners(&[name]).await?;
        let find_owner = |log_name: &str| {
            let contest = catalog.by_name.get(name_contest(log_name))?;
            Some(contest.tenant.to_string())
        };

        let tenant = find_owner(log_name);
        if let Some(room) = self.by_tenant.lock().get(&tenant)
            && room.read_at.elapsed() < MAX_AGE
        {
            return Ok(room.clone());
        }

        let mut rounds = self.ledger_contests.list_contests().await?;
        rounds.retain(|round| find_owner(&round.contest) == tenant);
        let counter = &format!("{ROW_BYTES}{KEY_SEPARATOR}");
        let reads = stream::iter(rounds)
            .map(|set| async move { self.counters.read_counter(&set, counter).await });
        let sizes: Vec<i64> = reads.buffer_unordered(PARALLEL_READS).try_collect().await?;

        let room = Arc::new(Room {
            bytes: AtomicI64::new(self.max_bytes - sizes.iter().sum::<i64>()),
            read_at: Instant::now(),
        });
        let mut by_tenant = self.by_tenant.lock();
        by_tenant.retain(|_, room| room.read_at.elapsed() < MAX_AGE);
        by_tenant.insert(tenant, room.clone());
        Ok(room)
    }
}
