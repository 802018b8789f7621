use std::sync::atomic::{AtomicUsize, Ordering};

use async_trait::async_trait;
use bytes::Bytes;

use super::*;
use crate::topology::{OUTAGE_DURATION, YAML_MANAGER};

type Answer = Box<dyn Fn(usize) -> Result<(), HandlerError> + Send + Sync>;

/// Answers according to the number of earlier calls.
struct ScriptedHandler {
    calls: AtomicUsize,
    answer: Answer,
}

#[async_trait]
impl Handler for ScriptedHandler {
    async fn handle(&self, _delivery: Delivery) -> Result<(), HandlerError> {
        (self.answer)(self.calls.fetch_add(1, Ordering::SeqCst))
    }
}

fn processor(
    answer: impl Fn(usize) -> Result<(), HandlerError> + Send + Sync + 'static,
) -> DeliveryProcessor {
    DeliveryProcessor::new(
        &YAML_MANAGER,
        Arc::new(ScriptedHandler {
            calls: AtomicUsize::new(0),
            answer: Box::new(answer),
        }),
    )
}

fn message() -> Message {
    Message {
        id: "1".to_owned(),
        kind: "test".to_owned(),
        body: Bytes::new(),
        headers: Default::default(),
    }
}

fn counters(postponements: u32, panics: u32, redeliveries: u32) -> DeliveryCounters {
    DeliveryCounters {
        postponements,
        panics,
        redeliveries,
        crashes: 0,
    }
}

#[tokio::test(start_paused = true)]
async fn a_short_failure_is_retried_in_place() {
    let processor = processor(|call| {
        if call < 2 {
            Err(HandlerError::retry("out"))
        } else {
            Ok(())
        }
    });
    assert_eq!(
        processor
            .process(message(), DeliveryCounters::default())
            .await,
        DeliveryVerdict::Acknowledge
    );
    assert!(!processor.outage.is_ongoing());
}

#[tokio::test(start_paused = true)]
async fn a_persistent_failure_is_postponed_longer_each_time() {
    let processor = processor(|_| Err(HandlerError::retry("out")));
    for (postponements, delay) in [
        (0, Delay::S1),
        (1, Delay::S5),
        (2, Delay::S15),
        (90, Delay::S15),
    ] {
        let verdict = processor
            .process(message(), counters(postponements, 0, 0))
            .await;
        assert_eq!(
            verdict,
            DeliveryVerdict::Postpone(delay, counters(postponements + 1, 0, 0))
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_lasting_failure_of_one_message_is_postponed_at_once_and_is_no_outage() {
    let processor = processor(|call| {
        if call == 0 {
            Err(HandlerError::postpone("newer"))
        } else {
            Ok(())
        }
    });
    let verdict = processor.process(message(), counters(0, 0, 0)).await;
    assert_eq!(
        verdict,
        DeliveryVerdict::Postpone(Delay::S15, counters(1, 0, 0))
    );
    assert!(!processor.outage.is_ongoing());
}

#[tokio::test(start_paused = true)]
async fn failures_without_a_success_become_an_outage_and_a_success_ends_it() {
    let processor = processor(|_| Err(HandlerError::retry("out")));
    let began = Instant::now();
    while !processor.outage.is_ongoing() {
        processor
            .process(message(), DeliveryCounters::default())
            .await;
    }
    assert!(began.elapsed() >= OUTAGE_DURATION);
    processor.wait_for_recovery().await;
    assert!(!processor.outage.is_ongoing());
}

#[tokio::test(start_paused = true)]
async fn a_permanent_failure_makes_a_dead_letter() {
    let processor = processor(|_| Err(HandlerError::fail("no such task")));
    assert_eq!(
        processor
            .process(message(), DeliveryCounters::default())
            .await,
        DeliveryVerdict::GiveUp("no such task".to_owned())
    );
}

#[tokio::test(start_paused = true)]
async fn a_panic_is_retried_twice() {
    let processor = processor(|_| panic!("on purpose"));
    let first = processor
        .process(message(), DeliveryCounters::default())
        .await;
    assert_eq!(
        first,
        DeliveryVerdict::Postpone(Delay::S1, counters(0, 1, 0))
    );
    let third = processor.process(message(), counters(0, 2, 0)).await;
    let reason = "handling the message failed 3 times because of a bug in Marea: on purpose";
    assert_eq!(third, DeliveryVerdict::GiveUp(reason.to_owned()));
}

#[tokio::test(start_paused = true)]
async fn only_crashes_while_handled_alone_make_a_dead_letter() {
    let processor = processor(|_| Ok(()));
    let turn = processor.take_exclusive_turn().await;
    let died = |crashes| DeliveryCounters {
        crashes,
        redeliveries: 1_000,
        ..DeliveryCounters::default()
    };
    assert!(matches!(
        processor
            .process_alone(&turn, message(), died(MAX_CRASHES))
            .await,
        DeliveryVerdict::GiveUp(_)
    ));
    assert_eq!(
        processor
            .process_alone(&turn, message(), died(MAX_CRASHES - 1))
            .await,
        DeliveryVerdict::Acknowledge
    );
}

#[tokio::test(start_paused = true)]
async fn a_suspect_that_does_not_crash_its_consumer_is_cleared() {
    let processor = processor(|_| Err(HandlerError::retry("out")));
    let turn = processor.take_exclusive_turn().await;
    let verdict = processor
        .process_alone(&turn, message(), counters(0, 0, MIN_SUSPECT_REDELIVERIES))
        .await;
    assert_eq!(
        verdict,
        DeliveryVerdict::Postpone(Delay::S1, counters(1, 0, 0))
    );
}

struct HangingHandler;

#[async_trait]
impl Handler for HangingHandler {
    async fn handle(&self, _delivery: Delivery) -> Result<(), HandlerError> {
        std::future::pending().await
    }
}

#[tokio::test(start_paused = true)]
async fn a_handler_that_hangs_is_dropped_and_its_message_delivered_again() {
    let processor = DeliveryProcessor::new(&YAML_MANAGER, Arc::new(HangingHandler));
    let verdict = processor
        .process(message(), DeliveryCounters::default())
        .await;
    assert_eq!(
        verdict,
        DeliveryVerdict::Postpone(Delay::S1, counters(1, 0, 0))
    );
}

/// Counts messages that are handled concurrently.
#[derive(Default)]
struct ConcurrencyCounter {
    now: AtomicUsize,
    with_suspect: AtomicUsize,
}

#[async_trait]
impl Handler for ConcurrencyCounter {
    async fn handle(&self, delivery: Delivery) -> Result<(), HandlerError> {
        let others = self.now.fetch_add(1, Ordering::SeqCst);
        tokio::time::sleep(Duration::from_millis(400)).await;
        let others = others.max(self.now.fetch_sub(1, Ordering::SeqCst) - 1);
        if delivery.redeliveries >= MIN_SUSPECT_REDELIVERIES {
            self.with_suspect.fetch_max(others, Ordering::SeqCst);
        }
        Ok(())
    }
}

#[tokio::test(start_paused = true)]
async fn suspects_are_handled_alone_and_without_long_waits() {
    let handler = Arc::new(ConcurrencyCounter::default());
    let processor = DeliveryProcessor::new(&YAML_MANAGER, handler.clone());
    let suspect = async || {
        let turn = processor.take_exclusive_turn().await;
        processor
            .process_alone(&turn, message(), counters(0, 0, MIN_SUSPECT_REDELIVERIES))
            .await
    };
    let began = Instant::now();
    let (first, second, regular, other) = tokio::join!(
        suspect(),
        suspect(),
        processor.process(message(), DeliveryCounters::default()),
        processor.process(message(), DeliveryCounters::default()),
    );
    assert_eq!(
        [first, second, regular, other],
        [const { DeliveryVerdict::Acknowledge }; 4]
    );
    assert_eq!(handler.with_suspect.load(Ordering::SeqCst), 0);
    assert!(
        began.elapsed() < Duration::from_millis(1_300),
        "{:?}",
        began.elapsed()
    );
}
