//! Starts the real peers. Their results are comparable only if they do the same work.

use std::time::Duration;

use testkit::{RabbitMq, http, report_skipped, until};

use super::{FASTIFY, GO, Peer, start_peers};

/// Name of the virtual host on the shared broker.
const VHOST: &str = "loadtest-peers";
/// Time limit until the broker reports the length of its queues.
const TIMEOUT: Duration = Duration::from_secs(30);
const VALID: [&str; 2] = [
    r#"{"name":"Portishead","album":"Dummy","year":1994,"rank":5}"#,
    r#"{"name":"Portishead","album":"Dummy","year":1994,"rank":5,"id":"first","other":true}"#,
];
const INVALID: [&str; 6] = [
    r#"{"name":"Portishead","album":"Dummy","year":1994}"#,
    r#"{"name":"Portishead","album":"Dummy","year":1994,"rank":6}"#,
    r#"{"name":"Portishead","album":"Dummy","year":1899,"rank":5}"#,
    r#"{"name":"","album":"Dummy","year":1994,"rank":5}"#,
    r#"{"name":"Portishead","album":"Dummy","year":1994,"rank":5,"id":""}"#,
    r#"{"name":"Portishead""#,
];

async fn post(peer: &Peer, vote: &'static str) -> u16 {
    let request = http()
        .post(format!("{}/votes", peer.url))
        .header("content-type", "application/json");
    request
        .body(vote)
        .send()
        .await
        .expect("the peer responds")
        .status()
        .as_u16()
}

#[tokio::test]
#[ignore = "servers"]
async fn every_peer_refuses_the_same_votes_and_queues_all_others() {
    let Some(rabbit) = RabbitMq::shared().await else {
        return;
    };
    let amqp = rabbit.create_vhost(VHOST).await;
    let folder = tempfile::tempdir().unwrap();
    let peers = start_peers(&amqp, folder.path()).await.unwrap();
    for name in [FASTIFY, GO]
        .into_iter()
        .filter(|name| peers.iter().all(|peer| peer.name != *name))
    {
        report_skipped(&format!(
            "cannot install the peer {name} (loadtest/peers/README.md lists its requirements)"
        ));
    }
    for peer in &peers {
        for vote in VALID {
            assert_eq!(post(peer, vote).await, 202, "{} and {vote}", peer.name);
        }
        for vote in INVALID {
            assert_eq!(post(peer, vote).await, 400, "{} and {vote}", peer.name);
        }
    }
    let expected = vec![VALID.len() as u64; peers.len()];
    let check_queues = || async {
        let queues = rabbit.depths(0, VHOST).await?;
        let ready: Vec<u64> = queues.iter().map(|queue| queue.ready).collect();
        if ready == expected {
            Ok(())
        } else {
            Err(format!("{queues:?}"))
        }
    };
    until(
        "every valid vote in its peer's queue",
        TIMEOUT,
        check_queues,
    )
    .await
    .unwrap();
    drop(peers);
    rabbit.delete_vhost(VHOST).await;
}
