//! Redis Cluster. Every node redirects to the key's master, so the source may name any of them.

use std::collections::BTreeMap;

use scaling::{Measurement, MissingReason};
use testkit::RedisCluster;
use tokio::net::TcpListener;

use super::{find_error, find_reason, measure, open, query};

/// Runs a command on the master of its key: the second word, or the third of `XGROUP`.
async fn run(redis: &RedisCluster, words: &[&str]) {
    let key = if words[0] == "XGROUP" {
        words[2]
    } else {
        words[1]
    };
    let master = redis.master_of(key).await.unwrap();
    redis.ask(master, words).await.unwrap();
}

fn rule_file(url: &str) -> String {
    format!("sources: {{source: {{type: redis, url: '{url}'}}}}")
}

#[tokio::test]
#[ignore = "servers"]
async fn lists_streams_and_numbers_are_measured_through_any_node() {
    let Some(redis) = RedisCluster::shared().await else {
        return;
    };
    run(redis, &["DEL", "sources:list"]).await;
    run(redis, &["RPUSH", "sources:list", "a", "b", "c"]).await;
    run(redis, &["ZADD", "sources:sorted", "5", "a", "9", "b"]).await;
    run(redis, &["SADD", "sources:set", "a"]).await;
    run(redis, &["SET", "sources:number", "12.5"]).await;
    run(redis, &["SET", "sources:text", "twelve"]).await;
    for url in redis.urls() {
        let sources = open(&rule_file(&url));
        for (key, amount, expected) in [
            ("sources:list", "list_length", Measurement::Value(3.0)),
            ("sources:sorted", "list_length", Measurement::Value(2.0)),
            ("sources:set", "list_length", Measurement::Value(1.0)),
            ("sources:no-list", "list_length", Measurement::Value(0.0)),
            ("sources:number", "number", Measurement::Value(12.5)),
            (
                "sources:text",
                "number",
                Measurement::Missing(MissingReason::NotANumber),
            ),
            (
                "sources:nothing",
                "number",
                Measurement::Missing(MissingReason::Empty),
            ),
        ] {
            assert_eq!(
                measure(&sources, query(&[("key", key), ("measure", amount)])).await,
                expected,
                "{url} {key}"
            );
        }
    }
    let sources = open(&rule_file(&redis.url()));
    let error = find_error(
        &sources,
        query(&[("key", "sources:text"), ("measure", "list_length")]),
    )
    .await;
    assert!(
        error.contains("WRONGTYPE") && error.contains("the key is a string"),
        "{error}"
    );
}

#[tokio::test]
#[ignore = "servers"]
async fn a_consumer_group_has_unread_and_pending_entries_and_work_per_consumer() {
    let Some(redis) = RedisCluster::shared().await else {
        return;
    };
    run(redis, &["DEL", "sources:stream"]).await;
    for _ in 0..5 {
        run(redis, &["XADD", "sources:stream", "*", "field", "value"]).await;
    }
    run(
        redis,
        &["XGROUP", "CREATE", "sources:stream", "workers", "0"],
    )
    .await;
    let master = redis.master_of("sources:stream").await.unwrap();
    let read = [
        "XREADGROUP",
        "GROUP",
        "workers",
        "pod-a",
        "COUNT",
        "2",
        "STREAMS",
        "sources:stream",
        ">",
    ];
    redis.ask(master, &read).await.unwrap();
    let sources = open(&rule_file(&redis.url()));
    let stream = |amount, group| {
        query(&[
            ("key", "sources:stream"),
            ("measure", amount),
            ("group", group),
        ])
    };
    assert_eq!(
        measure(&sources, stream("stream_lag", "workers")).await,
        Measurement::Value(3.0)
    );
    assert_eq!(
        measure(&sources, stream("stream_pending", "workers")).await,
        Measurement::Value(2.0)
    );
    let pods = sources
        .measure_pods(&stream("stream_pending", "workers"), "pod")
        .await
        .unwrap();
    assert_eq!(
        pods.into_iter().collect::<Vec<_>>(),
        [("pod-a".to_owned(), 2.0)]
    );
    let error = find_error(&sources, stream("stream_lag", "others")).await;
    assert_eq!(error, "`group`: the stream has no group `others`");
}

#[tokio::test]
#[ignore = "servers"]
async fn a_stream_that_does_not_exist_is_an_empty_answer() {
    let Some(redis) = RedisCluster::shared().await else {
        return;
    };
    let sources = open(&rule_file(&redis.url()));
    let absent = query(&[
        ("key", "sources:no-stream"),
        ("measure", "stream_pending"),
        ("group", "workers"),
    ]);
    assert_eq!(
        sources.measure_pods(&absent, "pod").await,
        Ok(BTreeMap::new())
    );
    assert_eq!(find_reason(&sources, absent).await, MissingReason::Empty);
}

#[tokio::test]
#[ignore = "servers"]
async fn a_hash_holds_work_per_pod() {
    let Some(redis) = RedisCluster::shared().await else {
        return;
    };
    run(redis, &["DEL", "sources:pods"]).await;
    run(redis, &["HSET", "sources:pods", "pod-a", "1", "pod-b", "0"]).await;
    let (sources, number) = (
        open(&rule_file(&redis.url())),
        query(&[("key", "sources:pods"), ("measure", "number")]),
    );
    let pods: Vec<_> = sources
        .measure_pods(&number, "pod")
        .await
        .unwrap()
        .into_iter()
        .collect();
    assert_eq!(pods, [("pod-a".to_owned(), 1.0), ("pod-b".to_owned(), 0.0)]);
}

#[tokio::test]
#[ignore = "servers"]
async fn a_source_survives_the_loss_of_a_master() {
    let Some(redis) = RedisCluster::start().await else {
        return;
    };
    let master = redis.master_of("list").await.unwrap();
    run(&redis, &["RPUSH", "list", "a", "b"]).await;
    redis.await_replica(master).await;
    let sources = open(&rule_file(&redis.url()));
    let length = || query(&[("key", "list"), ("measure", "list_length")]);
    assert_eq!(measure(&sources, length()).await, Measurement::Value(2.0));
    redis.kill(master);
    let reason = find_reason(&sources, length()).await;
    assert!(matches!(reason, MissingReason::Error(_)), "{reason:?}");
    let measured = testkit::until(
        "the replica's answer",
        std::time::Duration::from_secs(60),
        || async {
            let measured = measure(&sources, length()).await;
            if measured == Measurement::Value(2.0) {
                Ok(())
            } else {
                Err(format!("{measured:?}"))
            }
        },
    );
    measured.await.unwrap();
}

#[tokio::test]
async fn one_server_has_half_of_the_time_limit() {
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = silent.local_addr().unwrap();
    let sources = open(&format!(
        "sources: {{source: {{type: redis, url: 'redis://{address}', timeout: 3s}}}}"
    ));
    let error = find_error(
        &sources,
        query(&[("key", "list"), ("measure", "list_length")]),
    )
    .await;
    assert_eq!(
        error,
        format!("{address} cannot be reached: no answer within 1.5 s")
    );
}
