//! Reacts when the database of the ballot log is emptied, or replaced by an older copy, under this process.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use bootstrap::Periodic;
use tokio_util::sync::CancellationToken;

use crate::{ServiceParts, sweep::SweepScope};

/// Pause between two checks.
const CHECK_PAUSE: Duration = Duration::from_secs(1);

/// Checks for replacements until `shutdown`.
pub(crate) async fn follow_replacements(parts: &ServiceParts, shutdown: &CancellationToken) {
    let handled = AtomicU64::new(0);
    let checks = Periodic::every("ledger_replacement", CHECK_PAUSE).first_after(CHECK_PAUSE);
    checks
        .retry_within(CHECK_PAUSE)
        .run(shutdown, || handle_replacement(parts, &handled))
        .await;
}

/// After a replacement, forgets what this process knew of the database, fits the counters to the ledger, and audits all
/// contests. `handled` is the number of earlier replacements.
async fn handle_replacement(
    parts: &ServiceParts,
    handled: &AtomicU64,
) -> Result<(), ballots::Error> {
    parts.stores.ballots.check_for_replacement().await?;
    let replacements = parts.stores.ballots.count_replacements();
    if handled.load(Ordering::Relaxed) == replacements {
        return Ok(());
    }

    parts.auditor.forget_settled_audits();
    parts.batch_counter.key_limits.forget_keys();
    for contest in parts.stores.ballots.list_contests().await? {
        parts.definitions.catalog.note_use(&contest.name);
    }
    handled.store(replacements, Ordering::Relaxed);

    *parts.regular_audits.stored.lock() = None;
    parts.regular_audits.due.notify_one();
    if let Err(error) = parts.sweeper.sweep(SweepScope::All).await {
        tracing::warn!(%error, "could not fit the counters to the ledger; the next sweep tries again");
    }
    Ok(())
}
