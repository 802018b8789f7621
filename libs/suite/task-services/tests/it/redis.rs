use std::collections::BTreeMap;

use redis::{Client, RedisError, Script, Value, aio::MultiplexedConnection, cmd};
use task_model::TaskServer;
use task_services::{Error, Settings, TaskServers};
use testkit::RedisCluster;

use crate::world::{Task, connect, provide, redis_settings};

async fn start() -> Option<(&'static RedisCluster, TaskServers)> {
    let cluster = RedisCluster::shared().await?;
    Some((cluster, redis_services(cluster)))
}

pub fn redis_services(cluster: &RedisCluster) -> TaskServers {
    connect(Settings {
        redis: Some(redis_settings(cluster)),
        ..Settings::default()
    })
}

/// Logs in to a node as a task.
pub async fn log_in(
    cluster: &RedisCluster,
    node: usize,
    variables: &BTreeMap<String, String>,
) -> Result<MultiplexedConnection, RedisError> {
    let (user, password) = (&variables["REDIS_USERNAME"], &variables["REDIS_PASSWORD"]);
    let client = Client::open(format!(
        "redis://{user}:{password}@127.0.0.1:{}",
        cluster.port(node)
    ))?;
    client.get_multiplexed_async_connection().await
}

/// Runs a command whose words contain no spaces.
async fn ask(connection: &mut MultiplexedConnection, line: &str) -> Result<Value, RedisError> {
    let mut words = line.split(' ');
    let mut command = cmd(words.next().unwrap());
    for word in words {
        command.arg(word);
    }
    command.query_async(connection).await
}

async fn assert_denied(connection: &mut MultiplexedConnection, line: &str) {
    let answer = ask(connection, line).await;
    let is_denied = answer
        .as_ref()
        .is_err_and(|error| error.to_string().contains("permission"));
    assert!(is_denied, "{line}: {answer:?}");
}

#[tokio::test]
#[ignore = "servers"]
async fn a_task_uses_its_own_keys_and_no_others() {
    let Some((cluster, services)) = start().await else {
        return;
    };
    let own = Task::create(&services, TaskServer::Redis).await;
    let other = Task::create(&services, TaskServer::Redis).await;
    let own_key = format!("{}a", own.get("REDIS_PREFIX"));
    let mut connection = log_in(
        cluster,
        cluster.master_of(&own_key).await.unwrap(),
        &own.variables,
    )
    .await
    .unwrap();
    ask(&mut connection, &format!("SET {own_key} 1"))
        .await
        .unwrap();
    ask(&mut connection, &format!("PUBLISH {own_key} 1"))
        .await
        .unwrap();
    let script = Script::new("return redis.call('GET', KEYS[1])");
    assert_eq!(
        script
            .key(&own_key)
            .invoke_async::<i64>(&mut connection)
            .await
            .unwrap(),
        1
    );

    let other_key = format!("{}a", other.get("REDIS_PREFIX"));
    let mut connection = log_in(
        cluster,
        cluster.master_of(&other_key).await.unwrap(),
        &own.variables,
    )
    .await
    .unwrap();
    for command in ["GET", "DEL", "DUMP", "SUBSCRIBE"] {
        assert_denied(&mut connection, &format!("{command} {other_key}")).await;
    }
    assert_denied(&mut connection, &format!("SET {other_key} 1")).await;
    assert_denied(&mut connection, &format!("PUBLISH {other_key} 1")).await;
    assert!(
        script
            .key(&other_key)
            .invoke_async::<Value>(&mut connection)
            .await
            .is_err()
    );
    for task in [own, other] {
        services.remove(task.id).await.unwrap();
    }
}

#[tokio::test]
#[ignore = "servers"]
async fn a_task_cannot_use_commands_for_all_keys() {
    let Some((cluster, services)) = start().await else {
        return;
    };
    let task = Task::create(&services, TaskServer::Redis).await;
    let mut connection = log_in(cluster, 0, &task.variables).await.unwrap();
    for line in [
        "SCAN 0",
        "KEYS *",
        "FLUSHALL",
        "FLUSHDB",
        "DBSIZE",
        "RANDOMKEY",
        "SCRIPT FLUSH",
        "FUNCTION LIST",
        "CONFIG GET *",
        "CLIENT LIST",
        "CLIENT TRACKING ON BCAST",
        "CLUSTER GETKEYSINSLOT 1 10",
        "PUBSUB CHANNELS",
        "ACL LIST",
    ] {
        assert_denied(&mut connection, line).await;
    }
    services.remove(task.id).await.unwrap();
}

#[tokio::test]
#[ignore = "servers"]
async fn client_libraries_can_connect_as_a_task() {
    let Some((cluster, services)) = start().await else {
        return;
    };
    let task = Task::create(&services, TaskServer::Redis).await;
    let mut connection = log_in(cluster, 0, &task.variables).await.unwrap();
    for line in [
        "PING",
        "INFO",
        "COMMAND",
        "COMMAND COUNT",
        "CLUSTER SLOTS",
        "CLUSTER SHARDS",
        "CLUSTER NODES",
        "CLIENT SETNAME worker",
        "SCRIPT EXISTS 0",
        "READONLY",
    ] {
        ask(&mut connection, line)
            .await
            .unwrap_or_else(|e| panic!("{line}: {e}"));
    }
    services.remove(task.id).await.unwrap();
}

#[tokio::test]
#[ignore = "servers"]
async fn a_new_generation_closes_connections_with_the_old_password() {
    let Some((cluster, services)) = start().await else {
        return;
    };
    let task = Task::create(&services, TaskServer::Redis).await;
    let mut connection = log_in(cluster, 0, &task.variables).await.unwrap();
    provide(&services, task.id, TaskServer::Redis, 1, &BTreeMap::new()).await;
    ask(&mut connection, "PING")
        .await
        .expect("the same generation changes nothing");

    let renewed = provide(&services, task.id, TaskServer::Redis, 2, &BTreeMap::new())
        .await
        .variables;
    assert!(ask(&mut connection, "PING").await.is_err());
    assert!(log_in(cluster, 0, &task.variables).await.is_err());
    log_in(cluster, 0, &renewed).await.unwrap();
    services.remove(task.id).await.unwrap();
}

#[tokio::test]
#[ignore = "servers"]
async fn nothing_of_a_removed_task_is_left_on_any_node() {
    let Some((cluster, services)) = start().await else {
        return;
    };
    let task = Task::create(&services, TaskServer::Redis).await;
    for number in 0..50 {
        let key = format!("{}{number}", task.get("REDIS_PREFIX"));
        cluster
            .ask(cluster.master_of(&key).await.unwrap(), &["SET", &key, "1"])
            .await
            .unwrap();
    }
    for _ in 0..2 {
        services
            .remove(task.id)
            .await
            .expect("also if nothing is left");
    }
    for node in 0..6 {
        let users = cluster.ask(node, &["ACL", "USERS"]).await.unwrap();
        assert!(!users.contains(task.get("REDIS_USERNAME")), "{users}");
    }
    for node in 0..3 {
        let pattern = format!("{}*", task.get("REDIS_PREFIX"));
        assert_eq!(cluster.ask(node, &["KEYS", &pattern]).await.unwrap(), "");
    }
}

#[tokio::test]
#[ignore = "servers"]
async fn the_redis_of_mareas_own_state_is_refused() {
    let Some((cluster, services)) = start().await else {
        return;
    };
    let info = cluster.ask(1, &["INFO", "server"]).await.unwrap();
    let run_id = info
        .lines()
        .find_map(|line| line.strip_prefix("run_id:"))
        .unwrap()
        .trim();
    let own = format!("127.0.0.1:{} {run_id}", cluster.port(1));
    assert_eq!(services.check_redis(&own).await, Err(Error::SharedRedis));
    assert_eq!(
        services
            .check_redis("127.0.0.1:6379 0123456789abcdef")
            .await,
        Ok(())
    );
}
