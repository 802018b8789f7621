//! Separates wrong answers from late ones. Ingest refuses ballots after a second without a confirm, and after a pause
//! of its process.

use std::{
    sync::Once,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use serde_json::Value;
use testkit::TIMED_OUT;
use tonic::{Code, Status};

/// Time that ingest waits for a confirm.
const MAX_ANSWER_DELAY: Duration = Duration::from_secs(1);
/// Pause between two readings of the clock, and between two attempts to cast.
const PAUSE: Duration = Duration::from_millis(50);
/// Shortest gap between two readings of the clock that counts as a stall.
const MIN_STALL: Duration = Duration::from_millis(500);
/// Time after a stall in which ingest gets its late confirms and reads its gates again.
const RECOVERY_TIME: Duration = Duration::from_secs(2);

struct ClockReadings {
    last: Option<Instant>,
    after_stall: Option<Instant>,
}

static READINGS: Mutex<ClockReadings> = Mutex::new(ClockReadings {
    last: None,
    after_stall: None,
});

/// Starts to notice stalls of this process. Uses a thread, so that a service that blocks its runtime is not excused.
pub fn watch_stalls() {
    static STARTED: Once = Once::new();
    STARTED.call_once(|| {
        std::thread::spawn(|| {
            loop {
                read_clock();
                std::thread::park_timeout(PAUSE);
            }
        });
    });
}

fn read_clock() {
    let mut readings = READINGS.lock();
    let now = Instant::now();
    if readings
        .last
        .replace(now)
        .is_some_and(|last| now - last >= MIN_STALL)
    {
        readings.after_stall = Some(now);
    }
}

/// Returns true if ingest may still be recovering from a stall. Needs [`watch_stalls`].
pub fn has_just_stalled() -> bool {
    read_clock();
    READINGS
        .lock()
        .after_stall
        .is_some_and(|at| at.elapsed() < RECOVERY_TIME)
}

/// Casts a vote that must be accepted, for tests that cast so long that their repeat would meet a stall, too. Repeats a
/// refused vote only after a stall. Any other refusal fails the test, and is a time-out only if it came late.
pub async fn cast_despite_stalls<T, F: Future<Output = Result<T, String>>>(
    cast: impl Fn() -> F,
) -> T {
    loop {
        let began = Instant::now();
        let refusal = match cast().await {
            Ok(answer) => return answer,
            Err(refusal) => refusal,
        };
        if !has_just_stalled() {
            testkit::assert_in_time(&refusal, began.elapsed(), MAX_ANSWER_DELAY);
            panic!("{refusal}");
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Returns an error if the answer is one that ingest gives after a missed deadline.
pub fn reject_late_answer((status, body): (u16, Value)) -> Result<(u16, Value), String> {
    let code = body["type"]
        .as_str()
        .and_then(|name| name.strip_prefix("urn:marea:problem:"));
    let is_late = status == 503
        && matches!(
            code,
            Some("outcome-unknown" | "not-accepted" | "stream-ended")
        );
    if is_late {
        Err(body.to_string())
    } else {
        Ok((status, body))
    }
}

/// Like [`reject_late_answer`], for gRPC. Fails the test on any other error.
#[track_caller]
pub fn reject_late_reply<T>(reply: Result<T, Status>) -> Result<T, String> {
    match reply {
        Err(status) if matches!(status.code(), Code::DeadlineExceeded | Code::Unavailable) => {
            Err(status.to_string())
        }
        reply => Ok(reply.unwrap()),
    }
}

/// Returns the answer. Ends the test with a time-out if ingest missed a deadline.
pub fn check_in_time(answer: (u16, Value)) -> (u16, Value) {
    reject_late_answer(answer).unwrap_or_else(|refusal| panic!("{TIMED_OUT}{refusal}"))
}

/// Unwraps a gRPC reply. Ends the test with a time-out if ingest missed a deadline.
#[track_caller]
pub fn unwrap_in_time<T>(reply: Result<T, Status>) -> T {
    reject_late_reply(reply).unwrap_or_else(|refusal| panic!("{TIMED_OUT}{refusal}"))
}
