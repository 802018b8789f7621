//! Requests that are refused because of their headers: clients get the response even if they still send the body.

use crate::{
    harness::{Harness, HarnessOptions, TIMEOUT, code, embedded_bus, vote},
    raw::RawRequest,
    stalls::{check_in_time, has_just_stalled},
};

/// Headers of a request from a foreign web page.
const FOREIGN: &str = "content-type: application/json\r\norigin: http://localhost:1\r\n";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_that_sends_the_body_after_the_refusal_gets_the_whole_response() {
    let harness = Harness::new(embedded_bus().await, HarnessOptions::default()).await;
    let headers = format!("{FOREIGN}content-length: 102400\r\n");
    let mut raw = RawRequest::begin_request(harness.address, &headers).await;
    raw.wait_for_response().await;
    let mut has_read_body = true;
    for _ in 0..10 {
        has_read_body &= raw.send_bytes(&[b' '; 10_240]).await;
    }
    assert!(
        !has_just_stalled(),
        "{}the server waits only 2 s for the body",
        testkit::TIMED_OUT
    );
    assert!(has_read_body, "the server reads the body");
    let (status, answer) = check_in_time(raw.read_response().await);
    assert_eq!((status, code(&answer)), (403, "foreign-origin"), "{answer}");
    // The connection can still be used.
    let body = vote("next").to_string();
    let head = "POST /votes HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n";
    assert!(
        raw.send_bytes(format!("{head}content-length: {}\r\n\r\n{body}", body.len()).as_bytes())
            .await
    );
    let (status, answer) = check_in_time(raw.read_response().await);
    assert_eq!(status, 202, "{answer}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_endless_body_is_cut_off_after_a_refusal() {
    let harness = Harness::new(embedded_bus().await, HarnessOptions::default()).await;
    let headers = format!("{FOREIGN}transfer-encoding: chunked\r\n");
    let mut raw = RawRequest::begin_request(harness.address, &headers).await;
    let send_all = async { while raw.send_chunk(&[b' '; 1 << 16]).await {} };
    testkit::await_within("the cut-off", TIMEOUT, send_all).await;
}
