//! Measures `marea run --image` on a real node with RabbitMQ and S3, next to an Indexed Job on the same node.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use k8s_openapi::api::batch::v1::Job;
use kube::{Api, api::PostParams};
use serde_json::json;
use testkit::{BUSYBOX_IMAGE, NodeInstallation, in_own_network};

use super::{describe_speed, list_numbers, run_echo, run_marea};
use crate::report::{NO_GOAL, Row};

/// Number of pieces.
const PIECES: u32 = 10_000;
/// Number of pieces of the Indexed Job, which starts a pod for each.
const COMPLETIONS: u32 = 30;
/// Goal: pieces per second, including the start of the pods and the download of the result.
const MIN_RATE: f64 = 300.0;
/// Number of pieces for `--persistent`, and the goal for their rate.
const PERSISTENT_PIECES: u32 = 100_000;
const MIN_PERSISTENT_RATE: f64 = 2_500.0;
/// Time limit of each run.
const TIMEOUT: Duration = Duration::from_mins(10);
/// Interval at which the Job is read: short compared with its duration, and no load for the API server.
const JOB_INTERVAL: Duration = Duration::from_millis(200);

/// Number of runs with three pieces, and the pause before each, in which the pods of the last one end.
const TINY_RUNS: usize = 5;
const TINY_PAUSE: Duration = Duration::from_secs(6);

/// Seconds of each kind of run.
struct Times {
    echo: f64,
    persistent: f64,
    job: f64,
    tiny: f64,
    repeat: f64,
}

/// Measures one run of each kind. The row says so if this machine cannot run the node.
pub async fn measure() -> Result<Vec<Row>> {
    let what = format!(
        "`marea run --image`, {PIECES} pieces of `/bin/echo` on 2 workers, real node, start to end"
    );
    let Some(measured) = tokio::task::spawn_blocking(|| in_own_network(start_and_run)).await?
    else {
        let ours = "skipped: this machine cannot start the node".into();
        return Ok(vec![Row {
            what,
            ours,
            bare: NO_GOAL.into(),
            ratio: NO_GOAL.into(),
            goal: NO_GOAL,
            met: true,
        }]);
    };

    let Times {
        echo: ours,
        persistent,
        job,
        tiny,
        repeat,
    } = measured?;
    let persistent_rate = f64::from(PERSISTENT_PIECES) / persistent;
    let rate = f64::from(PIECES) / ours;
    let job_rate = f64::from(COMPLETIONS) / job;

    let describe_wait = |what: &str, seconds: f64, goal, limit: f64| Row {
        what: format!(
            "`marea run --image`, idle installation, {what}, from command to result, median of {TINY_RUNS}"
        ),
        ours: format!("{seconds:.2} s"),
        bare: NO_GOAL.into(),
        ratio: NO_GOAL.into(),
        goal,
        met: seconds <= limit,
    };

    Ok(vec![
        describe_wait("3 pieces of `/bin/echo`", tiny, "≤ 4 s", 4.0),
        describe_wait("the same again, all reused", repeat, "≤ 1.5 s", 1.5),
        Row {
            what,
            ours: describe_speed(PIECES, ours),
            bare: format!(
                "Indexed Job, {COMPLETIONS} pieces: {}",
                describe_speed(COMPLETIONS, job)
            ),
            ratio: format!("{:.0} times the rate", rate / job_rate),
            goal: "≥ 300 pieces/s",
            met: rate >= MIN_RATE,
        },
        Row {
            what: format!(
                "`marea run --image --persistent`, {PERSISTENT_PIECES} pieces through `cat`, likewise"
            ),
            ours: describe_speed(PERSISTENT_PIECES, persistent),
            bare: format!("a process per piece: {}", describe_speed(PIECES, ours)),
            ratio: format!("{:.1} times the rate", persistent_rate / rate),
            goal: "≥ 2,500 pieces/s",
            met: persistent_rate >= MIN_PERSISTENT_RATE,
        },
    ])
}

/// Returns `None` if a program of the node is not installed.
async fn start_and_run() -> Option<Result<Times>> {
    let installation = Box::pin(NodeInstallation::start()).await?;
    Some(Box::pin(run_all(&installation)).await)
}

async fn run_all(installation: &NodeInstallation) -> Result<Times> {
    // First, because Marea's pods are still ending when its command returns.
    let job = run_indexed_job(installation.cluster.client().await).await?;

    let folder = tempfile::tempdir()?;
    let timeout = format!("{}s", TIMEOUT.as_secs());
    let options = [
        "--image",
        BUSYBOX_IMAGE,
        "--server",
        installation.url.as_str(),
        "--timeout",
        timeout.as_str(),
    ];

    let mut tiny = vec![];
    let mut repeats = vec![];
    for _ in 0..TINY_RUNS {
        tokio::time::sleep(TINY_PAUSE).await;
        tiny.push(run_echo(folder.path(), 3, &options).await?.seconds);
        tokio::time::sleep(TINY_PAUSE).await;
        repeats.push(run_echo(folder.path(), 3, &options).await?.seconds);

        let mut delete = tokio::process::Command::new(testkit::binary("marea"));
        let deleted = delete
            .args(["delete", "x", "--wait", "--server", &installation.url])
            .output()
            .await?;
        ensure!(
            deleted.status.success(),
            "{}",
            String::from_utf8_lossy(&deleted.stderr)
        );
    }

    let [tiny, repeat] = [tiny, repeats].map(|mut times| {
        *times
            .select_nth_unstable_by(TINY_RUNS / 2, f64::total_cmp)
            .1
    });

    let echo = run_echo(folder.path(), PIECES, &options).await?.seconds;
    let range = format!("1..{PERSISTENT_PIECES}");
    let mut output = vec![];
    let arguments = [
        &options[..],
        &["--range", &range, "--persistent", "--", "cat"],
    ]
    .concat();
    let persistent = run_marea(folder.path(), &arguments, &mut output)
        .await?
        .seconds;
    ensure!(
        output == list_numbers(PERSISTENT_PIECES).into_bytes(),
        "marea run did not print the numbers {range} in order"
    );

    Ok(Times {
        echo,
        persistent,
        job,
        tiny,
        repeat,
    })
}

/// Runs `/bin/echo` in one pod per piece, two at a time, and returns the seconds until all have succeeded.
async fn run_indexed_job(client: kube::Client) -> Result<f64> {
    let container = json!({"name": "echo", "image": BUSYBOX_IMAGE, "command": ["/bin/echo", "$(JOB_COMPLETION_INDEX)"]});
    let job: Job = serde_json::from_value(json!({
        "apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "indexed"},
        "spec": {
            "completionMode": "Indexed", "completions": COMPLETIONS, "parallelism": 2,
            "template": {"spec": {"restartPolicy": "Never", "containers": [container]}},
        },
    }))?;

    let jobs = Api::<Job>::default_namespaced(client);
    let began = Instant::now();
    jobs.create(&PostParams::default(), &job).await?;

    loop {
        let status = jobs.get("indexed").await?.status.unwrap_or_default();
        if status.succeeded.map(i32::unsigned_abs) == Some(COMPLETIONS) {
            return Ok(began.elapsed().as_secs_f64());
        }
        ensure!(
            began.elapsed() < TIMEOUT,
            "the Indexed Job has not finished: {status:?}"
        );
        tokio::time::sleep(JOB_INTERVAL).await;
    }
}
