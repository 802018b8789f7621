//! Slots that move between masters during commands, and broken connections.

use std::time::Duration;

use futures::future::join_all;
use task_model::State;
use task_states::{StateStore, redis::RedisStateStore};
use testkit::{RedisCluster, until};

use crate::{facts::Task, proxy::Proxy};

const LONG: Duration = Duration::from_secs(60);
const LEASE: Duration = Duration::from_secs(600);

fn hash(task: &Task) -> String {
    format!("marea:{{{}}}", task.key.id)
}

async fn state_of(states: &RedisStateStore, task: &Task) -> State {
    states
        .read_status(&task.key)
        .await
        .expect("an answer")
        .expect("the task")
        .state
}

/// The slot's master answers `ASK` for keys that have moved and `TRYAGAIN` for commands with two keys.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_task_whose_slot_is_moving_is_read_and_written() {
    let Some(cluster) = &RedisCluster::start().await else {
        return;
    };
    let states = RedisStateStore::connect(&cluster.url())
        .await
        .expect("the cluster answers");
    let task = Task::new();
    states
        .add_facts(&[task.submitted()])
        .await
        .expect("an answer");
    let moving = cluster
        .start_slot_move(&hash(&task))
        .await
        .expect("the move begins");
    moving.move_keys().await.expect("the keys move");

    states
        .add_facts(&[task.started()])
        .await
        .expect("an answer");
    assert_eq!(state_of(&states, &task).await, State::ApplyingInCluster);
    let keys = cluster
        .ask(moving.to, &["CLUSTER", "COUNTKEYSINSLOT", &moving.slot])
        .await;
    assert_eq!(keys.as_deref(), Ok("1"));
    // Concurrent commands on the same connection get their own answers.
    let others: Vec<Task> = (0..50).map(|_| Task::new()).collect();
    let facts: Vec<_> = others.iter().map(Task::submitted).collect();
    let (added, read) = tokio::join!(
        states.add_facts(&facts),
        join_all((0..50).map(|_| state_of(&states, &task)))
    );
    added.expect("an answer");
    assert!(
        read.iter().all(|state| *state == State::ApplyingInCluster),
        "{read:?}"
    );
    assert!(
        join_all(others.iter().map(|task| state_of(&states, task)))
            .await
            .iter()
            .all(|s| *s == State::Pending)
    );

    let (lease, finished) =
        tokio::join!(states.acquire_lease(&task.key, "a", LEASE), moving.finish());
    finished.expect("the move ends");
    assert!(lease.expect("an answer").is_some());
}

/// The slot's previous master answers `MOVED`.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_task_whose_slot_has_moved_is_found() {
    let Some(cluster) = &RedisCluster::start().await else {
        return;
    };
    let states = RedisStateStore::connect(&cluster.url())
        .await
        .expect("the cluster answers");
    let task = Task::new();
    states
        .add_facts(&[task.submitted()])
        .await
        .expect("an answer");
    let before = cluster.master_of(&hash(&task)).await.expect("a master");
    for _ in 0..3 {
        cluster
            .move_slot(&hash(&task))
            .await
            .expect("the slot moves");
        assert_eq!(state_of(&states, &task).await, State::Pending);
        states
            .add_facts(&[task.submitted()])
            .await
            .expect("an answer");
    }
    cluster
        .move_slot(&hash(&task))
        .await
        .expect("the slot moves");
    // Other nodes learn of the move slightly later.
    let moved = async || match cluster.master_of(&hash(&task)).await? {
        master if master == before => Err("it is where it was".to_owned()),
        _ => Ok(()),
    };
    until("the slot has another master", LONG, moved)
        .await
        .expect("another master");
    states
        .add_facts(&[task.started()])
        .await
        .expect("an answer");
    assert_eq!(state_of(&states, &task).await, State::ApplyingInCluster);
    states.check_ready().await.expect("ready");
}

/// The server may have run the command. If the client repeated it, the caller would find its own lease taken.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_command_whose_answer_was_lost_is_not_sent_again() {
    let Some(cluster) = &RedisCluster::start().await else {
        return;
    };
    let mut tasks = vec![];
    while tasks.len() < 2 {
        let task = Task::new();
        if cluster.master_of(&hash(&task)).await == Ok(0) {
            tasks.push(task);
        }
    }
    let proxy = Proxy::start(cluster.port(0)).await;
    let states = RedisStateStore::connect(&proxy.url())
        .await
        .expect("the server answers");
    // Makes the server learn the script.
    states
        .acquire_lease(&tasks[0].key, "a", LEASE)
        .await
        .expect("an answer")
        .expect("free");

    proxy.lose_next_answer();
    let lost = states.acquire_lease(&tasks[1].key, "a", LEASE).await;
    assert!(lost.is_err(), "{lost:?}");
    assert_eq!(proxy.count_forwarded(), 1);
    // The next command uses a new connection. The first one did acquire the lease.
    assert_eq!(
        states
            .acquire_lease(&tasks[1].key, "b", LEASE)
            .await
            .expect("an answer"),
        None
    );
}
