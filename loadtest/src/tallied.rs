//! Measures how fast queued ballots are logged and counted.

pub mod catch_up;
mod embedded;
mod queue;
mod redis;

use anyhow::Result;

use crate::report::Row;

/// Measures the embedded database, and Redis alone.
pub async fn measure(seconds: u32) -> Result<Vec<Row>> {
    Ok(vec![
        embedded::measure(seconds).await?,
        redis::measure(seconds).await?,
    ])
}
