//! Connection that ends when it is idle for too long.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    time::{Instant, Sleep, sleep},
};

use super::idle_suspensions::IdleSuspensions;

/// Fails reads and writes with `TimedOut` after `idle` without progress: the client sends nothing, or does not read the
/// response. While a response suspends the limit and no data waits to be written, only the kernel's keep-alive detects
/// a lost client.
pub(crate) struct IdleTimeout<T> {
    inner: T,
    idle: Duration,
    timer: Pin<Box<Sleep>>,
    last_progress: Instant,
    idle_suspensions: IdleSuspensions,
    /// True while data waits to be written.
    has_unwritten_data: bool,
}

impl<T> IdleTimeout<T> {
    pub(crate) fn new(inner: T, idle: Duration, idle_suspensions: IdleSuspensions) -> Self {
        let timer = Box::pin(sleep(idle));
        Self {
            inner,
            idle,
            timer,
            last_progress: Instant::now(),
            idle_suspensions,
            has_unwritten_data: false,
        }
    }

    fn check_write_progress<R>(
        &mut self,
        context: &mut Context<'_>,
        polled: Poll<io::Result<R>>,
    ) -> Poll<io::Result<R>> {
        self.has_unwritten_data = polled.is_pending();
        self.check_progress(context, polled)
    }

    fn check_progress<R>(
        &mut self,
        context: &mut Context<'_>,
        polled: Poll<io::Result<R>>,
    ) -> Poll<io::Result<R>> {
        if polled.is_ready() {
            self.last_progress = Instant::now();
            return polled;
        }

        // Moves the timer only when it fires. That is cheaper than at every read and write, because on most connections
        // it never fires.
        while self.timer.as_mut().poll(context).is_ready() {
            if !self.has_unwritten_data && self.idle_suspensions.is_suspended() {
                self.last_progress = Instant::now();
            }
            let deadline = self.last_progress + self.idle;
            if deadline <= Instant::now() {
                return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
            }
            self.timer.as_mut().reset(deadline);
        }
        Poll::Pending
    }
}

impl<T: AsyncRead + Unpin> AsyncRead for IdleTimeout<T> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let polled = Pin::new(&mut self.inner).poll_read(cx, buffer);
        self.check_progress(cx, polled)
    }
}

impl<T: AsyncWrite + Unpin> AsyncWrite for IdleTimeout<T> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let polled = Pin::new(&mut self.inner).poll_write(cx, bytes);
        self.check_write_progress(cx, polled)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffers: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let polled = Pin::new(&mut self.inner).poll_write_vectored(cx, buffers);
        self.check_write_progress(cx, polled)
    }

    fn is_write_vectored(&self) -> bool {
        self.inner.is_write_vectored()
    }
}
