//! Records duration and outcome of every operation.

use std::time::Instant;

use crate::Error;

/// Histogram in seconds, by `operation` and `outcome` (`ok`, `unavailable`).
const SECONDS: &str = "marea_ballots_operation_seconds";

pub(crate) async fn measure_operation<T>(
    operation: &'static str,
    future: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let started = Instant::now();
    let result = future.await;
    let outcome = if result.is_ok() { "ok" } else { "unavailable" };
    metrics::histogram!(SECONDS, "operation" => operation, "outcome" => outcome)
        .record(started.elapsed());
    result
}
