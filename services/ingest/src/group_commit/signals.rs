//! Warns tally when this process cannot use the records.

use std::sync::Arc;

use axum::body::Bytes;
use contests::audit::Signal;
use futures::future::select_ok;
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
        let sent = Timestamp::now();
        let warning = Signal::StaleGates {
            sender: self.producer,
            read_at,
        };
        if self.send_signal(&warning).await {
            self.gate_warnings.record(sent, Timestamp::now());
        }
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

    /// Sends it through all queues, because some may be down. Returns true as soon as one has confirmed it.
    async fn send_signal(&self, signal: &Signal) -> bool {
        let attempts = (0..self.queue_count(&VOTES)).map(|index| {
            Box::pin(async move {
                let route = Route::Ballots {
                    key: Arc::from(ROUTING_KEY),
                    group: &VOTES,
                    index,
                };
                self.bus.publish(&route, encode_signal(signal)).await
            })
        });
        select_ok(attempts)
            .await
            .inspect_err(|error| tracing::debug!(%error, "signal not sent"))
            .is_ok()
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
