//! Holds the lease of a task, so that its commands run one at a time. The holder stops sending well before the lease
//! ends.

use std::{sync::Arc, time::Duration};

use apply_engine::SendDeadline;
use task_model::TaskKey;
use task_states::{Error, Lease, StateStore};
use tokio::time::Instant;

#[cfg(test)]
mod tests;

/// Duration of a lease. After a crash of the holder, its task waits for this long.
const LEASE_TIME: Duration = Duration::from_secs(30);
/// Time between renewals.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(8);
/// Last part of a lease, in which the holder sends nothing. Longer than a request's time-out (10 s), so that every
/// request has ended before another process gets the lease.
const QUIET_TIME: Duration = Duration::from_secs(14);

/// Lease that this process holds.
pub(crate) struct HeldLease {
    states: Arc<dyn StateStore>,
    lease: Lease,
    /// Time until which requests may be sent.
    pub send_until: SendDeadline,
}

/// Certainty that no other process writes to the task's objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Exclusivity {
    /// The lease was held all the time, and the previous holder had released it.
    Certain,
    /// The lease was lost, or its previous holder did not release it, so another process may still write.
    InDoubt,
}

impl HeldLease {
    /// Acquires the lease if it is free.
    pub(crate) async fn acquire(
        states: &Arc<dyn StateStore>,
        key: &TaskKey,
        holder: &str,
    ) -> Result<Option<Self>, Error> {
        // Measured before the request: the store starts the lease later, so the lease cannot end earlier than assumed.
        let until = Instant::now() + LEASE_TIME - QUIET_TIME;
        let lease = states.acquire_lease(key, holder, LEASE_TIME).await?;
        Ok(lease.map(|lease| Self {
            states: states.clone(),
            lease,
            send_until: SendDeadline::new(until),
        }))
    }

    /// Runs `work` and renews the lease in the meantime, then releases it. Reports whether the lease was lost, for
    /// example because the process was paused.
    pub(crate) async fn hold_during<T>(self, work: impl Future<Output = T>) -> (T, Exclusivity) {
        let done = tokio::select! {
            done = work => done,
            () = self.keep_renewed() => unreachable!("renewing a lease never ends"),
        };

        let was_held = self
            .states
            .release_lease(&self.lease)
            .await
            .unwrap_or_else(|error| {
                tracing::debug!(error = %error, "could not release the lease; it will expire");
                // Counts as held: if another process has taken over the lease in the meantime, it saw `taken_over`, and
                // schedules the last check itself.
                true
            });

        let is_certain = was_held && !self.lease.taken_over;
        (
            done,
            if is_certain {
                Exclusivity::Certain
            } else {
                Exclusivity::InDoubt
            },
        )
    }

    async fn keep_renewed(&self) {
        loop {
            tokio::time::sleep(RENEWAL_INTERVAL).await;
            let until = Instant::now() + LEASE_TIME - QUIET_TIME;
            match self.states.renew_lease(&self.lease, LEASE_TIME).await {
                Ok(true) => self.send_until.extend(until),
                Ok(false) => self.send_until.expire(),
                Err(error) => {
                    tracing::debug!(error = %error, "could not renew the lease; it may expire")
                }
            }
        }
    }
}
