//! Reports what happens to a topic's records: in the log, in metrics and in `/readyz`.

use std::time::{Duration, Instant};

use metrics::{Counter, Gauge, counter, gauge};
use parking_lot::Mutex;

use super::log_throttle::REMINDER_INTERVAL;
use crate::{
    batch::{BadRecord, BatchProgress, WaitCause, WaitReason},
    offsets::PartitionStart,
    rounds::LeftOut,
    route::TopicRoute,
};

/// Time after which a continuing wait is logged again if the number of unread records has changed.
const UPDATE_INTERVAL: Duration = Duration::from_secs(5);

/// The last wait in the log.
#[derive(Debug)]
struct LoggedWait {
    wait: WaitCause,
    unread: usize,
    at: Instant,
}

/// Reports of one topic.
#[derive(Debug)]
pub(super) struct TopicReports {
    topic: String,
    contest: String,
    accepted: Counter,
    bad: Counter,
    left_out: Counter,
    deleted: Counter,
    unread_at_close: Gauge,
    waiting: [(WaitReason, Gauge); 4],
    logged_wait: Mutex<Option<LoggedWait>>,
}

impl TopicReports {
    /// Creates all metrics at zero, because Prometheus sees no increase in a series that starts higher.
    pub fn new(route: &TopicRoute) -> Self {
        let TopicRoute { topic, contest, .. } = route.clone();
        let waiting = WaitReason::ALL.map(|reason| {
            (reason, gauge!("kafka_bridge_waiting", "topic" => topic.clone(), "reason" => reason.as_str()))
        });

        Self {
            accepted: counter!("kafka_bridge_records_total", "topic" => topic.clone(), "outcome" => "accepted"),
            bad: counter!("kafka_bridge_records_total", "topic" => topic.clone(), "outcome" => "bad"),
            left_out: counter!("kafka_bridge_records_total", "topic" => topic.clone(), "outcome" => "left_out"),
            deleted: counter!("kafka_bridge_deleted_records_total", "topic" => topic.clone()),
            unread_at_close: gauge!("kafka_bridge_unread_at_close_records", "topic" => topic.clone()),
            waiting,
            logged_wait: Mutex::default(),
            topic,
            contest,
        }
    }

    /// Reports the records that Kafka deleted before the start of a partition, if any.
    pub fn report_start(&self, partition: i32, start: PartitionStart) {
        let PartitionStart {
            offset, deleted, ..
        } = start;
        if deleted > 0 {
            let Self { topic, contest, .. } = self;
            let message = "Kafka has deleted records before they were read; they do not count";
            tracing::error!(
                topic,
                partition,
                records = deleted,
                before_offset = offset,
                contest,
                "{message}"
            );
            self.deleted.increment(deleted);
        }
    }

    /// Reports records of a partition that belong to an earlier round.
    pub fn report_left_out(&self, partition: i32, left_out: LeftOut) {
        let Self { topic, contest, .. } = self;
        let LeftOut {
            first_offset,
            records,
        } = left_out;
        tracing::warn!(
            topic,
            partition,
            records,
            first_offset,
            contest,
            "records of an earlier round left out"
        );
        self.left_out.increment(records);
    }

    /// Reports accepted and bad records.
    pub fn report_progress(&self, progress: &BatchProgress) {
        let Self { topic, contest, .. } = self;
        for BadRecord {
            partition,
            offset,
            reason,
        } in &progress.bad_records
        {
            tracing::warn!(
                topic,
                partition,
                offset,
                contest,
                reason,
                "bad record skipped"
            );
        }

        self.bad.increment(progress.bad_records.len() as u64);
        self.accepted.increment(progress.accepted);
    }

    /// Reports that the topic waits, and how many records this replica has seen since its last commit.
    pub fn report_wait(&self, wait: &WaitCause, seen: usize) {
        let unread = if wait.reason == WaitReason::Closed {
            seen
        } else {
            0
        };
        self.set_gauges(Some(wait.reason), unread);

        let mut logged = self.logged_wait.lock();
        if let Some(last) = logged
            .as_ref()
            .filter(|last| last.wait.reason == wait.reason)
        {
            let interval = if last.unread == unread {
                REMINDER_INTERVAL
            } else {
                UPDATE_INTERVAL
            };
            if last.at.elapsed() < interval {
                return;
            }
        }

        let Self { topic, contest, .. } = self;
        let reason = &wait.detail;
        match wait.reason {
            WaitReason::Upcoming => tracing::info!(
                topic,
                contest,
                "contest is not open yet; records wait in Kafka"
            ),
            WaitReason::Unavailable => {
                tracing::warn!(topic, reason, "Marea is unavailable; records wait in Kafka")
            }
            WaitReason::Refused => tracing::error!(
                topic,
                contest,
                reason,
                "ballots refused; records wait in Kafka"
            ),
            WaitReason::Closed => {
                let message = "contest is closed; unread records stay in Kafka, and count only if this round opens again";
                tracing::warn!(topic, contest, records = unread, "{message}");
            }
        }
        *logged = Some(LoggedWait {
            wait: wait.clone(),
            unread,
            at: Instant::now(),
        });
    }

    /// Reports that Marea has taken the records that waited, if any did.
    pub fn report_recovery(&self) {
        if self.logged_wait.lock().is_some() {
            tracing::info!(
                topic = self.topic,
                contest = self.contest,
                "Marea accepts ballots; reading continues"
            );
            self.clear_wait();
        }
    }

    /// Forgets a wait whose records another replica may have now.
    pub fn clear_wait(&self) {
        *self.logged_wait.lock() = None;
        self.set_gauges(None, 0);
    }

    /// Returns the topic and the cause, if it waits.
    pub fn describe_wait(&self) -> Option<(String, String)> {
        self.logged_wait
            .lock()
            .as_ref()
            .map(|logged| (self.topic.clone(), logged.wait.detail.clone()))
    }

    #[expect(clippy::cast_precision_loss, reason = "far below 2^53")]
    fn set_gauges(&self, current: Option<WaitReason>, unread: usize) {
        self.unread_at_close.set(unread as f64);
        for (reason, gauge) in &self.waiting {
            gauge.set(u8::from(current == Some(*reason)));
        }
    }
}
