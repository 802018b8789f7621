//! Warns tally when this process cannot use the records. A failed warning is harmless: without the broker, no ballot is
//! accepted and no audit settles.

use std::sync::Arc;

use axum::body::Bytes;
use contests::audit::Signal;
use jiff::Timestamp;
use messaging::{Message, Route, topology::VOTES};
use uuid::Uuid;

use super::GroupCommit;

/// Routing key of signals, without group and index.
const ROUTING_KEY: &str = "signals";

impl GroupCommit {
    /// Reports that this process still uses gates read at `read_at`. A contest that was closed by a command since
    /// `read_at` becomes final ten seconds after the last report at the earliest.
    pub async fn report_stale_gates(&self, read_at: Timestamp) {
        self.send_signal(&Signal::StaleGates {
            sender: self.producer,
            read_at,
        })
        .await;
    }

    /// Reports that the stored count of a contest lacks ballots. Its audits settle ten seconds after the last report at
    /// the earliest.
    pub async fn report_unstored_count(&self, log_name: String) {
        self.send_signal(&Signal::UnstoredCount {
            sender: self.producer,
            contest: log_name,
        })
        .await;
    }

    async fn send_signal(&self, signal: &Signal) {
        let queues = self.queue_count(&VOTES);
        let index = self
            .circuit_breaker
            .choose_queue(VOTES.name, queues, rand::random_range(0..queues))
            .index;
        let route = Route::Ballots {
            key: Arc::from(ROUTING_KEY),
            group: &VOTES,
            index,
        };
        if let Err(error) = self.bus.publish(&route, encode_signal(signal)).await {
            tracing::debug!(%error, "signal not sent");
        }
    }
}

/// Returns a message that tally ignores: a marker that no audit waits for.
pub(super) fn create_probe() -> Message {
    encode_signal(&Signal::Marker {
        sender: Uuid::nil(),
        queue: "probe".to_owned(),
        number: 1,
    })
}

fn encode_signal(signal: &Signal) -> Message {
    let id = Uuid::now_v7().to_string();
    Message::binary(
        Signal::EVENT_TYPE,
        id,
        &signal.to_subject(),
        Timestamp::now(),
        Bytes::new(),
    )
}
