//! A Redis without a cluster, which has several databases.

use redis::{Client, aio::MultiplexedConnection, cmd};
use task_model::TaskServer;
use task_services::{RedisSettings, Settings, TaskServers};
use testkit::RedisServer;

use crate::world::{Task, connect};

/// Databases in which the test writes keys. Redis has 16 by default.
const DATABASES: [u8; 3] = [0, 3, 15];

async fn start() -> Option<(RedisServer, TaskServers)> {
    let server = RedisServer::start().await?;
    let address = format!("redis://127.0.0.1:{}", server.port());
    let redis = Some(RedisSettings {
        address: address.clone(),
        admin: address,
    });
    Some((
        server,
        connect(Settings {
            redis,
            ..Settings::default()
        }),
    ))
}

async fn log_in(url: String) -> MultiplexedConnection {
    Client::open(url)
        .unwrap()
        .get_multiplexed_async_connection()
        .await
        .unwrap()
}

/// Connects to a database as a task.
async fn log_in_as(task: &Task, database: u8) -> MultiplexedConnection {
    log_in(format!("{}/{database}", task.get("REDIS_URL"))).await
}

async fn count_keys(server: &RedisServer, database: u8) -> usize {
    let mut connection = log_in(format!("redis://127.0.0.1:{}/{database}", server.port())).await;
    let keys: Vec<String> = cmd("KEYS")
        .arg("marea-*:*")
        .query_async(&mut connection)
        .await
        .unwrap();
    keys.len()
}

#[tokio::test]
#[ignore = "servers"]
async fn no_database_contains_keys_of_a_removed_task() {
    let Some((server, services)) = start().await else {
        return;
    };
    let (removed, other) = (
        Task::create(&services, TaskServer::Redis).await,
        Task::create(&services, TaskServer::Redis).await,
    );
    for database in DATABASES {
        for task in [&removed, &other] {
            let mut connection = log_in_as(task, database).await;
            let key = format!("{}a", task.get("REDIS_PREFIX"));
            cmd("SET")
                .arg(key)
                .arg(1)
                .exec_async(&mut connection)
                .await
                .unwrap();
        }
        assert_eq!(count_keys(&server, database).await, 2);
    }
    services.remove(removed.id).await.unwrap();
    for database in DATABASES {
        assert_eq!(
            count_keys(&server, database).await,
            1,
            "database {database}"
        );
    }
}

#[tokio::test]
#[ignore = "servers"]
async fn removing_a_task_frees_a_full_redis() {
    let Some((server, services)) = start().await else {
        return;
    };
    let task = Task::create(&services, TaskServer::Redis).await;
    let key = format!("{}large", task.get("REDIS_PREFIX"));
    server
        .ask(&["SETRANGE", &key, "16000000", "a"])
        .await
        .unwrap();
    server
        .ask(&["CONFIG", "SET", "maxmemory", "8mb"])
        .await
        .unwrap();
    assert!(
        server
            .ask(&["SET", "other", "1"])
            .await
            .unwrap_err()
            .contains("OOM")
    );

    // Repairs and other tasks do not wait for free memory either.
    server.ask(&["DEL", "marea-task-users"]).await.unwrap();
    services.repair_redis_users().await.unwrap();
    Task::create(&services, TaskServer::Redis).await;
    assert_eq!(
        server.ask(&["HLEN", "marea-task-users"]).await.unwrap(),
        "2"
    );

    services.remove(task.id).await.unwrap();
    assert!(
        !server
            .ask(&["ACL", "USERS"])
            .await
            .unwrap()
            .contains(task.get("REDIS_USERNAME"))
    );
    server.ask(&["SET", "other", "1"]).await.unwrap();
}

#[tokio::test]
#[ignore = "servers"]
async fn a_user_with_other_rules_gets_the_current_ones_and_keeps_its_connections() {
    let Some((server, services)) = start().await else {
        return;
    };
    let task = Task::create(&services, TaskServer::Redis).await;
    let (user, pattern) = (
        task.get("REDIS_USERNAME"),
        format!("~{}*", task.get("REDIS_PREFIX")),
    );
    server
        .ask(&["ACL", "SETUSER", user, "resetkeys", &pattern, "+@keyspace"])
        .await
        .unwrap();
    let mut connection = log_in_as(&task, 0).await;
    cmd("SCAN")
        .arg(0)
        .exec_async(&mut connection)
        .await
        .unwrap();

    services.repair_redis_users().await.unwrap();
    let error = cmd("SCAN")
        .arg(0)
        .exec_async(&mut connection)
        .await
        .unwrap_err();
    assert!(error.to_string().contains("permission"), "{error}");
    cmd("SET")
        .arg(format!("{}a", task.get("REDIS_PREFIX")))
        .arg(1)
        .exec_async(&mut connection)
        .await
        .unwrap();

    server.ask(&["CONFIG", "RESETSTAT"]).await.unwrap();
    services.repair_redis_users().await.unwrap();
    let commands = server.ask(&["INFO", "commandstats"]).await.unwrap();
    assert!(
        commands.contains("acl|list") && !commands.contains("acl|setuser"),
        "{commands}"
    );
}
