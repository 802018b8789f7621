//! Starts sweeps: at an interval, after a fail-over of the counters, and when a resting contest comes into use.

use std::time::Duration;

use bootstrap::Periodic;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::{SweepScope, Sweeper};
use crate::{StoreError, batch_counter::record_finished};

/// Interval of checks whether a server of the counters was replaced.
const CHECK_PAUSE: Duration = Duration::from_secs(1);

struct RegularSweeps {
    every: Duration,
    next: Instant,
    /// Servers of the counters at the last check.
    incarnation: Option<String>,
}

/// Sweeps at this interval until `shutdown`. If it is 0, sweeps only after fail-overs.
pub async fn sweep_regularly(sweeper: &Sweeper, every: Duration, shutdown: CancellationToken) {
    // Without a first value of 0, Prometheus would not see the first event as an increase, and no alert would fire.
    metrics::counter!("tally_restored_entries_total").increment(0);
    record_finished(0, 0);

    let sweeps = tokio::sync::Mutex::new(RegularSweeps {
        every,
        next: Instant::now() + every,
        incarnation: None,
    });
    let checks = Periodic::every("ledger_sweep", CHECK_PAUSE).retry_within(CHECK_PAUSE);
    checks
        .run(&shutdown, || async {
            sweeps.lock().await.sweep_if_due(sweeper).await
        })
        .await;
}

impl RegularSweeps {
    async fn sweep_if_due(&mut self, sweeper: &Sweeper) -> Result<(), StoreError> {
        let incarnation = sweeper.stores.counters.read_incarnation().await?;
        if *self.incarnation.get_or_insert_with(|| incarnation.clone()) != incarnation {
            tracing::warn!(
                "a server of the counters was replaced; comparing all counters with the ledger"
            );
            sweeper.sweep(SweepScope::AfterLoss).await?;
            self.incarnation = Some(incarnation);
            return Ok(());
        }

        let is_requested = sweeper.definitions.catalog.take_sweep_request();
        if self.every.is_zero() || (!is_requested && Instant::now() < self.next) {
            return Ok(());
        }

        let swept = sweeper.sweep(SweepScope::Due).await;
        self.next = Instant::now() + self.every;
        swept.map(drop)
    }
}
