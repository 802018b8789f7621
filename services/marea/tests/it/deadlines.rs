//! Tells late results from wrong ones. A stall of the machine makes Marea miss its own deadlines, which have no
//! settings: ingest waits 1 s for the broker's confirm, and entrypoint 2 s.

use std::time::{Duration, Instant};

use reqwest::{RequestBuilder, Response};
use testkit::{TIMED_OUT, assert_in_time, http};
use testkit_base::wait::OVERTIME;

/// Words of the refusals `outcome-unknown` and `not-accepted`, in the API, on the command line and on a phone.
const LATE_REFUSALS: [&str; 3] = [
    "the broker did not confirm in time",
    "no ballots can be accepted now",
    "Your vote has not been confirmed",
];

/// Fails the test with an error of Marea. Marks it as a time-out if it reports a missed deadline.
#[track_caller]
pub fn fail_with(error: &str) -> ! {
    let is_late = LATE_REFUSALS.iter().any(|words| error.contains(words));
    panic!("{}{error}", if is_late { TIMED_OUT } else { "" })
}

/// Sends ballots or a task, and returns the response. A 503 fails the test, see [`fail_with`].
pub async fn send_in_time(request: RequestBuilder) -> Response {
    let response = request.send().await.expect("a response");
    if response.status() == 503 {
        fail_with(&response.text().await.expect("text"));
    }
    response
}

/// Fails with a time-out if ingest has missed its deadline for a ballot. Call it before comparing numbers of
/// duplicates, because the command line sends such a ballot again.
pub async fn assert_no_late_ballots(server: &str) {
    let response = http()
        .get(format!("{server}/metrics"))
        .send()
        .await
        .expect("a response");
    let metrics = response.text().await.expect("text");
    for line in metrics
        .lines()
        .filter(|line| line.starts_with("ingest_ballots_total{"))
    {
        assert!(
            line.contains("outcome=\"accepted\"") || line.ends_with(" 0"),
            "{TIMED_OUT}{line}"
        );
    }
}

/// Like [`testkit::until`], for a probe that blocks. Panics instead of returning an error.
pub fn block_until<T>(
    condition: &str,
    limit: Duration,
    mut probe: impl FnMut() -> Result<T, String>,
) -> T {
    let began = Instant::now();
    loop {
        match probe() {
            Ok(value) => {
                assert_in_time(condition, began.elapsed(), limit);
                return value;
            }
            Err(error) => assert!(began.elapsed() < limit + OVERTIME, "{condition}: {error}"),
        }
    }
}
