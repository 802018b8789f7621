//! A scan of the dead letters: reads them from the head of the queue, and moves those that stay to its end.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use jiff::Timestamp;
use lapin::Channel;
use lapin::message::Delivery;
use lapin::options::{
    BasicAckOptions, BasicCancelOptions, BasicConsumeOptions, BasicGetOptions, BasicQosOptions,
};
use lapin::types::FieldTable;
use uuid::Uuid;

use super::{LetterAction, LetterRequest, read_letter};
use crate::processor::DeliveryCounters;
use crate::rabbitmq::acks::{Ack, PendingAcks};
use crate::rabbitmq::{ANSWER_TIMEOUT, RabbitMqBus, await_answer, properties};
use crate::topology::{self, DEAD_LETTER_QUEUE};
use crate::{BrokerError, DeadLetter, DeadLetterError, Message};

/// Limit of letters moved concurrently, 16 MiB in total. Moving letters singly would cost a disk write of the quorum
/// each.
const MAX_MOVING_LETTERS: u16 = 64;
/// Time without a delivery after which the scan checks whether the queue is empty.
const EMPTY_CHECK_DELAY: Duration = Duration::from_millis(250);

/// Identifies a letter and its copies.
#[derive(PartialEq, Eq, Hash)]
struct LetterIdentity {
    id: String,
    queue: String,
    time: String,
}

pub(super) struct DeadLetterScan<'a> {
    bus: &'a RabbitMqBus,
    channel: &'a Channel,
    queue: String,
    /// Header value of the copies that this scan publishes. When the first copy comes back, the scan has seen all
    /// letters.
    name: String,
    oldest: Option<&'a mut OldestLetters>,
    wanted: HashMap<String, Vec<LetterRequest>>,
    moved: HashSet<LetterIdentity>,
    acks: PendingAcks,
    /// Callers whose letter is not acknowledged yet.
    awaiting_ack: Vec<LetterRequest>,
    is_over: bool,
}

enum ScanDecision {
    /// Move to the end of the queue.
    Keep,
    /// Do as the caller requests.
    Serve(LetterRequest),
    /// Delete: an interrupted scan left this duplicate, and the other copy was moved.
    DeleteDuplicate,
}

/// A letter whose delivery can be acknowledged.
struct MovedLetter {
    tag: u64,
    /// The request that waits for the acknowledgement.
    request: Option<LetterRequest>,
}

impl<'a> DeadLetterScan<'a> {
    pub(super) fn new(
        bus: &'a RabbitMqBus,
        channel: &'a Channel,
        oldest: Option<&'a mut OldestLetters>,
        requests: Vec<LetterRequest>,
    ) -> Self {
        let mut wanted = HashMap::<String, Vec<LetterRequest>>::new();
        for request in requests {
            wanted.entry(request.id.clone()).or_default().push(request);
        }

        let queue = bus.broker.names.add_prefix(DEAD_LETTER_QUEUE);
        let name = Uuid::now_v7().to_string();
        let (moved, acks, awaiting_ack) = Default::default();
        Self {
            bus,
            channel,
            queue,
            name,
            oldest,
            wanted,
            moved,
            acks,
            awaiting_ack,
            is_over: false,
        }
    }

    /// Scans until all letters were seen or all requested letters were found, and answers the callers.
    pub(super) async fn run(mut self) -> Result<(), BrokerError> {
        let passed = self.scan().await;
        for wanted in self.wanted.into_values().flatten().chain(self.awaiting_ack) {
            wanted.answer(
                passed
                    .clone()
                    .map(|()| false)
                    .map_err(DeadLetterError::from),
            );
        }
        passed
    }

    async fn scan(&mut self) -> Result<(), BrokerError> {
        // The queue is usually empty.
        let Some(first) = self.get_letter().await? else {
            return Ok(());
        };

        let mut letters = self.subscribe().await?;
        let mut moving = FuturesUnordered::new();
        moving.push(self.start_decision(first));
        while !self.is_over {
            tokio::select! {
                Some(moved) = moving.next() => self.acknowledge_when_idle(moved?, moving.is_empty()).await?,
                delivery = letters.next() => match delivery {
                    Some(Ok(delivery)) => moving.push(self.start_decision(delivery)),
                    Some(Err(error)) => return Err(BrokerError(error.to_string())),
                    None => return Err(BrokerError("the broker cancelled the subscription".to_owned())),
                },
                () = tokio::time::sleep(EMPTY_CHECK_DELAY), if moving.is_empty() => match self.get_letter().await? {
                    Some(delivery) => moving.push(self.start_decision(delivery)),
                    None => self.is_over = true,
                },
            }
        }

        let cancel = self
            .channel
            .basic_cancel(letters.tag(), BasicCancelOptions::default());
        await_answer(ANSWER_TIMEOUT, cancel).await?;
        while let Some(Some(Ok(delivery))) = letters.next().now_or_never() {
            moving.push(self.start_decision(delivery));
        }
        while let Some(moved) = moving.next().await {
            self.acknowledge_when_idle(moved?, moving.is_empty())
                .await?;
        }
        Ok(())
    }

    async fn get_letter(&self) -> Result<Option<Delivery>, BrokerError> {
        let got = self
            .channel
            .basic_get(self.queue.as_str().into(), BasicGetOptions::default());
        Ok(await_answer(ANSWER_TIMEOUT, got)
            .await?
            .map(|got| got.delivery))
    }

    async fn subscribe(&self) -> Result<lapin::Consumer, BrokerError> {
        await_answer(
            ANSWER_TIMEOUT,
            self.channel
                .basic_qos(MAX_MOVING_LETTERS, BasicQosOptions::default()),
        )
        .await?;
        let queue = self.queue.as_str().into();
        let options = BasicConsumeOptions::default();
        await_answer(
            ANSWER_TIMEOUT,
            self.channel
                .basic_consume(queue, "".into(), options, FieldTable::default()),
        )
        .await
    }

    /// Decides about a delivery and starts to carry that out.
    fn start_decision(
        &mut self,
        delivery: Delivery,
    ) -> impl Future<Output = Result<MovedLetter, BrokerError>> + Send + use<> {
        let decision = self.decide(&delivery);
        self.is_over |= self.oldest.is_none() && self.wanted.is_empty();
        apply_decision(self.bus.clone(), self.name.clone(), delivery, decision)
    }

    fn decide(&mut self, delivery: &Delivery) -> ScanDecision {
        let LetterHeaders {
            id,
            queue,
            time,
            scan,
        } = LetterHeaders::of(delivery);
        if scan == self.name {
            self.is_over = true;
            return ScanDecision::Keep;
        }

        if !time.is_empty()
            && !self.moved.insert(LetterIdentity {
                id: id.clone(),
                queue,
                time,
            })
        {
            return ScanDecision::DeleteDuplicate;
        }

        if let Some(mut wanted) = self.wanted.remove(&id) {
            let first = wanted.remove(0);
            if !wanted.is_empty() {
                self.wanted.insert(id, wanted);
            }
            return ScanDecision::Serve(first);
        }

        if let Some(oldest) = &mut self.oldest {
            oldest.add(read_letter(delivery));
        }
        ScanDecision::Keep
    }

    /// Adds a delivery to acknowledge, and acknowledges all added deliveries if no other is in progress.
    ///
    /// Single acknowledgements could be lost: RabbitMQ buffers acknowledgements while more than 32 wait for the quorum,
    /// and forgets the buffer when the channel is closed.
    async fn acknowledge_when_idle(
        &mut self,
        moved: MovedLetter,
        was_last: bool,
    ) -> Result<(), BrokerError> {
        self.acks.record_handled(moved.tag);
        self.awaiting_ack.extend(moved.request);
        if !was_last {
            return Ok(());
        }

        for Ack { tag, multiple } in self.acks.take() {
            await_answer(
                ANSWER_TIMEOUT,
                self.channel.basic_ack(tag, BasicAckOptions { multiple }),
            )
            .await?;
        }

        for request in self.awaiting_ack.drain(..) {
            request.answer(Ok(true));
        }
        Ok(())
    }
}

/// Publishes a letter to its destination. The original can be acknowledged then.
async fn apply_decision(
    bus: RabbitMqBus,
    scan: String,
    delivery: Delivery,
    decision: ScanDecision,
) -> Result<MovedLetter, BrokerError> {
    let tag = delivery.delivery_tag;
    match decision {
        ScanDecision::DeleteDuplicate => return Ok(MovedLetter { tag, request: None }),
        ScanDecision::Serve(request) if request.action == LetterAction::Delete => {
            return Ok(MovedLetter {
                tag,
                request: Some(request),
            });
        }
        ScanDecision::Serve(request) => match requeue(&bus, &delivery).await {
            Ok(()) => {
                return Ok(MovedLetter {
                    tag,
                    request: Some(request),
                });
            }
            Err(error) => request.answer(Err(error)),
        },
        ScanDecision::Keep => {}
    }

    let headers = properties::copy_letter_headers(&delivery.properties, &scan);
    let message = properties::read_message(&delivery.properties, delivery.data).message;
    let published = bus
        .publisher
        .publish_to_queue(DEAD_LETTER_QUEUE, &message, headers)
        .await;
    published.map_err(|e| BrokerError(e.to_string()))?;
    Ok(MovedLetter { tag, request: None })
}

async fn requeue(bus: &RabbitMqBus, delivery: &Delivery) -> Result<(), DeadLetterError> {
    let name = LetterHeaders::of(delivery).queue;
    let Some(queue) = topology::find_queue(&name) else {
        return Err(DeadLetterError::UnknownQueue(name));
    };
    if queue.is_group {
        bus.ballots.declare_up_to(bus, queue, 0).await?;
    }
    let message = original_message(delivery);
    let headers = properties::build_headers(&message, DeliveryCounters::default());
    let published = bus
        .publisher
        .publish_to_queue(&queue.first_queue_name(), &message, headers)
        .await;
    Ok(published.map_err(|e| BrokerError(e.to_string()))?)
}

/// Returns the message without the headers of a dead letter.
fn original_message(delivery: &Delivery) -> Message {
    let mut message = properties::read_message(&delivery.properties, delivery.data.clone()).message;
    for note in [
        properties::REASON_HEADER,
        properties::QUEUE_HEADER,
        properties::TIME_HEADER,
    ] {
        message.headers.remove(note);
    }
    message
}

/// Headers of a dead letter. Missing headers are empty.
struct LetterHeaders {
    id: String,
    queue: String,
    time: String,
    scan: String,
}

impl LetterHeaders {
    fn of(delivery: &Delivery) -> Self {
        let text =
            |name| properties::find_text_header(&delivery.properties, name).unwrap_or_default();
        let id = delivery
            .properties
            .message_id()
            .as_ref()
            .map(ToString::to_string)
            .unwrap_or_default();
        Self {
            id,
            queue: text(properties::QUEUE_HEADER),
            time: text(properties::TIME_HEADER),
            scan: text(properties::SCAN_HEADER),
        }
    }
}

pub(super) struct OldestLetters {
    limit: usize,
    /// By time, then by position in the queue.
    letters: BTreeMap<(Timestamp, usize), DeadLetter>,
    seen: usize,
}

impl OldestLetters {
    pub(super) fn new(limit: usize) -> Self {
        Self {
            limit,
            letters: BTreeMap::new(),
            seen: 0,
        }
    }

    fn add(&mut self, letter: DeadLetter) {
        self.seen += 1;
        self.letters.insert((letter.time, self.seen), letter);
        if self.letters.len() > self.limit {
            self.letters.pop_last();
        }
    }

    pub(super) fn into_letters(self) -> Vec<DeadLetter> {
        self.letters.into_values().collect()
    }
}
