//! Handles messages that may crash their consumer: singly, from a separate queue, while no other message is being
//! handled.
//!
//! Each message is fetched only when its turn has come. So the broker's delivery count of this queue counts exactly the
//! deliveries that reached a handler; the count of the regular queue includes prefetched messages.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use back_off::Backoff;
use lapin::message::Delivery;
use lapin::options::{BasicAckOptions, BasicGetOptions};
use lapin::{Channel, Connection};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::channel::open_channel;
use super::properties::{self, ReceivedMessage};
use super::verdict::apply_verdict;
use super::{ANSWER_TIMEOUT, RabbitMqBus, await_answer, declare};
use crate::processor::{DeliveryCounters, DeliveryProcessor, DeliveryVerdict, ExclusiveTurn};
use crate::topology::{CRASH_DELAY, QueueSet, suspects_queue_name};
use crate::{BrokerError, DeliveryGuard, Message, QueueDepth};

/// Pause before each check for suspects. Meanwhile, the original of a new suspect is acknowledged.
const CHECK_PAUSE: Duration = Duration::from_millis(500);
/// Further pauses until this process adds a suspect. Those of other processes wait only if these have ended.
const IDLE_BACKOFF: Backoff =
    Backoff::new(Duration::from_millis(100), Duration::from_millis(4_500));

pub(crate) struct SuspectConsumer<'a> {
    bus: &'a RabbitMqBus,
    queue: &'static QueueSet,
    processor: &'a DeliveryProcessor,
    name: String,
    /// Ids that this process is handling. If the broker delivers such a message again, only the connection was lost.
    handling: Mutex<HashSet<String>>,
    /// Notified when this process has added a suspect.
    pub(super) added: Arc<Notify>,
}

impl<'a> SuspectConsumer<'a> {
    pub(crate) fn new(
        bus: &'a RabbitMqBus,
        queue: &'static QueueSet,
        processor: &'a Arc<DeliveryProcessor>,
    ) -> Self {
        let name = bus
            .broker
            .names
            .add_prefix(&suspects_queue_name(queue.name));
        Self {
            bus,
            queue,
            processor,
            name,
            handling: Mutex::default(),
            added: Arc::default(),
        }
    }

    /// Handles suspects until `stop`, and finishes the last suspect. Cancels `end_all` if a suspect may be stuck on
    /// this connection, because only a new connection gets the message back.
    pub(crate) async fn run(
        &self,
        connection: &Connection,
        stop: &CancellationToken,
        end_all: &CancellationToken,
    ) {
        let mut check_channel = None;
        let mut backoff = IDLE_BACKOFF;
        while stop.run_until_cancelled(sleep(CHECK_PAUSE)).await.is_some() {
            if let Err(error) = self
                .handle_waiting(connection, &mut check_channel, stop, end_all)
                .await
            {
                tracing::warn!(queue = self.name, %error, "could not handle messages that may crash their consumer; trying again");
            }

            if let Some(Ok(())) = stop
                .run_until_cancelled(timeout(backoff.next_pause(), self.added.notified()))
                .await
            {
                backoff.reset();
            }
        }
    }

    async fn handle_waiting(
        &self,
        connection: &Connection,
        check_channel: &mut Option<Channel>,
        stop: &CancellationToken,
        end_all: &CancellationToken,
    ) -> Result<(), BrokerError> {
        if await_answer(ANSWER_TIMEOUT, self.read_depth(connection, check_channel))
            .await?
            .ready
            == 0
        {
            return Ok(());
        }

        let channel = await_answer(ANSWER_TIMEOUT, open_channel(connection)).await?;
        let handled = self.handle_all(&channel, stop).await;
        let closed = await_answer(ANSWER_TIMEOUT, channel.close(200, "no suspects".into())).await;
        if closed.is_err() && connection.status().connected() {
            end_all.cancel();
        }
        handled.and(closed)
    }

    /// Returns the depth of the queue of suspects. Keeps the channel for the next check, unless the request fails or is
    /// cancelled.
    async fn read_depth(
        &self,
        connection: &Connection,
        check_channel: &mut Option<Channel>,
    ) -> lapin::Result<QueueDepth> {
        let channel = match check_channel
            .take()
            .filter(|channel| channel.status().connected())
        {
            Some(open) => open,
            None => open_channel(connection).await?,
        };
        let depth = declare::read_depth_on(&channel, &self.name).await?;
        *check_channel = Some(channel);
        Ok(depth)
    }

    async fn handle_all(
        &self,
        channel: &Channel,
        stop: &CancellationToken,
    ) -> Result<(), BrokerError> {
        while let Some(turn) = stop
            .run_until_cancelled(self.processor.take_exclusive_turn())
            .await
        {
            let get = channel.basic_get(self.name.as_str().into(), BasicGetOptions::default());
            let Some(got) = await_answer(ANSWER_TIMEOUT, get).await? else {
                break;
            };
            self.handle(channel, &turn, got.delivery).await?;
        }
        Ok(())
    }

    async fn handle(
        &self,
        channel: &Channel,
        turn: &ExclusiveTurn<'_>,
        delivery: Delivery,
    ) -> Result<(), BrokerError> {
        let tag = delivery.delivery_tag;
        let again = properties::count_earlier_deliveries(&delivery.properties) > 0;
        let ReceivedMessage {
            message, counters, ..
        } = properties::read_message(&delivery.properties, delivery.data);

        let guard = self.processor.announce_delivery(&message);
        let verdict = if again {
            self.postpone(&message, counters)
        } else {
            self.handling.lock().insert(message.id.clone());
            self.processor
                .process_alone(turn, message.clone(), counters)
                .await
        };

        let carried_out = apply_verdict(&self.bus.publisher, self.queue, &message, verdict).await;
        carried_out.map_err(|e| BrokerError(e.to_string()))?;
        guard.into_iter().for_each(DeliveryGuard::complete);

        await_answer(
            ANSWER_TIMEOUT,
            channel.basic_ack(tag, BasicAckOptions::default()),
        )
        .await?;
        self.handling.lock().remove(&message.id);
        Ok(())
    }

    /// Postpones a message whose previous delivery did not end.
    fn postpone(&self, message: &Message, counters: DeliveryCounters) -> DeliveryVerdict {
        let died = !self.handling.lock().contains(&message.id);
        let crashes = counters.crashes + u32::from(died);
        tracing::warn!(
            queue = self.name,
            message.id,
            deaths = crashes,
            "message delivered again after it was handled alone; postponed"
        );
        DeliveryVerdict::Postpone(
            CRASH_DELAY,
            DeliveryCounters {
                crashes,
                ..counters
            },
        )
    }
}
