//! Publishes one batch until a queue confirms it.

use std::{sync::Arc, time::Duration};

use back_off::Backoff;
use contests::batch::{self, BatchHeader, SUBJECT_PREFIX};
use futures::{StreamExt, stream::FuturesUnordered};
use jiff::Timestamp;
use messaging::{
    BrokerError, Message, PublishError, Route,
    topology::{self, QueueSet},
};
use tokio::time::timeout;
use uuid::Uuid;

use super::{
    GroupCommit, batch_numbers::HeaderNumbers, circuit_breaker::QueueChoice, signals::create_probe,
};

/// Pauses between attempts after an error.
const RETRY_BACKOFF: Backoff =
    Backoff::new(Duration::from_millis(20), Duration::from_millis(500)).with_jitter();

/// Time without a confirm after which the next queue gets the batch too. Short enough that its confirm can arrive
/// before the batch is overdue.
const NEXT_QUEUE_TIMEOUT: Duration = Duration::from_millis(500);

/// Milliseconds for which the held batches of all replicas share a queue: two rounds of tally. With many
/// replicas, more batches would wait behind the prefetch of that queue.
const SHARED_TURN_MILLIS: i64 = 300;

/// Round-robin position that selects the queue of a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Turn(usize);

impl Turn {
    /// Returns the turn of a lane's batch with this running number.
    pub(super) fn by_number(number: usize) -> Self {
        Self(number)
    }

    /// Returns the turn that all replicas have for a routing key at a time. So the few batches that tally counts
    /// together need one acknowledgement. Clocks that differ only cost more of these.
    pub(super) fn by_time(key: &str, now: Timestamp) -> Self {
        let periods =
            usize::try_from(now.as_millisecond() / SHARED_TURN_MILLIS).unwrap_or_default();
        Self(periods + key.bytes().map(usize::from).sum::<usize>())
    }
}

/// Destination of a lane's batches, and their common header.
pub(super) struct LaneAddress {
    pub(super) key: Arc<str>,
    pub(super) group: &'static QueueSet,
    /// Header fields that all batches of the lane share.
    pub(super) header: BatchHeader,
}

/// A batch that is ready to be published.
pub(super) struct OutgoingBatch {
    pub(super) number: u64,
    key: Arc<str>,
    group: &'static QueueSet,
    message: Message,
}

impl GroupCommit {
    /// Builds a batch from segments.
    pub(super) fn prepare_batch(
        &self,
        address: &LaneAddress,
        numbers: HeaderNumbers,
        ballots: u32,
        segments: &[u8],
        now: Timestamp,
        last: bool,
    ) -> OutgoingBatch {
        let now = Timestamp::from_millisecond(now.as_millisecond()).unwrap_or(now);
        let HeaderNumbers {
            number,
            cumulative,
            confirmed,
        } = numbers;

        let header = BatchHeader {
            batch: Uuid::now_v7(),
            producer: self.producer,
            number,
            ballots,
            cumulative,
            confirmed,
            last,
            time: now,
            ..address.header.clone()
        };

        // `concat` allocates only once, unlike `format!` with a constant at the start.
        let subject = [SUBJECT_PREFIX, &header.contest].concat();
        let body = header.encode(segments);
        let message = Message::binary(
            batch::EVENT_TYPE,
            header.batch.to_string(),
            &subject,
            now,
            body.into(),
        );
        OutgoingBatch {
            number,
            key: address.key.clone(),
            group: address.group,
            message,
        }
    }

    /// Publishes a batch until it is confirmed, first to the queue whose turn it is. If that queue is silent, the next
    /// one gets the batch too, and the first confirm counts. Tally counts a batch once, however often it arrives.
    pub(super) async fn publish_until_confirmed(&self, batch: &OutgoingBatch, turn: Turn) {
        let group = batch.group;
        let queues = self.queue_count(batch.group);
        let mut attempts = FuturesUnordered::new();
        let mut backoff = RETRY_BACKOFF;
        self.meters.messages.increment(1);

        for turn in turn.0.. {
            let QueueChoice {
                index,
                has_alternative,
                probe,
            } = self.circuit_breaker.choose_queue(group.name, queues, turn);
            if let Some(probe) = probe {
                self.probe_queue(batch, probe);
            }

            attempts.push(self.publish_to(batch, index));
            let wait_time = if has_alternative {
                NEXT_QUEUE_TIMEOUT
            } else {
                Duration::MAX
            };
            let failed = match timeout(wait_time, wait_for_first_confirm(&mut attempts)).await {
                Ok(Ok(index)) => return self.circuit_breaker.record_confirm(group.name, index),
                Ok(Err(error)) => Some(error),
                Err(_elapsed) => None,
            };

            self.meters.republished.increment(1);
            let Some(error) = failed else {
                self.circuit_breaker.record_silence(group.name, index);
                self.meters.messages.increment(1);
                continue;
            };

            if backoff.is_at_start() {
                let id = &batch.message.id;
                tracing::warn!(%error, batch.id = id, "batch not confirmed; publishing it again");
            }
            tokio::time::sleep(backoff.next_pause()).await;
        }
    }

    /// Publishes a batch to the queue with this index, and returns the index when the queue has confirmed.
    async fn publish_to(&self, batch: &OutgoingBatch, index: usize) -> Result<usize, PublishError> {
        let published = self
            .bus
            .publish(&batch.route_to(index), batch.message.clone())
            .await;
        if matches!(published, Err(PublishError::Unknown)) {
            self.circuit_breaker.record_silence(batch.group.name, index);
        }
        published.map(|()| index)
    }

    /// Sends a copy to a silent queue to see whether the queue works again. No request waits for the copy's confirm.
    fn probe_queue(&self, batch: &OutgoingBatch, index: usize) {
        let bus = self.bus.clone();
        let circuit_breaker = self.circuit_breaker.clone();
        let group = batch.group;
        let route = batch.route_to(index);
        let message = batch.message.clone();

        self.meters.messages.increment(1);
        self.spawn_tracked(async move {
            match bus.publish(&route, message).await {
                Ok(()) => circuit_breaker.record_confirm(group.name, index),
                Err(error) => tracing::debug!(%error, queue = group.name, index, "queue still does not confirm"),
            }
        });
    }

    /// Creates the queues of all groups, so that no vote has to wait for them, and restores them from then on.
    pub async fn create_queues(&self) -> Result<(), BrokerError> {
        for group in topology::ballot_groups() {
            self.bus
                .declare_queues(group, self.queue_count(group))
                .await?;
            self.bus
                .keep_queues(group, self.queue_count(group), create_probe);
        }
        Ok(())
    }

    pub(super) fn queue_count(&self, group: &QueueSet) -> usize {
        let votes = *group == topology::VOTES;
        let queues = if votes {
            self.settings.votes_queues
        } else {
            self.settings.other_queues
        };
        // Some buses have a single queue per group. There, a copy for the next queue would go to the same one, which
        // would not confirm it any sooner.
        self.bus
            .limit_group_queues(queues.clamp(1, topology::MAX_GROUP_QUEUES))
    }
}

impl OutgoingBatch {
    fn route_to(&self, index: usize) -> Route {
        Route::Ballots {
            key: self.key.clone(),
            group: self.group,
            index,
        }
    }
}

/// Returns the first queue that confirms, or the last error if none does.
async fn wait_for_first_confirm<F>(
    attempts: &mut FuturesUnordered<F>,
) -> Result<usize, PublishError>
where
    F: Future<Output = Result<usize, PublishError>>,
{
    let mut last = PublishError::Unknown;
    while let Some(published) = attempts.next().await {
        match published {
            Ok(index) => return Ok(index),
            Err(error) => last = error,
        }
    }
    Err(last)
}
