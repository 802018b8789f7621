//! Reads and drops the bodies of refused requests. Otherwise hyper closes the connection after the response, and a
//! client that is still sending gets a reset instead of the response.

use std::{
    mem,
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use axum::{
    body::{Body, Bytes, HttpBody},
    http::{Version, header, request::Parts},
};
use futures::FutureExt as _;
use http_body_util::BodyExt as _;
use hyper::body::{Frame, SizeHint};
use tokio::{
    runtime::Handle,
    time::{Instant, timeout_at},
};

/// Maximum number of bytes of a refused body that are read and dropped.
pub(crate) const MAX_DISCARDED_BYTES: usize = 64 << 20;
/// Maximum time without a new byte of a refused body. Clients that do not wait for a response send the body at once.
const DISCARD_IDLE_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum time for the rest of a refused body. Slower clients see the end of the connection instead of the response.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(10);

/// Part of a body that the server has not read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Rest {
    /// The client sends it, whatever the response is.
    Expected,
    /// The client waits for `100 Continue` before it sends the body.
    Withheld,
    /// There is none, or it does no harm: HTTP/2 ends the stream and not the connection.
    Irrelevant,
}

impl Rest {
    fn from_head(head: &Parts) -> Self {
        if head.version >= Version::HTTP_2 {
            Self::Irrelevant
        } else if head.headers.contains_key(header::EXPECT) {
            Self::Withheld
        } else {
            Self::Expected
        }
    }
}

/// Body of a request. If its handler drops it early, the rest is read and dropped in the background.
pub(crate) struct RequestBody {
    inner: Body,
    rest: Rest,
}

impl RequestBody {
    pub(crate) fn new(head: &Parts, inner: Body) -> Self {
        Self {
            inner,
            rest: Rest::from_head(head),
        }
    }
}

impl HttpBody for RequestBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let polled = Pin::new(&mut self.inner).poll_frame(context);
        if matches!(polled, Poll::Ready(None | Some(Err(_)))) {
            self.rest = Rest::Irrelevant;
        } else if self.rest == Rest::Withheld {
            // The first poll sends `100 Continue`.
            self.rest = Rest::Expected;
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}

impl Drop for RequestBody {
    fn drop(&mut self) {
        if self.rest == Rest::Expected {
            discard_rest(mem::take(&mut self.inner));
        }
    }
}

/// Reads and drops the body of a request that is refused because of its head. Returns at once and continues in the
/// background, for a limited time. Not needed for requests that pass through [`super::app()`].
pub fn discard_body<B>(head: &Parts, body: B)
where
    B: HttpBody<Data = Bytes> + Unpin + Send + 'static,
{
    if Rest::from_head(head) == Rest::Expected {
        discard_rest(body);
    }
}

/// Reads and drops the rest of a body that a handler has begun to read. Returns at once and continues in the
/// background, for a limited time. Not needed for requests that pass through [`super::app()`].
pub fn discard_rest<B>(mut body: B)
where
    B: HttpBody<Data = Bytes> + Unpin + Send + 'static,
{
    // Small bodies arrive together with the head and need no task.
    let has_ended = body.is_end_stream()
        || match body.frame().now_or_never() {
            None => false,
            Some(Some(Ok(_))) => body.is_end_stream(),
            Some(_) => true,
        };
    // Without a runtime, the server and its connections have ended.
    if !has_ended && let Ok(runtime) = Handle::try_current() {
        runtime.spawn(read_to_limit(body));
    }
}

/// Reads a body until it ends or exceeds a limit.
async fn read_to_limit<B>(mut body: B)
where
    B: HttpBody<Data = Bytes> + Unpin,
{
    let end = Instant::now() + DISCARD_TIMEOUT;
    let mut bytes = 0;
    while bytes <= MAX_DISCARDED_BYTES && !body.is_end_stream() {
        let deadline = end.min(Instant::now() + DISCARD_IDLE_TIMEOUT);
        let Ok(Some(Ok(frame))) = timeout_at(deadline, body.frame()).await else {
            return;
        };
        bytes += frame.data_ref().map_or(0, Bytes::len);
    }
}
