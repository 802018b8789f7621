//! gRPC on connections that have reached their maximum age.

use std::time::Duration;

use futures::future::join_all;
use ingest::proto::ingest_client::IngestClient;
use tonic::{Code, Request, transport::Channel};

use crate::{
    grpc::{ballot, cast_in_time, request},
    harness::{Harness, HarnessOptions, embedded_bus},
    stalls::unwrap_in_time,
};

async fn connect_with_old_connections() -> (Harness, IngestClient<Channel>) {
    let options = HarnessOptions {
        max_connection_age: Some(Duration::ZERO),
        ..HarnessOptions::default()
    };
    let harness = Harness::new(embedded_bus().await, options).await;
    let channel = Channel::from_shared(harness.url.clone())
        .unwrap()
        .connect()
        .await
        .unwrap();
    (harness, IngestClient::new(channel))
}

#[tokio::test]
async fn no_call_of_tonic_fails_because_of_the_age_of_its_connection() {
    let (_harness, client) = connect_with_old_connections().await;

    let callers = vec![client; 4].into_iter().map(async |mut client| {
        for _ in 0..10 {
            assert_eq!(
                cast_in_time(&mut client, request(vec![ballot("a", 5)]))
                    .await
                    .accepted,
                1
            );
        }
    });
    join_all(callers).await;
}

#[tokio::test]
async fn a_stream_of_ballots_continues_after_goaway() {
    let (_harness, mut client) = connect_with_old_connections().await;
    let (sender, messages) = futures::channel::mpsc::unbounded();
    let mut stream = Request::new(messages);
    stream
        .metadata_mut()
        .insert("x-forwarded-for", "127.0.0.1".parse().unwrap());

    sender
        .unbounded_send(request(vec![ballot("a", 5)]))
        .unwrap();
    let mut replies = client.cast_stream(stream).await.unwrap().into_inner();
    assert_eq!(unwrap_in_time(replies.message().await).unwrap().accepted, 1);

    // Shows that GOAWAY has arrived. If a later tonic passes this call, the server needs no exception for it.
    let status = client
        .cast(request(vec![ballot("a", 5)]))
        .await
        .unwrap_err();
    assert_eq!(status.code(), Code::Cancelled, "{status:?}");

    for _ in 0..5 {
        sender
            .unbounded_send(request(vec![ballot("a", 5)]))
            .unwrap();
        assert_eq!(unwrap_in_time(replies.message().await).unwrap().accepted, 1);
    }
    drop(sender);
    assert!(replies.message().await.unwrap().is_none());
}
