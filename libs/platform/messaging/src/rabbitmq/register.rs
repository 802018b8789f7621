//! Register of the queues of each group.
//!
//! Asking AMQP for a missing queue closes the channel and fills the broker's log with errors. So each queue of a group
//! is registered by a binding between two exchanges. A process asks for a queue by publishing its key to the first
//! exchange. If the queue is registered, the second exchange returns the message, to every process that reads.
//!
//! So a process remembers the queues that it has found, and asks only for the next one of each group, in one message.
//! As long as no queue is added, nobody receives it.

mod reader;

use std::ops::Range;
use std::sync::OnceLock;
use std::time::Duration;

use lapin::options::{ExchangeBindOptions, ExchangeUnbindOptions};
use lapin::types::FieldTable;
use lapin::{Channel, Connection};
use tokio::time::Instant;

use self::reader::RegisterReader;
use super::channel::open_channel;
use super::connection::SupervisedConnection;
use super::publisher::BLOCKED_REASON;
use super::{ANSWER_TIMEOUT, RabbitMqBus, await_answer};
use crate::BrokerError;
use crate::topology::{
    BrokerNames, DISCOVERY_PAUSE, QueueSet, REGISTER_EXCHANGE, REGISTERED_EXCHANGE,
};

/// Time after which consumers verify again that answers reach them.
const VERIFICATION_PAUSE: Duration = Duration::from_secs(60);
/// Time after which an unused reader is closed, because the answers for other processes would pile up in it.
const MAX_UNUSED_TIME: Duration = Duration::from_secs(30);

fn register_key(group: &QueueSet, index: usize) -> String {
    format!("{}.{index}", group.short_name())
}

/// Registers a group's queues up to `index`. Queue 0 comes last: if it is registered, all are.
pub(super) async fn register_queues(
    channel: &Channel,
    names: &BrokerNames,
    group: &QueueSet,
    index: usize,
) -> lapin::Result<()> {
    for index in (0..=index).rev() {
        let to = names.add_prefix(REGISTERED_EXCHANGE);
        let from = names.add_prefix(REGISTER_EXCHANGE);
        let key = register_key(group, index);
        let options = ExchangeBindOptions::default();
        channel
            .exchange_bind(
                to.into(),
                from.into(),
                key.into(),
                options,
                FieldTable::default(),
            )
            .await?;
    }
    Ok(())
}

/// Unregisters queues that an operator has deleted.
pub(super) async fn unregister_queues(
    connection: &Connection,
    names: &BrokerNames,
    group: &QueueSet,
    removed: Range<usize>,
) -> lapin::Result<()> {
    let channel = open_channel(connection).await?;
    for index in removed {
        let to = names.add_prefix(REGISTERED_EXCHANGE);
        let from = names.add_prefix(REGISTER_EXCHANGE);
        let key = register_key(group, index);
        let options = ExchangeUnbindOptions::default();
        channel
            .exchange_unbind(
                to.into(),
                from.into(),
                key.into(),
                options,
                FieldTable::default(),
            )
            .await?;
    }

    channel.close(200, "removed".into()).await
}

/// The oldest read of the register that a caller accepts.
#[derive(Clone, Copy)]
pub(super) enum Freshness {
    /// A read that begins after the call, and verifies that answers arrive. Audits rely on this.
    Proven,
    /// A read that began at this time or later.
    Since(Instant),
}

/// Reads the register over a separate connection: a broker short of memory or disk space blocks connections that
/// publish, and must not block consumers.
#[derive(Default)]
pub(super) struct QueueRegister {
    supervised: OnceLock<SupervisedConnection>,
    last_read: tokio::sync::Mutex<Option<LastRead>>,
    next_round: parking_lot::Mutex<Option<Instant>>,
}

/// A reader, with the times at which its last read and its last verified read began.
struct LastRead {
    reader: RegisterReader,
    began: Instant,
    verified: Instant,
}

impl QueueRegister {
    /// Returns how many queues of a group are registered without a gap from 0. The number includes queues that were
    /// unregistered since the last [`Self::forget_queues`].
    pub(super) async fn count(
        &self,
        bus: &RabbitMqBus,
        group: &QueueSet,
        freshness: Freshness,
    ) -> Result<usize, BrokerError> {
        let called = Instant::now();
        // An audit asks for all groups at once. This lets the other calls begin, so that they share one read.
        tokio::task::yield_now().await;

        let supervised = self
            .supervised
            .get_or_init(|| SupervisedConnection::start("register", &bus.broker));
        let connection = supervised
            .wait_until_up(ANSWER_TIMEOUT)
            .await
            .map_err(BrokerError)?;
        if connection.status().blocked() {
            return Err(BrokerError(BLOCKED_REASON.to_owned()));
        }

        let mut last_read = self.last_read.lock().await;
        let now = Instant::now();
        // A reader that failed, or whose caller stopped waiting, is not used again.
        let read =
            if let Some(mut read) = last_read.take().filter(|read| read.reader.is_connected()) {
                let (is_outdated, needs_verification) = match freshness {
                    Freshness::Proven => (read.verified <= called, true),
                    Freshness::Since(oldest) => (
                        read.began < oldest,
                        now - read.verified >= VERIFICATION_PAUSE,
                    ),
                };
                if is_outdated {
                    read.reader.find_new_queues(needs_verification).await?;
                    read.began = now;
                    if needs_verification {
                        read.verified = now;
                    }
                }
                read
            } else {
                let mut reader = await_answer(
                    ANSWER_TIMEOUT,
                    RegisterReader::open(&connection, &bus.broker.names),
                )
                .await?;
                reader.find_new_queues(true).await?;
                LastRead {
                    reader,
                    began: now,
                    verified: now,
                }
            };

        Ok(last_read.insert(read).reader.count(group))
    }

    /// Waits at most [`DISCOVERY_PAUSE`]. The consumers of all groups wake up together, so that they share one read.
    pub(super) async fn wait_for_round(&self) -> Freshness {
        let round = {
            let now = Instant::now();
            let mut next_round = self.next_round.lock();
            next_round.take_if(|round| *round <= now);
            *next_round.get_or_insert(now + DISCOVERY_PAUSE)
        };

        tokio::time::sleep_until(round).await;
        Freshness::Since(round)
    }

    /// Makes the next read begin at queue 0.
    pub(super) async fn forget_queues(&self) {
        *self.last_read.lock().await = None;
    }

    /// Closes the reader of a process that no longer reads, such as a publisher that has declared its queues.
    pub(super) fn close_if_unused(&self) {
        if let Ok(mut last_read) = self.last_read.try_lock() {
            last_read.take_if(|read| read.began.elapsed() >= MAX_UNUSED_TIME);
        }
    }
}
