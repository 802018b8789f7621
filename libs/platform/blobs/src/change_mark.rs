//! Announces changes of a group of blobs, so that readers poll one small blob instead of listing the group.
//!
//! A writer renews the mark *before* its change, and readers keep listing for a while after they have seen a new mark.
//! So they also find the change of a writer that crashes right after it.

use std::time::Duration;

use jiff::Timestamp;
use tokio::time::{Instant, sleep};

use crate::{Blobs, Error, json};

/// Time for which a mark also announces further changes. Google allows one write per second and object.
const REUSE_TIME: Duration = Duration::from_secs(5);
/// Duration of a change above which it is announced again.
const SLOW_CHANGE_TIME: Duration = Duration::from_secs(10);
/// Interval at which a throttled writer checks whether another one has renewed the mark.
const RIVAL_CHECK_INTERVAL: Duration = Duration::from_millis(300);

/// Blob that changes before any blob of a group does.
#[derive(Debug, Clone, Copy)]
pub struct ChangeMark {
    /// Key of the blob.
    pub key: &'static str,
    /// Time after which readers list the group without a new mark, to find changes that were made by hand.
    pub max_read_age: Duration,
}

impl ChangeMark {
    /// Time after a new mark within which its changes are stored. Covers the reuse of the mark, the deadlines of both
    /// writes, and clocks of writers that differ by 20 s.
    pub const CHANGE_TIME: Duration = Duration::from_secs(40);

    /// Announces a change, and then makes it.
    pub async fn announce<T>(
        self,
        blobs: &dyn Blobs,
        change: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        let started = Instant::now();
        Box::pin(self.renew(blobs)).await?;

        let result = change.await;
        if started.elapsed() > SLOW_CHANGE_TIME {
            // The change is stored even if this fails. Readers then find it within `max_read_age`.
            let _ = Box::pin(self.renew(blobs)).await;
        }
        result
    }

    /// Writes a new mark, unless there is a recent one.
    pub async fn renew(self, blobs: &dyn Blobs) -> Result<(), Error> {
        if self.is_recent(blobs).await? {
            return Ok(());
        }

        tokio::select! {
            written = blobs.put(self.key, json::encode(&Timestamp::now())) => written,
            () = self.wait_for_rival(blobs) => Ok(()),
        }
    }

    async fn wait_for_rival(self, blobs: &dyn Blobs) {
        loop {
            sleep(RIVAL_CHECK_INTERVAL).await;
            if matches!(self.is_recent(blobs).await, Ok(true)) {
                return;
            }
        }
    }

    async fn is_recent(self, blobs: &dyn Blobs) -> Result<bool, Error> {
        let Some(body) = blobs.get(self.key).await? else {
            return Ok(false);
        };
        let written = json::decode::<Timestamp>(self.key, &body);
        Ok(written.is_ok_and(|written| {
            Timestamp::now().duration_since(written).unsigned_abs() < REUSE_TIME
        }))
    }
}
