//! Repeats writes that a store throttles. Google allows one write per second and object.
//!
//! The retries of object_store stay short, so that an outage is reported at once.

use std::time::Duration;

use back_off::Backoff;
use object_store::{Error, Result};
use tokio::time::{Instant, sleep};

const BACKOFF: Backoff =
    Backoff::new(Duration::from_millis(200), Duration::from_millis(400)).with_full_jitter();
/// Time before the deadline in which no attempt begins, so that the caller gets the store's answer.
const LAST_ATTEMPT_TIME: Duration = Duration::from_millis(500);

/// Repeats a write while the store throttles it, for less than `deadline`.
pub(super) async fn repeat_throttled<T, F>(deadline: Duration, write: impl Fn() -> F) -> Result<T>
where
    F: Future<Output = Result<T>>,
{
    let started = Instant::now();
    let mut backoff = BACKOFF;

    loop {
        let error = match write().await {
            Err(error) if is_throttled(&error) => error,
            result => return result,
        };

        let pause = backoff.next_pause();
        if started.elapsed() + pause + LAST_ATTEMPT_TIME > deadline {
            return Err(error);
        }
        sleep(pause).await;
    }
}

/// Recognizes Google's status and Amazon's code. object_store exposes them only as text.
fn is_throttled(error: &Error) -> bool {
    let text = error.to_string();
    text.contains("429 Too Many Requests") || text.contains("<Code>SlowDown</Code>")
}
