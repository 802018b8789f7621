//! Invalid requests: each gets a clear error, and none of them reaches the queue.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};

use crate::{
    harness::{Environment, Harness, HarnessOptions, code, vote},
    on_both,
    raw::RawRequest,
    stalls::check_in_time,
};

on_both! {
    every_invalid_request_gets_a_clear_error,
    wrong_routes_and_media_types_get_helpful_errors,
    invalid_lengths_and_stalled_clients_get_an_error,
    a_stream_without_a_ballot_is_an_empty_body,
    a_line_that_is_too_long_is_skipped_and_reported,
    elements_that_are_not_json_are_reported_and_the_others_count,
    a_line_that_never_ends_ends_the_stream,
    repeated_headers_are_refused,
}

fn change_vote(field: &str, value: Value) -> String {
    let mut vote = vote("x");
    vote[field] = value;
    vote.to_string()
}

async fn every_invalid_request_gets_a_clear_error(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    let million_objects = format!("[{}]", vec!["{}"; 1_000_000].join(","));
    let too_many_votes = format!("[{}]", vec![vote("x").to_string(); 11_000].join(","));
    let table: Vec<(&str, Vec<u8>, u16, &str)> = vec![
        ("/votes", b"{\"name\":".to_vec(), 400, "invalid-json"),
        (
            "/votes",
            b"{\"name\":\"x\"} x".to_vec(),
            400,
            "invalid-json",
        ),
        ("/votes", vec![], 400, "empty-body"),
        ("/votes", b"  \n ".to_vec(), 400, "empty-body"),
        (
            "/votes",
            b"{\"name\":\"\xff\xfe\",\"album\":\"a\",\"year\":1989,\"rank\":1}".to_vec(),
            400,
            "invalid-json",
        ),
        ("/votes", b"[]".to_vec(), 422, "empty-array"),
        ("/votes", b"3".to_vec(), 422, "invalid-ballot"),
        (
            "/votes",
            change_vote("rank", json!(0)).into(),
            422,
            "invalid-ballot",
        ),
        (
            "/votes",
            change_vote("rank", json!(6)).into(),
            422,
            "invalid-ballot",
        ),
        (
            "/votes",
            change_vote("rank", json!("five")).into(),
            422,
            "invalid-ballot",
        ),
        (
            "/votes",
            change_vote("rank", json!(2.5)).into(),
            422,
            "invalid-ballot",
        ),
        (
            "/votes",
            change_vote("year", json!(99_999)).into(),
            422,
            "invalid-ballot",
        ),
        (
            "/votes",
            change_vote("name", json!("x".repeat(1 << 20))).into(),
            422,
            "invalid-ballot",
        ),
        (
            "/votes",
            change_vote("name", json!("a\u{0}b")).into(),
            422,
            "invalid-ballot",
        ),
        (
            "/votes",
            change_vote("colour", json!("red")).into(),
            422,
            "invalid-ballot",
        ),
        ("/votes", b"{}".to_vec(), 422, "invalid-ballot"),
        ("/votes", million_objects.into(), 413, "too-large"),
        ("/votes", too_many_votes.into(), 413, "too-large"),
        ("/votes", vec![b' '; 5 << 20], 413, "too-large"),
        (
            "/votes/nothing",
            vote("x").to_string().into(),
            404,
            "not-found",
        ),
        (
            "/contests/No%20Name/ballots",
            vote("x").to_string().into(),
            404,
            "not-found",
        ),
    ];
    for (path, body, status, expected_code) in table {
        let shown = String::from_utf8_lossy(&body[..body.len().min(60)]).into_owned();
        let (found, answer) = harness.send(harness.post(path, body)).await;
        assert_eq!(
            (found, code(&answer)),
            (status, expected_code),
            "{shown}: {answer}"
        );
        assert!(!answer["detail"].as_str().unwrap().is_empty());
    }
    assert!(harness.received.ballots.lock().is_empty());
    assert_eq!(harness.cast("/votes", &vote("good")).await.0, 202);
}

async fn wrong_routes_and_media_types_get_helpful_errors(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    let (status, answer) = harness.cast("/scores/bands", &vote("x")).await;
    assert_eq!(status, 404);
    assert!(
        answer["detail"]
            .as_str()
            .unwrap()
            .contains("POST /votes/bands"),
        "{answer}"
    );
    let without_type = harness
        .http
        .post(format!("{}/votes", harness.url))
        .body("name=x");
    assert_eq!(harness.send(without_type).await.0, 415);
    let compressed = harness
        .post("/votes", vote("x").to_string())
        .header("content-encoding", "gzip");
    assert_eq!(harness.send(compressed).await.0, 415);
    let get = harness.http.get(format!("{}/votes", harness.url));
    assert_eq!(harness.send(get).await.0, 405);
    let foreign = harness
        .post("/votes", vote("x").to_string())
        .header("host", "evil.example");
    assert_eq!(harness.send(foreign).await.0, 403);
}

/// Sends raw bytes and returns the start of the response.
async fn send_bytes(harness: &Harness, bytes: &[u8]) -> String {
    let mut stream = TcpStream::connect(harness.address).await.unwrap();
    stream.write_all(bytes).await.unwrap();
    let mut answer = vec![0; 4096];
    let read = testkit::await_within(
        "a response",
        Duration::from_secs(30),
        stream.read(&mut answer),
    )
    .await
    .unwrap();
    String::from_utf8_lossy(&answer[..read]).into_owned()
}

async fn invalid_lengths_and_stalled_clients_get_an_error(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    let head = "POST /votes HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n";
    assert!(
        send_bytes(
            &harness,
            format!("{head}content-length: -5\r\n\r\n{{}}").as_bytes()
        )
        .await
        .contains("400")
    );
    let slow = send_bytes(
        &harness,
        format!("{head}content-length: 500\r\n\r\n{{\"name\"").as_bytes(),
    )
    .await;
    assert!(
        slow.contains("408") && slow.contains("request-timeout"),
        "{slow}"
    );
    let head = head.replace("application/json", "application/x-ndjson");
    let line = vote("counts").to_string();
    let chunk = format!(
        "{head}transfer-encoding: chunked\r\n\r\n{:x}\r\n{line}\n\r\n",
        line.len() + 1
    );
    let stream = send_bytes(&harness, chunk.as_bytes()).await;
    assert!(
        !stream.contains("outcome-unknown"),
        "{}{stream}",
        testkit::TIMED_OUT
    );
    assert!(
        stream.contains("408") && stream.contains("\"accepted\":1"),
        "ballots before the pause count: {stream}"
    );
}

async fn a_stream_without_a_ballot_is_an_empty_body(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    for body in ["", "\n", " \n\r\n\n "] {
        let url = format!("{}/votes", harness.url);
        let request = harness
            .http
            .post(url)
            .header("content-type", "application/x-ndjson")
            .body(body);
        let (status, answer) = harness.send(request).await;
        assert_eq!(
            (status, code(&answer)),
            (400, "empty-body"),
            "{body:?}: {answer}"
        );
    }
}

async fn a_line_that_is_too_long_is_skipped_and_reported(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    let long = format!("{{\"name\":\"{}\"}}", "x".repeat(1 << 20));
    let lines = format!("{}\n{long}\n{}\n", vote("a"), vote("b"));
    let request = harness
        .http
        .post(format!("{}/votes", harness.url))
        .header("content-type", "application/x-ndjson");
    let (status, answer) = harness.send(request.body(lines)).await;
    assert_eq!(
        (status, &answer["accepted"], &answer["rejected"][0]["code"]),
        (202, &json!(2), &json!("line_too_long"))
    );
}

async fn elements_that_are_not_json_are_reported_and_the_others_count(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    let (a, b) = (vote("a").to_string(), vote("b").to_string());
    let huge_number = change_vote("rank", json!(7)).replace('7', "1e999");
    let lone_surrogate = change_vote("name", json!("X")).replace('X', "\\ud800");
    let body = format!("[{a}, {huge_number}, {lone_surrogate}, nonsense, {{\"name\": [}}, {b}]\n");
    let (status, answer) = harness.send(harness.post("/votes", body)).await;
    // The unclosed bracket swallows the rest of the array.
    assert_eq!((status, code(&answer)), (400, "invalid-json"), "{answer}");
    let body = format!("[{a}, {huge_number}, {lone_surrogate}, nonsense, {b}]\n");
    let (status, answer) = harness.send(harness.post("/votes", body)).await;
    assert_eq!(
        (status, &answer["accepted"], &answer["rejections"]),
        (202, &json!(2), &json!(3)),
        "{answer}"
    );
    let rejected: Vec<_> = answer["rejected"]
        .as_array()
        .unwrap()
        .iter()
        .map(|r| &r["position"])
        .collect();
    assert_eq!(rejected, [1, 2, 3]);
    let message = answer["rejected"][2]["message"].as_str().unwrap();
    assert!(
        message.ends_with("(line 1, column 2 of the ballot)"),
        "{message}"
    );
}

async fn a_line_that_never_ends_ends_the_stream(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    let mut raw = RawRequest::begin_lines(harness.address).await;
    assert!(
        raw.send_chunk(format!("{}\n", vote("counts")).as_bytes())
            .await
    );
    let (status, answer) = check_in_time(raw.repeat_chunk(&[b'x'; 64 << 10], 64 << 20).await);
    assert_eq!(
        (status, code(&answer), &answer["accepted"]),
        (413, "too-large", &json!(1)),
        "{answer}"
    );
    assert_eq!(harness.cast("/votes", &vote("good")).await.0, 202);
}

async fn repeated_headers_are_refused(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    for name in ["x-voter", "authorization"] {
        let request = harness
            .post("/votes", vote("x").to_string())
            .header(name, "a")
            .header(name, "b");
        let (found, answer) = harness.send(request).await;
        assert_eq!(
            (found, code(&answer)),
            (400, "repeated-header"),
            "{name}: {answer}"
        );
    }
    assert!(harness.received.ballots.lock().is_empty());
}
