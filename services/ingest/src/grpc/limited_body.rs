//! Limits memory and time of incomplete messages.
//!
//! tonic buffers each message before handing it over and limits only its size, not its time.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use axum::body::{Bytes, HttpBody};
use hyper::body::{Frame, SizeHint};
use tokio::time::{Instant, Sleep, sleep_until};
use tonic::Status;

use super::reply::to_status;
use crate::{
    arrival_deadline::ArrivalDeadline,
    group_commit::{Backpressure, IncompleteUpload},
    refusal::Refusal,
};

#[cfg(test)]
mod tests;

/// Maximum pause between two messages of a stream. Clients often abandon streams without closing them.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// Bytes before each message: a flag and the length.
const PREFIX_BYTES: usize = 5;

/// A request body that fails if messages arrive too slowly, or if incomplete ones exceed the memory budget.
pub(super) struct LimitedBody<B> {
    body: B,
    framing: Framing,
    upload: IncompleteUpload,
    deadline: ArrivalDeadline,
    /// Time at which the client counts as too slow.
    too_slow_at: Instant,
    /// Created on the first wait, because most calls arrive complete.
    timer: Option<Pin<Box<Sleep>>>,
}

impl<B> LimitedBody<B> {
    pub(super) fn new(body: B, backpressure: &Arc<Backpressure>) -> Self {
        let deadline = ArrivalDeadline::start();
        let framing = Framing::default();
        let upload = IncompleteUpload::new(backpressure);
        Self {
            body,
            framing,
            upload,
            too_slow_at: deadline.instant(),
            deadline,
            timer: None,
        }
    }

    fn record_data(&mut self, data: &[u8]) -> Result<(), Status> {
        let was_between_messages = self.framing.is_between_messages();
        let FramingProgress {
            has_completed,
            incomplete_bytes,
        } = self.framing.process_data(data);
        if has_completed {
            self.upload.release_bytes();
        }

        if has_completed || was_between_messages {
            self.deadline = ArrivalDeadline::start();
        }
        self.deadline.record_bytes(incomplete_bytes);

        if incomplete_bytes == 0 {
            self.too_slow_at = Instant::now() + IDLE_TIMEOUT;
            return Ok(());
        }

        self.too_slow_at = self.deadline.instant();
        if self.upload.add_bytes(incomplete_bytes) {
            Ok(())
        } else {
            Err(to_status(Refusal::NotAccepted))
        }
    }

    fn is_late(&mut self, context: &mut Context<'_>) -> bool {
        let too_slow_at = self.too_slow_at;
        let timer = self
            .timer
            .get_or_insert_with(|| Box::pin(sleep_until(too_slow_at)));
        if timer.deadline() != too_slow_at {
            timer.as_mut().reset(too_slow_at);
        }
        timer.as_mut().poll(context).is_ready()
    }
}

impl<B> HttpBody for LimitedBody<B>
where
    B: HttpBody<Data = Bytes, Error = hyper::Error> + Unpin,
{
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let frame = match Pin::new(&mut self.body).poll_frame(context) {
            Poll::Ready(Some(Ok(frame))) => frame,
            Poll::Ready(Some(Err(error))) => {
                return Poll::Ready(Some(Err(Status::from_error(error.into()))));
            }
            Poll::Ready(None) => return Poll::Ready(None),
            Poll::Pending if self.is_late(context) => return Poll::Ready(Some(Err(too_slow()))),
            Poll::Pending => return Poll::Pending,
        };

        let recorded = frame
            .data_ref()
            .map_or(Ok(()), |data| self.record_data(data));
        Poll::Ready(Some(recorded.map(|()| frame)))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

fn too_slow() -> Status {
    Status::aborted("the next message came too slowly; send unacknowledged ones again")
}

/// Finds the boundaries of messages.
#[derive(Debug, Default)]
struct Framing {
    prefix: [u8; PREFIX_BYTES],
    /// Number of received bytes of the current prefix.
    prefix_bytes: usize,
    /// Number of bytes that the current message still lacks.
    missing_bytes: usize,
}

/// Result of processing received data.
#[derive(Debug, PartialEq, Eq)]
struct FramingProgress {
    /// True if a message was completed.
    has_completed: bool,
    /// Number of the data's bytes that belong to an incomplete message.
    incomplete_bytes: usize,
}

impl Framing {
    fn is_between_messages(&self) -> bool {
        self.prefix_bytes == 0
    }

    fn has_prefix(&self) -> bool {
        self.prefix_bytes == PREFIX_BYTES
    }

    fn process_data(&mut self, mut data: &[u8]) -> FramingProgress {
        let mut progress = FramingProgress {
            has_completed: false,
            incomplete_bytes: 0,
        };
        while !data.is_empty() {
            let missing = if self.has_prefix() {
                self.missing_bytes
            } else {
                PREFIX_BYTES - self.prefix_bytes
            };
            let (part, rest) = data.split_at(missing.min(data.len()));
            data = rest;
            progress.incomplete_bytes += part.len();
            self.add_part(part);

            if self.has_prefix() && self.missing_bytes == 0 {
                self.prefix_bytes = 0;
                progress = FramingProgress {
                    has_completed: true,
                    incomplete_bytes: 0,
                };
            }
        }

        progress
    }

    /// Adds a part of the prefix or of the message after it.
    fn add_part(&mut self, part: &[u8]) {
        if self.has_prefix() {
            self.missing_bytes -= part.len();
            return;
        }

        self.prefix[self.prefix_bytes..self.prefix_bytes + part.len()].copy_from_slice(part);
        self.prefix_bytes += part.len();
        if self.has_prefix() {
            let [_, length @ ..] = self.prefix;
            self.missing_bytes = u32::from_be_bytes(length) as usize;
        }
    }
}
