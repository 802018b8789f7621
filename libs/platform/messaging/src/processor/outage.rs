//! Distinguishes a short failure from an outage, which lasts for at least [`OUTAGE_DURATION`].

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::topology::OUTAGE_DURATION;

/// Tracks since when all attempts have failed.
pub(crate) struct Outage {
    since: Mutex<Option<Instant>>,
    is_ongoing: watch::Sender<bool>,
}

impl Default for Outage {
    fn default() -> Self {
        Self {
            since: Mutex::new(None),
            is_ongoing: watch::Sender::new(false),
        }
    }
}

impl Outage {
    pub(crate) fn record_failure(&self) {
        let since = *self.since.lock().get_or_insert_with(Instant::now);
        if since.elapsed() >= OUTAGE_DURATION {
            self.is_ongoing
                .send_if_modified(|is_ongoing| !std::mem::replace(is_ongoing, true));
        }
    }

    pub(crate) fn end(&self) {
        *self.since.lock() = None;
        self.is_ongoing.send_if_modified(std::mem::take);
    }

    pub(crate) fn is_ongoing(&self) -> bool {
        *self.is_ongoing.borrow()
    }

    pub(crate) async fn wait_for_start(&self) {
        let mut is_ongoing = self.is_ongoing.subscribe();
        is_ongoing
            .wait_for(|is_ongoing| *is_ongoing)
            .await
            .expect("the sender is a field of self");
    }
}
