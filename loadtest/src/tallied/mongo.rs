//! Counts ballots with RabbitMQ, Redis Cluster and MongoDB, compared with plain inserts into the latter.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use futures::{StreamExt, TryStreamExt, stream};
use messaging::rabbitmq::{self, RabbitMqBus};
use mongodb::{
    Client, IndexModel,
    bson::{Binary, Document, doc, spec::BinarySubtype},
    options::{Acknowledgment, WriteConcern},
};
use testkit::{Mongo, http};
use uuid::Uuid;

use crate::{
    contest::{Cores, Servers, ballots, batches, memory},
    report::Row,
    up::{RunningService, start_service},
};

/// Approximate number of ballots that MongoDB takes per second on two cores. Sets the length of the queue.
const RATE: usize = 15_000;
/// Documents per insert.
const DOCUMENTS_PER_INSERT: usize = 1_000;
/// Number of concurrent inserts, as in tally.
const CONCURRENT_INSERTS: usize = 2;
/// Number of different ballots.
const BALLOTS: usize = 10_000;
/// Pause between two checks.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// Time limit without progress.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// Measures the rate and the memory of tally, and the rate of plain inserts.
pub async fn measure(seconds: u32) -> Result<Vec<Row>> {
    let servers = Servers::start(1).await?;
    let mongo = Mongo::start().await.context("no MongoDB")?;
    let plain = measure_inserts(&mongo.url("plain"), RATE * seconds as usize, false).await?;
    let before = measure_inserts(&mongo.url("before"), RATE * seconds as usize, true).await?;
    let total = fill_queue(&servers, RATE * seconds as usize).await?;
    let mut variables = servers.variables();
    variables.push(("MAREA_MONGO", mongo.url("marea")));
    let tally = start_service("tally", &variables, servers.folder.path()).await?;
    let pid = tally.process.pid().context("tally ended")?;
    let first = read_counted(&tally.url).await?;
    let idle = Cores::now(pid);
    let rate = measure_counting(&tally, first, total).await?;
    let cores = Cores::now(pid).per_thousand(idle, total - first);
    let after = measure_inserts(&mongo.url("after"), RATE * seconds as usize, true).await?;
    let mean = before.midpoint(after);
    let row = Row {
        what: format!("{total} ballots, queue → logged and counted, RabbitMQ, Redis, MongoDB"),
        ours: format!("{rate:.0} ballots/s, {cores} per 1,000"),
        bare: format!(
            "plain unordered inserts of 1,000 with the log's index, before and after: {before:.0}/s, {after:.0}/s; \
             without an index: {plain:.0}/s"
        ),
        ratio: format!("{:.2}", rate / mean),
        goal: "≥ 0.8",
        met: rate >= 0.8 * mean,
    };
    Ok(vec![row, memory("tally under that load".into(), pid)?])
}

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

/// Inserts the same documents as tally with the plain driver, and returns the rate. `indexed` adds the index for
/// reading the log from the newest ballot.
async fn measure_inserts(url: &str, count: usize, indexed: bool) -> Result<f64> {
    let client = Client::with_uri_str(url).await?;
    let database = client.default_database().context("no database")?;
    let rows = database.collection::<Document>("ballots");
    if indexed {
        let newest = IndexModel::builder()
            .keys(doc! { "contest": 1, "time": -1, "_id": -1 })
            .build();
        rows.create_index(newest).await?;
    }
    let journaled = WriteConcern::builder()
        .w(Acknowledgment::Majority)
        .journal(true)
        .build();
    let chunks: Vec<Vec<Document>> = (0..count / DOCUMENTS_PER_INSERT)
        .map(|_| (0..DOCUMENTS_PER_INSERT).map(document).collect())
        .collect();
    let began = Instant::now();
    let inserting = chunks.iter().map(|chunk| {
        let insert = rows
            .insert_many(chunk)
            .ordered(false)
            .write_concern(journaled.clone());
        async move { insert.await.map(drop) }
    });
    stream::iter(inserting)
        .buffer_unordered(CONCURRENT_INSERTS)
        .try_collect::<()>()
        .await?;
    Ok(
        (count / DOCUMENTS_PER_INSERT * DOCUMENTS_PER_INSERT) as f64
            / began.elapsed().as_secs_f64(),
    )
}

fn document(position: usize) -> Document {
    let id = Uuid::now_v7().to_string();
    let batch = Uuid::now_v7();
    doc! {
        "_id": format!("bands//{id}"), "contest": "bands", "caller": "", "id": id,
        "time": mongodb::bson::DateTime::now(),
        "batch": Binary { subtype: BinarySubtype::Uuid, bytes: batch.as_bytes().to_vec() },
        "position": position as i64,
        "digest": Binary { subtype: BinarySubtype::Generic, bytes: batch.as_bytes().to_vec() },
        "fields": { "name": "The Beatles", "album": "Abbey Road", "year": 1969_i64, "rank": 5_i64 },
    }
}
