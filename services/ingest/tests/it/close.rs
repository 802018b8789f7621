//! Contests that close or change while ballots arrive.

use std::time::Duration;

use contests::samples;
use serde_json::json;
use testkit::Service;

use crate::{
    harness::{Environment, HarnessOptions, TIMEOUT, code, vote},
    on_both,
    raw::RawRequest,
    stalls::check_in_time,
};

on_both! {
    closing_a_contest_ends_a_stream_and_reports_accepted_ballots,
    closing_a_contest_ends_an_endless_stream,
    a_body_completed_after_the_close_is_refused,
    a_stream_continues_under_the_next_revision,
}

async fn closing_a_contest_ends_a_stream_and_reports_accepted_ballots(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    let mut stream = RawRequest::begin_lines(harness.address).await;
    let invalid = "{\"name\":3}";
    assert!(
        stream
            .send_chunk(format!("{}\n{invalid}\n", vote("in time")).as_bytes())
            .await
    );
    harness.received.wait_for_name("in time", 1).await;
    // A line that starts before the close and ends after it is too late.
    let (before_close, after_close) = (vote("late").to_string(), format!("\n{}\n", vote("late")));
    assert!(stream.send_chunk(before_close.as_bytes()).await);
    harness.set_open(false).await;
    assert!(stream.send_chunk(after_close.as_bytes()).await);
    let (status, answer) = check_in_time(stream.read_response().await);
    assert_eq!(
        (status, code(&answer), &answer["accepted"]),
        (409, "contest-not-open", &json!(1)),
        "{answer}"
    );
    assert_eq!(answer["errors"][0]["position"], 1);
    harness
        .received
        .expect_ballot(answer["ids"][0].as_str().unwrap())
        .await;
    assert_eq!(harness.received.count_name("late"), 0);
}

async fn closing_a_contest_ends_an_endless_stream(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    let stream = RawRequest::begin_lines(harness.address).await;
    let lines = format!("{}\n", vote("one of many")).repeat(20);
    let flood = async { check_in_time(stream.repeat_chunk(lines.as_bytes(), usize::MAX).await) };
    let close = async {
        harness.received.wait_for_name("one of many", 1_000).await;
        harness.set_open(false).await;
    };
    let ((status, answer), ()) = tokio::join!(flood, close);
    assert_eq!(
        (status, code(&answer)),
        (409, "contest-not-open"),
        "{answer}"
    );
    let accepted = usize::try_from(answer["accepted"].as_u64().unwrap()).unwrap();
    harness
        .received
        .wait_for_name("one of many", accepted)
        .await;
    assert_eq!(harness.received.count_name("one of many"), accepted);
}

async fn a_body_completed_after_the_close_is_refused(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    let body = vote("late").to_string();
    let mut slow = RawRequest::begin_json(harness.address, body.len()).await;
    assert!(slow.send_bytes(&body.as_bytes()[..10]).await);
    assert_eq!(harness.cast("/votes", &vote("in time")).await.0, 202);
    harness.set_open(false).await;
    assert!(slow.send_bytes(&body.as_bytes()[10..]).await);
    let (status, answer) = slow.read_response().await;
    assert_eq!(
        (status, code(&answer)),
        (409, "contest-not-open"),
        "{answer}"
    );
}

async fn a_stream_continues_under_the_next_revision(environment: Environment) {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("bands.yaml");
    std::fs::write(&file, samples::BANDS).unwrap();
    let harness = environment
        .start_harness(HarnessOptions::with_folder(directory.path()))
        .await;
    let mut stream = RawRequest::begin_lines(harness.address).await;
    assert!(
        stream
            .send_chunk(format!("{}\n", vote("before")).as_bytes())
            .await
    );
    harness.received.wait_for_name("before", 1).await;
    std::fs::write(&file, samples::BANDS.replace("max: 5", "max: 9")).unwrap();
    let mut nine = vote("after");
    nine["rank"] = json!(9);
    testkit::until(
        "the new definition applies",
        TIMEOUT,
        async || match harness.try_cast("/votes", &nine).await.0 {
            202 => Ok(()),
            status => Err(format!("still {status}")),
        },
    )
    .await
    .unwrap();
    assert!(
        stream.send_chunk(format!("{nine}\n").as_bytes()).await
            && stream.send_bytes(b"0\r\n\r\n").await
    );
    let (status, answer) = check_in_time(stream.read_response().await);
    assert_eq!((status, &answer["accepted"]), (202, &json!(2)), "{answer}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn a_process_paused_during_the_close_accepts_no_late_ballots() {
    let (Some(broker), Some(redis)) = (
        testkit::RabbitMq::shared().await,
        testkit::RedisCluster::shared().await,
    ) else {
        return;
    };
    let (amqp, folder) = (
        broker.create_vhost("ingest-stood-still").await,
        tempfile::tempdir().unwrap(),
    );
    let (records, redis) = (format!("file://{}", folder.path().display()), redis.url());
    let variables = [
        ("MAREA_AMQP", amqp.as_str()),
        ("MAREA_REDIS", &redis),
        ("MAREA_BLOBS", &records),
        ("MAREA_ACCESS", "local"),
        ("MAREA_SAMPLES", "true"),
        ("MAREA_DRAW_KEY", "key"),
        ("MAREA_VOTES_QUEUES", "1"),
        ("MAREA_OTHER_QUEUES", "1"),
    ];
    let (first, second) = tokio::join!(
        Service::start("ingest", &variables),
        Service::start("ingest", &variables)
    );
    let cast = |to: &Service| {
        let request = testkit::http()
            .post(format!("{}/votes", to.url()))
            .json(&vote("x"));
        async move { request.send().await.unwrap().status().as_u16() }
    };
    for process in [&first, &second] {
        let is_accepted = async || match cast(process).await {
            202 => Ok(()),
            status => Err(status),
        };
        testkit::until("the process accepts votes", TIMEOUT, is_accepted)
            .await
            .unwrap();
    }
    first.process().pause();
    let gate = testkit::http()
        .put(format!("{}/contests/bands/gate", second.url()))
        .json(&json!({ "open": false }));
    assert_eq!(gate.send().await.unwrap().status(), 200);
    // Longer than a process may use its gates without reading them again.
    tokio::time::sleep(Duration::from_secs(3)).await;
    let late: Vec<_> = (0..20).map(|_| tokio::spawn(cast(&first))).collect();
    // Time for the requests to reach the socket of the paused process.
    tokio::time::sleep(Duration::from_millis(500)).await;
    first.process().resume();
    for status in futures::future::join_all(late).await {
        let status = status.unwrap();
        assert!(status == 503 || status == 409, "{status}");
    }
}
