//! The three roles.

use std::{pin::pin, time::Duration};

use anyhow::{Context, Result};
use futures::{StreamExt, TryStreamExt, future, stream};
use lapin::{Consumer, message::Delivery, options::BasicAckOptions};
use tokio::signal::unix::{SignalKind, signal};

use crate::{
    Settings,
    chunk::{ChunkResult, SplitSettings},
    queue::Queues,
    store::{Store, result},
};

/// Maximum number of concurrent requests. The broker writes concurrent messages to disk together.
const MAX_CONCURRENT_REQUESTS: usize = 100;
/// Time without a report after which `join` counts the results again, because a killed worker may not have reported its
/// last one.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Stores the plan and queues all chunks without a result.
pub async fn split(settings: &Settings) -> Result<()> {
    let store = Store::open(settings)?;
    store
        .create(
            "plan",
            &SplitSettings {
                samples: settings.samples,
                chunks: settings.chunks.max(1),
            },
        )
        .await?;
    let plan: SplitSettings = store.get("plan").await?.context("the plan is gone")?;

    let queues = Queues::connect(settings).await?;
    let stored = store.list_results().await?;
    let missing = (0..plan.chunks).filter(|chunk| !stored.contains(chunk));
    stream::iter(missing)
        .map(async |chunk| queues.publish("work", chunk).await)
        .buffer_unordered(MAX_CONCURRENT_REQUESTS)
        .try_collect::<()>()
        .await?;

    println!("split {} samples into {} chunks", plan.samples, plan.chunks);
    Ok(())
}

/// Handles chunks until SIGTERM, and finishes the current one.
pub async fn work(settings: &Settings) -> Result<()> {
    let store = Store::open(settings)?;
    let queues = Queues::connect(settings).await?;
    let mut chunks = queues.consume("work").await?;
    let mut terminate = signal(SignalKind::terminate())?;
    loop {
        let stop = pin!(terminate.recv());
        let next = match future::select(chunks.next(), stop).await {
            future::Either::Left((next, _)) => next,
            future::Either::Right(_) => return Ok(()),
        };
        handle(
            &store,
            &queues,
            next.context("the broker closed the queue")??,
        )
        .await?;
    }
}

/// Stores the result, reports it, and then acknowledges the chunk. After a crash in between, the chunk is harmlessly
/// delivered again.
async fn handle(store: &Store, queues: &Queues, delivery: Delivery) -> Result<()> {
    let plan: SplitSettings = store
        .get("plan")
        .await?
        .context("no plan: was `split` run?")?;
    let chunk: u32 = std::str::from_utf8(&delivery.data)?.parse()?;
    // An earlier run may have left chunks that the plan does not have.
    if chunk < plan.chunks && store.get::<ChunkResult>(&result(chunk)).await?.is_none() {
        let computed = tokio::task::spawn_blocking(move || plan.compute(chunk)).await?;
        store.create(&result(chunk), &computed).await?;
    }
    queues.publish("done", chunk).await?;
    delivery.ack(BasicAckOptions::default()).await?;
    Ok(())
}

/// Waits for all results, and stores the picture and the estimate of π.
pub async fn join(settings: &Settings) -> Result<()> {
    let store = Store::open(settings)?;
    let queues = Queues::connect(settings).await?;
    let plan = await_results(&store, queues.consume("done").await?).await?;

    let results: Vec<ChunkResult> = stream::iter(0..plan.chunks)
        .map(async |chunk| {
            store
                .get::<ChunkResult>(&result(chunk))
                .await?
                .context("a result is gone")
        })
        .buffered(MAX_CONCURRENT_REQUESTS)
        .try_collect()
        .await?;

    let summary = format!("from {} samples in {} chunks", plan.samples, plan.chunks);
    let (pi, picture) = tokio::task::spawn_blocking(move || plan.join(&results)).await??;

    store.replace_file("sum", serde_json::to_vec(&pi)?).await?;
    // Last, because it shows that the computation is complete.
    store.replace_file("result.png", picture).await?;
    println!("π ≈ {pi} {summary}");
    Ok(())
}

/// Waits until all results are stored, and returns the plan.
async fn await_results(store: &Store, mut done: Consumer) -> Result<SplitSettings> {
    loop {
        let plan: Option<SplitSettings> = store.get("plan").await?;
        let missing = match &plan {
            Some(plan) => (plan.chunks as usize).saturating_sub(store.list_results().await?.len()),
            None => 1,
        };
        if let Some(plan) = plan
            && missing == 0
        {
            return Ok(plan);
        }

        // Listing thousands of results takes the store a while, so they are not counted as long as reports arrive.
        for _ in 0..missing {
            let Ok(report) = tokio::time::timeout(CHECK_INTERVAL, done.next()).await else {
                break;
            };
            report
                .context("the broker closed the queue")??
                .ack(BasicAckOptions::default())
                .await?;
        }
    }
}
