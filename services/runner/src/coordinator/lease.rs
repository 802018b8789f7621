//! Lets one coordinator write at a time. Kubernetes starts a second one while the first is on a node that is cut off.
//!
//! A coordinator writes only while it can renew its lease. A later one waits until all earlier leases have ended.

use std::time::Duration;

use anyhow::Result;
use piece_store::RunStore;
use pieces::Start;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// Time for which a coordinator may write after it has begun to renew its lease.
const LEASE_TIME: Duration = Duration::from_secs(10);
/// Age at which others ignore a lease. The difference lets the last requests arrive.
const EXPIRY_TIME: Duration = Duration::from_secs(15);
const RENEWAL_PAUSE: Duration = Duration::from_secs(2);
/// Pause while an earlier coordinator ends. Each attempt writes the lease, which Google allows once per second.
const WAIT_PAUSE: Duration = Duration::from_millis(1_250);

#[derive(Clone)]
pub struct Lease {
    store: RunStore,
    /// Sorts after the ids of earlier coordinators.
    id: String,
}

impl Lease {
    pub fn new(store: &RunStore, start: Start) -> Self {
        Self {
            store: store.clone(),
            id: format!("{start:020}-{}", uuid::Uuid::now_v7()),
        }
    }

    /// Waits until no other coordinator writes, and returns the end of the lease; `None` if there is a later one.
    pub async fn acquire(&self) -> Result<Option<Instant>> {
        loop {
            let end = Instant::now() + LEASE_TIME;
            match self
                .store
                .renew_lease(&self.id, EXPIRY_TIME)
                .await?
                .iter()
                .max()
            {
                None if Instant::now() + RENEWAL_PAUSE * 2 < end => return Ok(Some(end)),
                Some(other) if *other > self.id => return Ok(None),
                _ => sleep(WAIT_PAUSE).await,
            }
        }
    }

    /// Renews the lease, and returns when it is lost.
    pub async fn keep(self, mut end: Instant) {
        while let Ok(Some(next_end)) = timeout_at(end, self.renew_after_pause()).await {
            end = next_end;
        }
    }

    /// Returns the new end of the lease, or `None` if the renewal failed or a later coordinator exists.
    async fn renew_after_pause(&self) -> Option<Instant> {
        sleep(RENEWAL_PAUSE).await;
        let next_end = Instant::now() + LEASE_TIME;
        let others = self.store.renew_lease(&self.id, EXPIRY_TIME).await.ok()?;
        others
            .iter()
            .all(|other| *other < self.id)
            .then_some(next_end)
    }

    /// Saves the next coordinator the wait.
    pub async fn release(&self) {
        // Otherwise the lease expires.
        let _ = timeout(RENEWAL_PAUSE, self.store.release_lease(&self.id)).await;
    }
}
