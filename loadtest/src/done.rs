//! Measures the time of a task from POST to DONE.

use std::{
    path::Path,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use client::{Client, Upload};
use task_model::{SourceFile, State};

use crate::{
    bare::cluster,
    cpu::CpuTime,
    line::TaskInstallation,
    report::{Row, percentile},
    up::Up,
};

/// Tasks per measurement, one after another.
const TASKS: usize = 60;
/// Number of tasks at the start that are not measured, while connections and caches fill.
const WARM_UP: usize = 10;
/// Repetitions of the sample task, which takes seconds.
const SAMPLES: usize = 5;
/// Time limit for a task.
const TASK_TIMEOUT: Duration = Duration::from_secs(60);

/// Measures tasks of five ConfigMaps in `marea up`.
pub async fn in_up() -> Result<Vec<Row>> {
    let up = Up::start(&[]).await?;
    let mut millis = time_tasks(&Client::new(&up.url, None)?).await?;
    let p50 = percentile(&mut millis, 50.0);
    let p99 = percentile(&mut millis, 99.0);
    Ok(vec![Row {
        what: "POST → DONE of five ConfigMaps, `marea up`".into(),
        ours: format!("p50 {p50:.1} ms, p99 {p99:.1} ms"),
        bare: "–".into(),
        ratio: "–".into(),
        goal: "p50 ≤ 50 ms",
        met: p50 <= 50.0,
    }])
}

/// Measures tasks of five ConfigMaps, and the sample task, on a real API server.
pub async fn on_the_api_server() -> Result<Vec<Row>> {
    let installation = TaskInstallation::start().await?;

    let before = CpuTime::now();
    let mut ours = time_tasks(&installation.client).await?;
    eprintln!(
        "tasks of five objects, including their deletion: {}",
        CpuTime::now().since(&before).per(TASKS as f64)
    );
    let mut bare =
        cluster::five_applies(&installation.kubernetes.client().await, TASKS, WARM_UP).await?;

    let p50 = percentile(&mut ours, 50.0);
    let bare = percentile(&mut bare, 50.0);
    let passive = Row {
        what: "POST → DONE of five ConfigMaps, real API server".into(),
        ours: format!("p50 {p50:.1} ms"),
        bare: format!("five sequential applies: p50 {bare:.1} ms"),
        ratio: format!("{:.1}", p50 / bare),
        goal: "p50 ≤ 50 ms and ≤ 4×",
        met: p50 <= 50.0 && p50 <= 4.0 * bare,
    };

    let mut ours = vec![];
    let mut bare = vec![];
    let files = sample_files()?;
    for _ in 0..SAMPLES {
        ours.push(time_task(&installation.client, files.clone()).await?);
        bare.push(cluster::apply_and_watch(&installation.kubernetes.client().await, &files).await?);
    }

    let ours = percentile(&mut ours, 50.0);
    let bare = percentile(&mut bare, 50.0);
    Ok(vec![
        passive,
        Row {
            what: "POST → DONE of the SWJ sample, real API server, kwok".into(),
            ours: format!("p50 {ours:.0} ms"),
            bare: format!("applies and watches: p50 {bare:.0} ms"),
            ratio: format!("+{:.0} ms", ours - bare),
            goal: "≤ 250 ms over",
            met: ours - bare <= 250.0,
        },
    ])
}

async fn time_tasks(client: &Client) -> Result<Vec<f64>> {
    let mut millis = vec![];
    for number in 0..TASKS {
        let objects = (0..5).map(|part| {
            format!(
                "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: b{number}-{part}\ndata:\n  k: v\n"
            )
        });
        let content = objects.collect::<Vec<_>>().join("---\n");

        let taken = time_task(
            client,
            vec![SourceFile {
                name: "five.yaml".into(),
                content,
            }],
        )
        .await?;
        if number >= WARM_UP {
            millis.push(taken);
        }
    }

    Ok(millis)
}

/// Returns the milliseconds from POST to DONE for a client that long-polls. Deletes the task afterwards.
async fn time_task(client: &Client, files: Vec<SourceFile>) -> Result<f64> {
    let began = Instant::now();
    let id = client
        .submit_task(&Upload {
            files,
            ..Upload::default()
        })
        .await?
        .id
        .to_string();
    wait_for_state(client, &id, State::Done).await?;
    let millis = began.elapsed().as_secs_f64() * 1e3;
    client.delete_task(&id).await?;
    wait_for_state(client, &id, State::RolledBack).await?;
    Ok(millis)
}

async fn wait_for_state(client: &Client, id: &str, wanted: State) -> Result<()> {
    let began = Instant::now();
    let mut version = 0;
    while began.elapsed() < TASK_TIMEOUT {
        let status = client
            .wait_for_status(id, version, Duration::from_secs(10))
            .await?;
        if status.state == wanted {
            return Ok(());
        }
        ensure!(
            !status.state.is_final() || wanted == State::RolledBack,
            "{id} ended as {}",
            status.state.as_str()
        );
        version = status.version;
    }
    anyhow::bail!("{id} did not become {} in time", wanted.as_str())
}

/// Returns the files of the sample task without its annotations for services and order, because the comparison only
/// applies the objects.
fn sample_files() -> Result<Vec<SourceFile>> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/samples/swj");
    let mut files = vec![];

    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|e| e == "yaml") {
            let name = path
                .file_name()
                .context("a file has a name")?
                .to_string_lossy()
                .into_owned();
            let text = std::fs::read_to_string(&path)?;
            let lines = text.lines().filter(|line| !line.contains(" {marea.dev/"));
            files.push(SourceFile {
                name,
                content: lines.collect::<Vec<_>>().join("\n"),
            });
        }
    }

    Ok(files)
}
