//! Minimal clients that give the same guarantees as Marea, for comparison.

pub mod cluster;

use std::{
    path::Path,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use blobs::Blobs;
use bytes::Bytes;
use embedded::Database;
use futures::{StreamExt, TryStreamExt, stream};
use messaging::{Bus, Message, Route, topology::YAML_MANAGER};

/// Returns durable inserts per second into the embedded database by this many writers, without HTTP or queues.
pub async fn inserts(folder: &Path, body: &[u8], writers: usize, time: Duration) -> Result<f64> {
    let database = Database::open(folder)?;
    database
        .create_tables("CREATE TABLE IF NOT EXISTS bare (body BLOB NOT NULL) STRICT")
        .await?;
    let insert = || {
        let database = database.clone();
        let body = body.to_vec();
        async move {
            let insert = move |t: &rusqlite::Transaction<'_>| {
                t.execute("INSERT INTO bare VALUES (?1)", [body])
            };
            database.write(insert).await.map(drop).context("insert")
        }
    };
    rate(writers, time, insert).await
}

/// Returns how many durable records with confirmed messages this many writers create per second, without HTTP.
pub async fn records_and_messages<B: Blobs, M: Bus>(
    blobs: &B,
    bus: &M,
    body: &[u8],
    writers: usize,
    time: Duration,
) -> Result<f64> {
    rate(writers, time, || async {
        // Same path as in Marea, which creates a folder per task.
        let key = format!("bare/tasks/{}/000001/command", task_model::TaskId::new());
        blobs.create(&key, Bytes::copy_from_slice(body)).await?;
        let now = jiff::Timestamp::now();
        let message = Message::event("bare", key.clone(), key, now, &"");
        bus.publish(&Route::Queue(&YAML_MANAGER), message)
            .await
            .context("publish")
    })
    .await
}

/// Returns how often per second this many workers complete `one`.
pub async fn rate<F>(workers: usize, time: Duration, one: impl Fn() -> F) -> Result<f64>
where
    F: Future<Output = Result<()>>,
{
    let began = Instant::now();
    let counts: Vec<u64> = stream::iter(0..workers)
        .map(|_| async {
            let mut done = 0_u64;
            while began.elapsed() < time {
                one().await?;
                done += 1;
            }
            anyhow::Ok(done)
        })
        .buffer_unordered(workers)
        .try_collect()
        .await?;
    Ok(counts.iter().sum::<u64>() as f64 / began.elapsed().as_secs_f64())
}
