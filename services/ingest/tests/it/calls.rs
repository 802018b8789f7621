//! gRPC calls with hand-made bytes and timing.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use axum::body::Bytes;
use futures::{StreamExt, future::join_all, stream};
use http::{HeaderMap, Request};
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Frame;
use prost::Message;
use tonic::{Code, transport::Channel};
use tower::ServiceExt;

use crate::{
    grpc::{ballot, cast_in_time, request, start_client},
    harness::Environment,
    on_both,
    stalls::{cast_despite_stalls, reject_late_reply},
};

on_both! {
    text_that_is_not_utf_8_is_an_invalid_argument,
    stalled_messages_are_ended_and_block_no_votes,
    calls_beyond_the_limit_of_a_connection_wait,
}

/// Minimum duration of a stalled call: one second less than the server's timeout.
const MIN_STALL_DURATION: Duration = Duration::from_secs(9);

/// Returns a message with its gRPC prefix.
fn encode_frame(message: &[u8]) -> Vec<u8> {
    let length = u32::try_from(message.len()).unwrap().to_be_bytes();
    [&[0], length.as_slice(), message].concat()
}

/// Calls a method with these bytes, then ends the body or stalls. Returns the status.
async fn call_with_bytes(
    channel: &Channel,
    method: &str,
    bytes: Vec<u8>,
    is_complete: bool,
) -> Code {
    let pieces: Vec<_> = bytes.chunks(16 << 10).map(Bytes::copy_from_slice).collect();
    let frames = stream::iter(pieces).map(|piece| Ok::<_, tonic::Status>(Frame::data(piece)));
    let rest = stream::once(async move {
        if is_complete {
            None
        } else {
            std::future::pending().await
        }
    });
    let body = tonic::body::Body::new(StreamBody::new(
        frames.chain(rest.filter_map(futures::future::ready)),
    ));
    let request = Request::post(format!("http://localhost/marea.ingest.v1.Ingest/{method}"))
        .header("content-type", "application/grpc")
        .header("te", "trailers");
    let response = channel
        .clone()
        .oneshot(request.body(body).unwrap())
        .await
        .unwrap();
    let head = response.headers().clone();
    let trailers = response
        .into_body()
        .collect()
        .await
        .map(|body| body.trailers().cloned().unwrap_or_default());
    read_code(&head)
        .or_else(|| read_code(&trailers.unwrap_or_default()))
        .expect("a status")
}

fn read_code(headers: &HeaderMap) -> Option<Code> {
    headers
        .get("grpc-status")
        .map(|status| Code::from_bytes(status.as_bytes()))
}

async fn text_that_is_not_utf_8_is_an_invalid_argument(environment: Environment) {
    let (harness, mut client) = start_client(environment).await;
    let channel = Channel::from_shared(harness.url.clone())
        .unwrap()
        .connect()
        .await
        .unwrap();
    let mut message = request(vec![ballot("good", 5), ballot("zzzz", 5)]).encode_to_vec();
    let at = message.windows(4).position(|part| part == b"zzzz").unwrap();
    message[at..at + 4].fill(0xff);
    for method in ["Cast", "CastStream"] {
        assert_eq!(
            call_with_bytes(&channel, method, encode_frame(&message), true).await,
            Code::InvalidArgument,
            "{method}"
        );
        assert_eq!(
            call_with_bytes(&channel, method, encode_frame(b"no protobuf"), true).await,
            Code::InvalidArgument,
            "{method}"
        );
        assert_eq!(
            call_with_bytes(&channel, method, b"\x07no frame".to_vec(), true).await,
            Code::InvalidArgument,
            "{method}"
        );
    }
    assert_eq!(
        cast_in_time(&mut client, request(vec![ballot("good", 5)]))
            .await
            .accepted,
        1
    );
    harness.received.wait_for_name("good", 1).await;
    assert_eq!(
        harness.received.count_name("good"),
        1,
        "no ballot of an invalid message counts"
    );
}

async fn stalled_messages_are_ended_and_block_no_votes(environment: Environment) {
    let (harness, client) = start_client(environment).await;
    let (ended, all) = (Arc::new(AtomicUsize::new(0)), 48);
    let mut calls = Vec::new();
    for n in 0..all {
        let (ended, url) = (ended.clone(), harness.url.clone());
        let method = if n % 2 == 0 { "Cast" } else { "CastStream" };
        calls.push(tokio::spawn(async move {
            let channel = Channel::from_shared(url).unwrap().connect().await.unwrap();
            let incomplete = encode_frame(&vec![0; 1 << 20])[..900 << 10].to_vec();
            let code = call_with_bytes(&channel, method, incomplete, false).await;
            ended.fetch_add(1, Ordering::SeqCst);
            code
        }));
    }
    while ended.load(Ordering::SeqCst) < all {
        let reply = cast_despite_stalls(|| async {
            let mut client = client.clone();
            reject_late_reply(client.cast(request(vec![ballot("quick", 5)])).await)
        });
        assert_eq!(reply.await.into_inner().accepted, 1);
        assert_eq!(harness.vote_despite_stalls("quick").await, 202);
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    let codes: Vec<_> = join_all(calls)
        .await
        .into_iter()
        .map(Result::unwrap)
        .collect();
    let count = |wanted| codes.iter().filter(|code| **code == wanted).count();
    let (slow, refused) = (count(Code::Aborted), count(Code::Unavailable));
    assert_eq!(slow + refused, all, "{codes:?}");
    assert!(
        (1..=18).contains(&slow),
        "{slow} messages of 900 KiB were held, {refused} refused"
    );
}

async fn calls_beyond_the_limit_of_a_connection_wait(environment: Environment) {
    let (harness, _client) = start_client(environment).await;
    let channel = Channel::from_shared(harness.url.clone())
        .unwrap()
        .connect()
        .await
        .unwrap();
    // The client learns the server's limit of streams from its first answer.
    assert_eq!(
        call_with_bytes(&channel, "Cast", encode_frame(b""), true).await,
        Code::InvalidArgument
    );
    let (started, incomplete) = (Instant::now(), encode_frame(&[0; 1_000])[..500].to_vec());
    let calls = (0..40).map(|_| call_with_bytes(&channel, "Cast", incomplete.clone(), false));
    assert!(
        join_all(calls)
            .await
            .iter()
            .all(|code| *code == Code::Aborted)
    );
    assert!(
        started.elapsed() > 2 * MIN_STALL_DURATION,
        "the last calls started after the first ones ended"
    );
}
