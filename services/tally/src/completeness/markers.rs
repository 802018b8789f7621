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

use anyhow::ensure;
use bytes::Bytes;
use contests::audit::Signal;
use futures::future::try_join_all;
use jiff::Timestamp;
use messaging::{Message, Route};
use parking_lot::Mutex;
use uuid::Uuid;

use super::{
    ballot_queues::BallotQueue,
    in_flight::Reports,
    processes::{CountingProcesses, READ_PAUSE},
    signals::marker_key,
};

/// Time after which markers are sent again. Other messages may have taken a process's turn.
const RESEND_PAUSE: Duration = Duration::from_millis(300);
/// If a queue does not deliver its markers, this process sends no further markers, to any queue, for this time.
/// Otherwise, they would pile up.
const MAX_UNDELIVERED_TIME: Duration = Duration::from_secs(60);
/// Routing key of markers, without group and index.
const ROUTING_KEY: &str = "markers";

/// Sends markers, and waits until the processes report them.
#[derive(Default)]
pub(super) struct Markers {
    /// Number of the last marker.
    number: AtomicU64,
    /// Markers that no process has reported yet, by queue.
    undelivered: Mutex<HashMap<String, SentMarkers>>,
}

/// Markers in transit through one queue.
#[derive(Clone, Copy)]
struct SentMarkers {
    /// Number of the first one.
    first: u64,
    sent: Instant,
}

impl Markers {
    /// Returns true if each queue has delivered its last markers, or got none recently.
    fn has_delivered_all(&self, sender: Uuid, reports: &Reports) -> bool {
        let mut undelivered = self.undelivered.lock();
        undelivered.retain(|queue, markers| {
            let is_delivered = list_receipts(reports, sender, queue, *markers).any(|has| has);
            !is_delivered && markers.sent.elapsed() < MAX_UNDELIVERED_TIME
        });
        undelivered.is_empty()
    }

    /// Proves fact 3: sends markers through all queues until each process has received one from each. Returns reports
    /// that cover everything that the queues had before.
    pub(super) async fn pass_through(
        &self,
        processes: &CountingProcesses,
        queues: &[BallotQueue],
        before: &Reports,
    ) -> anyhow::Result<Reports> {
        let sender = processes.own_id;
        let has_delivered = self.has_delivered_all(sender, before);
        ensure!(has_delivered, "a queue has not delivered its last markers");

        let send = |queue| self.send_markers(processes, queue, before.len() as u64);
        let sent = try_join_all(queues.iter().map(send)).await?;
        let mut waiting = Vec::from_iter(queues.iter().zip(sent));
        loop {
            tokio::time::sleep(READ_PAUSE).await;
            let now = processes.read_same_processes(before).await?;
            waiting.retain(|(queue, markers)| {
                list_receipts(&now, sender, &queue.signal_name(), *markers).any(|has| !has)
            });
            if waiting.is_empty() {
                return Ok(now);
            }

            for (queue, markers) in &mut waiting {
                if markers.sent.elapsed() >= RESEND_PAUSE {
                    markers.sent = send(queue).await?.sent;
                }
            }
        }
    }

    /// Sends one marker per process through a queue, because it serves its consumers in turn.
    async fn send_markers(
        &self,
        processes: &CountingProcesses,
        queue: &BallotQueue,
        count: u64,
    ) -> anyhow::Result<SentMarkers> {
        let (sender, name) = (processes.own_id, queue.signal_name());
        let first = self.number.fetch_add(count, Ordering::Relaxed) + 1;
        let mut markers = SentMarkers {
            first,
            sent: Instant::now(),
        };
        let route = Route::Ballots {
            key: Arc::from(ROUTING_KEY),
            group: queue.group,
            index: queue.index,
        };

        let sending = (first..first + count).map(|number| {
            let queue = name.clone();
            let signal = Signal::Marker {
                sender,
                queue,
                number,
            };
            let (id, subject, now) = (
                Uuid::now_v7().to_string(),
                signal.to_subject(),
                Timestamp::now(),
            );
            let message = Message::binary(Signal::EVENT_TYPE, id, &subject, now, Bytes::new());
            processes.bus.publish(&route, message)
        });
        self.undelivered
            .lock()
            .entry(name.clone())
            .or_insert(markers);
        try_join_all(sending).await?;

        markers.sent = Instant::now();
        Ok(markers)
    }
}

/// Returns for each process whether it has received one of the markers.
fn list_receipts(
    reports: &Reports,
    sender: Uuid,
    queue: &str,
    markers: SentMarkers,
) -> impl Iterator<Item = bool> {
    let key = marker_key(sender, queue);
    let reports = reports.values();
    reports.map(move |report| report.markers.get(&key) >= Some(&markers.first))
}

#[cfg(test)]
mod tests;
