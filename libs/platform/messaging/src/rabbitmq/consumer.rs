//! Subscription to a queue: runs handlers concurrently up to the prefetch, then acknowledges, postpones or gives up
//! each message.

mod group;

use std::iter;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::try_join_all;
use futures::{FutureExt, StreamExt};
use lapin::message::Delivery;
use lapin::options::{BasicAckOptions, BasicCancelOptions, BasicConsumeOptions, BasicQosOptions};
use lapin::types::FieldTable;
use lapin::{Channel, Connection};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::RabbitMqBus;
use super::acks::{Ack, PendingAcks};
use super::channel::open_channel;
use super::connection::SupervisedConnection;
use super::properties::{self, ReceivedMessage};
use super::publisher::Publisher;
use super::suspects::SuspectConsumer;
use super::tenant_shares::TenantShares;
use super::verdict::apply_verdict;
use crate::message::read_tenant;
use crate::processor::{DeliveryCounters, DeliveryProcessor, DeliveryVerdict};
use crate::rabbitmq::connection::RECONNECT_BACKOFF;
use crate::topology::{QueueSet, suspects_queue_name};
use crate::{Handler, Message, PublishError};

/// Longest time that a handled delivery waits for its acknowledgement.
const MAX_ACK_DELAY: Duration = Duration::from_millis(50);
/// Time that handlers get to finish after a lost connection. Then they are cancelled, because the broker delivers their
/// messages again, and no message should be handled twice at the same time.
const FINISH_TIMEOUT: Duration = Duration::from_secs(5);
/// Time limit for subscribing. A quorum queue may be electing its leader.
const SUBSCRIBE_TIMEOUT: Duration = Duration::from_secs(10);
const FRAME_TIMEOUT: Duration = Duration::from_secs(5);

enum SessionEnd {
    Shutdown,
    Outage,
    /// The channel is closed, so the broker takes back its deliveries. If the queue belongs to a group and the
    /// connection still works, only this queue is subscribed to again.
    ChannelClosed(String),
    /// Every error starts as this variant. `close_channel` replaces it by `ChannelClosed` if the channel is closed.
    /// Otherwise, the broker may still deliver, and only closing the connection returns the messages.
    ConnectionUnusable(String),
}

/// Consumes until `shutdown`, then waits for running handlers.
pub(crate) async fn run(
    bus: &RabbitMqBus,
    queue: &'static QueueSet,
    handler: Arc<dyn Handler>,
    shutdown: CancellationToken,
) {
    let supervised = SupervisedConnection::start(queue.name, &bus.broker);
    let processor = Arc::new(DeliveryProcessor::new(queue, handler));
    let suspects = SuspectConsumer::new(bus, queue, &processor);

    let mut backoff = RECONNECT_BACKOFF;
    while let Some(Some(connection)) = shutdown
        .run_until_cancelled(supervised.wait_for_connection())
        .await
    {
        let end_all = CancellationToken::new();
        let session = ConsumerSession {
            bus,
            queue,
            processor: &processor,
            suspects: &suspects,
            shutdown: &shutdown,
            end_all: &end_all,
        };
        match session.run(&connection).await {
            SessionEnd::Shutdown => break,
            SessionEnd::Outage => {
                tracing::warn!(
                    queue = queue.name,
                    "dependency unavailable; consumer paused"
                );
                if shutdown
                    .run_until_cancelled(processor.wait_for_recovery())
                    .await
                    .is_some()
                {
                    tracing::info!(
                        queue = queue.name,
                        "dependency available again; consumer resumed"
                    );
                }
                backoff.reset();
            }
            SessionEnd::ChannelClosed(why) | SessionEnd::ConnectionUnusable(why) => {
                tracing::warn!(
                    queue = queue.name,
                    why,
                    "subscription lost; subscribing again"
                );
                supervised.report_broken(&connection, &why).await;
                let _shutdown = shutdown
                    .run_until_cancelled(tokio::time::sleep(backoff.next_pause()))
                    .await;
            }
        }
    }
}

struct ConsumerSession<'a> {
    bus: &'a RabbitMqBus,
    queue: &'static QueueSet,
    processor: &'a Arc<DeliveryProcessor>,
    suspects: &'a SuspectConsumer<'a>,
    shutdown: &'a CancellationToken,
    /// Ends all subscriptions of this session, for example when their connection is lost.
    end_all: &'a CancellationToken,
}

/// A delivery whose handler has ended.
struct HandledDelivery {
    tag: u64,
    is_suspect: bool,
    /// An error if the message could be neither postponed nor given up.
    result: Result<(), PublishError>,
}

impl ConsumerSession<'_> {
    async fn run(&self, connection: &Connection) -> SessionEnd {
        let stop = CancellationToken::new();
        let subscribed = async {
            let _stop = stop.clone().drop_guard();
            if self.queue.is_group {
                self.consume_group(connection).await
            } else if let Some(overflow) = self.queue.overflow_queue_name() {
                Box::pin(self.consume_with_overflow(connection, &overflow)).await
            } else {
                self.consume_queue(connection, self.queue.name).await
            }
        };
        tokio::join!(
            subscribed,
            self.suspects.run(connection, &stop, self.end_all)
        )
        .0
    }

    /// Consumes a queue and its overflow queue, until one of the two subscriptions ends.
    async fn consume_with_overflow(&self, connection: &Connection, overflow: &str) -> SessionEnd {
        let main = Box::pin(self.consume_queue(connection, self.queue.name));
        let overflow = Box::pin(self.consume_queue(connection, overflow));
        let (first_end, other) = futures::future::select(main, overflow).await.factor_first();

        self.end_all.cancel();
        match other.await {
            unusable @ SessionEnd::ConnectionUnusable(_) => unusable,
            _ => first_end,
        }
    }

    async fn consume_queue(&self, connection: &Connection, name: &str) -> SessionEnd {
        let channel = match super::await_answer(SUBSCRIBE_TIMEOUT, open_channel(connection)).await {
            Ok(channel) => channel,
            Err(error) => return SessionEnd::ConnectionUnusable(error.to_string()),
        };
        let mut jobs = JoinSet::new();
        if self.queue.is_group {
            self.bus.subscriptions.fetch_add(1, Ordering::Relaxed);
        }

        let end = match super::await_answer(SUBSCRIBE_TIMEOUT, self.subscribe(&channel, name)).await
        {
            Ok(mut deliveries) => {
                let has_overflow = name == self.queue.name && self.queue.separates_tenants();
                let shares = has_overflow.then(|| TenantShares::new(self.queue.prefetch));
                let end = self
                    .handle_deliveries(&channel, &mut deliveries, shares, &mut jobs)
                    .await;
                self.report_unstarted(&mut deliveries);
                end
            }
            Err(error) => SessionEnd::ConnectionUnusable(error.to_string()),
        };
        let finish = async { while jobs.join_next().await.is_some() {} };
        let _late = timeout(FINISH_TIMEOUT, finish).await;
        jobs.shutdown().await;
        close_channel(&channel, end).await
    }

    async fn subscribe(&self, channel: &Channel, name: &str) -> lapin::Result<lapin::Consumer> {
        channel
            .basic_qos(self.queue.choose_prefetch(name), BasicQosOptions::default())
            .await?;
        let name = self.bus.broker.names.add_prefix(name);
        let tag = String::new();
        channel
            .basic_consume(
                name.into(),
                tag.into(),
                BasicConsumeOptions::default(),
                FieldTable::default(),
            )
            .await
    }

    async fn handle_deliveries(
        &self,
        channel: &Channel,
        deliveries: &mut lapin::Consumer,
        mut shares: Option<TenantShares>,
        jobs: &mut JoinSet<HandledDelivery>,
    ) -> SessionEnd {
        let mut acks = PendingAcks::default();
        let mut flush = pin!(sleep(MAX_ACK_DELAY));
        loop {
            tokio::select! {
                biased;
                () = self.shutdown.cancelled() => return self.unsubscribe(channel, deliveries, jobs, acks, SessionEnd::Shutdown).await,
                () = self.end_all.cancelled() => {
                    let end = SessionEnd::ConnectionUnusable("the subscription to another queue of the group was lost".to_owned());
                    return self.unsubscribe(channel, deliveries, jobs, acks, end).await;
                }
                () = self.processor.outage.wait_for_start() => return self.unsubscribe(channel, deliveries, jobs, acks, SessionEnd::Outage).await,
                Some(handled) = jobs.join_next() => {
                    if acks.waiting() == 0 {
                        flush.as_mut().reset(Instant::now() + MAX_ACK_DELAY);
                    }
                    let mut all_handled = iter::once(handled).chain(iter::from_fn(|| jobs.try_join_next())).inspect(|handled| {
                        if let (Some(shares), Ok(handled)) = (&mut shares, handled) {
                            shares.release(handled.tag);
                        }
                    });
                    if let Err(why) = all_handled.try_for_each(|handled| record_handled(&mut acks, handled)) {
                        return self.unsubscribe(channel, deliveries, jobs, acks, SessionEnd::ConnectionUnusable(why)).await;
                    }
                }
                () = &mut flush, if acks.waiting() > 0 => if let Err(why) = send_acks(channel, acks.take()).await {
                    return SessionEnd::ConnectionUnusable(why);
                },
                delivery = deliveries.next(), if !shares.as_ref().is_some_and(TenantShares::is_full) => match delivery {
                    Some(Ok(delivery)) => self.start_handler(delivery, shares.as_mut(), jobs),
                    Some(Err(error)) => return SessionEnd::ConnectionUnusable(error.to_string()),
                    None => return SessionEnd::ConnectionUnusable("the broker cancelled the subscription".to_owned()),
                },
            }

            if acks.are_due(self.queue.max_pending_acks())
                && let Err(why) = send_acks(channel, acks.take()).await
            {
                return SessionEnd::ConnectionUnusable(why);
            }
        }
    }

    fn start_handler(
        &self,
        delivery: Delivery,
        shares: Option<&mut TenantShares>,
        jobs: &mut JoinSet<HandledDelivery>,
    ) {
        let publisher = self.bus.publisher.clone();
        let processor = self.processor.clone();
        let suspect_added = self.suspects.added.clone();
        let queue = self.queue;
        let tag = delivery.delivery_tag;
        let ReceivedMessage {
            message,
            mut counters,
            has_id_and_type,
        } = properties::read_message(&delivery.properties, delivery.data);
        let guard = processor.announce_delivery(&message);
        let mut fallback = None;
        if let Some(shares) = shares
            && !shares.admit(tag, read_tenant(&message.body))
        {
            fallback = Some(shares.fallback.clone());
        }

        jobs.spawn(async move {
            let result = if !has_id_and_type {
                let why = "it has no message id or no type, so Marea did not publish it".to_owned();
                apply_verdict(&publisher, queue, &message, DeliveryVerdict::GiveUp(why)).await
            } else if counters.is_suspect() {
                let suspects = suspects_queue_name(queue.name);
                let headers = properties::build_headers(&message, counters);
                let published = publisher
                    .publish_to_queue(&suspects, &message, headers)
                    .await;
                suspect_added.notify_one();
                published
            } else if fallback.is_some()
                && move_to_overflow(&publisher, queue, &message, &mut counters).await
            {
                Ok(())
            } else {
                let _permit = match &fallback {
                    Some(permits) => permits.acquire().await.ok(),
                    None => None,
                };
                let verdict = processor.process(message.clone(), counters).await;
                apply_verdict(&publisher, queue, &message, verdict).await
            };
            if let (Ok(()), Some(guard)) = (&result, guard) {
                guard.complete();
            }
            HandledDelivery {
                tag,
                is_suspect: counters.is_suspect(),
                result,
            }
        });
    }

    /// Reports received but unstarted deliveries to the handler, as lost: the broker delivers these messages again
    /// after the channel is closed.
    fn report_unstarted(&self, deliveries: &mut lapin::Consumer) {
        while let Some(Some(Ok(delivery))) = deliveries.next().now_or_never() {
            let received = properties::read_message(&delivery.properties, delivery.data);
            drop(self.processor.announce_delivery(&received.message));
        }
    }

    /// Cancels the subscription, waits for running handlers and acknowledges their messages. Deliveries that were not
    /// started return to the queue when the channel is closed.
    async fn unsubscribe(
        &self,
        channel: &Channel,
        deliveries: &mut lapin::Consumer,
        jobs: &mut JoinSet<HandledDelivery>,
        mut acks: PendingAcks,
        end: SessionEnd,
    ) -> SessionEnd {
        let cancel = channel.basic_cancel(deliveries.tag(), BasicCancelOptions::default());
        let _lost = timeout(FRAME_TIMEOUT, cancel).await;
        self.report_unstarted(deliveries);

        let mut flush = tokio::time::interval(MAX_ACK_DELAY);
        while !jobs.is_empty() {
            tokio::select! {
                Some(handled) = jobs.join_next() => drop(record_handled(&mut acks, handled)),
                _ = flush.tick(), if acks.waiting() > 0 => drop(send_acks(channel, acks.take()).await),
            }
        }

        let _lost = send_acks(channel, acks.take()).await;
        end
    }
}

/// Returns false if the broker did not confirm the copy, for example because the overflow queue is full. The caller
/// then handles the message itself.
async fn move_to_overflow(
    publisher: &Publisher,
    queue: &QueueSet,
    message: &Message,
    counters: &mut DeliveryCounters,
) -> bool {
    let Some(overflow) = queue.overflow_queue_name() else {
        return false;
    };
    let published = publisher
        .publish_to_queue(
            &overflow,
            message,
            properties::build_headers(message, *counters),
        )
        .await;

    // The copy may exist, so the handler must expect a repetition.
    if matches!(published, Err(PublishError::Unknown)) {
        counters.postponements += 1;
    }
    published.is_ok()
}

/// Closes a subscription's channel. A broker that did not answer a subscribe may carry out the request later and
/// deliver to a subscription without a reader. So if the broker does not answer now, the whole connection must end.
async fn close_channel(channel: &Channel, end: SessionEnd) -> SessionEnd {
    let status = channel.status();
    let is_closed = !status.connected()
        || matches!(
            timeout(FRAME_TIMEOUT, channel.close(200, "unsubscribed".into())).await,
            Ok(Ok(()))
        )
        || !status.connected();
    match end {
        SessionEnd::ConnectionUnusable(why) if is_closed => SessionEnd::ChannelClosed(why),
        SessionEnd::Outage if !is_closed => {
            SessionEnd::ConnectionUnusable("the broker did not end the subscription".to_owned())
        }
        end => end,
    }
}

fn record_handled(
    acks: &mut PendingAcks,
    handled: Result<HandledDelivery, tokio::task::JoinError>,
) -> Result<(), String> {
    let HandledDelivery {
        tag,
        is_suspect,
        result,
    } = handled.map_err(|e| e.to_string())?;
    result.map_err(|e| {
        format!("a message could be neither postponed nor moved to the dead letters: {e}")
    })?;
    acks.record_handled(tag);
    // A suspect's copy may crash this process at any moment, and an unacknowledged original would return.
    if is_suspect {
        acks.mark_urgent();
    }
    Ok(())
}

/// Sends all at once. Each waits for the connection's thread, and in a busy process, these waits would add up to seconds.
async fn send_acks(channel: &Channel, acks: Vec<Ack>) -> Result<(), String> {
    let send = try_join_all(
        acks.into_iter()
            .map(|Ack { tag, multiple }| channel.basic_ack(tag, BasicAckOptions { multiple })),
    );
    let sent = timeout(FRAME_TIMEOUT, send)
        .await
        .map_err(|_| format!("could not send acknowledgements within {FRAME_TIMEOUT:?}"))?;
    sent.map(drop).map_err(|e| e.to_string())
}
