//! Removal of a task while servers are down.

use std::{collections::BTreeSet, time::Duration};

use object_store::ObjectStoreExt;
use task_model::{TaskId, TaskServer};
use task_services::{RabbitMqSettings, Settings, TaskServers};
use testkit::{Gateway, RabbitMq, RedisCluster, S3, http, until};

use crate::{
    storage::{find_files, open_as, path_in},
    world::{BUCKET, LIMITS, Task, connect, rabbitmq_settings, redis_settings, storage_settings},
};

/// Time for a fail-over on a busy machine.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(60);

async fn create_task(services: &TaskServers) -> Task {
    let (id, needs) = (TaskId::new(), BTreeSet::from(TaskServer::ALL));
    let provided = services
        .provide(id, &needs, 1, &LIMITS, &Default::default())
        .await
        .unwrap();
    Task {
        id,
        variables: provided.variables,
    }
}

#[tokio::test]
#[ignore = "servers"]
async fn a_task_is_removed_once_all_servers_answer_again() {
    let (Some(broker), Some(cluster)) = (RabbitMq::shared().await, RedisCluster::start().await)
    else {
        return;
    };
    let Some(s3) = S3::start_with_iam().await else {
        return;
    };
    let management = broker.management(0).replace("guest:guest@", "");
    let gateway = Gateway::start(&[("/", vec![management.clone()])]).await;
    let rabbitmq = RabbitMqSettings {
        management: gateway.url.replace("http://", "http://guest:guest@"),
        ..rabbitmq_settings(broker)
    };
    let services = connect(Settings {
        rabbitmq: Some(rabbitmq),
        redis: Some(redis_settings(&cluster)),
        storage: Some(storage_settings(&s3, Some(s3.iam_url()))),
        ..Settings::default()
    });
    let task = create_task(&services).await;
    open_as(&task.variables)
        .put(&path_in(&task, "file"), "text".into())
        .await
        .unwrap();

    gateway.set_routes(&[]);
    s3.kill();
    cluster.kill(0);
    services.remove(task.id).await.expect_err("no server works");
    gateway.set_routes(&[("/", vec![management])]);
    s3.restart().await;
    until("the removal after a fail-over", FAILOVER_TIMEOUT, || {
        services.remove(task.id)
    })
    .await
    .unwrap();

    assert_eq!(find_files(&s3.data().join(BUCKET)).len(), 0);
    let users = http()
        .get(format!("{}/api/users", broker.management(0)))
        .send()
        .await
        .unwrap()
        .text()
        .await
        .unwrap();
    assert!(!users.contains(task.get("RABBITMQ_USERNAME")), "{users}");
    for node in 1..6 {
        let users = cluster.ask(node, &["ACL", "USERS"]).await.unwrap();
        assert!(!users.contains(task.get("REDIS_USERNAME")), "{users}");
    }
}
