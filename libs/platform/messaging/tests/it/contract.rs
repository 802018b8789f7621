//! Behaviour that all buses share.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use futures::future::join_all;
use messaging::topology::{CLUSTER_APPLIER, Delay, OUTAGE_DURATION, STATUS_WORKER, YAML_MANAGER};
use messaging::{Bus, Delivery, Handler, HandlerError, PublishError, Route};

use crate::support::{
    Consumer, STEP_TIMEOUT, ScriptedHandler, expect_confirms, expect_ready, message, wait_until,
    wait_until_empty,
};

type SharedBus = Arc<dyn Bus>;

/// Makes a test of each named function of a module, over the bus that `$open` returns. `None` skips the test.
#[macro_export]
macro_rules! contract {
    ($open:path, has_server: $has_server:tt => $($module:ident of $name:ident),+ $(,)?) => {$(
        #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
        #[cfg_attr($has_server, ignore = "servers")]
        async fn $name() {
            let Some((bus, _keep)) = $open(stringify!($name)).await else { return };
            $crate::$module::$name(bus).await;
        }
    )+};
}

/// Makes a test of every case of the contract.
#[macro_export]
macro_rules! whole_contract {
    ($open:path, has_server: $has_server:tt) => {
        $crate::contract! { $open, has_server: $has_server =>
            contract of a_fact_reaches_every_bound_queue_and_no_other,
            contract of a_command_reaches_one_queue_with_body_and_headers,
            contract of a_delayed_message_is_delivered_when_it_is_due,
            contract of a_message_that_fails_temporarily_is_delivered_again,
            contract of a_permanent_failure_makes_a_dead_letter_that_can_be_requeued_or_deleted,
            contract of a_long_reason_is_shortened,
            contract of the_third_panic_makes_a_message_a_dead_letter,
            contract of shutdown_finishes_started_messages_and_leaves_the_rest_queued,
            contract of five_thousand_messages_published_at_once_all_arrive,
            contract of only_facts_without_a_bound_queue_are_refused,
            contract of a_message_that_is_too_large_is_refused,
            contract of an_outage_pauses_the_consumer_until_its_dependency_is_healthy,
            contract of the_depth_of_a_missing_queue_is_an_error,
            bursts of a_burst_counts_as_backlog_and_does_not_hold_up_another_tenant,
            delivery_guard of a_handler_knows_of_a_delivery_until_it_is_handled_or_postponed,
            dead_letters of listing_dead_letters_removes_none_and_shows_each_once,
            dead_letters of every_listing_starts_with_the_oldest_dead_letters,
            dead_letters of a_message_of_a_removed_queue_stays_a_dead_letter,
            ballots of a_batch_reaches_its_group_with_body_and_headers,
            ballots of a_group_is_consumed_including_queues_added_later,
            ballots of a_batch_that_fails_temporarily_is_delivered_again,
            ballots of a_dead_batch_is_shown_in_base64_and_can_be_requeued,
            ballots of a_single_ballot_can_become_a_dead_letter_with_its_reason,
            ballots of tasks_and_ballots_reach_only_their_own_consumers,
        }
    };
}

pub(crate) async fn a_fact_reaches_every_bound_queue_and_no_other(bus: SharedBus) {
    let (yaml, applier, status) = (
        ScriptedHandler::accepting(),
        ScriptedHandler::accepting(),
        ScriptedHandler::accepting(),
    );
    let consumers = [
        Consumer::start(&bus, &YAML_MANAGER, yaml.clone()),
        Consumer::start(&bus, &CLUSTER_APPLIER, applier.clone()),
        Consumer::start(&bus, &STATUS_WORKER, status.clone()),
    ];
    expect_confirms([bus
        .publish(&Route::Fact("task.validated"), message("fact"))
        .await]);
    applier.wait_for_deliveries("fact", 1).await;
    status.wait_for_deliveries("fact", 1).await;
    join_all(consumers.map(Consumer::stop)).await;
    assert_eq!(
        (
            yaml.count_deliveries("fact"),
            applier.count_deliveries("fact"),
            status.count_deliveries("fact")
        ),
        (0, 1, 1)
    );
    wait_until_empty(&bus).await;
}

pub(crate) async fn a_command_reaches_one_queue_with_body_and_headers(bus: SharedBus) {
    let handler = ScriptedHandler::accepting();
    let consumer = Consumer::start(&bus, &CLUSTER_APPLIER, handler.clone());
    expect_confirms([bus
        .publish(&Route::Queue(&CLUSTER_APPLIER), message("command"))
        .await]);
    handler.wait_for_deliveries("command", 1).await;
    consumer.stop().await;
    let delivery = handler.last_delivery().unwrap();
    assert_eq!(
        (delivery.message, delivery.redeliveries),
        (message("command"), 0)
    );
    wait_until_empty(&bus).await;
}

pub(crate) async fn a_delayed_message_is_delivered_when_it_is_due(bus: SharedBus) {
    let handler = ScriptedHandler::accepting();
    let consumer = Consumer::start(&bus, &CLUSTER_APPLIER, handler.clone());
    let began = Instant::now();
    for (id, delay) in [("second", Delay::S1), ("first", Delay::Ms250)] {
        expect_confirms([bus
            .publish(&Route::Delayed(delay, &CLUSTER_APPLIER), message(id))
            .await]);
    }
    handler.wait_for_deliveries("first", 1).await;
    assert!(began.elapsed() >= Duration::from_millis(250));
    let has_second = handler.count_deliveries("second") > 0;
    assert!(
        !has_second || began.elapsed() >= Duration::from_secs(1),
        "the second message came too early"
    );
    assert!(
        !has_second,
        "{}the first message came only when the second was due",
        testkit::TIMED_OUT
    );
    handler.wait_for_deliveries("second", 1).await;
    assert!(began.elapsed() >= Duration::from_secs(1));
    consumer.stop().await;
    wait_until_empty(&bus).await;
}

pub(crate) async fn a_message_that_fails_temporarily_is_delivered_again(bus: SharedBus) {
    // Fails more often than a message is tried before it is postponed.
    let handler = ScriptedHandler::new(|_, times| {
        if times <= 6 {
            Err(HandlerError::retry("out"))
        } else {
            Ok(())
        }
    });
    let consumer = Consumer::start(&bus, &YAML_MANAGER, handler.clone());
    expect_confirms([bus
        .publish(&Route::Queue(&YAML_MANAGER), message("again"))
        .await]);
    handler.wait_for_deliveries("again", 7).await;
    consumer.stop().await;
    wait_until_empty(&bus).await;
}

pub(crate) async fn a_permanent_failure_makes_a_dead_letter_that_can_be_requeued_or_deleted(
    bus: SharedBus,
) {
    let handler = ScriptedHandler::new(|id, times| match (id, times) {
        ("once", 2) => Ok(()),
        _ => Err(HandlerError::fail(format!("{id} is no task"))),
    });
    let consumer = Consumer::start(&bus, &YAML_MANAGER, handler.clone());
    for id in ["once", "always"] {
        expect_confirms([bus.publish(&Route::Queue(&YAML_MANAGER), message(id)).await]);
    }
    // Repeatedly, because listing must neither remove them nor use up their deliveries.
    for _ in 0..12 {
        wait_until("two dead letters", async || {
            bus.list_dead_letters(10).await.unwrap().len() == 2
        })
        .await;
    }
    assert_eq!(bus.list_dead_letters(1).await.unwrap().len(), 1);
    let letters = bus.list_dead_letters(10).await.unwrap();
    let once = letters.iter().find(|letter| letter.id == "once").unwrap();
    assert_eq!(
        (once.reason.as_str(), once.queue.as_str()),
        ("once is no task", YAML_MANAGER.name)
    );
    assert_eq!(
        (once.kind.as_str(), once.body.as_str()),
        ("dev.marea.test.v1", "{\"a\":1}")
    );
    assert!(jiff::Timestamp::now().duration_since(once.time).as_secs() < 60);

    assert!(bus.requeue_dead_letter("once").await.unwrap());
    handler.wait_for_deliveries("once", 2).await;
    assert_eq!(handler.last_delivery().unwrap().message, message("once"));
    assert!(!bus.requeue_dead_letter("once").await.unwrap());
    assert!(!bus.delete_dead_letter("once").await.unwrap());
    assert!(bus.delete_dead_letter("always").await.unwrap());
    consumer.stop().await;
    wait_until_empty(&bus).await;
}

/// Reasons may quote message content of any length, but a dead letter cannot carry that.
pub(crate) async fn a_long_reason_is_shortened(bus: SharedBus) {
    let handler = ScriptedHandler::new(|id, _| match id {
        "bad" => Err(HandlerError::fail(format!(
            "expected a number, not {}",
            "é".repeat(1 << 20)
        ))),
        _ => Ok(()),
    });
    let consumer = Consumer::start(&bus, &YAML_MANAGER, handler.clone());
    for id in ["bad", "good"] {
        expect_confirms([bus.publish(&Route::Queue(&YAML_MANAGER), message(id)).await]);
    }
    handler.wait_for_deliveries("good", 1).await;
    wait_until("a dead letter", async || {
        bus.list_dead_letters(10).await.unwrap().len() == 1
    })
    .await;
    let reason = bus.list_dead_letters(10).await.unwrap().remove(0).reason;
    assert!(
        reason.starts_with("expected a number, not éé") && reason.ends_with('…'),
        "{reason}"
    );
    assert!(reason.len() <= 4 << 10, "{} bytes", reason.len());
    assert!(bus.delete_dead_letter("bad").await.unwrap());
    consumer.stop().await;
    wait_until_empty(&bus).await;
}

pub(crate) async fn the_third_panic_makes_a_message_a_dead_letter(bus: SharedBus) {
    let handler = ScriptedHandler::new(|id, _| {
        assert!(id != "bad", "on purpose");
        Ok(())
    });
    let consumer = Consumer::start(&bus, &YAML_MANAGER, handler.clone());
    for id in ["bad", "good"] {
        expect_confirms([bus.publish(&Route::Queue(&YAML_MANAGER), message(id)).await]);
    }
    handler.wait_for_deliveries("good", 1).await;
    wait_until("a dead letter", async || {
        bus.list_dead_letters(10).await.unwrap().len() == 1
    })
    .await;
    assert_eq!(handler.count_deliveries("bad"), 3);
    assert!(
        bus.list_dead_letters(10).await.unwrap()[0]
            .reason
            .contains("on purpose")
    );
    assert!(bus.delete_dead_letter("bad").await.unwrap());
    consumer.stop().await;
    wait_until_empty(&bus).await;
}

pub(crate) async fn shutdown_finishes_started_messages_and_leaves_the_rest_queued(bus: SharedBus) {
    let count = usize::from(YAML_MANAGER.prefetch) * 2;
    let route = Route::Queue(&YAML_MANAGER);
    let publish = (0..count).map(|n| bus.publish(&route, message(n.to_string())));
    let publish: Vec<_> = publish.collect();
    expect_confirms(join_all(publish).await);
    let (began, handling_time) = (Instant::now(), Duration::from_millis(500));
    let first = ScriptedHandler::slow(handling_time, |_, _| Ok(()));
    let consumer = Consumer::start(&bus, &YAML_MANAGER, first.clone());
    first.wait_for_messages(1).await;
    let stopped_after = began.elapsed();
    consumer.stop().await;
    let handled = first.count_messages();
    if handled == count {
        testkit::assert_in_time("the request to stop", stopped_after, handling_time);
    }
    assert!(handled < count, "the rest stays queued");
    let second = ScriptedHandler::accepting();
    let consumer = Consumer::start(&bus, &YAML_MANAGER, second.clone());
    second.wait_for_messages(count - handled).await;
    consumer.stop().await;
    assert_eq!(
        second.count_messages(),
        count - handled,
        "finished messages are not delivered again"
    );
    wait_until_empty(&bus).await;
}

pub(crate) async fn five_thousand_messages_published_at_once_all_arrive(bus: SharedBus) {
    let handler = ScriptedHandler::accepting();
    let consumer = Consumer::start(&bus, &STATUS_WORKER, handler.clone());
    let publishers = (0..50).map(|publisher| {
        let bus = bus.clone();
        tokio::spawn(async move {
            for n in 0..100 {
                let id = format!("{publisher}-{n}");
                let publish = || async {
                    bus.publish(&Route::Fact("task.progress"), message(&id))
                        .await
                };
                testkit::until("a confirm", STEP_TIMEOUT, publish)
                    .await
                    .unwrap();
            }
        })
    });
    let publishers: Vec<_> = publishers.collect();
    for ended in join_all(publishers).await {
        ended.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()));
    }
    handler.wait_for_messages(5_000).await;
    consumer.stop().await;
    wait_until_empty(&bus).await;
}

pub(crate) async fn only_facts_without_a_bound_queue_are_refused(bus: SharedBus) {
    let publish = (0..400).map(|n| {
        let kind = if n % 3 == 0 {
            "task.unheard_of"
        } else {
            "task.progress"
        };
        let bus = bus.clone();
        async move {
            (
                n,
                bus.publish(&Route::Fact(kind), message(n.to_string()))
                    .await,
            )
        }
    });
    let (began, mut late) = (Instant::now(), Vec::new());
    for (n, result) in join_all(publish).await {
        match result {
            Err(PublishError::Refused(_)) => assert!(n % 3 == 0, "{n} is bound and was refused"),
            Err(PublishError::Unknown)
                if began.elapsed() >= messaging::topology::CONFIRM_TIMEOUT =>
            {
                late.push(n)
            }
            result => assert!(n % 3 != 0 && result.is_ok(), "{n}: {result:?}"),
        }
    }
    assert!(
        late.is_empty(),
        "{}no answer for {late:?}",
        testkit::TIMED_OUT
    );
    let handler = ScriptedHandler::accepting();
    let consumer = Consumer::start(&bus, &STATUS_WORKER, handler.clone());
    handler.wait_for_messages(266).await;
    consumer.stop().await;
    assert_eq!(handler.count_messages(), 266);
    wait_until_empty(&bus).await;
}

pub(crate) async fn a_message_that_is_too_large_is_refused(bus: SharedBus) {
    let mut large = message("large");
    large.body = vec![b'x'; (256 << 10) + 1].into();
    let refused = bus.publish(&Route::Queue(&YAML_MANAGER), large).await;
    assert!(
        matches!(&refused, Err(PublishError::Refused(why)) if why.contains("262144")),
        "{refused:?}"
    );
    wait_until_empty(&bus).await;
}

/// Fails and reports itself as unhealthy until its store is back.
#[derive(Default)]
struct DependentHandler {
    back: AtomicBool,
    probed: AtomicBool,
    handled: AtomicBool,
}

#[async_trait]
impl Handler for DependentHandler {
    async fn handle(&self, _delivery: Delivery) -> Result<(), HandlerError> {
        if !self.back.load(Ordering::SeqCst) {
            return Err(HandlerError::retry("the store is out"));
        }
        self.handled.store(true, Ordering::SeqCst);
        Ok(())
    }

    async fn is_healthy(&self) -> bool {
        self.probed.store(true, Ordering::SeqCst);
        self.back.load(Ordering::SeqCst)
    }
}

pub(crate) async fn an_outage_pauses_the_consumer_until_its_dependency_is_healthy(bus: SharedBus) {
    let handler = Arc::new(DependentHandler::default());
    let consumer = Consumer::start(&bus, &YAML_MANAGER, handler.clone());
    let began = Instant::now();
    for n in 0..20 {
        expect_confirms([bus
            .publish(&Route::Queue(&YAML_MANAGER), message(n.to_string()))
            .await]);
    }
    wait_until("the probe", async || handler.probed.load(Ordering::SeqCst)).await;
    assert!(began.elapsed() >= OUTAGE_DURATION);
    let consumers = async || bus.queue_depth(YAML_MANAGER.name).await.unwrap().consumers;
    wait_until("no subscription", async || consumers().await == 0).await;
    handler.back.store(true, Ordering::SeqCst);
    wait_until("the subscription", async || consumers().await == 1).await;
    wait_until("a message handled", async || {
        handler.handled.load(Ordering::SeqCst)
    })
    .await;
    wait_until_empty(&bus).await;
    consumer.stop().await;
}

pub(crate) async fn the_depth_of_a_missing_queue_is_an_error(bus: SharedBus) {
    bus.queue_depth("marea.nowhere").await.unwrap_err();
    bus.queue_depth(YAML_MANAGER.name).await.unwrap();
    expect_ready(&bus).await;
}
