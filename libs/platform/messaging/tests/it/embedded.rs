//! Contract of the embedded bus, and its restarts.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use embedded::Database;
use jiff::Timestamp;
use messaging::embedded::EmbeddedBus;
use messaging::topology::{CLUSTER_APPLIER, Delay, STATUS_WORKER, YAML_MANAGER};
use messaging::{Bus, Route};

use crate::support::{Consumer, STEP_TIMEOUT, ScriptedHandler, message, wait_until_empty};

async fn open(_test: &str) -> Option<(Arc<dyn Bus>, ())> {
    let bus = EmbeddedBus::open(Database::open_temporary().unwrap())
        .await
        .unwrap();
    Some((Arc::new(bus), ()))
}

crate::whole_contract!(open, has_server: false);

pub(crate) async fn open_in(folder: &Path) -> Arc<dyn Bus> {
    Arc::new(
        EmbeddedBus::open(Database::open(folder).unwrap())
            .await
            .unwrap(),
    )
}

/// Restarts as after SIGKILL: drops the bus, and opens the folder again once the bus's tasks have released it.
pub(crate) async fn reopen(bus: Arc<dyn Bus>, folder: &Path) -> Arc<dyn Bus> {
    drop(bus);
    let database = testkit::until("the database to close", STEP_TIMEOUT, async || {
        Database::open(folder)
    })
    .await
    .unwrap();
    Arc::new(EmbeddedBus::open(database).await.unwrap())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn publishers_use_one_queue_per_group_and_leave_one_batch_unconfirmed() {
    let (bus, ()) = open("").await.unwrap();
    assert_eq!(
        (bus.limit_group_queues(4), bus.limit_unconfirmed(2)),
        (1, 1)
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn confirmed_delayed_and_dead_messages_survive_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let database = Database::open(folder.path()).unwrap();
    let bus: Arc<dyn Bus> = Arc::new(EmbeddedBus::open(database).await.unwrap());
    bus.publish(&Route::Fact("task.submitted"), message("fact"))
        .await
        .unwrap();
    bus.publish(
        &Route::Delayed(Delay::S1, &CLUSTER_APPLIER),
        message("delayed"),
    )
    .await
    .unwrap();
    let failing = ScriptedHandler::new(|_, _| Err(messaging::HandlerError::fail("no")));
    let consumer = Consumer::start(&bus, &YAML_MANAGER, failing.clone());
    failing.wait_for_deliveries("fact", 1).await;
    consumer.stop().await;

    let bus = reopen(bus, folder.path()).await;
    assert_eq!(bus.list_dead_letters(9).await.unwrap().len(), 1);
    assert!(bus.delete_dead_letter("fact").await.unwrap());
    let (status, applier) = (ScriptedHandler::accepting(), ScriptedHandler::accepting());
    let consumers = [(&STATUS_WORKER, &status), (&CLUSTER_APPLIER, &applier)]
        .map(|(q, h)| Consumer::start(&bus, q, h.clone()));
    status.wait_for_deliveries("fact", 1).await;
    applier.wait_for_deliveries("delayed", 1).await;
    assert_eq!(
        status.last_delivery().unwrap().redeliveries,
        1,
        "its consumer may have had it"
    );
    for consumer in consumers {
        consumer.stop().await;
    }
    wait_until_empty(&bus).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_delay_does_not_grow_if_the_clock_was_set_back_before_a_restart() {
    let database = Database::open_temporary().unwrap();
    let bus = EmbeddedBus::open(database.clone()).await.unwrap();
    bus.publish(
        &Route::Delayed(Delay::S15, &CLUSTER_APPLIER),
        message("delayed"),
    )
    .await
    .unwrap();
    bus.close().await;
    let an_hour_later = "UPDATE bus_messages SET due = due + 3600000";
    assert_eq!(
        database
            .write(move |tx| tx.execute(an_hour_later, []))
            .await
            .unwrap(),
        1
    );
    let _bus = EmbeddedBus::open(database.clone()).await.unwrap();
    let due: i64 = database
        .read(|db| db.query_row("SELECT due FROM bus_messages", [], |row| row.get(0)))
        .unwrap();
    assert!(due <= (Timestamp::now() + Delay::S15.duration()).as_millisecond());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_messages_are_not_delivered_again_after_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let bus = Arc::new(
        EmbeddedBus::open(Database::open(folder.path()).unwrap())
            .await
            .unwrap(),
    );
    let shared: Arc<dyn Bus> = bus.clone();
    shared
        .publish(&Route::Queue(&YAML_MANAGER), message("one"))
        .await
        .unwrap();
    let handler = ScriptedHandler::accepting();
    let consumer = Consumer::start(&shared, &YAML_MANAGER, handler.clone());
    handler.wait_for_deliveries("one", 1).await;
    consumer.stop().await;
    drop(shared);
    Arc::into_inner(bus).expect("the only handle").close().await;
    let bus: Arc<dyn Bus> = Arc::new(
        EmbeddedBus::open(Database::open(folder.path()).unwrap())
            .await
            .unwrap(),
    );
    wait_until_empty(&bus).await;
}

/// Occupies the database's writer, so that later writes wait.
struct BlockedWriter {
    release: std::sync::mpsc::Sender<()>,
    write: tokio::task::JoinHandle<bool>,
}

impl BlockedWriter {
    /// Returns only when the writer is blocked: a write that is sent earlier could overtake the blocking one.
    async fn start(database: Database) -> Self {
        let (release, released) = std::sync::mpsc::channel();
        let (blocked, mut is_blocked) = tokio::sync::mpsc::unbounded_channel();
        let write = tokio::spawn(async move {
            database
                .write(move |_| Ok(blocked.send(()).is_ok() && released.recv().is_ok()))
                .await
                .unwrap()
        });
        is_blocked.recv().await.unwrap();
        Self { release, write }
    }

    async fn release(self) {
        self.release.send(()).unwrap();
        assert!(self.write.await.unwrap());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_message_is_delivered_although_its_publisher_stopped_waiting() {
    let database = Database::open_temporary().unwrap();
    let bus: Arc<dyn Bus> = Arc::new(EmbeddedBus::open(database.clone()).await.unwrap());
    let writer = BlockedWriter::start(database).await;
    let route = Route::Queue(&YAML_MANAGER);
    let publish = bus.publish(&route, message("one"));
    assert!(
        tokio::time::timeout(Duration::from_millis(50), publish)
            .await
            .is_err()
    );
    writer.release().await;
    let handler = ScriptedHandler::accepting();
    let consumer = Consumer::start(&bus, &YAML_MANAGER, handler.clone());
    handler.wait_for_deliveries("one", 1).await;
    consumer.stop().await;
    wait_until_empty(&bus).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_requeued_dead_letter_is_delivered_although_the_caller_stopped_waiting() {
    let database = Database::open_temporary().unwrap();
    let bus: Arc<dyn Bus> = Arc::new(EmbeddedBus::open(database.clone()).await.unwrap());
    bus.publish(
        &Route::Dead(&YAML_MANAGER, "on purpose".to_owned()),
        message("one"),
    )
    .await
    .unwrap();
    let writer = BlockedWriter::start(database).await;
    let requeue = bus.requeue_dead_letter("one");
    assert!(
        tokio::time::timeout(Duration::from_millis(50), requeue)
            .await
            .is_err()
    );
    writer.release().await;
    let handler = ScriptedHandler::accepting();
    let consumer = Consumer::start(&bus, &YAML_MANAGER, handler.clone());
    handler.wait_for_deliveries("one", 1).await;
    consumer.stop().await;
    wait_until_empty(&bus).await;
}
