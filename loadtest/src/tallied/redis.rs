//! Measures only the last step: adding entries of the ledger to the counters in a Redis Cluster.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use contests::{BallotVerdict, Batch, LedgerEntry};
use counters::{CounterSet, CounterStore, RedisCounterStore};
use futures::{StreamExt, TryStreamExt, stream};
use testkit::RedisCluster;

use crate::{
    contest::{ballots, batches},
    cpu::CpuTime,
    report::{NO_GOAL, Row},
};

/// Minimum ballots per second.
const MIN_RATE: f64 = 300_000.0;
/// Entries per round, as in tally.
const ENTRIES_PER_ROUND: usize = 64;
/// Number of concurrent rounds, as in tally.
const CONCURRENT_ROUNDS: usize = 2;
/// Number of different ballots.
const BALLOTS: usize = 10_000;

/// Counts the ballots of this many seconds at the minimum rate.
pub async fn measure(seconds: u32) -> Result<Row> {
    let redis = RedisCluster::start().await.context("no Redis")?;
    let counters = RedisCounterStore::connect(&redis.url()).await?;

    let definition = contests::samples::bands();
    let count = (MIN_RATE * f64::from(seconds)) as usize / batches::BALLOTS;
    let bodies = batches::create_batches(&definition, &ballots(BALLOTS), count)?;

    let mut entries = Vec::with_capacity(bodies.len());
    for body in &bodies {
        let batch = Batch::decode(body)?;
        let verdicts = vec![BallotVerdict::Counted; batch.ballots.len()];
        entries.push(LedgerEntry::from_verdicts(&definition, &batch, &verdicts)?);
    }
    let set = CounterSet {
        contest: definition.name.clone(),
        generation: 1,
    };

    let before = CpuTime::now();
    let began = Instant::now();
    let rounds = stream::iter(
        entries
            .chunks(ENTRIES_PER_ROUND)
            .map(|round| counters.apply_entries(&set, round)),
    );
    rounds
        .buffer_unordered(CONCURRENT_ROUNDS)
        .try_for_each(|_| futures::future::ready(Ok(())))
        .await?;
    let time: Duration = began.elapsed();
    let spent = CpuTime::now();

    let total = (count * batches::BALLOTS) as f64;
    let each = |program: &str| (spent.of(program) - before.of(program)) * 1e6 / total;
    let rate = total / time.as_secs_f64();
    Ok(Row {
        what: format!(
            "{total:.0} ballots, the counting step alone, Redis Cluster, batches of {}",
            batches::BALLOTS
        ),
        ours: format!(
            "{rate:.0} ballots/s, CPU {:.1} + {:.1} ms per 1,000 (Redis)",
            each("loadtest"),
            each("redis-server")
        ),
        bare: NO_GOAL.into(),
        ratio: NO_GOAL.into(),
        goal: "≥ 300,000/s",
        met: rate >= MIN_RATE,
    })
}
