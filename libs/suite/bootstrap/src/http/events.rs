//! Streams of server-sent events.

use std::{convert::Infallible, time::Duration};

use axum::{
    body::{Body, Bytes},
    response::{
        IntoResponse, Response,
        sse::{Event, KeepAlive, Sse},
    },
};

use futures::{StreamExt, stream};

/// Time without events after which a comment is sent, so that proxies keep the connection open.
const HEARTBEAT: Duration = Duration::from_secs(15);
/// Time after which a disconnected client reconnects.
const RETRY: Duration = Duration::from_secs(1);

/// Like [`stream_events`], for encoded events, so that many streams can share the bytes. Every event must contain a
/// `retry`.
pub fn stream_encoded_events<P, F>(state: P, next: impl FnMut(P) -> F + Send + 'static) -> Response
where
    P: Send + 'static,
    F: Future<Output = Option<(Bytes, P)>> + Send + 'static,
{
    let events = Box::pin(stream::unfold(state, next));
    // Proxies close silent connections.
    let beating = stream::unfold(events, |mut events| async {
        let next = match tokio::time::timeout(HEARTBEAT, events.next()).await {
            Ok(next) => next?,
            Err(_elapsed) => Bytes::from_static(b":\n\n"),
        };
        Some((Ok::<_, Infallible>(next), events))
    });

    let headers = [
        ("content-type", "text/event-stream"),
        ("cache-control", "no-cache"),
        ("x-accel-buffering", "no"),
    ];
    (headers, Body::from_stream(beating)).into_response()
}

/// Streams events. `next` takes a state, and returns the next event with the following state. `None` ends the stream,
/// and the client reconnects.
pub fn stream_events<P, F>(state: P, next: impl FnMut(P) -> F + Send + 'static) -> Response
where
    P: Send + 'static,
    F: Future<Output = Option<(Event, P)>> + Send + 'static,
{
    let events = stream::unfold(state, next).map(|event| Ok::<_, Infallible>(event.retry(RETRY)));
    let events = Sse::new(events).keep_alive(KeepAlive::new().interval(HEARTBEAT));
    // Prevents proxies from buffering events.
    ([("x-accel-buffering", "no")], events).into_response()
}
