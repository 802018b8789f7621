//! Gives shared work to one replica at a time, by a lease in the state store.
//!
//! A turn only saves work. Two replicas may have it for a moment, and all have it while the state store is down.

use std::{sync::Arc, time::Duration};

use task_states::{Lease, ServiceLease, StateStore};
use tokio::{
    sync::{Notify, watch},
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use crate::Context;

#[cfg(test)]
mod tests;

/// Time after which another replica may continue for one that has crashed.
const LEASE_DURATION: Duration = Duration::from_secs(6);
/// Time between renewals, and between attempts to acquire the lease.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(2);
/// Longest time that the release adds to a shutdown.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);

/// This replica's claim to some shared work.
pub struct Turn {
    states: Arc<dyn StateStore>,
    holder: &'static str,
    lease: ServiceLease,
    is_mine: watch::Sender<bool>,
    offered: Notify,
}

impl Turn {
    /// Creates a turn that this replica does not have yet.
    pub fn new(context: &Context, lease: ServiceLease) -> Self {
        Self {
            states: context.states.clone(),
            holder: context.service,
            lease,
            is_mine: watch::Sender::new(false),
            offered: Notify::new(),
        }
    }

    /// Returns true if this replica should do the work.
    pub fn is_mine(&self) -> bool {
        *self.is_mine.borrow()
    }

    /// Lets another replica take over, because the work fails here. If there is none, this one continues 4 s later.
    pub fn offer(&self) {
        self.offered.notify_one();
    }

    /// Takes the turn whenever it is free, and keeps it until `shutdown`.
    pub async fn claim(&self, shutdown: &CancellationToken) {
        let mut held = None;
        shutdown
            .run_until_cancelled(Box::pin(self.keep_lease(&mut held)))
            .await;
        self.release(held).await;
    }

    pub(crate) async fn wait(&self) {
        // Cannot fail while the sender exists.
        let _ = self.is_mine.subscribe().wait_for(|is_mine| *is_mine).await;
    }

    async fn keep_lease(&self, held: &mut Option<Lease>) {
        loop {
            if let Some(lease) = &*held
                && matches!(
                    self.states.renew_lease(lease, LEASE_DURATION).await,
                    Ok(false)
                )
            {
                *held = None;
            }
            if held.is_none() {
                let acquired = self
                    .states
                    .acquire_lease(&self.lease.key(), self.holder, LEASE_DURATION)
                    .await;
                self.is_mine.send_replace(!matches!(acquired, Ok(None)));
                *held = acquired.ok().flatten();
            }

            if timeout(RENEWAL_INTERVAL, self.offered.notified())
                .await
                .is_ok()
            {
                self.is_mine.send_replace(false);
                self.release(held.take()).await;
                sleep(RENEWAL_INTERVAL * 2).await;
            }
        }
    }

    async fn release(&self, held: Option<Lease>) {
        if let Some(lease) = held {
            // If this fails, the lease expires.
            let _ = timeout(RELEASE_TIMEOUT, self.states.release_lease(&lease)).await;
        }
    }
}
