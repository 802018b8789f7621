//! Sends beats, which report the last confirmed batch of each contest, so that audits can settle without new ballots.
//! The same timer frees idle rate limits and updates the gauges.

use std::{sync::Arc, time::Duration};

use tokio_util::sync::CancellationToken;

use super::{ActiveContests, REFRESH_INTERVAL};
use crate::group_commit::Lane;

/// Time without ballots after which a beat reports the last confirmed batch.
const BEAT_PAUSE: Duration = Duration::from_secs(1);
/// Timeout for the last beats at shutdown.
const LAST_BEATS_TIMEOUT: Duration = Duration::from_secs(3);

impl ActiveContests {
    /// Runs separately, because beats must not wait for the store.
    pub(super) async fn beat_regularly(&self, shutdown: &CancellationToken) {
        while shutdown
            .run_until_cancelled(tokio::time::sleep(REFRESH_INTERVAL))
            .await
            .is_some()
        {
            self.publish_beats();

            for contest in self.contests.load().values() {
                // Logs a scheduled change even if no request notices it.
                contest.current_state();
                contest.ballot_limit.forget_idle_keys();
                contest.identity_limit.forget_idle_keys();
                contest.voter_limit.forget_idle_keys();
            }

            let unconfirmed = self
                .batch_numbers
                .lock()
                .values()
                .map(|numbers| numbers.count_unconfirmed())
                .sum();
            self.commit
                .meters
                .set_gauges(&self.commit.backpressure, unconfirmed);
        }
    }

    /// Returns one lane per contest, which sends its beats.
    fn first_lanes(&self) -> Vec<Arc<Lane>> {
        let contests = self.contests.load_full();
        let removed = self.removed.lock();
        contests
            .values()
            .chain(removed.values())
            .filter_map(|contest| contest.lanes.first().cloned())
            .collect()
    }

    fn publish_beats(&self) {
        for lane in self.first_lanes() {
            self.commit
                .spawn_tracked(async move { lane.publish_beat(BEAT_PAUSE, false).await });
        }
    }

    /// Announces for every contest that this process will send no more batches.
    pub async fn publish_last_beats(&self) {
        let lanes = self.first_lanes();
        let beats =
            futures::future::join_all(lanes.iter().map(|lane| lane.publish_beat(BEAT_PAUSE, true)));
        if tokio::time::timeout(LAST_BEATS_TIMEOUT, beats)
            .await
            .is_err()
        {
            tracing::warn!(
                "last beats not confirmed; the audit settles only after the queues are empty"
            );
        }
    }
}
