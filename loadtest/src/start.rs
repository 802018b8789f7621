//! Measures how fast `marea up` is ready, and its memory when idle.

use std::time::Duration;

use anyhow::Result;

use crate::{
    report::{Row, percentile},
    up::Up,
};

/// Number of starts. The first one fills the page cache, and is not measured.
const MEASURED_STARTS: usize = 6;
/// Time after which the start has no effect on the memory any more.
const IDLE_AFTER: Duration = Duration::from_secs(5);

/// Measures several starts.
pub async fn measure() -> Result<Vec<Row>> {
    let mut seconds = vec![];
    let mut memory = 0.0;
    for number in 0..MEASURED_STARTS {
        let up = Up::start(&[]).await?;
        seconds.push(up.started_in.as_secs_f64());
        if number == MEASURED_STARTS - 1 {
            tokio::time::sleep(IDLE_AFTER).await;
            memory = up.memory()?;
        }
    }

    let median = percentile(&mut seconds[1..], 50.0);
    Ok(vec![
        Row {
            what: "`marea up` until ready, new data folder, median of 5".into(),
            ours: format!("{median:.3} s"),
            bare: "–".into(),
            ratio: "–".into(),
            goal: "≤ 0.5 s",
            met: median <= 0.5,
        },
        Row {
            what: "`marea up` idle, resident".into(),
            ours: format!("{memory:.0} MiB"),
            bare: "–".into(),
            ratio: "–".into(),
            goal: "≤ 60 MB",
            met: memory <= 57.2,
        },
    ])
}
