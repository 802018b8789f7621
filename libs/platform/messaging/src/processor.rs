//! Runs the handler for each delivery and decides between acknowledging, postponing and giving up. Shared by all buses.

mod outage;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::error::Error;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use back_off::Backoff;
use futures::FutureExt;
use jiff::Timestamp;
use tokio::sync::{RwLock, RwLockWriteGuard};
use tokio::time::Instant;
use tracing::Instrument;

pub(crate) use self::outage::Outage;
use crate::topology::{
    Delay, HANDLE_TIMEOUT, MAX_CRASHES, MAX_PANICS, MIN_SUSPECT_REDELIVERIES, QueueSet,
};
use crate::{DeadLetter, Delivery, DeliveryGuard, Handler, HandlerError, Message};

/// Attempts before a message is postponed. Most short failures of a store pass within a second.
const IMMEDIATE_ATTEMPTS: u32 = 4;

/// Counters that a message keeps between deliveries. The embedded bus stores them in its tables. On RabbitMQ they are
/// in Marea's own headers, because a broker's count is lost in a delay queue, and RabbitMQ 4 ignores a client's
/// `x-death`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct DeliveryCounters {
    /// Number of postponements after temporary failures, without those after panics and crashes. Stored names and logs
    /// call them `retries`.
    pub(crate) postponements: u32,
    pub(crate) panics: u32,
    /// Deliveries that ended because the consumer or its connection was lost.
    pub(crate) redeliveries: u32,
    /// Crashes of the process while it handled this message alone.
    pub(crate) crashes: u32,
}

impl DeliveryCounters {
    /// Returns true if the message may crash its consumer and must be handled alone.
    pub(crate) fn is_suspect(self) -> bool {
        self.redeliveries >= MIN_SUSPECT_REDELIVERIES || self.crashes > 0
    }
}

/// Permission to handle a suspect. No other message is handled until the permission is dropped.
pub(crate) type ExclusiveTurn<'a> = RwLockWriteGuard<'a, ()>;

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum DeliveryVerdict {
    Acknowledge,
    Postpone(Delay, DeliveryCounters),
    /// Give up, for this reason.
    GiveUp(String),
}

pub(crate) struct DeliveryProcessor {
    queue: &'static QueueSet,
    handler: Arc<dyn Handler>,
    /// Regular deliveries lock for reading, suspects for writing. The lock is fair, so neither starves the other.
    handler_lock: RwLock<()>,
    pub(crate) outage: Outage,
}

enum HandlerFailure {
    Retry(Box<dyn Error + Send + Sync>),
    /// Concerns only this message, so it is no sign of an outage.
    Postpone(Box<dyn Error + Send + Sync>),
    Fail(Box<dyn Error + Send + Sync>),
    Panic(String),
}

impl DeliveryProcessor {
    pub(crate) fn new(queue: &'static QueueSet, handler: Arc<dyn Handler>) -> Self {
        // Without a first value of 0, Prometheus would not see the first event as an increase.
        for outcome in ["handled", "retried", "dead"] {
            metrics::counter!("messaging_deliveries_total", "queue" => queue.name, "outcome" => outcome).increment(0);
        }
        Self {
            queue,
            handler,
            handler_lock: RwLock::default(),
            outage: Outage::default(),
        }
    }

    /// Runs the handler concurrently with others, but not while a suspect is handled. Takes at most [`HANDLE_TIMEOUT`]
    /// and never panics.
    pub(crate) async fn process(
        &self,
        message: Message,
        counters: DeliveryCounters,
    ) -> DeliveryVerdict {
        self.process_and_record(message, counters, None).await
    }

    pub(crate) fn announce_delivery(&self, message: &Message) -> Option<Box<dyn DeliveryGuard>> {
        self.handler.on_delivery(message)
    }

    /// Waits until no other message is being handled.
    pub(crate) async fn take_exclusive_turn(&self) -> ExclusiveTurn<'_> {
        self.handler_lock.write().await
    }

    /// Like [`Self::process`], for a suspect.
    pub(crate) async fn process_alone(
        &self,
        turn: &ExclusiveTurn<'_>,
        message: Message,
        counters: DeliveryCounters,
    ) -> DeliveryVerdict {
        self.process_and_record(message, counters, Some(turn)).await
    }

    async fn process_and_record(
        &self,
        message: Message,
        counters: DeliveryCounters,
        alone: Option<&ExclusiveTurn<'_>>,
    ) -> DeliveryVerdict {
        if self.handler.is_signal(&message) {
            return DeliveryVerdict::Acknowledge;
        }

        let span =
            tracing::info_span!("deliver", queue = self.queue.name, message.id, message.kind);
        let id = message.id.clone();
        record_message_age(self.queue, &message);

        let began = Instant::now();
        let verdict = self
            .run_handler(message, counters, alone.is_some())
            .instrument(span)
            .await;
        self.record_verdict(&id, &verdict, began.elapsed());
        verdict
    }

    async fn run_handler(
        &self,
        message: Message,
        counters: DeliveryCounters,
        alone: bool,
    ) -> DeliveryVerdict {
        if counters.crashes >= MAX_CRASHES {
            let times = counters.crashes;
            return DeliveryVerdict::GiveUp(format!(
                "its consumer crashed {times} times while it handled only this message"
            ));
        }

        let DeliveryCounters {
            postponements,
            panics,
            redeliveries,
            crashes,
        } = counters;
        let maybe_repeated = postponements > 0 || panics > 0 || redeliveries > 0 || crashes > 0;
        let delivery = Delivery {
            message,
            redeliveries,
            maybe_repeated,
        };

        let handled =
            tokio::time::timeout(HANDLE_TIMEOUT, self.handle_with_retries(delivery, alone));
        let failure = match handled.await {
            Ok(Ok(())) => return DeliveryVerdict::Acknowledge,
            Ok(Err(failure)) => failure,
            Err(_elapsed) => {
                HandlerFailure::Retry(format!("not handled within {HANDLE_TIMEOUT:?}").into())
            }
        };

        // The message did not crash the process when handled alone, so other messages caused its redeliveries.
        let redeliveries = if alone { 0 } else { counters.redeliveries };
        choose_verdict(
            self.queue,
            failure,
            DeliveryCounters {
                redeliveries,
                ..counters
            },
        )
    }

    async fn handle_with_retries(
        &self,
        mut delivery: Delivery,
        alone: bool,
    ) -> Result<(), HandlerFailure> {
        let _regular_turn = if alone {
            None
        } else {
            Some(self.handler_lock.read().await)
        };

        let mut backoff =
            Backoff::new(Duration::from_millis(100), Duration::from_secs(1)).with_full_jitter();
        for _ in 1..IMMEDIATE_ATTEMPTS {
            match self.call_handler(delivery.clone()).await {
                Err(HandlerFailure::Retry(_)) if !self.outage.is_ongoing() => {
                    tokio::time::sleep(backoff.next_pause()).await
                }
                result => return result,
            }
            delivery.maybe_repeated = true;
        }
        self.call_handler(delivery).await
    }

    async fn call_handler(&self, delivery: Delivery) -> Result<(), HandlerFailure> {
        let handled = AssertUnwindSafe(self.handler.handle(delivery))
            .catch_unwind()
            .await;
        match handled {
            Ok(Ok(())) => {
                self.outage.end();
                Ok(())
            }
            Ok(Err(HandlerError::Retry(error))) => {
                self.outage.record_failure();
                Err(HandlerFailure::Retry(error))
            }
            Ok(Err(HandlerError::Postpone(error))) => Err(HandlerFailure::Postpone(error)),
            Ok(Err(HandlerError::Fail(error))) => Err(HandlerFailure::Fail(error)),
            Err(panic) => Err(HandlerFailure::Panic(panic_message(panic.as_ref()))),
        }
    }

    /// Waits until the handler's dependencies are available, with backoff.
    pub(crate) async fn wait_for_recovery(&self) {
        let mut backoff =
            Backoff::new(Duration::from_millis(250), Duration::from_secs(5)).with_full_jitter();
        while !self.is_handler_healthy().await {
            tokio::time::sleep(backoff.next_pause()).await;
        }
        self.outage.end();
    }

    async fn is_handler_healthy(&self) -> bool {
        let probe = AssertUnwindSafe(self.handler.is_healthy()).catch_unwind();
        matches!(
            tokio::time::timeout(Duration::from_secs(5), probe).await,
            Ok(Ok(true))
        )
    }

    fn record_verdict(&self, id: &str, verdict: &DeliveryVerdict, took: Duration) {
        let queue = self.queue.name;
        let outcome = match verdict {
            DeliveryVerdict::Acknowledge => "handled",
            DeliveryVerdict::Postpone(..) => "retried",
            DeliveryVerdict::GiveUp(reason) => {
                let reason = redact_reason(self.queue, reason);
                tracing::error!(queue, message.id = id, reason = %reason, "gave up a message; moved to the dead letters");
                "dead"
            }
        };
        metrics::counter!("messaging_deliveries_total", "queue" => queue, "outcome" => outcome)
            .increment(1);
        metrics::histogram!("messaging_handle_seconds", "queue" => queue).record(took);
    }
}

/// Returns the reason as far as it may be logged. A reason about ballots may quote votes, and appears only in the dead
/// letter.
fn redact_reason<'a>(queue: &QueueSet, reason: &'a str) -> Cow<'a, str> {
    if queue.is_group {
        Cow::Borrowed("in the dead letter")
    } else {
        DeadLetter::shorten_reason(reason)
    }
}

fn choose_verdict(
    queue: &QueueSet,
    failure: HandlerFailure,
    counters: DeliveryCounters,
) -> DeliveryVerdict {
    match failure {
        HandlerFailure::Fail(error) => DeliveryVerdict::GiveUp(join_causes(error.as_ref())),
        HandlerFailure::Retry(error) => {
            let delay = match counters.postponements {
                0 => Delay::S1,
                1 => Delay::S5,
                _ => Delay::S15,
            };
            postpone(delay, error.as_ref(), counters)
        }
        HandlerFailure::Postpone(error) => postpone(Delay::S15, error.as_ref(), counters),
        HandlerFailure::Panic(message) if counters.panics + 1 >= MAX_PANICS => {
            let cause = "because of a bug in Marea";
            DeliveryVerdict::GiveUp(format!(
                "handling the message failed {MAX_PANICS} times {cause}: {message}"
            ))
        }
        HandlerFailure::Panic(message) => {
            tracing::error!(queue = queue.name, panic = %redact_reason(queue, &message), "a handler panicked");
            DeliveryVerdict::Postpone(
                Delay::S1,
                DeliveryCounters {
                    panics: counters.panics + 1,
                    ..counters
                },
            )
        }
    }
}

fn postpone(
    delay: Delay,
    error: &(dyn Error + 'static),
    counters: DeliveryCounters,
) -> DeliveryVerdict {
    tracing::warn!(
        error = join_causes(error),
        retries = counters.postponements,
        "message failed; trying again later"
    );
    DeliveryVerdict::Postpone(
        delay,
        DeliveryCounters {
            postponements: counters.postponements + 1,
            ..counters
        },
    )
}

/// Joins an error and its causes in a line.
fn join_causes(error: &(dyn Error + 'static)) -> String {
    let causes = std::iter::successors(Some(error), |&e| e.source()).map(ToString::to_string);
    causes
        .reduce(|all, cause| {
            if all.contains(&cause) {
                all
            } else {
                format!("{all}: {cause}")
            }
        })
        .unwrap_or_default()
}

fn panic_message(panic: &(dyn std::any::Any + Send)) -> String {
    if let Some(message) = panic.downcast_ref::<&str>() {
        return (*message).to_owned();
    }
    panic
        .downcast_ref::<String>()
        .cloned()
        .unwrap_or_else(|| "without a message".to_owned())
}

fn record_message_age(queue: &QueueSet, message: &Message) {
    let Some(time) = message.time() else { return };
    let age = Timestamp::now().duration_since(time).as_secs_f64().max(0.0);
    metrics::histogram!("messaging_event_age_seconds", "queue" => queue.name).record(age);
}

pub(crate) fn record_publish(began: Instant, result: &Result<(), crate::PublishError>) {
    let outcome = match result {
        Ok(()) => "confirmed",
        Err(crate::PublishError::Unknown) => "unknown",
        Err(crate::PublishError::Refused(_)) => "refused",
        Err(crate::PublishError::Unreachable(_)) => "unreachable",
    };
    metrics::histogram!("messaging_publish_confirm_seconds", "outcome" => outcome)
        .record(began.elapsed());
}
