//! Leases in memory. This process has locked the data folder, so no other process can hold a lease, and all leases of
//! an earlier process have ended.

use std::{collections::HashMap, time::Duration};

use jiff::Timestamp;
use parking_lot::Mutex;
use task_model::TaskKey;
use tokio::time::Instant;

use crate::Lease;

/// Minimum number of leases at which expired leases are removed. After a clean-up, the next happens when the number has
/// doubled.
const MIN_LEASES_TO_CLEAN_UP: usize = 1_024;

#[derive(Default)]
pub(super) struct Leases(Mutex<LeaseTable>);

#[derive(Default)]
struct LeaseTable {
    by_task: HashMap<TaskKey, HeldLease>,
    last_epoch: u64,
    clean_up_at: usize,
}

struct HeldLease {
    epoch: u64,
    until: Instant,
}

impl Leases {
    pub(super) fn acquire(&self, key: &TaskKey, holder: &str, ttl: Duration) -> Option<Lease> {
        let mut table = self.0.lock();
        let now = Instant::now();
        let before = table.by_task.get(key);
        if before.is_some_and(|h| h.until > now) {
            return None;
        }
        let taken_over = before.is_some();

        // Uses the clock, so that epochs also grow across restarts.
        let clock = u64::try_from(Timestamp::now().as_millisecond()).unwrap_or(0);
        let epoch = clock.max(table.last_epoch + 1);
        table.last_epoch = epoch;
        table.by_task.insert(
            key.clone(),
            HeldLease {
                epoch,
                until: now + ttl,
            },
        );
        table.remove_expired(now);

        Some(Lease {
            key: key.clone(),
            epoch,
            holder: holder.to_owned(),
            taken_over,
        })
    }

    pub(super) fn renew(&self, lease: &Lease, ttl: Duration) -> bool {
        let mut table = self.0.lock();
        let now = Instant::now();
        match table.by_task.get_mut(&lease.key) {
            Some(held) if held.epoch == lease.epoch && held.until > now => {
                held.until = now + ttl;
                true
            }
            _ => false,
        }
    }

    pub(super) fn release(&self, lease: &Lease) -> bool {
        let mut table = self.0.lock();
        let now = Instant::now();
        match table.by_task.get(&lease.key) {
            Some(held) if held.epoch == lease.epoch => {
                let was_valid = held.until > now;
                table.by_task.remove(&lease.key);
                was_valid
            }
            _ => false,
        }
    }
}

impl LeaseTable {
    fn remove_expired(&mut self, now: Instant) {
        if self.by_task.len() >= self.clean_up_at.max(MIN_LEASES_TO_CLEAN_UP) {
            self.by_task.retain(|_, held| held.until > now);
            self.clean_up_at = 2 * self.by_task.len();
        }
    }
}
