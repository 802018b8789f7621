//! Metrics of store operations.

use std::time::Instant;

use crate::Error;

/// Histogram of seconds, by `operation` and `outcome` (`ok`, `unavailable`).
const OPERATION_SECONDS: &str = "marea_state_operation_seconds";

/// Runs an operation and records its duration and outcome.
pub async fn measure<T>(
    operation: &'static str,
    work: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let began = Instant::now();
    let result = work.await;
    let outcome = if result.is_ok() { "ok" } else { "unavailable" };
    metrics::histogram!(OPERATION_SECONDS, "operation" => operation, "outcome" => outcome)
        .record(began.elapsed());
    result
}
