//! Servers with their own authority, which require client certificates.

use std::fs::read_to_string;

use task_model::{TaskId, TaskServer};
use task_services::{RabbitMqSettings, RedisSettings, Settings};
use testkit::{RabbitMq, RedisServer, TlsFiles};

use crate::world::{Task, connect};

fn assert_has_certificates(task: &Task, prefix: &str, files: &TlsFiles) {
    for (name, path) in [
        ("CA", &files.authority),
        ("CERT", &files.certificate),
        ("KEY", &files.key),
    ] {
        assert_eq!(
            task.get(&format!("{prefix}_TLS_{name}")),
            read_to_string(path).unwrap()
        );
    }
}

#[tokio::test]
#[ignore = "servers"]
async fn marea_and_pods_get_the_certificates_for_redis() {
    let Some((_server, url, files)) = RedisServer::start_with_tls().await else {
        return;
    };
    let admin = format!("{url}?{}", files.query());
    let connect_with = |address: &str| {
        let redis = Some(RedisSettings {
            address: address.to_owned(),
            admin: admin.clone(),
        });
        connect(Settings {
            redis,
            ..Settings::default()
        })
    };
    let task = Task::create(&connect_with(&admin), TaskServer::Redis).await;
    assert_has_certificates(&task, "REDIS", &files);
    assert!(!task.get("REDIS_URL").contains('?'));

    let task = Task::create(&connect_with(&url), TaskServer::Redis).await;
    assert!(
        !task.variables.keys().any(|name| name.contains("TLS")),
        "the administrator's files are not for pods"
    );
}

#[tokio::test]
#[ignore = "servers"]
async fn marea_and_pods_get_the_certificates_for_rabbitmq() {
    let Some((_broker, listener)) = RabbitMq::start_with_tls().await else {
        return;
    };
    let connect_with = |query: String| {
        let address = format!("{}?{}", listener.url, listener.files.query());
        let rabbitmq = Some(RabbitMqSettings {
            address,
            management: format!("{}?{query}", listener.management),
        });
        connect(Settings {
            rabbitmq,
            ..Settings::default()
        })
    };
    let services = connect_with(listener.files.query());
    let task = Task::create(&services, TaskServer::Rabbitmq).await;
    assert_has_certificates(&task, "RABBITMQ", &listener.files);
    assert_eq!(
        task.get("RABBITMQ_MANAGEMENT_URL"),
        listener.management.replace("guest:guest@", "")
    );
    services.remove(task.id).await.unwrap();

    let without_certificate = connect_with(listener.files.authority_query());
    assert!(without_certificate.remove(TaskId::new()).await.is_err());
}
