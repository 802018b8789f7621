//! Redis Clusters that lose masters permanently or temporarily.

use std::time::{Duration, Instant};

use futures::future::join_all;
use task_model::State;
use task_states::{
    StateStore,
    redis::{ConnectError, RedisStateStore},
};
use testkit::{RedisCluster, assert_in_time, until};

use crate::facts::{Task, tenant};

/// A fail-over takes the cluster's time-out of 2 s, an election, and the client's next read of the slot map.
const RECOVERED: Duration = Duration::from_secs(60);
/// Time limit of an operation, with a margin for busy machines.
const ANSWERED: Duration = Duration::from_secs(8);

fn hash(task: &Task) -> String {
    format!("marea:{{{}}}", task.key.id)
}

/// Returns tasks of one tenant whose hashes are on this node.
async fn tasks_on(cluster: &RedisCluster, node: usize, count: usize) -> Vec<Task> {
    let (tenant, mut tasks) = (tenant(), vec![]);
    while tasks.len() < count {
        let task = Task::of(&tenant, "demo");
        if cluster.master_of(&hash(&task)).await == Ok(node) {
            tasks.push(task);
        }
    }
    tasks
}

/// Adds facts until it succeeds, as a consumer does with redelivered messages.
async fn add_until_stored(states: &RedisStateStore, tasks: &[Task]) {
    let facts: Vec<_> = tasks
        .iter()
        .flat_map(|t| [t.submitted(), t.started()])
        .collect();
    until("the facts are added", RECOVERED, || {
        states.add_facts(&facts)
    })
    .await
    .expect("the facts are added");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn lost_facts_can_be_added_again_after_a_master_crashed() {
    let Some(cluster) = RedisCluster::start().await else {
        return;
    };
    let states = RedisStateStore::connect(&cluster.url())
        .await
        .expect("the cluster answers");
    let master = cluster
        .master_of(&hash(&Task::new()))
        .await
        .expect("a master");
    let tasks = tasks_on(&cluster, master, 5).await;
    // With the replica paused, later writes are acknowledged and then lost with the master.
    let kept = &tasks[..2];
    add_until_stored(&states, kept).await;
    let replica = cluster.replica_of(master).await.expect("a replica");
    cluster.pause(replica);
    let late = &tasks[2..];
    add_until_stored(&states, late).await;
    let lease = states
        .acquire_lease(&late[0].key, "a", Duration::from_secs(600))
        .await
        .expect("an answer")
        .expect("free");
    cluster.kill(master);
    cluster.resume(replica);

    let began = Instant::now();
    let during = states.read_status(&tasks[0].key).await;
    assert_in_time(&format!("the answer {during:?}"), began.elapsed(), ANSWERED);
    add_until_stored(&states, &tasks).await;
    for task in &tasks {
        let status = until("the task is read", RECOVERED, || {
            states.read_status(&task.key)
        })
        .await
        .expect("an answer");
        assert_eq!(status.expect("the task").state, State::ApplyingInCluster);
    }
    let listed = states
        .list_tasks(&tasks[0].key.tenant, None, None, 99)
        .await
        .expect("an answer");
    assert_eq!(listed.tasks.len(), tasks.len());
    if let Some(next) = states
        .acquire_lease(&late[0].key, "b", Duration::from_secs(9))
        .await
        .expect("an answer")
    {
        // The lease was lost with its master, but the epoch still grows.
        assert!(next.epoch > lease.epoch);
    }
    until("the cluster is ready", RECOVERED, || states.check_ready())
        .await
        .expect("ready");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn operations_on_a_paused_cluster_fail_in_time_and_work_after_it() {
    let Some(cluster) = RedisCluster::start().await else {
        return;
    };
    let states = RedisStateStore::connect(&cluster.url())
        .await
        .expect("the cluster answers");
    let tasks: Vec<_> = (0..20)
        .map(|n| Task::of(&tenant(), &format!("task-{n}")))
        .collect();
    add_until_stored(&states, &tasks).await;
    for node in 0..6 {
        cluster.pause(node);
    }
    let began = Instant::now();
    let facts: Vec<_> = tasks.iter().map(Task::applied).collect();
    let (read, added, ready) = tokio::join!(
        states.read_status(&tasks[0].key),
        states.add_facts(&facts),
        states.check_ready()
    );
    assert!(
        read.is_err() && added.is_err() && ready.is_err(),
        "{read:?} {added:?} {ready:?}"
    );
    assert_in_time("the errors", began.elapsed(), ANSWERED);
    for node in 0..6 {
        cluster.resume(node);
    }
    cluster.await_ok().await;
    until("the facts are added", RECOVERED, || {
        states.add_facts(&facts)
    })
    .await
    .expect("the facts are added");
    let statuses = join_all(tasks.iter().map(|t| states.read_status(&t.key))).await;
    assert!(
        statuses
            .into_iter()
            .all(|s| s.expect("an answer").expect("the task").state == State::Done)
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn scripts_are_sent_again_to_nodes_that_lost_them() {
    let Some(cluster) = RedisCluster::start().await else {
        return;
    };
    let states = RedisStateStore::connect(&cluster.url())
        .await
        .expect("the cluster answers");
    for node in 0..6 {
        cluster
            .ask(node, &["SCRIPT", "FLUSH"])
            .await
            .expect("an answer");
    }
    let tasks: Vec<_> = (0..20)
        .map(|n| Task::of(&tenant(), &format!("task-{n}")))
        .collect();
    let facts: Vec<_> = tasks.iter().map(Task::submitted).collect();
    states.add_facts(&facts).await.expect("an answer");
    assert!(
        states
            .acquire_lease(&tasks[0].key, "a", Duration::from_secs(9))
            .await
            .expect("an answer")
            .is_some()
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_cluster_that_evicts_is_refused() {
    let Some(cluster) = RedisCluster::start().await else {
        return;
    };
    let master = cluster.master_of("x").await.expect("a master");
    cluster
        .ask(
            master,
            &["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"],
        )
        .await
        .expect("an answer");
    let refused = RedisStateStore::connect(&cluster.url())
        .await
        .err()
        .expect("an error");
    assert!(
        matches!(&refused, ConnectError::Evicts { policy, .. } if policy == "allkeys-lru"),
        "{refused}"
    );
    assert!(
        refused.to_string().contains("set it to `noeviction`"),
        "{refused}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unreachable_server_and_an_invalid_url_are_different_errors() {
    let port = testkit::free_port();
    let error = RedisStateStore::connect(&format!("redis-cluster://127.0.0.1:{port}"))
        .await
        .err()
        .expect("an error");
    assert!(matches!(error, ConnectError::Unreachable(_)), "{error}");
    let error = RedisStateStore::connect("http://:s3cret@nowhere")
        .await
        .err()
        .expect("an error");
    assert!(
        matches!(&error, ConnectError::Url(_)) && !error.to_string().contains("s3cret"),
        "{error}"
    );
}
