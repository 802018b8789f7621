//! Measures reads of random tasks' statuses: first while most have not been read yet, then after all have been read.

use std::{fmt::Write as _, path::Path, sync::Arc};

use anyhow::Result;
use embedded::Database;
use futures::{StreamExt, TryStreamExt, stream};
use jiff::Timestamp;
use task_model::{Fact, FactBody, TaskId, fact::CommandKind};
use task_states::{StateStore, embedded::EmbeddedStateStore};
use testkit::http;

use crate::{
    report::{NO_GOAL, Row},
    up::Up,
    wrk,
};

/// Number of connections.
const CONNECTIONS: u32 = 64;
/// Number of tasks whose facts are added together.
const BATCH: usize = 1_000;
/// Minimum reads per second once all statuses have been read before.
const MIN_RATE: f64 = 30_000.0;

/// Results of a run, with the CPU time per request in microseconds.
struct LoadResult {
    load: wrk::Load,
    micros: f64,
}

/// Fills a data folder with finished tasks, starts `marea up` on it, and reads their statuses.
pub async fn measure(count: usize, seconds: u32) -> Result<Vec<Row>> {
    let folder = tempfile::tempdir()?;
    let ids = store_tasks(&folder.path().join("data"), count).await?;
    let list = folder.path().join("ids");
    std::fs::write(&list, &ids)?;

    let up = Up::start_on(folder.path(), &[]).await?;
    let cold = run(&up, "status.lua", &list, seconds).await?;
    let empty = run(&up, "livez.lua", &list, seconds).await?;
    read_all(&up.url, &ids).await?;
    let warm = run(&up, "status.lua", &list, seconds).await?;
    let bare = run(&up, "livez.lua", &list, seconds).await?;
    eprintln!(
        "status: {:.0} MiB of memory after reading {count} statuses",
        up.memory()?
    );

    let what = format!("GET /status of random ones among {count} tasks, `marea up`");
    Ok(vec![
        Row {
            goal: NO_GOAL,
            ..result_row(
                format!("{what}, most of them read for the first time"),
                &cold,
                &empty,
            )
        },
        result_row(format!("{what}, each read before"), &warm, &bare),
    ])
}

fn result_row(what: String, read: &LoadResult, bare: &LoadResult) -> Row {
    let rate = read.load.rate();
    let p99 = read.load.p99 as f64 / 1e3;
    Row {
        what,
        ours: format!(
            "{rate:.0}/s, p99 {p99:.1} ms, {:.0} µs of CPU time each",
            read.micros
        ),
        bare: format!(
            "GET /livez of the same process: {:.0}/s, {:.0} µs",
            bare.load.rate(),
            bare.micros
        ),
        ratio: format!("{:.2}", rate / bare.load.rate()),
        goal: "≥ 30,000/s",
        met: rate >= MIN_RATE,
    }
}

async fn run(up: &Up, script: &str, ids: &Path, seconds: u32) -> Result<LoadResult> {
    let before = up.seconds();
    let load = wrk::run(
        &up.url,
        &wrk::Run {
            script,
            input: ("IDS", ids),
            connections: CONNECTIONS,
            seconds,
        },
    )
    .await?;
    Ok(LoadResult {
        load,
        micros: load.micros_each(up.seconds() - before),
    })
}

/// Reads every status once.
async fn read_all(url: &str, ids: &str) -> Result<()> {
    let client = http();
    let requests = ids.lines().map(|id| {
        let request = client.get(format!("{url}/status/{id}"));
        async move {
            request
                .send()
                .await?
                .error_for_status()?
                .bytes()
                .await
                .map(drop)
        }
    });
    let reads = stream::iter(requests).buffer_unordered(CONNECTIONS as usize);
    Ok(reads.try_collect::<()>().await?)
}

/// Stores finished tasks, and returns their ids, one per line.
async fn store_tasks(folder: &Path, count: usize) -> Result<String> {
    let states: Arc<dyn StateStore> =
        Arc::new(EmbeddedStateStore::open(Database::open(folder)?).await?);
    let mut ids = String::new();
    for first in (0..count).step_by(BATCH) {
        let tasks: Vec<TaskId> = (first..count.min(first + BATCH))
            .map(|_| TaskId::new())
            .collect();
        tasks.iter().try_for_each(|id| writeln!(ids, "{id}"))?;
        let facts: Vec<Fact> = tasks.into_iter().flat_map(finished_task).collect();
        states.add_facts(&facts).await?;
    }
    Ok(ids)
}

fn finished_task(task: TaskId) -> Vec<Fact> {
    let fact = |body| Fact {
        tenant: "local".parse().expect("a label"),
        task,
        name: task_model::TaskName::generated(task),
        revision: 1,
        time: Timestamp::now(),
        stamps: Default::default(),
        body,
    };

    vec![
        fact(FactBody::Submitted {
            command: CommandKind::Apply,
            files: 1,
            to: None,
            actor: None,
            take_over: false,
            context: Box::default(),
        }),
        fact(FactBody::Validated {
            objects: 1,
            warnings: vec![],
            added: vec![],
        }),
        fact(FactBody::ApplyStarted { objects: 1 }),
        fact(FactBody::Applied {
            observed_version: 1,
            objects: vec![],
            kept: vec![],
            warnings: vec![],
        }),
    ]
}
