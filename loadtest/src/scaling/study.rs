//! Measures growing numbers of users who create tasks and vote, with and without autoscalers.

use std::{collections::BTreeMap, fmt::Write as _, process::Stdio};

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};
use tokio::process::Command;

use super::{
    cluster::Cluster,
    observe::SERVICES,
    observe::Sample,
    plot::{self, Line},
    scaler::Scaler,
    write,
};

/// Numbers of users: the three steps of the published study, and five times the last one.
pub const USERS: [u32; 4] = [5, 10, 40, 200];

/// Results for one number of users.
#[derive(Debug, Serialize)]
pub struct Level {
    /// Autoscaler that set the numbers of replicas.
    pub scaler: Scaler,
    /// Number of users.
    pub users: u32,
    /// Duration of the load.
    pub seconds: f64,
    /// Number of requests.
    pub requests: u64,
    /// Number of failed requests.
    pub failures: u64,
    /// 50th, 75th, 90th and 95th percentile of the response time, in milliseconds.
    pub millis: [u64; 4],
    /// Maximum number of pods of each service.
    pub pods: BTreeMap<String, i32>,
    /// Ready pods of all services, multiplied by seconds.
    pub replica_seconds: f64,
}

/// Locust's statistics for one kind of request.
#[derive(Deserialize)]
pub struct RequestStats {
    /// Name of the request.
    pub name: String,
    /// Number of requests.
    pub num_requests: u64,
    /// Number of failed requests.
    pub num_failures: u64,
    start_time: f64,
    last_request_timestamp: Option<f64>,
    response_times: BTreeMap<String, u64>,
}

/// Runs each number of users for this many seconds. `think` is the range of pauses between two requests.
///
/// # Errors
/// Fails if a server, a service or Locust does not start.
pub async fn measure(seconds: u32, think: &str) -> Result<()> {
    let name = if think == "0,0" {
        "study-eager"
    } else {
        "study"
    };

    let mut levels = vec![];
    let mut samples = BTreeMap::new();
    for scaler in [Scaler::None, Scaler::HorizontalPodAutoscalers] {
        let cluster = Box::pin(Cluster::start(scaler)).await?;
        levels.extend(measure_levels(&cluster, scaler, seconds, think).await?);
        samples.insert(scaler, cluster.observer.samples());
    }

    write(
        &format!("{name}.json"),
        &serde_json::to_string(&(&levels, &samples))?,
    )?;
    plot::replicas(
        &format!("{name}-replicas.svg"),
        &samples[&Scaler::HorizontalPodAutoscalers],
    )?;

    let percentile = |scaler, which: usize, named: &str| Line {
        name: format!(
            "{named}, {}",
            if scaler == Scaler::None {
                "one pod each"
            } else {
                "up to five pods"
            }
        ),
        points: level_points(&levels, scaler, |level| level.millis[which] as f64),
    };
    let shown = [Scaler::None, Scaler::HorizontalPodAutoscalers].into_iter();
    let shown =
        shown.flat_map(|scaler| [percentile(scaler, 0, "p50"), percentile(scaler, 3, "p95")]);
    plot::lines(
        &format!("{name}-latency.svg"),
        "milliseconds per request",
        &USERS,
        &shown.collect::<Vec<_>>(),
    )?;

    println!("{}", to_markdown(&levels));
    Ok(())
}

/// Returns the points of a line over the numbers of users.
pub fn level_points(
    levels: &[Level],
    scaler: Scaler,
    of: impl Fn(&Level) -> f64,
) -> Vec<(f64, f64)> {
    let levels = levels
        .iter()
        .filter(|level| level.scaler == scaler)
        .enumerate();
    levels
        .map(|(number, level)| (number as f64, of(level)))
        .collect()
}

/// Measures each number of users.
pub async fn measure_levels(
    cluster: &Cluster,
    scaler: Scaler,
    seconds: u32,
    think: &str,
) -> Result<Vec<Level>> {
    let mut levels = vec![];
    for users in USERS {
        levels.push(measure_level(cluster, scaler, users, seconds, think).await?);
        eprintln!("study: {:?}", levels.last());
    }
    Ok(levels)
}

async fn measure_level(
    cluster: &Cluster,
    scaler: Scaler,
    users: u32,
    seconds: u32,
    think: &str,
) -> Result<Level> {
    let from = cluster.observer.now();
    let statistics = run_locust(cluster, users, seconds, think).await?;

    let samples = cluster.observer.samples();
    let meanwhile: Vec<&Sample> = samples.iter().filter(|sample| sample.at >= from).collect();
    let max_pods = SERVICES.map(|service| {
        let desired = meanwhile.iter().map(|sample| sample.desired(service));
        (service.to_owned(), desired.max().unwrap_or_default())
    });

    let mut times = BTreeMap::<u64, u64>::new();
    for (millis, count) in statistics
        .iter()
        .flat_map(|request| &request.response_times)
    {
        *times
            .entry(millis.parse::<f64>()?.round() as u64)
            .or_default() += count;
    }

    let began = statistics
        .iter()
        .map(|request| request.start_time)
        .fold(f64::MAX, f64::min);
    let ended = statistics
        .iter()
        .filter_map(|request| request.last_request_timestamp)
        .fold(0.0, f64::max);

    Ok(Level {
        scaler,
        users,
        seconds: ended - began,
        requests: statistics.iter().map(|request| request.num_requests).sum(),
        failures: statistics.iter().map(|request| request.num_failures).sum(),
        millis: [50, 75, 90, 95].map(|percent| percentile(&times, percent)),
        pods: max_pods.into(),
        replica_seconds: count_replica_seconds(&meanwhile),
    })
}

fn count_replica_seconds(samples: &[&Sample]) -> f64 {
    samples
        .windows(2)
        .map(|pair| {
            let services = pair[0].services.values();
            let ready: usize = services.map(|replicas| replicas.ready).sum();
            (pair[1].at - pair[0].at) * ready as f64
        })
        .sum()
}

fn percentile(times: &BTreeMap<u64, u64>, percent: u64) -> u64 {
    let wanted = (times.values().sum::<u64>() * percent).div_ceil(100);
    let mut seen = 0;
    let at = times.iter().find(|(_, count)| {
        seen += **count;
        seen >= wanted
    });
    at.map_or(0, |(millis, _)| *millis)
}

/// Runs Locust with this many users.
pub async fn run_locust(
    cluster: &Cluster,
    users: u32,
    seconds: u32,
    think: &str,
) -> Result<Vec<RequestStats>> {
    let run = testkit::workspace().join("loadtest/locust/run");
    let mut command = Command::new(run);
    command.args([
        "--tasks",
        "--json",
        "--host",
        &cluster.stack.front.url,
        "--think",
        think,
        "--exit-code-on-error",
        "0",
    ]);
    command.args([
        "--users",
        &users.to_string(),
        "--spawn-rate",
        &users.to_string(),
    ]);
    command.args([
        "--run-time",
        &format!("{seconds}s"),
        "--stop-timeout",
        "10",
        "--no-comparison",
    ]);
    command
        .env("MAREA_TOKEN", &cluster.token)
        .stdout(Stdio::piped())
        .kill_on_drop(true);

    let output = command.spawn()?.wait_with_output().await?;
    let text = String::from_utf8_lossy(&output.stdout);
    ensure!(output.status.success(), "Locust failed: {text}");

    let json = text
        .find('[')
        .map(|at| &text[at..])
        .context("Locust printed no results")?;
    serde_json::from_str(json).with_context(|| format!("unexpected output of Locust: {json}"))
}

fn to_markdown(levels: &[Level]) -> String {
    let mut text = String::from(
        "| pods | users | requests | failed | requests/s | p50 | p75 | p90 | p95 | most pods |\n|---|---|---|---|---|---|---|---|---|---|\n",
    );

    for level in levels {
        let scaled = level.pods.iter().filter(|(_, count)| **count > 1);
        let pods: Vec<String> = scaled
            .map(|(service, count)| format!("{service} {count}"))
            .collect();
        let [p50, p75, p90, p95] = level.millis;
        let failed = level.failures as f64 * 100.0 / level.requests.max(1) as f64;
        let _ = writeln!(
            text,
            "| {} | {} | {} | {failed:.2} % | {:.1} | {p50} ms | {p75} ms | {p90} ms | {p95} ms | {} |",
            if level.scaler == Scaler::None {
                "1"
            } else {
                "1 to 5"
            },
            level.users,
            level.requests,
            level.requests as f64 / level.seconds,
            if pods.is_empty() {
                "1 each".to_owned()
            } else {
                pods.join(", ")
            },
        );
    }

    text
}
