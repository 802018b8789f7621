//! Limits request bodies in size, in time, and in their total memory.

use std::{
    future::Future as _,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    task::{Context, Poll, ready},
    time::Duration,
};

use axum::body::{Bytes, HttpBody};
use hyper::body::{Frame, SizeHint};
use tokio::time::{Instant, Sleep, sleep};

use super::request_body::{MAX_DISCARDED_BYTES, RequestBody};

/// Maximum bytes of all request bodies that a process holds at the same time. Further requests get a 503.
pub const BODIES_IN_FLIGHT_BYTES: usize = 64 << 20;

/// Limits for the body of a request.
#[derive(Debug, Clone, Copy)]
pub struct BodyLimits {
    /// Maximum size in bytes.
    pub bytes: usize,
    /// Maximum time without a new byte.
    pub idle: Duration,
    /// Maximum time for the whole body.
    pub total: Duration,
}

impl Default for BodyLimits {
    fn default() -> Self {
        // 8 MiB in 2 minutes is 70 kB/s: slow, but faster than attackers that hold memory by sending single bytes.
        let idle = Duration::from_secs(10);
        let total = Duration::from_secs(120);
        Self {
            bytes: task_model::limits::MAX_BODY_BYTES,
            idle,
            total,
        }
    }
}

/// Reason why a body could not be read completely.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages explain them")]
pub enum BodyError {
    #[error("the body is larger than {0} bytes")]
    TooLarge(usize),
    #[error("the body arrives too slowly")]
    TooSlow,
    #[error("too many requests with large bodies")]
    Overloaded,
}

/// Bytes of all bodies that are being read or handled.
#[derive(Debug, Clone, Default)]
pub(crate) struct BodyMemory(Arc<AtomicUsize>);

impl BodyMemory {
    /// Returns true if a body of this size would fit.
    pub(crate) fn fits(&self, bytes: usize) -> bool {
        self.0.load(Ordering::Relaxed).saturating_add(bytes) <= BODIES_IN_FLIGHT_BYTES
    }
}

/// Bytes of a request, released after the response.
#[derive(Debug, Clone)]
pub(crate) struct RequestMemory(Arc<ReservedMemory>);

#[derive(Debug)]
struct ReservedMemory {
    all: BodyMemory,
    bytes: AtomicUsize,
}

impl RequestMemory {
    pub(crate) fn new(all: &BodyMemory) -> Self {
        Self(Arc::new(ReservedMemory {
            all: all.clone(),
            bytes: AtomicUsize::new(0),
        }))
    }

    fn reserve(&self, bytes: usize) -> Result<(), BodyError> {
        let ReservedMemory { all, bytes: own } = &*self.0;
        own.fetch_add(bytes, Ordering::Relaxed);
        let before = all.0.fetch_add(bytes, Ordering::Relaxed);
        if before + bytes > BODIES_IN_FLIGHT_BYTES {
            Err(BodyError::Overloaded)
        } else {
            Ok(())
        }
    }
}

impl Drop for ReservedMemory {
    fn drop(&mut self) {
        self.all
            .0
            .fetch_sub(self.bytes.load(Ordering::Relaxed), Ordering::Relaxed);
    }
}

/// Request body with limits. Fails with a [`BodyError`].
pub(crate) struct LimitedBody {
    inner: RequestBody,
    limits: BodyLimits,
    memory: RequestMemory,
    read_bytes: usize,
    began: Instant,
    /// Created at the first wait. Most bodies arrive together with the head.
    timer: Option<Pin<Box<Sleep>>>,
}

impl LimitedBody {
    pub(crate) fn new(inner: RequestBody, limits: BodyLimits, memory: RequestMemory) -> Self {
        Self {
            inner,
            limits,
            memory,
            read_bytes: 0,
            began: Instant::now(),
            timer: None,
        }
    }

    fn poll_timeout(&mut self, context: &mut Context<'_>) -> bool {
        let idle = self
            .limits
            .idle
            .min(self.limits.total.saturating_sub(self.began.elapsed()));
        let timer = self.timer.get_or_insert_with(|| Box::pin(sleep(idle)));
        timer.as_mut().poll(context).is_ready()
    }

    /// Counts the bytes of a frame. Returns `false` if the body is too large and the frame should be dropped. The error
    /// follows at the end of the body, at the latest after [`MAX_DISCARDED_BYTES`], because a client that is still
    /// sending might not get the response.
    fn count_bytes(&mut self, bytes: usize) -> Result<bool, BodyError> {
        self.timer = None;
        self.read_bytes += bytes;
        if self.read_bytes > self.limits.bytes {
            let stop = self.read_bytes > self.limits.bytes + MAX_DISCARDED_BYTES;
            return if stop {
                Err(BodyError::TooLarge(self.limits.bytes))
            } else {
                Ok(false)
            };
        }
        self.memory.reserve(bytes).map(|()| true)
    }

    fn size_error(&self) -> Option<Result<Frame<Bytes>, axum::Error>> {
        let too_large = self.read_bytes > self.limits.bytes;
        too_large.then(|| Err(axum::Error::new(BodyError::TooLarge(self.limits.bytes))))
    }
}

impl HttpBody for LimitedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        loop {
            let polled = Pin::new(&mut self.inner).poll_frame(context);
            if polled.is_pending() && self.poll_timeout(context) {
                return Poll::Ready(Some(Err(axum::Error::new(BodyError::TooSlow))));
            }

            let Some(frame) = ready!(polled) else {
                return Poll::Ready(self.size_error());
            };
            let frame = match frame {
                Ok(frame) => frame,
                Err(error) => return Poll::Ready(Some(Err(error))),
            };

            match self.count_bytes(frame.data_ref().map_or(0, Bytes::len)) {
                Ok(true) => return Poll::Ready(Some(Ok(frame))),
                Ok(false) => {}
                Err(error) => return Poll::Ready(Some(Err(axum::Error::new(error)))),
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream() && self.size_error().is_none()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}
