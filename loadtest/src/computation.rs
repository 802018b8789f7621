//! Measures a computation of many small chunks: run by Marea, and by the same processes without Marea on the same
//! broker and storage.
//!
//! Both runs use the login that Marea created for the task through the storage's IAM service, valid for one folder.
//! versitygw asks that service about each request of such a login, but not about the administrator's. With the key of
//! the administrator, which no careful person gives to a program, the second run would be faster for that reason alone.

use std::{
    collections::BTreeMap,
    fs,
    process::Command,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use testkit::{KubernetesOptions, PodRunner, Process, RabbitMq, S3};

use crate::{
    build::Build,
    cpu::CpuTime,
    line::{TASK_BUCKET, TaskInstallation},
    report::{NO_GOAL, Row},
    up::binary,
};

/// Image of the sample's program.
const IMAGE: &str = "ghcr.io/marea/swj:0.1.0";
/// Name of the task.
const TASK: &str = "pi";
/// Number of workers.
const WORKERS: usize = 10;
/// Number of chunks.
const CHUNKS: usize = 10_000;
/// Number of random points. A chunk takes less than a millisecond of CPU time, so that its handling dominates.
const SAMPLES: usize = 10_000_000;
/// Time limit for a part of the program without Marea. `marea run` has the same.
const TIMEOUT: Duration = Duration::from_mins(15);
/// Virtual host of the run without Marea, and its folder within that of the task.
const BY_HAND: &str = "by-hand";

/// Measures one run of each kind. More would take longer than four minutes.
pub async fn measure() -> Result<Vec<Row>> {
    let s3 = S3::start_with_iam().await.context("no S3")?;
    let options = KubernetesOptions {
        ends_pods: false,
        ..KubernetesOptions::default()
    };
    let installation = TaskInstallation::start_with(&Build::current()?, options, Some(&s3)).await?;
    let pods = PodRunner::start(
        &installation.kubernetes,
        "default",
        &[(IMAGE, binary("swj")?)],
    )
    .await;

    let ours = run_task(&installation).await?;
    let variables = pods
        .variables(&format!("{TASK}-worker"))
        .context("the task has no worker")?;
    pods.stop().await;

    let bare = run_by_hand(&installation.rabbit, variables).await?;
    let folder = s3.data().join(TASK_BUCKET).join(format!(
        "marea-{}",
        installation.client.get_status(TASK).await?.id
    ));
    let [picture, same_picture] =
        [folder.clone(), folder.join(BY_HAND)].map(|folder| fs::read(folder.join("result.png")));
    ensure!(picture? == same_picture?, "the results differ");

    Ok(vec![Row {
        what: format!("`marea run --wait`, {CHUNKS} chunks on {WORKERS} workers, real servers"),
        ours: format!("{ours:.1} s"),
        bare: format!("the same processes started by hand: {bare:.1} s"),
        ratio: format!("{:.2}", ours / bare),
        goal: NO_GOAL,
        met: true,
    }])
}

/// Runs the computation as a task, and returns the seconds until it is DONE. Its workers continue to run.
async fn run_task(installation: &TaskInstallation) -> Result<f64> {
    let mut command = tokio::process::Command::new(binary("marea")?);
    command.args([
        "run",
        TASK,
        "--image",
        IMAGE,
        "--split=split",
        "--work=work",
        "--join=join",
    ]);
    command.args([
        format!("--workers={WORKERS}"),
        format!("--set=CHUNKS={CHUNKS}"),
        format!("--set=SAMPLES={SAMPLES}"),
    ]);
    command
        .args(["--wait", "--timeout=15m"])
        .env("MAREA_SERVER", &installation.gateway.url)
        .kill_on_drop(true);

    let before = CpuTime::now();
    let began = Instant::now();
    let output = command.output().await?;
    ensure!(
        output.status.success(),
        "marea run: {}",
        String::from_utf8_lossy(&output.stderr)
    );

    let seconds = print_run("marea run", began, &before);
    // Shows when each object was ready.
    eprint!("{}", String::from_utf8_lossy(&output.stdout));
    Ok(seconds)
}

/// Starts the same processes without Marea, and returns the seconds until the last one ends. They get the variables of
/// the task's pods, except for the virtual host and the folder.
async fn run_by_hand(rabbit: &RabbitMq, mut variables: BTreeMap<String, String>) -> Result<f64> {
    let logs = tempfile::tempdir()?;
    let program = binary("swj")?;
    variables.insert("AMQP_URL".to_owned(), rabbit.create_vhost(BY_HAND).await);
    let folder = variables
        .get_mut("STORAGE_URL")
        .context("the task has no folder")?;
    *folder = format!("{folder}/{BY_HAND}");

    let start = |role: &str, name: &str| {
        let mut command = Command::new(&program);
        command.arg(role).env_clear().envs(&variables);
        Process::start(name, command, &logs.path().join(name))
    };

    let before = CpuTime::now();
    let began = Instant::now();
    let _workers: Vec<Process> = (0..WORKERS)
        .map(|number| start("work", &format!("worker-{number}")))
        .collect();
    for role in ["split", "join"] {
        let process = start(role, role);
        let end = process.await_end(TIMEOUT).await;
        ensure!(
            end == Ok(Some(0)),
            "{role} ended with {end:?}\n{}",
            process.tail()
        );
    }

    Ok(print_run("by hand", began, &before))
}

/// Prints the duration of a run and its CPU time per chunk, without processes that have ended. Returns the seconds.
fn print_run(name: &str, began: Instant, before: &CpuTime) -> f64 {
    let seconds = began.elapsed().as_secs_f64();
    eprintln!(
        "computation, {name}: {seconds:.1} s, {}",
        CpuTime::now().since(before).per(CHUNKS as f64)
    );
    seconds
}
