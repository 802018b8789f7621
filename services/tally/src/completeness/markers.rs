//! Fact 3: each queue has delivered the batches that it had at some moment.
//!
//! On RabbitMQ, a queue that looks empty does not prove this: RabbitMQ also reports 0 messages if the queue's leader
//! does not answer in time, and does not count messages that are leaving a delay or that a lost consumer still has. But
//! a quorum queue delivers in order, returned messages first. So markers, which are messages without ballots, are sent
//! through each queue until each `tally` process has received one. That process has then also received everything that
//! the queue gave it before.

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use bytes::Bytes;
use contests::audit::Signal;
use futures::future::try_join_all;
use jiff::Timestamp;
use messaging::{Bus, Message, Route};
use parking_lot::Mutex;
use uuid::Uuid;

use super::{
    ballot_queues::BallotQueue,
    processes::{CountingProcesses, READ_PAUSE, Reports, have_same_processes},
    signals::marker_key,
    unproven::Unproven,
};

/// Time after which markers are sent again. Other messages may have taken a process's turn.
const RESEND_PAUSE: Duration = Duration::from_millis(300);
/// If a queue does not deliver its markers, this process sends no further markers, to any queue, for this time.
/// Otherwise, they would pile up.
const MAX_UNDELIVERED_TIME: Duration = Duration::from_secs(60);
/// Routing key of markers, without group and index.
const ROUTING_KEY: &str = "markers";

/// Sends markers, and waits until the processes report them.
pub(super) struct MarkerSender {
    bus: Arc<dyn Bus>,
    processes: Arc<CountingProcesses>,
    markers: Markers,
}

/// State of the markers sent by this process.
#[derive(Default)]
struct Markers {
    /// Number of the last marker.
    number: AtomicU64,
    /// Markers that no process has reported yet, by queue.
    undelivered: Mutex<HashMap<String, UndeliveredMarkers>>,
}

struct UndeliveredMarkers {
    /// Number of the first one.
    first: u64,
    sent: Instant,
}

/// Markers in transit through one queue.
struct SentMarkers {
    queue: BallotQueue,
    /// Key of these markers in reports.
    key: String,
    /// Number of the first marker.
    first: u64,
    sent: Instant,
    received_by_all: bool,
}

impl SentMarkers {
    /// Returns true if every process has received one of the markers.
    fn have_reached_all(&self, reports: &Reports) -> bool {
        reports
            .values()
            .all(|report| report.markers.get(&self.key) >= Some(&self.first))
    }
}

impl Markers {
    /// Returns true if each queue has delivered its last markers, or got none recently.
    fn has_delivered_all(&self, sender: Uuid, reports: &Reports) -> bool {
        let mut undelivered = self.undelivered.lock();
        undelivered.retain(|queue, markers| {
            let key = marker_key(sender, queue);
            let highest = reports
                .values()
                .filter_map(|report| report.markers.get(&key))
                .max();
            let is_delivered = highest.is_some_and(|highest| *highest >= markers.first);
            !is_delivered && markers.sent.elapsed() < MAX_UNDELIVERED_TIME
        });
        undelivered.is_empty()
    }
}

impl MarkerSender {
    pub(super) fn new(bus: &Arc<dyn Bus>, processes: &Arc<CountingProcesses>) -> Self {
        Self {
            bus: bus.clone(),
            processes: processes.clone(),
            markers: Markers::default(),
        }
    }

    /// Proves fact 3: sends markers through all queues until each process has received one from each. Returns reports
    /// that cover everything that the queues had before.
    pub(super) async fn pass_markers(
        &self,
        queues: &[BallotQueue],
        before: &Reports,
    ) -> Result<Reports, Unproven> {
        if !self
            .markers
            .has_delivered_all(self.processes.own_id, before)
        {
            return Err(Unproven::StuckMarkers);
        }

        let mut sent = try_join_all(
            queues
                .iter()
                .map(|queue| self.send_markers(*queue, before.len())),
        )
        .await?;
        loop {
            tokio::time::sleep(READ_PAUSE).await;
            let now = self.processes.read_reports().await?;
            if !have_same_processes(before, &now) {
                return Err(Unproven::ChangedProcesses);
            }

            for markers in sent.iter_mut().filter(|markers| !markers.received_by_all) {
                markers.received_by_all = markers.have_reached_all(&now);
                if !markers.received_by_all && markers.sent.elapsed() >= RESEND_PAUSE {
                    markers.sent = self.send_markers(markers.queue, before.len()).await?.sent;
                }
            }

            if sent.iter().all(|markers| markers.received_by_all) {
                return Ok(now);
            }
        }
    }

    /// Sends one marker per process through a queue, because it serves its consumers in turn.
    async fn send_markers(
        &self,
        queue: BallotQueue,
        processes: usize,
    ) -> Result<SentMarkers, Unproven> {
        let markers = &self.markers;
        let sender = self.processes.own_id;
        let name = queue.signal_name();
        let count = processes as u64;
        let first = markers.number.fetch_add(count, Ordering::Relaxed) + 1;

        let sending = (first..first + count).map(|number| {
            let signal = Signal::Marker {
                sender,
                queue: name.clone(),
                number,
            };
            let id = Uuid::now_v7().to_string();
            let message = Message::binary(
                Signal::EVENT_TYPE,
                id,
                &signal.to_subject(),
                Timestamp::now(),
                Bytes::new(),
            );
            let route = Route::Ballots {
                key: Arc::from(ROUTING_KEY),
                group: queue.group,
                index: queue.index,
            };
            async move { self.bus.publish(&route, message).await }
        });

        let key = marker_key(sender, &name);
        markers
            .undelivered
            .lock()
            .entry(name.clone())
            .or_insert(UndeliveredMarkers {
                first,
                sent: Instant::now(),
            });
        try_join_all(sending).await?;

        Ok(SentMarkers {
            queue,
            key,
            first,
            sent: Instant::now(),
            received_by_all: false,
        })
    }
}

#[cfg(test)]
mod tests;
