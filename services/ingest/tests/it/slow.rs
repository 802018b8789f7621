//! Many slow clients at once: their memory is limited, they time out, and votes of others still succeed.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use futures::future::join_all;
use serde_json::Value;

use crate::{
    harness::{Environment, Harness, HarnessOptions, code, vote},
    on_both,
    raw::RawRequest,
    stalls::{cast_despite_stalls, check_in_time, reject_late_answer},
};

/// Announced length of a slow client's body.
const ANNOUNCED_BYTES: usize = 4 << 20;

on_both! {
    announced_lengths_of_slow_clients_block_no_votes,
    memory_of_slow_clients_is_limited_and_blocks_no_votes,
    a_body_in_many_pieces_is_accepted,
}

/// Sends the first bytes of a large body quickly and the rest very slowly.
async fn send_slow_body(
    address: std::net::SocketAddr,
    first: usize,
    ended: Arc<AtomicUsize>,
) -> (u16, Value) {
    let mut raw = RawRequest::begin_json(address, ANNOUNCED_BYTES).await;
    raw.send_bytes(&vec![b' '; first]).await;
    let answer = raw.send_slowly(b" ").await;
    ended.fetch_add(1, Ordering::SeqCst);
    answer
}

/// Casts complete votes, and votes in two pieces, until all slow clients were refused.
async fn cast_until_all_ended(harness: &Harness, ended: &AtomicUsize, all: usize) {
    let body = vote("quick").to_string();
    while ended.load(Ordering::SeqCst) < all {
        assert_eq!(harness.vote_despite_stalls("quick").await, 202);
        let in_pieces = cast_despite_stalls(|| async {
            let mut pieces = RawRequest::begin_json(harness.address, body.len()).await;
            assert!(
                pieces.send_bytes(&body.as_bytes()[..10]).await
                    && pieces.send_bytes(&body.as_bytes()[10..]).await
            );
            reject_late_answer(pieces.read_response().await)
        });
        assert_eq!(in_pieces.await.0, 202);
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    }
}

async fn announced_lengths_of_slow_clients_block_no_votes(environment: Environment) {
    let (harness, ended) = (
        environment.start_harness(HarnessOptions::default()).await,
        Arc::new(AtomicUsize::new(0)),
    );
    let clients: Vec<_> = (0..40)
        .map(|_| tokio::spawn(send_slow_body(harness.address, 1, ended.clone())))
        .collect();
    cast_until_all_ended(&harness, &ended, clients.len()).await;
    for client in join_all(clients).await {
        let (status, answer) = client.unwrap();
        assert_eq!(
            (status, code(&answer)),
            (408, "request-timeout"),
            "{answer}"
        );
    }
}

async fn memory_of_slow_clients_is_limited_and_blocks_no_votes(environment: Environment) {
    let (harness, ended) = (
        environment.start_harness(HarnessOptions::default()).await,
        Arc::new(AtomicUsize::new(0)),
    );
    let clients: Vec<_> = (0..40)
        .map(|_| tokio::spawn(send_slow_body(harness.address, 1 << 20, ended.clone())))
        .collect();
    cast_until_all_ended(&harness, &ended, clients.len()).await;
    let answers: Vec<_> = join_all(clients)
        .await
        .into_iter()
        .map(Result::unwrap)
        .collect();
    let count = |wanted: (u16, &str)| {
        answers
            .iter()
            .filter(|(status, answer)| (*status, code(answer)) == wanted)
            .count()
    };
    let (held, refused) = (
        count((408, "request-timeout")),
        count((503, "not-accepted")),
    );
    assert_eq!(held + refused, answers.len(), "{answers:?}");
    assert!(
        (1..=16).contains(&held),
        "{held} MiB were held, {refused} refused"
    );
}

async fn a_body_in_many_pieces_is_accepted(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    let array = serde_json::to_vec(&vec![vote("steady"); 2_000]).unwrap();
    let mut raw = RawRequest::begin_json(harness.address, array.len()).await;
    for part in array.chunks(1 + array.len() / 20) {
        assert!(raw.send_bytes(part).await);
        tokio::task::yield_now().await;
    }
    let (status, answer) = check_in_time(raw.read_response().await);
    assert_eq!(
        (status, &answer["accepted"]),
        (202, &serde_json::json!(2_000))
    );
}
