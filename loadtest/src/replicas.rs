//! Measures throughput and cost by the number of replicas: separate services on real servers, with object storage that is
//! as slow as a cloud's.

mod burst;
mod cloud_storage;
mod deployment;
mod idle;
mod limited_rates;
mod plot;
mod task_times;
mod tenant;
mod vote_cost;
mod voter;
mod work;

use anyhow::Result;
use clap::ValueEnum;

pub use self::burst::Burst;
use crate::report::Row;

/// Part of the scenario.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Part {
    /// Work of one, two and four replicas of each service. Needs root.
    Work,
    /// Time and requests of a task.
    Tasks,
    /// Time of a task after another tenant's burst.
    Burst,
    /// Requests to storage and publishes without any work.
    Idle,
    /// CPU time and commands to MongoDB per vote, with one and with four replicas.
    Votes,
}

/// Measures these parts.
pub async fn measure(
    parts: &[Part],
    seconds: u32,
    rounds: usize,
    burst: Burst,
) -> Result<Vec<Row>> {
    let mut rows = vec![];
    for part in parts {
        rows.extend(match part {
            Part::Work => Box::pin(work::measure(seconds)).await?,
            Part::Tasks => Box::pin(task_times::measure(rounds)).await?,
            Part::Burst => Box::pin(burst::measure(burst, rounds)).await?,
            Part::Idle => Box::pin(idle::measure()).await?,
            Part::Votes => Box::pin(vote_cost::measure(seconds, rounds)).await?,
        });
    }
    Ok(rows)
}
