//! Signals that this process received: markers of audits, and warnings of ingest processes that cannot read gates.

use std::{
    collections::{BTreeMap, HashMap},
    time::{Duration, Instant},
};

use contests::{audit::Signal, gate::WARNING_TIME};
use jiff::Timestamp;
use messaging::Message;
use uuid::Uuid;

/// Time for which reports contain a marker. A proof of completeness takes a few seconds at most.
const MARKER_VALIDITY: Duration = Duration::from_secs(60);

/// Returns the signal in a message, if it is one.
pub(crate) fn read_signal(message: &Message) -> Option<Signal> {
    if message.kind == Signal::EVENT_TYPE {
        Signal::from_subject(message.subject()?)
    } else {
        None
    }
}

/// Returns the key under which reports list the markers that a sender sent through one queue.
pub(super) fn marker_key(sender: Uuid, queue: &str) -> String {
    format!("{sender}/{queue}")
}

/// Recent signals.
#[derive(Default)]
pub(super) struct ReceivedSignals {
    /// Markers by sender and queue: see [`marker_key`].
    markers: HashMap<String, ReceivedMarker>,
    /// Warnings of all ingest processes. A later one does not replace an earlier one, because the process may have
    /// accepted ballots by the older gates until then.
    stale_gates: Vec<StaleGates>,
}

struct ReceivedMarker {
    /// Highest number received.
    number: u64,
    at: Instant,
}

struct StaleGates {
    /// Time of the gate data that the process uses.
    read_at: Timestamp,
    at: Instant,
}

impl ReceivedSignals {
    pub(super) fn add(&mut self, signal: Signal) {
        let at = Instant::now();
        match signal {
            Signal::Marker {
                sender,
                queue,
                number,
            } => {
                let key = marker_key(sender, &queue);
                let last = self.markers.get(&key).map_or(0, |last| last.number);
                let number = number.max(last);
                self.markers.insert(key, ReceivedMarker { number, at });
            }
            Signal::StaleGates { read_at, .. } => self.stale_gates.push(StaleGates { read_at, at }),
            // The tracker of batches handles it.
            Signal::UnstoredCount { .. } => {}
        }
    }

    /// Forgets signals that are no longer valid.
    pub(super) fn remove_old(&mut self, now: Instant) {
        self.markers
            .retain(|_, marker| now.duration_since(marker.at) < MARKER_VALIDITY);
        self.stale_gates
            .retain(|gates| now.duration_since(gates.at) < WARNING_TIME);
    }

    /// Returns the highest marker by key.
    pub(super) fn highest_markers(&self) -> BTreeMap<String, u64> {
        let markers = self.markers.iter();
        BTreeMap::from_iter(markers.map(|(key, marker)| (key.clone(), marker.number)))
    }

    /// Returns the time of the oldest gate data that any ingest has used within [`WARNING_TIME`], because it
    /// could not read newer data.
    pub(super) fn oldest_gates(&self) -> Option<Timestamp> {
        self.stale_gates.iter().map(|gates| gates.read_at).min()
    }
}
