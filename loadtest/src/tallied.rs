//! Measures how fast queued ballots are logged and counted.

pub mod catch_up;
mod embedded;
mod mongo;
mod redis;

use anyhow::Result;

use crate::report::Row;

/// Measures the embedded database, Redis alone, and real servers.
pub async fn measure(seconds: u32) -> Result<Vec<Row>> {
    let mut rows = vec![
        embedded::measure(seconds).await?,
        redis::measure(seconds).await?,
    ];
    rows.extend(mongo::measure(seconds).await?);
    Ok(rows)
}
