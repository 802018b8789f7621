//! Reads one topic. While requests are in flight, it commits what earlier answers have settled, and reads on.
//!
//! Only records that are accepted, bad or left out are ever committed, so dropping all others is always safe. The reader
//! does that at each rebalance. For anything unusual it also replaces its consumer, which starts at the committed
//! offsets.

use std::{
    collections::{BTreeMap, VecDeque},
    mem,
    sync::Arc,
    time::{Duration, Instant},
};

use back_off::Backoff;
use client::{CastAnswer, Client};
use rdkafka::{
    Message as _, Offset, TopicPartitionList,
    consumer::{CommitMode, Consumer as _},
    error::{KafkaError, KafkaResult, RDKafkaErrorCode},
};
use tokio::{runtime::Handle, task::JoinHandle};
use tokio_util::sync::CancellationToken;

use super::{
    consumer::{Consumer, create_member},
    log_throttle::LogThrottle,
    monitor::Monitor,
    reports::TopicReports,
    round_link::RoundLink,
    survey::{REQUEST_TIMEOUT, Survey},
    topic_id::fetch_topic_id,
};
use crate::{
    batch::{Batch, WaitCause, WaitReason},
    offsets::TopicId,
    record::KafkaRecord,
    rounds::RoundFilter,
    route::TopicRoute,
};

/// Longest wait for a record, after which the reader looks for other work.
const POLL_TIMEOUT: Duration = Duration::from_millis(500);
/// Pauses between attempts to cast a batch.
const CAST_BACKOFF: Backoff =
    Backoff::new(Duration::from_millis(100), Duration::from_secs(1)).with_jitter();
/// Time for which a full batch is cast again without polling. A polled record would be skipped, and cost a rebalance.
const BRIEF_WAIT: Duration = Duration::from_secs(3);
/// Pause before a consumer is replaced, so that a lasting cause does not keep the group busy.
const RESTART_PAUSE: Duration = Duration::from_secs(1);

/// Reader of one topic.
pub(super) struct TopicReader {
    pub route: TopicRoute,
    pub options: BTreeMap<String, String>,
    pub marea: Client,
    pub rounds: RoundLink,
    pub monitor: Arc<Monitor>,
    pub reports: Arc<TopicReports>,
    pub shutdown: CancellationToken,
    pub throttle: LogThrottle,
}

/// Reason to replace the consumer.
#[derive(Debug, thiserror::Error)]
enum Restart {
    #[error("the topic was created again")]
    TopicReplaced,
    #[error("Kafka no longer has the next offset of a partition")]
    OffsetGone,
    #[error("more records have waited than a batch holds")]
    RecordsSkipped,
    #[error("the contest has another round or close")]
    RoundChanged,
    #[error(transparent)]
    Kafka(#[from] KafkaError),
    #[error(transparent)]
    Consumer(#[from] bootstrap::ConnectError),
}

/// A request in flight.
type CastRequest = JoinHandle<Result<CastAnswer, client::Error>>;

/// Progress on the partitions since the last rebalance.
struct Assignment {
    /// `None` without partitions.
    topic_id: Option<TopicId>,
    filter: RoundFilter,
    batch: Batch,
    /// Requests of the batch, oldest first.
    requests: VecDeque<CastRequest>,
    /// Offset after the batch, by partition.
    batch_ends: BTreeMap<i32, i64>,
    /// Offsets that Kafka has confirmed.
    committed: BTreeMap<i32, i64>,
    /// Number of records that arrived while a full batch waited. They are read again later.
    skipped: usize,
}

impl Assignment {
    fn new(filter: RoundFilter) -> Self {
        Self {
            topic_id: None,
            filter,
            batch: Batch::default(),
            requests: VecDeque::new(),
            batch_ends: BTreeMap::new(),
            committed: BTreeMap::new(),
            skipped: 0,
        }
    }

    /// Returns true if further records are skipped. After the first, all must be, or a commit would pass it.
    fn is_full(&self) -> bool {
        self.skipped > 0 || self.batch.is_full()
    }
}

impl TopicReader {
    /// Reads until the shutdown. Blocks.
    pub fn run(&self) {
        let mut has_probed = false;

        while let Some(filter) = self.await_round() {
            if !mem::replace(&mut has_probed, true) {
                self.probe_route(&filter);
            }
            let Err(restart) = self.read_with_new_consumer(filter) else {
                return;
            };

            if !matches!(restart, Restart::RecordsSkipped | Restart::RoundChanged) {
                let reason = restart.to_string();
                tracing::warn!(
                    topic = self.route.topic,
                    reason,
                    "reading again from the committed offsets"
                );
            }

            self.reports.clear_wait();
            self.pause(RESTART_PAUSE);
        }
    }

    /// Waits until Marea names the current round, without which no record can be cast. `None` after the shutdown.
    fn await_round(&self) -> Option<RoundFilter> {
        let mut backoff = CAST_BACKOFF;
        while !self.shutdown.is_cancelled() {
            let wait = match self.rounds.create_filter() {
                Ok(filter) => return Some(filter),
                Err(error) => WaitCause::from(error),
            };

            let survey = self.monitor.find_survey(&self.route.topic);
            if survey.is_some_and(|survey| survey.sum_lag() > 0) {
                self.reports.report_wait(&wait, 0);
            } else if self.throttle.is_due("round") {
                self.warn_of_route(&wait.detail);
            }
            self.pause(backoff.next_pause());
        }
        None
    }

    /// Warns of a wrong fixed field, which would otherwise show only with the first record.
    fn probe_route(&self, filter: &RoundFilter) {
        let mut probe = Assignment {
            batch: Batch::create_probe(&self.route),
            ..Assignment::new(filter.start_again())
        };
        self.send_requests(&mut probe);

        if let Err(WaitCause {
            reason: WaitReason::Refused | WaitReason::Unavailable,
            detail,
        }) = self.await_answer(&mut probe)
        {
            self.warn_of_route(&detail);
        }
    }

    fn warn_of_route(&self, reason: &str) {
        let TopicRoute { topic, contest, .. } = &self.route;
        tracing::warn!(
            topic,
            contest,
            reason,
            "Marea would not take this topic's records now"
        );
    }

    fn read_with_new_consumer(&self, filter: RoundFilter) -> Result<(), Restart> {
        let consumer = create_member(&self.options, self.monitor.observer.clone())?;
        consumer.subscribe(&[&self.route.topic])?;
        let mut assignment = Assignment::new(filter);
        let mut first_topic_id = None;
        let mut backoff = CAST_BACKOFF;
        let mut last_success = Instant::now();

        while !self.shutdown.is_cancelled() {
            first_topic_id = first_topic_id.or(assignment.topic_id);
            self.check_topic_id(&mut first_topic_id)?;
            self.follow_round(&consumer, &mut assignment, false)?;
            self.send_requests(&mut assignment);
            self.commit_progress(&consumer, &mut assignment);
            if assignment.skipped > 0 && assignment.requests.is_empty() {
                return Err(Restart::RecordsSkipped);
            }
            self.fill_batch(&consumer, &mut assignment)?;

            if let Err(wait) = self.await_answer(&mut assignment) {
                self.finish_requests(&consumer, &mut assignment);
                self.check_retention(&assignment)?;
                self.follow_round(&consumer, &mut assignment, true)?;
                self.wait(
                    &consumer,
                    &mut assignment,
                    &wait,
                    backoff.next_pause(),
                    last_success.elapsed(),
                )?;
            } else {
                backoff.reset();
                last_success = Instant::now();
                self.reports.report_recovery();
            }
        }

        self.finish_requests(&consumer, &mut assignment);
        Ok(())
    }

    /// Fails if the uncommitted records may belong to another round than the reader has assumed.
    fn follow_round(
        &self,
        consumer: &Consumer,
        assignment: &mut Assignment,
        is_urgent: bool,
    ) -> Result<(), Restart> {
        if self.rounds.follow_round(&mut assignment.filter, is_urgent) {
            return Ok(());
        }
        self.finish_requests(consumer, assignment);
        Err(Restart::RoundChanged)
    }

    /// Fails if the topic was created again during the life of the consumer. librdkafka would go on at the offsets of
    /// the old topic, and even after a rebalance it may read nothing from the new one.
    fn check_topic_id(&self, first_id: &mut Option<TopicId>) -> Result<(), Restart> {
        let topic = &self.route.topic;
        let Some(survey) = self.monitor.find_survey(topic) else {
            return Ok(());
        };
        let own = *first_id.get_or_insert(survey.topic_id);

        // The monitor's id may be the older one.
        if own != survey.topic_id
            && own != fetch_topic_id(&self.monitor.observer, topic, REQUEST_TIMEOUT)?
        {
            return Err(Restart::TopicReplaced);
        }
        Ok(())
    }

    /// Fails if Kafka has deleted records that wait. librdkafka would say so only after all that it has fetched.
    fn check_retention(&self, assignment: &Assignment) -> Result<(), Restart> {
        let Some(survey) = self.monitor.find_survey(&self.route.topic) else {
            return Ok(());
        };

        for (partition, committed) in &assignment.committed {
            if survey
                .starts
                .get(partition)
                .is_some_and(|start| start.deleted > 0 && start.offset > *committed)
            {
                return Err(Restart::OffsetGone);
            }
        }
        Ok(())
    }

    /// Waits for a record if there is none, and adds all that have arrived.
    fn fill_batch(&self, consumer: &Consumer, assignment: &mut Assignment) -> Result<(), Restart> {
        let mut timeout = if assignment.batch.record_count() == 0 {
            POLL_TIMEOUT
        } else {
            Duration::ZERO
        };
        while !assignment.is_full() && self.poll(consumer, assignment, timeout)? {
            timeout = Duration::ZERO;
        }
        Ok(())
    }

    /// Handles the next record or event. Returns true for a record.
    fn poll(
        &self,
        consumer: &Consumer,
        assignment: &mut Assignment,
        timeout: Duration,
    ) -> Result<bool, Restart> {
        let message = match consumer.poll(timeout) {
            Some(Ok(message)) => message,
            Some(Err(KafkaError::MessageConsumption(RDKafkaErrorCode::AutoOffsetReset))) => {
                return Err(Restart::OffsetGone);
            }
            Some(Err(error @ KafkaError::MessageConsumptionFatal(_))) => return Err(error.into()),
            // The callback has logged it, and librdkafka tries again.
            Some(Err(_)) => return Ok(false),
            None => {
                if let Some(rebalance) = consumer.context().take_rebalance() {
                    *assignment = self.begin_assignment(
                        consumer,
                        assignment.filter.start_again(),
                        rebalance?,
                    );
                }
                return Ok(false);
            }
        };

        let record = KafkaRecord {
            partition: message.partition(),
            offset: message.offset(),
            timestamp: message.timestamp().to_millis().unwrap_or(-1),
            value: message.payload().unwrap_or_default(),
        };
        let is_left_out = assignment.filter.leave_out(&record);
        if assignment.is_full() {
            assignment.skipped += 1;
            if !is_left_out {
                assignment.filter.note_skipped(&record);
            }
            return Ok(true);
        }

        if !is_left_out {
            assignment.batch.add_record(&record, &self.route);
        }
        assignment
            .batch_ends
            .insert(record.partition, record.offset + 1);
        Ok(true)
    }

    fn begin_assignment(
        &self,
        consumer: &Consumer,
        filter: RoundFilter,
        survey: Option<Survey>,
    ) -> Assignment {
        self.reports.clear_wait();
        let Some(Survey { topic_id, starts }) = survey else {
            return Assignment::new(filter);
        };
        let TopicRoute { topic, contest, .. } = &self.route;
        tracing::info!(topic, contest, partitions = ?starts.keys(), "partitions assigned");

        let mut assignment = Assignment {
            topic_id: Some(topic_id),
            ..Assignment::new(filter)
        };
        for (partition, start) in starts {
            self.reports.report_start(partition, start);
            assignment.filter.add_partition(partition, start);
            assignment.batch_ends.insert(partition, start.offset);
        }

        // So that the next owner does not report the same deleted records.
        self.commit_progress(consumer, &mut assignment);
        assignment
    }

    fn send_requests(&self, assignment: &mut Assignment) {
        while let Some(body) = assignment.batch.write_request() {
            let (marea, contest) = (self.marea.clone(), self.route.contest.clone());
            let round = assignment.filter.status().label();
            assignment.requests.push_back(tokio::spawn(async move {
                marea.cast_in_round(&contest, &round, body).await
            }));
        }
    }

    /// Waits for the answer to the oldest request, if there is one.
    fn await_answer(&self, assignment: &mut Assignment) -> Result<(), WaitCause> {
        let Some(request) = assignment.requests.pop_front() else {
            return Ok(());
        };

        let answer = Handle::current().block_on(request).unwrap_or_else(|error| {
            Err(client::Error::Unreachable {
                server: self.marea.server(),
                reason: error.to_string(),
            })
        });
        assignment.batch.read_answer(answer, &self.route)
    }

    /// Waits for all answers, and commits what they have settled. The ballots of a refusal stay in the batch.
    fn finish_requests(&self, consumer: &Consumer, assignment: &mut Assignment) {
        while !assignment.requests.is_empty() {
            self.await_answer(assignment).ok();
        }
        self.commit_progress(consumer, assignment);
    }

    /// Lets `pause` pass. Polls meanwhile, or the group would drop this consumer.
    fn wait(
        &self,
        consumer: &Consumer,
        assignment: &mut Assignment,
        wait: &WaitCause,
        pause: Duration,
        waited: Duration,
    ) -> Result<(), Restart> {
        if wait.reason == WaitReason::Closed {
            // Reads on to count the records, because the lag also counts aborted ones and the markers of transactions.
            let deadline = Instant::now() + pause;
            while let Some(left) = deadline.checked_duration_since(Instant::now()) {
                self.poll(consumer, assignment, left)?;
            }
            assignment
                .filter
                .count_waiting(assignment.batch.list_waiting());
        } else {
            if waited > BRIEF_WAIT {
                self.poll(consumer, assignment, Duration::ZERO)?;
            }
            self.pause(pause);
        }

        // After a rebalance, the batch is empty.
        let seen = assignment.batch.record_count() + assignment.skipped;
        if seen > 0 {
            self.reports.report_wait(wait, seen);
        }
        Ok(())
    }

    /// Reports and commits the records that are accepted, bad or left out. The next call repeats a failed commit.
    fn commit_progress(&self, consumer: &Consumer, assignment: &mut Assignment) {
        let progress = assignment.batch.take_progress();
        self.reports.report_progress(&progress);

        self.rounds.report_unread(&mut assignment.filter);
        if !assignment.filter.allows_commit() {
            return;
        }
        for (partition, left_out) in assignment.filter.take_left_out() {
            self.reports.report_left_out(partition, left_out);
        }

        if let Err(error) = self.commit(consumer, assignment, progress.limits)
            && self.throttle.is_due("commit")
        {
            tracing::warn!(topic = self.route.topic, %error, "commit failed; retrying");
        }
    }

    /// Commits all that was read, but only up to `limits` in their partitions.
    fn commit(
        &self,
        consumer: &Consumer,
        assignment: &mut Assignment,
        limits: BTreeMap<i32, i64>,
    ) -> KafkaResult<()> {
        let Some(topic_id) = assignment.topic_id else {
            return Ok(());
        };

        // The position also passes aborted records and the markers of transactions. Without it, the lag would stay.
        if assignment.skipped == 0 {
            for entry in consumer.position()?.elements() {
                if let (Offset::Offset(position), Some(end)) = (
                    entry.offset(),
                    assignment.batch_ends.get_mut(&entry.partition()),
                ) {
                    *end = position.max(*end);
                }
            }
        }

        let mut ends = assignment.batch_ends.clone();
        ends.extend(limits);
        if ends == assignment.committed {
            return Ok(());
        }

        let mut offsets = TopicPartitionList::new();
        for (partition, end) in &ends {
            let mut entry = offsets.add_partition(&self.route.topic, *partition);
            entry.set_offset(Offset::Offset(*end))?;
            entry.set_metadata(assignment.filter.format_stamp(topic_id, *partition, *end));
        }

        consumer.commit(&offsets, CommitMode::Sync)?;
        assignment.committed = ends;
        Ok(())
    }

    fn pause(&self, time: Duration) {
        Handle::current().block_on(self.shutdown.run_until_cancelled(tokio::time::sleep(time)));
    }
}
