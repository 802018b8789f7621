//! Asks a server that may hang, without holding up the caller.

use std::time::Duration;

use futures::future::BoxFuture;
use tokio::{task::JoinHandle, time::Instant};

#[cfg(test)]
mod tests;

/// Longest time that a caller waits for a new answer while the last one is still usable.
const REFRESH_TIMEOUT: Duration = Duration::from_millis(250);

/// Repeats a question, with at most one request at a time.
pub struct Probe<T> {
    send_request: Box<dyn Fn() -> BoxFuture<'static, T> + Send + Sync>,
    max_age: Duration,
    /// Longest wait without a usable answer.
    timeout: Duration,
    pending: Option<JoinHandle<(Instant, T)>>,
    /// Last answer, with the time of its arrival.
    last: Option<(Instant, T)>,
}

impl<T: Clone + Send + 'static> Probe<T> {
    pub fn new(
        max_age: Duration,
        timeout: Duration,
        send_request: impl Fn() -> BoxFuture<'static, T> + Send + Sync + 'static,
    ) -> Self {
        Self {
            send_request: Box::new(send_request),
            max_age,
            timeout,
            pending: None,
            last: None,
        }
    }

    /// Asks, and returns the latest answer; `None` if that is too old. A slow request continues for a later call.
    pub async fn read(&mut self) -> Option<T> {
        if let Some(finished) = self.pending.take_if(|request| request.is_finished()) {
            self.last = finished.await.ok();
        }

        let timeout = if self.find_recent().is_some() {
            REFRESH_TIMEOUT
        } else {
            self.timeout
        };
        let request = self.pending.get_or_insert_with(|| {
            let answer = (self.send_request)();
            tokio::spawn(async move {
                let answer = answer.await;
                (Instant::now(), answer)
            })
        });

        if let Ok(answer) = tokio::time::timeout(timeout, request).await {
            self.pending = None;
            self.last = answer.ok();
        }
        self.find_recent().cloned()
    }

    fn find_recent(&self) -> Option<&T> {
        self.last
            .as_ref()
            .filter(|(at, _)| at.elapsed() <= self.max_age)
            .map(|(_, answer)| answer)
    }
}
