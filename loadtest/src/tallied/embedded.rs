//! Counts ballots in the embedded database, as in `marea up`: queue, log, ledger and counters, with durable commits.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use ::embedded::Database;
use anyhow::Result;
use ballots::embedded::EmbeddedBallots;
use blobs::embedded::EmbeddedBlobs;
use bootstrap::{Access, Context};
use contests::{Definition, Gate};
use counters::EmbeddedCounterStore;
use messaging::embedded::EmbeddedBus;
use tally::{Config, Stores, TallyService};
use task_model::Tenant;
use task_records::Records;
use task_states::embedded::EmbeddedStateStore;
use tokio_util::sync::CancellationToken;

use crate::{
    contest::{ballots, batches},
    cpu,
    report::{NO_GOAL, Row},
};

/// Minimum ballots per second, which also sets the length of the queue.
const MIN_RATE: f64 = 60_000.0;
/// Number of different ballots.
const BALLOTS: usize = 10_000;
/// Pause between two reads of the counters.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// Fills the queue for this many seconds at the minimum rate, and counts the ballots.
pub async fn measure(seconds: u32) -> Result<Row> {
    let folder = tempfile::tempdir()?;
    let (context, stores) = open_parts(folder.path()).await?;
    let definition = contests::samples::bands();
    context
        .contest_records()
        .put_definition(&definition)
        .await?;

    let count = (MIN_RATE * f64::from(seconds)) as usize / batches::BALLOTS;
    let filled = batches::create_batches(&definition, &ballots(BALLOTS), count)?;
    batches::publish_batches(&*context.bus, &definition, &filled).await?;

    let config = Config {
        listen: None,
        ..Config::default()
    };
    let tally = TallyService::new(&context, stores, &config);
    let stop = CancellationToken::new();

    let before = cpu::seconds(std::process::id());
    let began = Instant::now();
    let counting = {
        let tally = tally.clone();
        let stop = stop.clone();
        tokio::spawn(async move { tally::run_counting(&tally, &config, stop).await })
    };
    let total = count * batches::BALLOTS;
    wait_until_counted(&tally, &definition, total as u64).await?;
    let rate = total as f64 / began.elapsed().as_secs_f64();
    let spent = cpu::seconds(std::process::id()) - before;

    stop.cancel();
    counting.await?;

    Ok(Row {
        what: format!(
            "{total} ballots, queue → logged and counted, all embedded, batches of {}",
            batches::BALLOTS
        ),
        ours: format!(
            "{rate:.0} ballots/s, CPU {:.1} ms per 1,000",
            spent * 1e6 / total as f64
        ),
        bare: NO_GOAL.into(),
        ratio: NO_GOAL.into(),
        goal: "≥ 60,000/s",
        met: rate >= MIN_RATE,
    })
}

async fn open_parts(folder: &std::path::Path) -> Result<(Context, Stores)> {
    let database = Database::open(folder)?;
    let stores = Stores {
        ballots: Arc::new(EmbeddedBallots::open(database.clone()).await?),
        counters: Arc::new(EmbeddedCounterStore::open(database.clone()).await?),
    };
    let records = Records::new(Arc::new(EmbeddedBlobs::open(database.clone()).await?));
    let states = Arc::new(EmbeddedStateStore::open(database.clone()).await?);
    let bus = Arc::new(EmbeddedBus::open(database).await?);
    let access = Access::allow_local(records.clone(), Tenant::local());
    Ok((Context::new("tally", bus, records, states, access), stores))
}

async fn wait_until_counted(
    tally: &TallyService,
    definition: &Definition,
    total: u64,
) -> Result<()> {
    let definition = Arc::new(definition.clone());
    let gate = Gate::default();
    while tally
        .read_standings_data(definition.clone(), &gate)
        .await?
        .counts()
        .totals
        .counted
        < total
    {
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
    Ok(())
}
