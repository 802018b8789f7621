//! Tracks the time up to which each subscription to ballots has read its deliveries.
//!
//! A broker reports ready messages, but not messages in transit to consumers. Frames on a channel keep their order
//! (AMQP 0-9-1, 4.7), so an answer on a subscription's channel arrives after all earlier deliveries. Such an answer
//! distinguishes an idle connection from a broken one.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use lapin::Channel;
use lapin::options::BasicQosOptions;
use parking_lot::Mutex;
use tokio::time::Instant;

/// Pause between an answer and the next request.
const PROBE_PAUSE: Duration = Duration::from_millis(200);

/// Progress of all subscriptions of this process.
#[derive(Default)]
pub(super) struct ReadProgress {
    live: Mutex<Vec<Weak<Mutex<Instant>>>>,
    started: AtomicU64,
}

/// Progress of a subscription, until dropped.
pub(super) struct SubscriptionProgress(Arc<Mutex<Instant>>);

impl ReadProgress {
    /// Adds a new subscription.
    pub(super) fn add_subscription(&self) -> SubscriptionProgress {
        let read_until = Arc::new(Mutex::new(Instant::now()));
        self.started.fetch_add(1, Ordering::Relaxed);
        let mut all = self.live.lock();
        all.retain(|subscription| subscription.strong_count() > 0);
        all.push(Arc::downgrade(&read_until));
        SubscriptionProgress(read_until)
    }

    /// Returns true if each subscription has read everything that was delivered before `then`.
    pub(super) fn have_all_read_until(&self, then: Instant) -> bool {
        self.live.lock().iter().filter_map(Weak::upgrade).all(|read| *read.lock() > then)
    }

    pub(super) fn count_subscriptions(&self) -> u64 {
        self.started.load(Ordering::Relaxed)
    }
}

impl SubscriptionProgress {
    /// Records that all messages delivered before `then` have been read.
    pub(super) fn set_read_until(&self, then: Instant) {
        *self.0.lock() = then;
    }
}

/// Sends a request without effect after a pause, awaits the answer, and returns the time of the request.
pub(super) async fn probe_channel(channel: &Channel, prefetch: u16) -> lapin::Result<Instant> {
    tokio::time::sleep(PROBE_PAUSE).await;
    let sent_at = Instant::now();
    channel.basic_qos(prefetch, BasicQosOptions::default()).await?;
    Ok(sent_at)
}
