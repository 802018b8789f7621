//! Redis without a cluster: fail-overs behind one address, and encrypted connections.

use std::fs;

use task_model::Fact;
use task_states::{
    StateStore,
    redis::{ConnectError, RedisStateStore},
};
use testkit::{RedisServer, until};

use crate::{facts::Task, proxy::Proxy};

async fn find_error(url: &str) -> ConnectError {
    RedisStateStore::connect(url)
        .await
        .err()
        .expect("the connection fails")
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_write_reaches_the_new_master_after_a_failover_behind_one_address() {
    let (Some(old), Some(new)) = (RedisServer::start().await, RedisServer::start().await) else {
        return;
    };
    let proxy = Proxy::start(old.port()).await;
    let states = RedisStateStore::connect(&proxy.url())
        .await
        .expect("the server answers");
    let before = states.read_incarnation().await.expect("an answer");
    // Like a managed service, this leaves the connections to the old master open.
    old.ask(&["REPLICAOF", "127.0.0.1", &new.port().to_string()])
        .await
        .expect("an answer");
    proxy.switch_to(new.port());

    let task = Task::new();
    states
        .add_facts(&[task.submitted()])
        .await
        .expect("the new master takes the write");
    assert_eq!(
        new.ask(&["EXISTS", &format!("marea:{{{}}}", task.key.id)])
            .await
            .as_deref(),
        Ok("1")
    );
    assert_ne!(
        states.read_incarnation().await.expect("an answer"),
        before,
        "writes may have been lost"
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn an_encrypted_connection_uses_the_authority_and_the_client_certificate_of_the_url() {
    let Some((server, url, files)) = RedisServer::start_with_tls().await else {
        return;
    };
    let states = RedisStateStore::connect(&format!("{url}?{}", files.query()))
        .await
        .expect("the server answers");
    states
        .add_facts(&[Task::new().submitted()])
        .await
        .expect("an answer");

    let error = find_error(&format!("{url}?{}", files.client_query())).await;
    assert!(error.to_string().contains("certificate"), "{error}");
    let error = find_error(&format!("{url}?{}", files.authority_query())).await;
    assert!(matches!(error, ConnectError::Unreachable(_)), "{error}");

    // Each new connection reads the files again.
    let key = fs::read(&files.key).expect("readable");
    fs::write(&files.key, "").expect("writable");
    server
        .ask(&["CLIENT", "KILL", "TYPE", "normal"])
        .await
        .expect("an answer");
    let within = std::time::Duration::from_secs(30);
    let refused = until("the empty key is noticed", within, || async {
        let answer = format!("{:?}", states.check_ready().await);
        if answer.contains("needs a key") {
            Ok(())
        } else {
            Err(answer)
        }
    });
    refused.await.expect("the key is read again");
    fs::write(&files.key, key).expect("writable");
    until("the renewed key is used", within, || states.check_ready())
        .await
        .expect("the key is read again");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_wrong_certificate_is_explained_at_the_start() {
    let Some((_server, url, files)) = RedisServer::start_with_tls().await else {
        return;
    };
    let (authority, certificate, key) = (
        files.authority.display(),
        files.certificate.display(),
        files.key.display(),
    );
    let large = files.key.with_extension("large");
    fs::write(&large, vec![b'a'; (1 << 20) + 1]).expect("writable");
    for (query, expected) in [
        (
            format!("cacertfile={authority}.missing"),
            "cannot read cacertfile=",
        ),
        (
            format!("cacertfile={}", large.display()),
            "larger than 1 MiB",
        ),
        (format!("cacertfile={key}"), "the CA is not a certificate"),
        (
            format!("certfile={key}"),
            "the client certificate is not a certificate",
        ),
        (format!("certfile={certificate}"), "needs a key"),
        (format!("keyfile={key}"), "has no certificate"),
        (
            format!("certfile={authority}&keyfile={key}"),
            "belongs to another certificate",
        ),
    ] {
        let error = find_error(&format!("{url}?{query}")).await;
        assert!(
            matches!(&error, ConnectError::Url(reason) if reason.contains(expected)),
            "{query}: {error}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_recent_status_has_the_revisions_that_an_earlier_version_has_added() {
    let Some(server) = RedisServer::start().await else {
        return;
    };
    let states = RedisStateStore::connect(&format!("redis://127.0.0.1:{}", server.port()))
        .await
        .expect("the server answers");
    let task = Task::new();
    let add_release = async |revision| {
        states
            .add_facts(&[Fact {
                revision,
                ..task.applied()
            }])
            .await
            .unwrap()
    };
    let read_recent = async || {
        let status = states.read_recent_status(&task.key).await.unwrap().unwrap();
        (status.desired_revision, status.revisions.len())
    };
    for revision in 1..=120 {
        add_release(revision).await;
    }
    assert_eq!(read_recent().await, (120, 16));

    // Format 6 stored only the fact and the version.
    let fact = Fact {
        revision: 122,
        ..task.applied()
    };
    let hash = format!("marea:{{{}}}", task.key.id);
    let value = format!("{:020}{}", 0, serde_json::to_string(&fact).unwrap());
    server
        .ask(&["HSET", &hash, &fact.set_member(), &value, "version", "121"])
        .await
        .unwrap();
    assert_eq!(read_recent().await, (122, 121));

    add_release(121).await;
    assert_eq!(read_recent().await, (122, 16));
}
