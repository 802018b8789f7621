//! Stores how many ballots this process has accepted in each contest. Audits compare the ledger with these counts, so
//! they notice if the broker or the ballot log loses ballots. No request waits for this.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use contest_records::{AcceptedBallots, CountSource};
use futures::{StreamExt as _, future::join_all, stream};
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};

use super::{ActiveContests, CONCURRENT_CALLS};
use crate::group_commit::BatchNumbers;

/// Time between two writes of a count. Google Cloud Storage allows one write per object and second, and the rest
/// is left for writes that take different times.
const STORE_INTERVAL: Duration = Duration::from_millis(1_400);
/// Time limit for one write.
const STORE_TIMEOUT: Duration = Duration::from_secs(10);
/// Time limit for storing the last counts at shutdown.
const LAST_STORE_TIMEOUT: Duration = Duration::from_secs(3);
/// Lag of a count above which this process keeps audits from settling. With [`REPORT_INTERVAL`], this makes the 3 s
/// that the manual states.
const MAX_LAG: Duration = Duration::from_millis(2_500);
/// Time between two checks for counts that lag.
const REPORT_INTERVAL: Duration = Duration::from_millis(500);

impl ActiveContests {
    /// Stores changed counts, and reports those that lag. Never returns.
    pub async fn store_counts_regularly(&self) {
        let storing = async {
            let mut ticks = interval(STORE_INTERVAL);
            ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
            loop {
                ticks.tick().await;
                self.store_counts().await;
            }
        };

        let reporting = async {
            loop {
                sleep(REPORT_INTERVAL).await;
                self.report_lagging_counts().await;
            }
        };

        tokio::join!(storing, reporting);
    }

    /// Returns true if any process has accepted a ballot in a round.
    pub(crate) async fn has_ballots(&self, log_name: &str) -> Result<bool, blobs::Error> {
        if self
            .batch_numbers
            .lock()
            .get(log_name)
            .is_some_and(|numbers| numbers.has_batches())
        {
            return Ok(true);
        }

        let mut accepted = AcceptedBallots::default();
        self.records
            .follow_accepted(log_name, &mut accepted)
            .await?;
        Ok(accepted.list_counts().iter().any(|count| count.ballots > 0))
    }

    /// Stores the counts once more, after the last confirm.
    pub async fn store_last_counts(&self) {
        if timeout(LAST_STORE_TIMEOUT, self.store_counts()).await != Ok(true) {
            tracing::error!(
                "last counts of accepted ballots not stored; a loss of these ballots would go unnoticed"
            );
        }
    }

    /// Returns true if all counts are stored.
    async fn store_counts(&self) -> bool {
        let writes: Vec<_> = self
            .list_lagging(Duration::ZERO)
            .into_iter()
            .map(|one| self.store_count(one))
            .collect();
        let results: Vec<_> = stream::iter(writes)
            .buffer_unordered(CONCURRENT_CALLS)
            .collect()
            .await;
        let failure = results.into_iter().find_map(Result::err);

        match (
            &failure,
            self.are_counts_failing
                .swap(failure.is_some(), Ordering::Relaxed),
        ) {
            (Some(error), false) => {
                tracing::warn!(
                    error,
                    "cannot store the number of accepted ballots; standings do not settle meanwhile"
                );
            }
            (None, true) => tracing::info!("the number of accepted ballots is stored again"),
            _ => {}
        }

        failure.is_none()
    }

    async fn store_count(
        &self,
        (log_name, numbers): (String, Arc<BatchNumbers>),
    ) -> Result<(), String> {
        let Some(count) = numbers.take_unstored_count(self.commit.producer) else {
            return Ok(());
        };
        let stored = timeout(
            STORE_TIMEOUT,
            self.records
                .put_accepted(&log_name, &count, CountSource::Producer),
        )
        .await;
        stored
            .map_err(|_| format!("no response within {STORE_TIMEOUT:?}"))?
            .map_err(|error| error.to_string())?;
        numbers.note_count_stored();
        Ok(())
    }

    async fn report_lagging_counts(&self) {
        let lag = self
            .batch_numbers
            .lock()
            .values()
            .map(|numbers| numbers.measure_count_lag())
            .max();
        metrics::gauge!("ingest_accepted_count_lag_seconds").set(lag.unwrap_or_default());
        join_all(
            self.list_lagging(MAX_LAG)
                .into_iter()
                .map(|(name, _)| self.commit.report_unstored_count(name)),
        )
        .await;
    }

    /// Returns the contests whose stored counts lag by more than `limit`, by log name.
    fn list_lagging(&self, limit: Duration) -> Vec<(String, Arc<BatchNumbers>)> {
        let all = self.batch_numbers.lock();
        let lagging = all
            .iter()
            .filter(|(_, numbers)| numbers.measure_count_lag() > limit);
        lagging
            .map(|(name, numbers)| (name.clone(), numbers.clone()))
            .collect()
    }
}
