//! Silent and missing queues.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use messaging::{
    BrokerError, Bus, DeadLetter, DeadLetterError, Handler, Message, PublishError, QueueDepth,
    Route,
    topology::{QueueSet, VOTES, ballot_groups},
};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use crate::{
    harness::{Environment, Harness, HarnessOptions, Kind, TIMEOUT, code, embedded_bus, vote},
    stalls::has_just_stalled,
};

/// A bus on which some queues of ballots do not confirm.
struct FaultyBus {
    bus: Arc<dyn Bus>,
    /// Indexes of the queues that do not confirm.
    silent: Mutex<Vec<usize>>,
    /// Queue index of each published message, and true if it was confirmed.
    published: Mutex<Vec<(usize, bool)>>,
    /// True while queues cannot be declared.
    refuses_queues: AtomicBool,
    /// Maximum number of queues per group.
    max_queues: usize,
}

impl FaultyBus {
    async fn new(silent: &[usize]) -> Arc<Self> {
        Self::with_max_queues(usize::MAX, silent).await
    }

    async fn with_max_queues(max_queues: usize, silent: &[usize]) -> Arc<Self> {
        let (bus, silent) = (embedded_bus().await, Mutex::new(silent.to_vec()));
        let (published, refuses_queues) = Default::default();
        Arc::new(Self {
            bus,
            silent,
            published,
            refuses_queues,
            max_queues,
        })
    }

    fn count_messages(&self, queue: usize, is_confirmed: bool) -> usize {
        self.published
            .lock()
            .iter()
            .filter(|published| **published == (queue, is_confirmed))
            .count()
    }
}

#[async_trait]
impl Bus for FaultyBus {
    async fn publish(&self, route: &Route, message: Message) -> Result<(), PublishError> {
        if let Route::Ballots { index, .. } = route {
            let silent = self.silent.lock().contains(index);
            self.published.lock().push((*index, !silent));
            if silent {
                tokio::time::sleep(Duration::from_millis(1_500)).await;
                return Err(PublishError::Unknown);
            }
        }
        self.bus.publish(route, message).await
    }

    async fn declare_queues(
        &self,
        group: &'static QueueSet,
        queues: usize,
    ) -> Result<(), BrokerError> {
        if self.refuses_queues.load(Ordering::SeqCst) {
            return Err(BrokerError("not now".to_owned()));
        }
        self.bus.declare_queues(group, queues).await
    }

    fn limit_group_queues(&self, wanted: usize) -> usize {
        wanted.min(self.max_queues)
    }

    async fn consume(
        &self,
        queue: &'static QueueSet,
        handler: Arc<dyn Handler>,
        shutdown: CancellationToken,
    ) {
        self.bus.consume(queue, handler, shutdown).await;
    }

    async fn queue_depth(&self, queue: &str) -> Result<QueueDepth, BrokerError> {
        self.bus.queue_depth(queue).await
    }

    async fn check_ready(&self) -> Result<(), BrokerError> {
        self.bus.check_ready().await
    }

    async fn list_dead_letters(&self, limit: usize) -> Result<Vec<DeadLetter>, BrokerError> {
        self.bus.list_dead_letters(limit).await
    }

    async fn requeue_dead_letter(&self, id: &str) -> Result<bool, DeadLetterError> {
        self.bus.requeue_dead_letter(id).await
    }

    async fn delete_dead_letter(&self, id: &str) -> Result<bool, DeadLetterError> {
        self.bus.delete_dead_letter(id).await
    }
}

/// Casts votes that no queue confirms, and returns the answer.
async fn expect_unknown_outcome(harness: &Harness, votes: &Value) -> Value {
    let (status, answer) = harness.try_cast("/votes", votes).await;
    assert!(
        code(&answer) != "not-accepted" || !has_just_stalled(),
        "{}{answer}",
        testkit::TIMED_OUT
    );
    assert_eq!(
        (status, code(&answer)),
        (503, "outcome-unknown"),
        "{answer}"
    );
    answer
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_silent_queue_delays_no_vote_and_is_used_again_when_it_confirms() {
    let bus = FaultyBus::new(&[1]).await;
    let harness = Harness::new(bus.clone(), HarnessOptions::default()).await;
    let began = Instant::now();
    let mut ids = Vec::new();
    for _ in 0..40 {
        let (status, answer) = harness.cast("/votes", &vote("x")).await;
        assert_eq!(status, 202, "{answer}");
        ids.push(answer["ids"][0].as_str().unwrap().to_owned());
    }
    harness.received.expect_ballots(&ids).await;
    let attempts = bus.count_messages(1, false);
    if attempts > 3 {
        // A silent queue is probed every five seconds.
        testkit::assert_in_time("40 votes", began.elapsed(), Duration::from_secs(10));
    }
    assert!(
        (1..=3).contains(&attempts),
        "the silent queue got {attempts} messages"
    );
    bus.silent.lock().clear();
    testkit::until("the queue is used again", TIMEOUT, async || {
        assert_eq!(harness.vote_despite_stalls("x").await, 202);
        if bus.count_messages(1, true) > 3 {
            Ok(())
        } else {
            Err("it is still skipped")
        }
    })
    .await
    .unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unknown_outcome_lists_invalid_ballots_and_the_ids_of_the_others() {
    let bus = FaultyBus::new(&[0, 1, 2, 3]).await;
    let harness = Harness::new(bus.clone(), HarnessOptions::default()).await;
    let mut invalid = vote("x");
    invalid["rank"] = json!(6);
    let answer = expect_unknown_outcome(&harness, &json!([vote("a"), invalid, vote("b")])).await;
    let errors = answer["errors"].as_array().unwrap();
    assert_eq!(
        (errors.len(), &errors[0]["position"], &errors[0]["field"]),
        (1, &json!(1), &json!("rank"))
    );
    bus.silent.lock().clear();
    let ids = ["first", "last"].map(|end| answer["ids"][end].as_str().unwrap().to_owned());
    harness.received.expect_ballots(&ids).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_bus_with_a_single_queue_gets_no_copies_for_other_queues() {
    let bus = FaultyBus::with_max_queues(1, &[0]).await;
    let harness = Harness::new(bus.clone(), HarnessOptions::default()).await;
    let answer = expect_unknown_outcome(&harness, &vote("x")).await;
    bus.silent.lock().clear();
    harness
        .received
        .expect_ballots(&[answer["ids"][0].as_str().unwrap().to_owned()])
        .await;
    let published = bus.published.lock().clone();
    assert!(
        published.iter().all(|(queue, _)| *queue == 0),
        "{published:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn the_queues_exist_before_the_first_vote() {
    let Some(environment) = Environment::new(Kind::Real, "prepared").await else {
        return;
    };
    let harness = environment
        .start_harness(HarnessOptions {
            all_queues: true,
            ..HarnessOptions::default()
        })
        .await;
    let check_ready = async || {
        let status = harness
            .http
            .get(format!("{}/readyz", harness.url))
            .send()
            .await
            .unwrap()
            .status();
        if status.is_success() {
            Ok(())
        } else {
            Err(status)
        }
    };
    testkit::until("the service is ready", TIMEOUT, check_ready)
        .await
        .unwrap();
    for group in ballot_groups() {
        let last = if *group == VOTES { 3 } else { 1 };
        harness
            .context
            .bus
            .queue_depth(&group.member_name(last))
            .await
            .unwrap();
    }
    assert_eq!(harness.cast("/votes", &vote("the first")).await.0, 202);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_service_is_not_ready_before_the_queues_exist() {
    let bus = FaultyBus::new(&[]).await;
    bus.refuses_queues.store(true, Ordering::SeqCst);
    let harness = Harness::new(bus.clone(), HarnessOptions::default()).await;
    let read_ready = async || {
        let answer = harness
            .http
            .get(format!("{}/readyz", harness.url))
            .send()
            .await
            .unwrap();
        (answer.status().as_u16(), answer.text().await.unwrap())
    };
    let (status, why) = read_ready().await;
    assert!(status == 503 && why.contains("queues"), "{why}");
    bus.refuses_queues.store(false, Ordering::SeqCst);
    testkit::until(
        "the service is ready",
        TIMEOUT,
        async || match read_ready().await {
            (200, _) => Ok(()),
            (_, why) => Err(why),
        },
    )
    .await
    .unwrap();
}
