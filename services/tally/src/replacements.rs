//! Reacts when the database of the ballot log is emptied, or replaced by an older copy, under this process.

use std::time::Duration;

use crate::ServiceParts;

/// Pause between two checks.
const CHECK_PAUSE: Duration = Duration::from_secs(1);

/// After each replacement, forgets what this process knew of the database, fits the counters to the ledger, and audits
/// all contests. Never returns.
pub(crate) async fn follow_replacements(parts: &ServiceParts) {
    let mut handled = 0;
    loop {
        tokio::time::sleep(CHECK_PAUSE).await;
        // The store logs its outages.
        if parts.stores.ballots.check_for_replacement().await.is_err() {
            continue;
        }
        let replacements = parts.stores.ballots.count_replacements();
        if std::mem::replace(&mut handled, replacements) == replacements {
            continue;
        }
        parts.auditor.forget_final_contests();
        parts.batch_counter.key_limits.forget_keys();
        parts.sweeper.forget_earlier_sweeps();
        for contest in parts.stores.ballots.list_contests().await.unwrap_or_default() {
            parts.definitions.catalog.note_use(&contest.name);
        }
        *parts.regular_audits.stored.lock() = None;
        parts.regular_audits.due.notify_one();
        if let Err(error) = parts.sweeper.sweep_unless_recent(true, Duration::ZERO).await {
            tracing::warn!(%error, "could not fit the counters to the ledger; the next sweep tries again");
        }
    }
}
