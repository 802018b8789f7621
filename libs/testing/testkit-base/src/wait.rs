//! Waits for conditions instead of sleeping. A failure says whether the result was late or wrong.

use std::fmt::Display;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout, timeout_at};

/// Pause between probes: short compared with the start of a server, long compared with a probe.
const PROBE_INTERVAL: Duration = Duration::from_millis(25);
/// How long a failed wait continues, to find out whether its condition is late or wrong.
pub const OVERTIME: Duration = Duration::from_secs(60);
/// Limit for waiting for work whose speed is not tested, such as the start of a program. It only ends a test that hangs:
/// on a busy machine, work takes many times as long.
pub const HANG_TIMEOUT: Duration = Duration::from_mins(10);
/// Start of the message of a time-out. Every level repeats the tests that fail with such a message, and no others.
pub const TIMED_OUT: &str = "TIMED OUT: ";

/// Repeats a probe until it returns `Ok`, and returns the value.
///
/// # Errors
/// If that takes longer than `within`. The message names the condition and the last error. It is marked as a time-out
/// only if the probe succeeds within another minute: a count that stays wrong must fail the run.
pub async fn until<T, E, F>(
    condition: &str,
    within: Duration,
    mut probe: impl FnMut() -> F,
) -> Result<T, String>
where
    E: Display,
    F: Future<Output = Result<T, E>>,
{
    let failure = match repeat_probe(condition, within, &mut probe).await {
        Ok(answer) => return Ok(answer),
        Err(failure) => failure,
    };
    let is_late = repeat_probe(condition, OVERTIME, &mut probe).await.is_ok();
    Err(if is_late {
        format!("{TIMED_OUT}{failure}")
    } else {
        failure
    })
}

/// Like [`until`], but ends at the deadline and never marks its error as a time-out.
pub async fn repeat_probe<T, E, F>(
    condition: &str,
    within: Duration,
    mut probe: impl FnMut() -> F,
) -> Result<T, String>
where
    E: Display,
    F: Future<Output = Result<T, E>>,
{
    let deadline = Instant::now() + within;
    let mut last_error = "the first probe did not answer".to_owned();

    loop {
        match timeout_at(deadline, probe()).await {
            Ok(Ok(answer)) => return Ok(answer),
            Ok(Err(error)) => last_error = error.to_string(),
            Err(_) => return Err(format!("{condition}: not within {within:?}; {last_error}")),
        }
        if Instant::now() >= deadline {
            return Err(format!("{condition}: not within {within:?}; {last_error}"));
        }
        sleep(PROBE_INTERVAL).await;
    }
}

/// Awaits work that must end within `limit`, and returns its result. Use [`HANG_TIMEOUT`] if its speed is not tested.
///
/// # Panics
/// If it takes longer. That is marked as a time-out only if the work ends within another minute.
pub async fn await_within<T>(
    work: &str,
    limit: Duration,
    future: impl IntoFuture<Output = T>,
) -> T {
    let began = Instant::now();
    let Ok(result) = timeout(limit + OVERTIME, future).await else {
        panic!("{work}: not within {limit:?}")
    };
    assert_in_time(work, began.elapsed(), limit);
    result
}

/// Asserts that work has kept a deadline. Check its result first, so that a wrong one is never repeated.
///
/// # Panics
/// With the mark of a time-out, unless `measured` is less than `limit`.
#[track_caller]
pub fn assert_in_time(work: &str, measured: Duration, limit: Duration) {
    assert!(
        measured < limit,
        "{TIMED_OUT}{work}: not within {limit:?}, but after {measured:.1?}"
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Waits 10 s for a count that is right after `delay` seconds.
    async fn await_count(delay: u64) -> Result<(), String> {
        let right_at = Instant::now() + Duration::from_secs(delay);
        until("all ballots", Duration::from_secs(10), || async move {
            if Instant::now() >= right_at {
                Ok(())
            } else {
                Err("9 of 10")
            }
        })
        .await
    }

    #[tokio::test(start_paused = true)]
    async fn a_late_count_is_a_time_out_and_a_wrong_one_is_not() {
        assert_eq!(await_count(9).await, Ok(()));
        assert_eq!(
            await_count(11).await.unwrap_err(),
            "TIMED OUT: all ballots: not within 10s; 9 of 10"
        );
        assert_eq!(
            await_count(1_000).await.unwrap_err(),
            "all ballots: not within 10s; 9 of 10"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn late_work_is_a_time_out_and_work_that_hangs_is_not() {
        let await_stop = async |seconds| {
            let stop = await_within(
                "the stop",
                Duration::from_secs(10),
                sleep(Duration::from_secs(seconds)),
            );
            tokio::spawn(stop)
                .await
                .map_err(|error| *error.into_panic().downcast::<String>().unwrap())
        };

        assert_eq!(await_stop(9).await, Ok(()));
        assert_eq!(
            await_stop(11).await.unwrap_err(),
            "TIMED OUT: the stop: not within 10s, but after 11.0s"
        );
        assert_eq!(
            await_stop(1_000).await.unwrap_err(),
            "the stop: not within 10s"
        );
    }
}
