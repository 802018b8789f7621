//! Lease that one of the watching replicas holds. It shows whether tasks may have recovered while no replica was
//! watching, so that a search for them is due.

use std::time::Duration;

use task_states::{Lease, ServiceLease, StateStore};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

#[cfg(test)]
mod tests;

/// Duration of the lease. If the only replica crashes, the search of the next one starts up to this much later.
const LEASE_DURATION: Duration = Duration::from_secs(30);
/// Time in which the watches of a starting replica open. In a rolling update, the old replica stops at least 10 s after
/// the start of the new one (`minReadySeconds` and `preStop`), so the new one need not search.
const OPENING_TIME: Duration = Duration::from_secs(8);
/// Time between renewals, and between attempts to acquire the lease. Short, so that a released lease goes to a replica
/// that was already watching. A replica that gets the lease at its start has to search.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(2);

/// Acquires the lease whenever it is free, and keeps it until `shutdown`. Sets `search_due` if tasks may have recovered
/// unnoticed before this replica was watching, or if the previous holder may not have finished its search.
pub(super) async fn hold_watch_lease(
    states: &dyn StateStore,
    holder: &str,
    search_due: &watch::Sender<bool>,
    shutdown: &CancellationToken,
) {
    let mut held = None;
    shutdown
        .run_until_cancelled(keep_lease(states, holder, search_due, &mut held))
        .await;

    let Some(lease) = held else { return };
    let is_search_due = *search_due.borrow();
    let ended = if is_search_due {
        // Expires immediately, but does not count as released, so the next holder repeats the search.
        states.renew_lease(&lease, Duration::ZERO).await
    } else {
        states.release_lease(&lease).await
    };
    if let Err(error) = ended {
        tracing::debug!(%error, "could not release the lease of the watches; it will expire");
    }
}

/// Acquires the lease whenever it is free, and renews it. Never returns. Meanwhile, `held` contains the lease if this
/// replica has it.
async fn keep_lease(
    states: &dyn StateStore,
    holder: &str,
    search_due: &watch::Sender<bool>,
    held: &mut Option<Lease>,
) {
    let key = ServiceLease::Watch.key();
    let acquire = || states.acquire_lease(&key, holder, LEASE_DURATION);
    let mut answer = acquire().await;
    if matches!(answer, Ok(None)) {
        tokio::time::sleep(OPENING_TIME).await;
        answer = acquire().await;
    }

    // If the lease is still taken, its holder was watching until the watches of this replica were open, or has crashed.
    // After a crash, the lease expires, and its next holder searches. Otherwise, or if the store does not answer,
    // perhaps no replica was watching.
    if !matches!(answer, Ok(None)) {
        search_due.send_replace(true);
    }
    *held = answer.unwrap_or_else(log_failed_attempt);

    loop {
        tokio::time::sleep(RENEWAL_INTERVAL).await;
        // After an error, the next renewal shows whether the lease was lost.
        if let Some(lease) = &*held
            && !matches!(states.renew_lease(lease, LEASE_DURATION).await, Ok(false))
        {
            continue;
        }

        *held = acquire().await.unwrap_or_else(log_failed_attempt);
        // This replica has been watching all the time. But a holder that did not release the lease may have stopped
        // during its search.
        if held.as_ref().is_some_and(|lease| lease.taken_over) {
            search_due.send_replace(true);
        }
    }
}

/// Returns no lease. The next round tries again.
fn log_failed_attempt(error: task_states::Error) -> Option<Lease> {
    tracing::debug!(%error, "could not acquire the lease of the watches");
    None
}
