//! Encrypted connections to a broker.

use std::env;
use std::fs::read_to_string;
use std::process::Command;

use messaging::Bus;
use messaging::rabbitmq::{Config, ConnectError, RabbitMqBus};
use messaging::topology::YAML_MANAGER;
use testkit::{Folder, Process, RabbitMq, TlsListener};
use tls::Certificates;

use crate::contract;
use crate::support::{STEP_TIMEOUT, connect_bus};

/// URL of the broker. Set in the process that trusts the broker's authority.
const TRUSTED_URL: &str = "MESSAGING_TRUSTED_URL";

/// Returns the reason why a bus does not connect.
async fn read_failure(url: &str) -> String {
    let bus = RabbitMqBus::connect(Config::new(url)).await.unwrap();
    bus.queue_depth(YAML_MANAGER.name)
        .await
        .unwrap_err()
        .to_string()
}

async fn check_trusted_broker(url: &str) {
    contract::five_thousand_messages_published_at_once_all_arrive(
        connect_bus(Config::new(url)).await,
    )
    .await;
    let wrong_login = Config::new(url.replacen("guest:guest", "nobody:wrong", 1));
    let error = RabbitMqBus::connect(wrong_login).await.err().unwrap();
    assert!(matches!(error, ConnectError::Access(_)), "{error}");
    let error = read_failure(&url.replacen("localhost", "127.0.0.1", 1)).await;
    assert!(error.contains("not valid for name"), "{error}");
}

/// Connects with the certificates in the URL, as the services do, and with given ones, as the runner does.
async fn check_own_certificates(listener: &TlsListener) {
    let TlsListener { url, files, .. } = listener;
    let bus = RabbitMqBus::connect(Config::new(format!("{url}?{}", files.query())))
        .await
        .unwrap();
    bus.queue_depth(YAML_MANAGER.name).await.unwrap();
    let missing = Config::new(format!("{url}?{}.missing", files.query()));
    let error = RabbitMqBus::connect(missing).await.err().unwrap();
    assert!(
        error.to_string().contains("cannot read keyfile="),
        "{error}"
    );

    let [authorities, certificate, key] = [&files.authority, &files.certificate, &files.key]
        .map(|path| Some(read_to_string(path).unwrap()));
    let anonymous = Certificates {
        authorities,
        ..Certificates::default()
    };
    assert!(
        amqp::open_connection(url, "test", anonymous.clone())
            .await
            .is_err()
    );
    amqp::open_connection(
        url,
        "test",
        Certificates {
            certificate,
            key,
            ..anonymous
        },
    )
    .await
    .unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn an_encrypted_connection_requires_a_trusted_certificate_for_the_host() {
    if let Ok(url) = env::var(TRUSTED_URL) {
        return check_trusted_broker(&url).await;
    }
    let Some((_broker, listener)) = RabbitMq::start_with_tls().await else {
        return;
    };
    let url = format!("{}?{}", listener.url, listener.files.client_query());
    let error = read_failure(&url).await;
    assert!(error.contains("certificate"), "{error}");
    check_own_certificates(&listener).await;

    // In a process of its own, because the trusted certificates come from its environment.
    let (folder, test) = (
        Folder::new("tls"),
        "an_encrypted_connection_requires_a_trusted_certificate_for_the_host",
    );
    let mut command = Command::new(env::current_exe().unwrap());
    command.args([
        "--exact",
        &format!("tls::{test}"),
        "--nocapture",
        "--include-ignored",
    ]);
    command
        .env(TRUSTED_URL, &url)
        .env("SSL_CERT_FILE", &listener.files.authority)
        .env_remove("SSL_CERT_DIR");
    let process = Process::start("the trusting process", command, &folder.path().join("log"));
    let end = process.await_end(3 * STEP_TIMEOUT).await;
    // Without a test of this name, the process would also succeed.
    assert!(
        end == Ok(Some(0)) && process.tail().contains("1 passed"),
        "{end:?}\n{}",
        process.tail()
    );
}
