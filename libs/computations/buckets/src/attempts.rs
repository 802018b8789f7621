//! Decides whether a request is repeated. `object_store` counts from the start of a request, and so would never repeat a
//! long transfer.

use std::time::{Duration, Instant};

use back_off::Backoff;
use object_store::{Error, Result};

use crate::{
    Bucket,
    errors::{Reach, explain_error},
};

/// Longest silence of the store. A whole transfer has no time limit.
pub(crate) const MAX_SILENCE: Duration = Duration::from_secs(120);
/// Time for which a request is repeated. That also covers the moment in which a network policy does not know a new pod.
const RETRY_TIME: Duration = Duration::from_secs(15);
/// The same for a transfer that is under way, which has more to lose.
const TRANSFER_RETRY_TIME: Duration = Duration::from_secs(120);
/// An attempt that lasts longer has reached the store. Only this part of it counts as time for retries.
const CONNECTED_TIME: Duration = Duration::from_secs(10);
/// An upload that fails sooner has not been held up by the others.
const SHORT_UPLOAD_TIME: Duration = Duration::from_secs(1);
const BACKOFF: Backoff =
    Backoff::new(Duration::from_millis(100), Duration::from_secs(2)).with_jitter();

/// The attempts of one request.
pub(crate) struct Attempts {
    limit: Duration,
    used: Duration,
    began: Instant,
    backoff: Backoff,
}

impl Attempts {
    pub fn new() -> Self {
        Self {
            limit: RETRY_TIME,
            used: Duration::ZERO,
            began: Instant::now(),
            backoff: BACKOFF,
        }
    }

    /// Returns the attempts of a request that continues a transfer.
    pub fn for_transfer() -> Self {
        Self {
            limit: TRANSFER_RETRY_TIME,
            ..Self::new()
        }
    }

    /// Waits for the next attempt. Returns the error if there is none.
    pub async fn pause(&mut self, error: Error, bucket: &Bucket) -> Result<()> {
        let explanation = explain_error(&error, bucket);
        let lasted = self.began.elapsed();
        if lasted > CONNECTED_TIME {
            self.limit = TRANSFER_RETRY_TIME;
        }

        let was_silent = lasted >= MAX_SILENCE && explanation.reason.contains("timed out");
        let pause = self.backoff.next_pause();
        self.used += pause
            + if was_silent {
                TRANSFER_RETRY_TIME / 2
            } else {
                lasted.min(CONNECTED_TIME)
            };

        if self.used > self.limit || !matches!(explanation.reach, Reach::Connection | Reach::Moment)
        {
            return Err(error);
        }

        tokio::time::sleep(pause).await;
        self.began = Instant::now();
        Ok(())
    }

    /// Sends a request until it succeeds, or fails for good.
    pub async fn repeat<T, F: Future<Output = Result<T>>>(
        mut self,
        bucket: &Bucket,
        send: impl Fn() -> F,
    ) -> Result<T> {
        loop {
            match send().await {
                Err(error) => self.pause(error, bucket).await?,
                answer => return answer,
            }
        }
    }

    /// Like [`Attempts::repeat`], for a request with a body. It is repeated while no other one is sent, so that it gets
    /// through between two breaks of a slow line.
    pub async fn upload<T, F: Future<Output = Result<T>>>(
        mut self,
        bucket: &Bucket,
        send: impl Fn() -> F,
    ) -> Result<T> {
        let mut answer = {
            let _shared = bucket.line.read().await;
            self.began = Instant::now();
            send().await
        };

        let mut alone = None;
        while let Err(error) = answer {
            let is_long = self.began.elapsed() > SHORT_UPLOAD_TIME;
            self.pause(error, bucket).await?;
            if is_long && alone.is_none() {
                alone = Some(bucket.line.write().await);
                self.began = Instant::now();
            }
            answer = send().await;
        }
        answer
    }
}
