//! Dead letters on the broker.
//!
//! AMQP reads a queue only from its head, and counts a returned message as delivered once more, and a policy may limit
//! the deliveries. So a scan does not hand letters back, unless it fails. For each letter that stays, a
//! [`DeadLetterScan`] publishes a copy at the end of the queue, and acknowledges the original once the copy is
//! confirmed. An interrupted scan leaves at most one duplicate per letter, which the next scan removes.

mod scan;

use std::time::Duration;

use jiff::Timestamp;
use lapin::message::Delivery;
use lapin::options::{QueueDeclareOptions, QueueDeleteOptions};
use lapin::protocol::{AMQPErrorKind, AMQPSoftError};
use lapin::{Channel, Connection, ErrorKind};
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};

use self::scan::{DeadLetterScan, OldestLetters};
use super::channel::open_channel;
use super::{ANSWER_TIMEOUT, RabbitMqBus, await_answer, declare, properties};
use crate::topology::DEAD_LETTER_QUEUE;
use crate::{BrokerError, DeadLetter, DeadLetterError};

/// Longest wait for a scan by another process.
const LOCK_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause between attempts to start. The broker logs each that fails.
const LOCK_RETRY_PAUSE: Duration = Duration::from_millis(500);

#[derive(Default)]
pub(super) struct DeadLetterScans {
    /// Letters that the next scan should find.
    wanted: Mutex<Vec<LetterRequest>>,
    scanning: tokio::sync::Mutex<()>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LetterAction {
    /// Moves the letter back to its queue, as if delivered for the first time.
    Requeue,
    Delete,
}

/// A request for a letter, by message id.
struct LetterRequest {
    id: String,
    action: LetterAction,
    /// Receives whether the letter was found.
    caller: oneshot::Sender<Result<bool, DeadLetterError>>,
}

impl LetterRequest {
    fn answer(self, answer: Result<bool, DeadLetterError>) {
        // The caller may have stopped waiting.
        let _gone = self.caller.send(answer);
    }
}

/// Returns up to `limit` letters, oldest first.
pub(super) async fn list_letters(
    bus: &RabbitMqBus,
    limit: usize,
) -> Result<Vec<DeadLetter>, BrokerError> {
    let bus = bus.clone();
    run_detached(async move {
        let _scan = bus.dead_letters.scanning.lock().await;
        let mut oldest = OldestLetters::new(limit);
        run_scan(&bus, Some(&mut oldest), Vec::new()).await?;
        Ok(oldest.into_letters())
    })
    .await
}

/// Requeues or deletes a letter. Returns `false` if no letter has this id. Concurrent callers share a scan.
pub(super) async fn requeue_or_delete(
    bus: &RabbitMqBus,
    id: &str,
    action: LetterAction,
) -> Result<bool, DeadLetterError> {
    let (caller, answer) = oneshot::channel();
    bus.dead_letters.wanted.lock().push(LetterRequest {
        id: id.to_owned(),
        action,
        caller,
    });

    let bus = bus.clone();
    run_detached(async move {
        let _scan = bus.dead_letters.scanning.lock().await;
        let wanted = std::mem::take(&mut *bus.dead_letters.wanted.lock());
        if !wanted.is_empty() {
            run_scan(&bus, None, wanted).await?;
        }
        answer.await.map_err(|_| {
            BrokerError("the search for this dead letter failed; try again".to_owned())
        })
    })
    .await?
}

/// Runs in a separate Tokio task, so that letters are not left half moved if the caller stops waiting.
async fn run_detached<T: Send + 'static>(
    work: impl Future<Output = Result<T, BrokerError>> + Send + 'static,
) -> Result<T, BrokerError> {
    tokio::spawn(work)
        .await
        .unwrap_or_else(|e| Err(BrokerError(format!("reading the dead letters failed: {e}"))))
}

/// Scans once. Concurrent scans would hide letters from each other, so only one scan runs per broker.
async fn run_scan(
    bus: &RabbitMqBus,
    oldest: Option<&mut OldestLetters>,
    wanted: Vec<LetterRequest>,
) -> Result<(), BrokerError> {
    // Letters must not be read while publishing is impossible.
    bus.publisher.check_ready().map_err(BrokerError)?;
    let connection = bus.admin_connection().await?;
    let lock = bus
        .broker
        .names
        .add_prefix(&format!("{DEAD_LETTER_QUEUE}.reader"));
    let channel = lock_scans(&connection, &lock).await?;

    let scanned = DeadLetterScan::new(bus, &channel, oldest, wanted)
        .run()
        .await;

    // Returns the unacknowledged letters of a failed scan to the queue. Awaited, so that the next scan sees them.
    let closed = await_answer(ANSWER_TIMEOUT, channel.close(200, "looked".into())).await;
    let unlocked = unlock_scans(&connection, &lock).await;
    scanned.and(closed).and(unlocked)
}

/// Declares an exclusive queue as a lock: only one connection per broker can have the queue, and the lock ends with the
/// connection.
async fn lock_scans(connection: &Connection, lock: &str) -> Result<Channel, BrokerError> {
    let until = Instant::now() + LOCK_TIMEOUT;
    loop {
        let channel = await_answer(ANSWER_TIMEOUT, open_channel(connection)).await?;
        let options = QueueDeclareOptions {
            exclusive: true,
            ..QueueDeclareOptions::default()
        };
        let declared =
            channel.queue_declare(lock.into(), options, declare::classic_queue_arguments());

        match tokio::time::timeout(ANSWER_TIMEOUT, declared).await {
            Ok(Ok(_)) => return Ok(channel),
            Ok(Err(error)) if is_locked(&error) && Instant::now() < until => {
                sleep(LOCK_RETRY_PAUSE).await
            }
            Ok(Err(error)) if is_locked(&error) => {
                return Err(BrokerError(
                    "another process is reading the dead letters; try again".to_owned(),
                ));
            }
            Ok(Err(error)) => return Err(BrokerError(error.to_string())),
            Err(_elapsed) => {
                return Err(BrokerError(format!("no answer within {ANSWER_TIMEOUT:?}")));
            }
        }
    }
}

async fn unlock_scans(connection: &Connection, lock: &str) -> Result<(), BrokerError> {
    let channel = await_answer(ANSWER_TIMEOUT, open_channel(connection)).await?;
    await_answer(
        ANSWER_TIMEOUT,
        channel.queue_delete(lock.into(), QueueDeleteOptions::default()),
    )
    .await?;
    await_answer(ANSWER_TIMEOUT, channel.close(200, "looked".into())).await
}

fn is_locked(error: &lapin::Error) -> bool {
    let locked = AMQPErrorKind::Soft(AMQPSoftError::RESOURCELOCKED);
    matches!(error.kind(), ErrorKind::ProtocolError(protocol) if *protocol.kind() == locked)
}

fn read_letter(delivery: &Delivery) -> DeadLetter {
    let message = properties::read_message(&delivery.properties, delivery.data.clone()).message;
    let note = |name: &str| message.headers.get(name).cloned().unwrap_or_default();
    DeadLetter {
        queue: note(properties::QUEUE_HEADER),
        reason: note(properties::REASON_HEADER),
        time: note(properties::TIME_HEADER)
            .parse()
            .unwrap_or(Timestamp::UNIX_EPOCH),
        body: DeadLetter::body_as_text(&message),
        id: message.id,
        kind: message.kind,
    }
}
