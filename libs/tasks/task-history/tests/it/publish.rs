//! Republishing of lost commands.

use std::sync::Arc;

use async_trait::async_trait;
use blobs::embedded::EmbeddedBlobs;
use embedded::Database;
use jiff::Timestamp;
use messaging::{
    Bus, Delivery, Handler, HandlerError, Message, Route,
    embedded::EmbeddedBus,
    topology::{CLUSTER_APPLIER, STATUS_WORKER, YAML_MANAGER},
};
use serde::Serialize;
use task_history::{History, publish_command, republish_lost};
use task_model::{Action, Command, Fact, Options, TaskId};
use task_records::Records;
use testkit_base::HANG_TIMEOUT;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

struct Listener(mpsc::UnboundedSender<(String, Fact)>);

#[async_trait]
impl Handler for Listener {
    async fn handle(&self, delivery: Delivery) -> Result<(), HandlerError> {
        let fact = delivery.message.decode_data().map_err(HandlerError::fail)?;
        self.0
            .send((delivery.message.id, fact))
            .map_err(|_| HandlerError::retry("the test ended"))
    }
}

pub fn command(task: TaskId, revision: u32, action: Action) -> Command {
    Command {
        tenant: "local".parse().expect("a label"),
        task,
        name: "shop".parse().expect("a label"),
        revision,
        action,
        options: Options::default(),
        created: Timestamp::now(),
        actor: "local".into(),
        traceparent: None,
        idempotency: None,
        no_rotation_since: None,
    }
}

#[tokio::test]
async fn lost_commands_are_republished_back_to_a_deletion() {
    let database = Database::open_temporary().expect("a database in memory");
    let records = Records::new(Arc::new(
        EmbeddedBlobs::open(database.clone()).await.expect("tables"),
    ));
    let bus: Arc<dyn Bus> = Arc::new(EmbeddedBus::open(database).await.expect("tables"));
    let (sender, mut facts) = mpsc::unbounded_channel();
    let (consuming, stop) = (bus.clone(), CancellationToken::new());
    let stopped = stop.clone().drop_guard();
    tokio::spawn(async move {
        consuming
            .consume(&STATUS_WORKER, Arc::new(Listener(sender)), stop)
            .await
    });
    let task = TaskId::new();
    let commands = [
        Action::Apply { sources: vec![] },
        Action::Delete,
        Action::Revert { to: 1 },
    ];
    let commands = [1, 2, 3]
        .into_iter()
        .zip(commands)
        .map(|(n, action)| command(task, n, action));
    let commands = commands.collect::<Vec<_>>();
    for command in &commands {
        assert!(records.create_command(command).await.expect("stored"));
    }
    let key = commands[0].key();
    let unprocessed = History::read(&records, &key)
        .await
        .expect("listed")
        .unprocessed_above(0);
    assert_eq!(unprocessed, [1, 2, 3]);
    republish_lost(&*bus, &records, &[(key, unprocessed)])
        .await
        .expect("published");
    publish_command(&*bus, &commands[0])
        .await
        .expect("published");
    let mut received = vec![];
    for _ in 0..3 {
        let next = tokio::time::timeout(HANG_TIMEOUT, facts.recv()).await;
        received.push(next.expect("in time").expect("a fact"));
    }
    let numbers: Vec<_> = received.iter().map(|(_, fact)| fact.revision).collect();
    assert_eq!(numbers, [3, 2, 1]);
    assert!(received.iter().all(|(id, fact)| *id == fact.message_id()));
    drop(stopped);
}

/// The part of a step's message that names its command.
#[derive(Serialize)]
struct Step {
    id: TaskId,
    revision: u32,
}

#[tokio::test]
async fn commands_among_the_dead_letters_are_not_republished() {
    let database = Database::open_temporary().expect("a database in memory");
    let records = Records::new(Arc::new(
        EmbeddedBlobs::open(database.clone()).await.expect("tables"),
    ));
    let bus = EmbeddedBus::open(database).await.expect("tables");
    let (tasks, apply) = ([TaskId::new(), TaskId::new()], || Action::Apply {
        sources: vec![],
    });
    let mut lost = vec![];
    for task in tasks {
        for revision in [1, 2] {
            assert!(
                records
                    .create_command(&command(task, revision, apply()))
                    .await
                    .expect("stored")
            );
        }
        lost.push((command(task, 1, apply()).key(), vec![1, 2]));
    }
    let fact = task_history::to_message(&command(tasks[0], 1, apply()).to_fact());
    let (id, subject, step) = (
        "a-step".to_owned(),
        lost[1].0.to_string(),
        Step {
            id: tasks[1],
            revision: 1,
        },
    );
    let step = Message::event("task.check", id, subject, Timestamp::now(), &step);
    for (queue, message) in [(&YAML_MANAGER, fact), (&CLUSTER_APPLIER, step)] {
        let route = Route::Dead(queue, "its consumer crashed 5 times".to_owned());
        bus.publish(&route, message).await.expect("stored");
    }
    republish_lost(&bus, &records, &lost)
        .await
        .expect("published");
    let published = bus
        .queue_depth(STATUS_WORKER.name)
        .await
        .expect("answered")
        .ready;
    assert_eq!(published, 2, "only the second command of each task");
}
