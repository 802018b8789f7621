//! `marea up` over real stores that fail.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use testkit::{RedisCluster, S3, assert_in_time, http};

use crate::{
    deadlines::send_in_time,
    program::{Up, ok},
};

/// Longer than any value read from a store is used without reading it again.
const OUTAGE_TIME: Duration = Duration::from_secs(12);

/// Number of votes that are not counted yet when the process stops.
const VOTES: i32 = 20;
/// Shorter than the time that stopping may take while the servers answer.
const STOP_TIMEOUT: Duration = Duration::from_secs(15);

async fn get(up: &Up, path: &str) -> (u16, Value) {
    let answer = http()
        .get(format!("{}{path}", up.server))
        .send()
        .await
        .expect("answered");
    (answer.status().as_u16(), answer.json().await.expect("JSON"))
}

#[tokio::test]
#[ignore = "servers"]
async fn up_takes_votes_while_redis_and_object_storage_are_down_and_counts_them_afterwards() {
    let (Some(redis), Some(s3)) = (RedisCluster::start().await, S3::start().await) else {
        return;
    };
    let dir = tempfile::tempdir().expect("a folder");
    let options = [
        ("aws_endpoint", s3.url()),
        ("aws_region", s3.region()),
        ("aws_access_key_id", s3.key()),
        ("aws_secret_access_key", s3.secret()),
        ("aws_allow_http", "true"),
    ];
    let options = options
        .map(|(key, value)| format!("{key}={value}"))
        .join(",");
    let (redis_url, bucket) = (redis.url(), s3.create_bucket("records"));
    let flags = [
        "--ephemeral",
        "--redis",
        &redis_url,
        "--blobs",
        &bucket,
        "--blobs-option",
        &options,
    ];
    let up = Up::start(&dir.path().join("marea"), &flags);
    let nodes = 0..redis.urls().len();
    nodes.clone().for_each(|node| redis.pause(node));
    s3.pause();

    let (began, mut votes) = (Instant::now(), 0);
    while began.elapsed() < OUTAGE_TIME {
        let ballot = json!({ "name": "Alux", "album": "Leyenda", "year": 1989, "rank": 5 });
        let answer = send_in_time(
            http()
                .post(format!("{}/votes/bands", up.server))
                .json(&ballot),
        )
        .await;
        assert_eq!(answer.status(), 202);
        votes += 1;
    }
    let (status, ready) = get(&up, "/readyz").await;
    assert_eq!((status, &ready["ready"]), (200, &json!(true)), "{ready}");
    for part in ["records", "states", "tallies"] {
        assert!(ready["not_ready"][part].is_string(), "{part}: {ready}");
    }
    let doctor = up.run(&["doctor"]);
    assert!(
        doctor.code == 1 && doctor.out.contains("FAIL  parts"),
        "{}",
        doctor.out
    );
    assert!(
        doctor.out.contains("ok    ready") && doctor.out.contains("tallies: "),
        "{}",
        doctor.out
    );

    s3.resume();
    nodes.for_each(|node| redis.resume(node));
    redis.await_ok().await;
    let counted = async || {
        let (status, standings) = get(&up, "/contests/bands/standings").await;
        if status == 200 && standings["totals"]["counted"] == votes {
            Ok(())
        } else {
            Err(standings.to_string())
        }
    };
    let counted =
        testkit::until("every vote to be counted", Duration::from_secs(90), counted).await;
    counted.unwrap_or_else(|e| panic!("{e}; expected {votes} votes"));
    ok(up.run(&["contest", "close", "bands"]));
}

#[tokio::test]
#[ignore = "servers"]
async fn up_ends_soon_while_redis_is_down_and_counts_the_votes_at_the_next_start() {
    let Some(redis) = RedisCluster::start().await else {
        return;
    };
    let dir = tempfile::tempdir().expect("a folder");
    let (data, url) = (dir.path().join("data"), redis.url());
    let up = Up::start(&data, &["--redis", &url]);
    let nodes = 0..redis.urls().len();
    nodes.clone().for_each(|node| redis.pause(node));
    for year in 1980..1980 + VOTES {
        let ballot = json!({ "name": "Alux", "album": "Leyenda", "year": year, "rank": 5 });
        let answer = send_in_time(
            http()
                .post(format!("{}/votes/bands", up.server))
                .json(&ballot),
        )
        .await;
        assert_eq!(answer.status(), 202);
    }
    let began = Instant::now();
    assert_eq!(up.interrupt(), 0);
    let stop_time = began.elapsed();

    nodes.for_each(|node| redis.resume(node));
    redis.await_ok().await;
    let up = Up::start(&data, &["--redis", &url]);
    let counted = async || match get(&up, "/contests/bands/standings").await {
        (200, standings) if standings["totals"]["counted"] == VOTES => Ok(()),
        (status, standings) => Err(format!("{status}: {standings}")),
    };
    testkit::until("every vote to be counted", Duration::from_secs(90), counted)
        .await
        .expect("counted");
    assert_in_time("the stop", stop_time, STOP_TIMEOUT);
}
