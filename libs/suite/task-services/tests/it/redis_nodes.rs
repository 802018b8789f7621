//! Nodes that replicate, return or are replaced. A repair changes the users of all tasks, so each test has its own
//! cluster.

use std::time::{Duration, Instant};

use task_model::TaskServer;
use testkit::{RedisCluster, until};

use crate::{
    redis::{log_in, redis_services},
    world::Task,
};

/// Time for a node to return, or for the others to notice that it is gone, on a busy machine.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(60);
/// A replica, because the test kit makes the first three nodes masters.
const REPLICA: usize = 4;

async fn has_user(cluster: &RedisCluster, node: usize, task: &Task) -> Result<bool, String> {
    let users = cluster.ask(node, &["ACL", "USERS"]).await?;
    Ok(users.lines().any(|user| user == task.get("REDIS_USERNAME")))
}

#[tokio::test]
#[ignore = "servers"]
async fn replicas_and_later_nodes_have_the_user() {
    let Some(cluster) = RedisCluster::start().await else {
        return;
    };
    let services = redis_services(&cluster);
    let task = Task::create(&services, TaskServer::Redis).await;
    for node in 0..6 {
        log_in(&cluster, node, &task.variables).await.unwrap();
    }

    // Like a new node, a restarted one has no users.
    cluster.kill(REPLICA);
    cluster.restart(REPLICA).await;
    assert_eq!(has_user(&cluster, REPLICA, &task).await, Ok(false));
    let repaired = until("the user on the restarted node", CHANGE_TIMEOUT, || async {
        services
            .repair_redis_users()
            .await
            .map_err(|e| e.to_string())?;
        log_in(&cluster, REPLICA, &task.variables)
            .await
            .map(drop)
            .map_err(|e| e.to_string())
    });
    repaired.await.unwrap();
}

#[tokio::test]
#[ignore = "servers"]
async fn a_node_that_returns_with_the_user_of_a_removed_task_loses_it() {
    let Some(cluster) = RedisCluster::start().await else {
        return;
    };
    let services = redis_services(&cluster);
    let task = Task::create(&services, TaskServer::Redis).await;
    services.remove(task.id).await.unwrap();
    let hash = format!("#{}", "0".repeat(64));
    cluster
        .ask(
            REPLICA,
            &["ACL", "SETUSER", task.get("REDIS_USERNAME"), "on", &hash],
        )
        .await
        .unwrap();
    services.repair_redis_users().await.unwrap();
    assert_eq!(has_user(&cluster, REPLICA, &task).await, Ok(false));
}

#[tokio::test]
#[ignore = "servers"]
async fn a_node_that_returns_after_the_deletion_was_forgotten_loses_the_user_too() {
    let Some(cluster) = RedisCluster::start().await else {
        return;
    };
    let services = redis_services(&cluster);
    let task = Task::create(&services, TaskServer::Redis).await;
    services.remove(task.id).await.unwrap();
    let master = cluster.master_of("marea-task-users").await.unwrap();
    let forgotten = cluster
        .ask(master, &["HDEL", "marea-task-users", &task.id.to_string()])
        .await;
    assert_eq!(forgotten.unwrap(), "1");
    let hash = format!("#{}", "0".repeat(64));
    cluster
        .ask(
            REPLICA,
            &["ACL", "SETUSER", task.get("REDIS_USERNAME"), "on", &hash],
        )
        .await
        .unwrap();
    services.repair_redis_users().await.unwrap();
    for node in 0..6 {
        assert_eq!(
            has_user(&cluster, node, &task).await,
            Ok(false),
            "node {node}"
        );
    }
}

#[tokio::test]
#[ignore = "servers"]
async fn users_survive_the_loss_of_the_register() {
    let Some(cluster) = RedisCluster::start().await else {
        return;
    };
    let services = redis_services(&cluster);
    let task = Task::create(&services, TaskServer::Redis).await;
    let master = cluster.master_of("marea-task-users").await.unwrap();
    assert_eq!(
        cluster
            .ask(master, &["DEL", "marea-task-users"])
            .await
            .unwrap(),
        "1"
    );
    cluster
        .ask(REPLICA, &["ACL", "DELUSER", task.get("REDIS_USERNAME")])
        .await
        .unwrap();
    services.repair_redis_users().await.unwrap();
    for node in 0..6 {
        assert_eq!(
            has_user(&cluster, node, &task).await,
            Ok(true),
            "node {node}"
        );
    }
}

#[tokio::test]
#[ignore = "servers"]
async fn a_repair_does_not_bring_back_a_user_that_is_removed_meanwhile() {
    let Some(cluster) = RedisCluster::start().await else {
        return;
    };
    let services = redis_services(&cluster);
    let began = Instant::now();
    services.repair_redis_users().await.unwrap();
    let repair_time = began.elapsed();
    for round in 0..40 {
        let task = Task::create(&services, TaskServer::Redis).await;
        cluster
            .ask(REPLICA, &["ACL", "DELUSER", task.get("REDIS_USERNAME")])
            .await
            .unwrap();
        // In each round, the removal begins at another point of the repair.
        let removal = async {
            tokio::time::sleep(repair_time * round / 40).await;
            services.remove(task.id).await
        };
        tokio::try_join!(services.repair_redis_users(), removal).unwrap();
        assert_eq!(
            has_user(&cluster, REPLICA, &task).await,
            Ok(false),
            "round {round}"
        );
    }
}
