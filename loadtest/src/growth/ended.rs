//! Compares an idle `marea up` that is new with one that has many closed contests and deleted tasks.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use client::{Client, ContestSource, PutContestOptions, Upload};
use futures::{StreamExt, TryStreamExt, stream};
use task_model::{SourceFile, State};
use testkit::{http, until};

use super::{data::PROCESSING_TIMEOUT, figure::Figure, server::Server};
use crate::report::{NO_GOAL, Row};

const TASKS_PER_CONTEST: usize = 10;
const CONCURRENT_TASKS: usize = 32;
/// Creating and closing a contest each wait for a second.
const CONCURRENT_CONTESTS: usize = 16;
/// Time after the last request within which every closed contest has come to rest, and is unloaded.
const REST_TIME: Duration = Duration::from_secs(180);
/// Time after a start until only regular work is left.
const WARM_UP: Duration = Duration::from_secs(10);
/// Time for which requests are counted. Only the sweep is less frequent.
const IDLE_TIME: Duration = Duration::from_secs(120);
/// Highest ratio of idle requests that meets the goal.
const MAX_RATIO: f64 = 1.2;
const REQUESTS: &str = "requests to object storage";

/// Measures a new server, and then the same one with this many closed contests and ten times as many deleted tasks.
pub async fn measure(contests: usize) -> Result<Vec<Row>> {
    let mut server = Server::start().await?;
    let new = measure_idle(&mut server, WARM_UP).await?;

    let client = &Client::new(&server.up.url, None)?.retry_for(PROCESSING_TIMEOUT);
    let tasks =
        stream::iter(0..contests * TASKS_PER_CONTEST).map(|number| run_task(client, number));
    tasks
        .buffer_unordered(CONCURRENT_TASKS)
        .try_collect::<()>()
        .await?;

    let ended = stream::iter(0..contests)
        .map(async |number| run_contest(client, &format!("ended-{number}")).await);
    ended
        .buffer_unordered(CONCURRENT_CONTESTS)
        .try_collect::<()>()
        .await?;
    eprintln!("growth: {contests} contests are closed");

    let used = measure_idle(&mut server, REST_TIME).await?;
    let rows = new.iter().zip(&used).map(|(new, used)| {
        let ratio = used.value / new.value;
        let has_goal = used.what.starts_with(REQUESTS);
        Row {
            what: format!(
                "idle, {contests} closed contests, {} deleted tasks: {}",
                contests * TASKS_PER_CONTEST,
                used.what
            ),
            ours: used.text(),
            bare: format!("new: {}", new.text()),
            ratio: format!("{ratio:.2}"),
            goal: if has_goal { "at most 1.2" } else { NO_GOAL },
            met: !has_goal || ratio <= MAX_RATIO,
        }
    });
    Ok(rows.collect())
}

async fn run_task(client: &Client, number: usize) -> Result<()> {
    let content =
        format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: ended-{number}}}}}");
    let files = vec![SourceFile {
        name: "one.yaml".into(),
        content,
    }];
    let id = client
        .submit_task(&Upload {
            files,
            ..Upload::default()
        })
        .await?
        .id
        .to_string();
    await_state(client, &id, State::Done).await?;
    client.delete_task(&id).await?;
    await_state(client, &id, State::RolledBack).await
}

async fn await_state(client: &Client, id: &str, wanted: State) -> Result<()> {
    until(id, PROCESSING_TIMEOUT, || async {
        let state = client.get_status(id).await?.state;
        ensure!(state == wanted, "it is {}", state.as_str());
        Ok(())
    })
    .await
    .map_err(anyhow::Error::msg)
}

async fn run_contest(client: &Client, name: &str) -> Result<()> {
    let parts = "kind: votes, fields: {band: {type: string}}, tallies: {bands: {by: [band]}}";
    let file = format!("{{name: {name}, title: Ended, {parts}}}");
    // A tenant may have only so many contests that do not rest yet.
    until(name, PROCESSING_TIMEOUT, || {
        client.put_contest(
            name,
            ContestSource::File(&file),
            PutContestOptions::default(),
        )
    })
    .await
    .map_err(anyhow::Error::msg)?;
    client.cast(name, br#"[{"band": "Luna"}]"#.to_vec()).await?;
    client.set_gate(name, false, None).await?;
    Ok(())
}

/// Waits, and measures the running server, a restart, and the restarted server.
async fn measure_idle(server: &mut Server, wait: Duration) -> Result<Vec<Figure>> {
    tokio::time::sleep(wait).await;
    let mut figures = measure_load(server, "").await?;
    server.stop().await?;
    let began = Instant::now();
    server.start_again().await?;
    figures.push(Figure::new(
        "start until ready",
        began.elapsed().as_secs_f64(),
        " s",
    ));
    tokio::time::sleep(WARM_UP).await;
    figures.extend(measure_load(server, ", after a restart").await?);
    Ok(figures)
}

async fn measure_load(server: &Server, when: &str) -> Result<Vec<Figure>> {
    let requests = count_requests(server).await?;
    let seconds = server.up.seconds();
    tokio::time::sleep(IDLE_TIME).await;

    let rate = |amount: f64| amount / IDLE_TIME.as_secs_f64();
    Ok(vec![
        Figure::new(
            format!("CPU{when}"),
            rate(server.up.seconds() - seconds) * 100.0,
            "% of a core",
        ),
        Figure::new(
            format!("{REQUESTS}{when}"),
            rate(count_requests(server).await? - requests),
            "/s",
        ),
        Figure::new(
            format!("resident memory{when}"),
            server.up.memory()?,
            " MiB",
        ),
    ])
}

async fn count_requests(server: &Server) -> Result<f64> {
    let metrics = http()
        .get(format!("{}/metrics", server.up.url))
        .send()
        .await?
        .error_for_status()?
        .text()
        .await?;
    let counts = metrics
        .lines()
        .filter(|line| line.starts_with("marea_blobs_operation_seconds_count"));
    let total = counts
        .filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok())
        .sum();
    ensure!(total > 0.0, "the metrics count no requests");
    Ok(total)
}
