//! Contests that close or change while ballots arrive.

use std::time::Duration;

use contests::samples;
use reqwest::Method;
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

/// The ways in which an organizer ends the voting: method, path below the contest, and body.
const ENDINGS: [(Method, &str, &str); 4] = [
    (Method::PUT, "/gate", r#"{"open": false}"#),
    (Method::PUT, "/round", r#"{"round": 2}"#),
    (Method::PUT, "", "open: {to: 2020-01-01T00:00:00Z}"),
    (Method::DELETE, "", ""),
];

/// The pause lasts only as long as the organizer's request.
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
        ("MAREA_VOTES_QUEUES", "1"),
        ("MAREA_OTHER_QUEUES", "1"),
    ];
    let (paused, other) = tokio::join!(
        Service::start("ingest", &variables),
        Service::start("ingest", &variables)
    );

    for (number, (method, path, body)) in ENDINGS.into_iter().enumerate() {
        let name = format!("song-{number}");
        let url = format!("{}/contests/{name}", other.url());
        let file = format!(
            "name: {name}\ntitle: Song\nkind: votes\nfields: {{song: {{type: string}}}}\ntallies: {{songs: {{by: [song]}}}}\n"
        );
        let create = testkit::http()
            .put(&url)
            .header("content-type", "application/yaml");
        assert_eq!(
            create.body(file.clone()).send().await.unwrap().status(),
            200
        );
        let is_accepted = async || match cast_in_first_round(&paused, &name, CASTS[0]).await {
            202 => Ok(()),
            status => Err(status),
        };
        testkit::until("the process accepts votes", TIMEOUT, is_accepted)
            .await
            .unwrap();

        let (media_type, body) = match path {
            "" => ("application/yaml", file + body),
            _ => ("application/json", body.to_owned()),
        };
        let end = testkit::http()
            .request(method, url + path)
            .header("content-type", media_type);
        paused.process().pause();
        let ended = end.body(body).send().await.unwrap();
        assert!(ended.status().is_success(), "{ended:?}");

        let late = CASTS.repeat(7).into_iter();
        let late: Vec<_> = late
            .map(|cast| tokio::spawn(cast_in_first_round(&paused, &name, cast)))
            .collect();
        // Time for the requests to reach the socket of the paused process.
        tokio::time::sleep(Duration::from_millis(100)).await;
        paused.process().resume();
        for status in futures::future::join_all(late).await {
            let status = status.unwrap();
            assert!([404, 409, 503].contains(&status), "{name}: {status}");
        }
    }
}

/// A single ballot, an array and a stream, with their media types.
const CASTS: [(&str, &str); 3] = [
    ("application/json", r#"{"song": "Luna"}"#),
    ("application/json", r#"[{"song": "Luna"}]"#),
    ("application/x-ndjson", "{\"song\": \"Luna\"}\n"),
];

fn cast_in_first_round(
    ingest: &Service,
    contest: &str,
    (media_type, body): (&str, &'static str),
) -> impl Future<Output = u16> + use<> {
    let request = testkit::http()
        .post(format!("{}/votes/{contest}", ingest.url()))
        .header("x-round", "1")
        .header("content-type", media_type)
        .body(body);
    async move { request.send().await.unwrap().status().as_u16() }
}
