//! Fills the queues of RabbitMQ with batches, and waits until tally has counted them.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use messaging::rabbitmq::{self, RabbitMqBus};
use testkit::http;

use crate::{
    contest::{Servers, ballots, batches},
    up::RunningService,
};

/// Number of different ballots.
const BALLOTS: usize = 10_000;
/// Pause between two checks.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// Time limit without progress.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// Waits until tally has counted `total` ballots, and returns the rate of those after the `first`.
pub async fn measure_counting(tally: &RunningService, first: u64, total: u64) -> Result<f64> {
    let began = Instant::now();
    let mut counted = first;
    let mut last_progress = Instant::now();
    while counted < total {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let now = read_counted(&tally.url).await?;
        if now > counted {
            (counted, last_progress) = (now, Instant::now());
        }
        let is_stalled = last_progress.elapsed() >= STALL_TIMEOUT;
        ensure!(
            !is_stalled,
            "only {counted} of {total} ballots were counted: {}",
            tally.process.tail()
        );
    }
    Ok((total - first) as f64 / began.elapsed().as_secs_f64())
}

/// Fills the queue, and returns the number of ballots.
pub async fn fill_queue(servers: &Servers, wanted: usize) -> Result<u64> {
    let definition = contests::samples::bands();
    let records = bootstrap::open_records(&bootstrap::Platform {
        blobs: format!("file://{}", servers.folder.path().join("records").display()),
        ..bootstrap::Platform::default()
    })?;
    contest_records::ContestRecords::new(records.blobs())
        .put_definition(&definition)
        .await?;
    let bus = RabbitMqBus::connect(rabbitmq::Config::new(servers.rabbit.url(0))).await?;
    let count = wanted / batches::BALLOTS;
    let bodies = batches::create_batches(&definition, &ballots(BALLOTS), count)?;
    batches::publish_batches(&bus, &definition, &bodies).await?;
    Ok((count * batches::BALLOTS) as u64)
}

pub async fn read_counted(url: &str) -> Result<u64> {
    let answer = http()
        .get(format!("{url}/contests/bands/standings?tally=bands&top=1"))
        .send()
        .await?;
    let standings: serde_json::Value = answer.error_for_status()?.json().await?;
    standings["totals"]["counted"].as_u64().context("no totals")
}
