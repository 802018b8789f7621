//! Runs the load generator wrk, and reads its results.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use tokio::process::Command;

/// Results of wrk. Latencies are in microseconds.
#[derive(Debug, Clone, Copy, Deserialize)]
pub struct Load {
    /// Number of answered requests.
    pub requests: u64,
    /// Duration of the run.
    pub micros: u64,
    /// Number of requests that failed or had an unexpected status.
    pub failed: u64,
    /// Median latency.
    pub p50: u64,
    /// 99th percentile of the latency.
    pub p99: u64,
}

impl Load {
    /// Returns successful responses per second.
    pub fn rate(&self) -> f64 {
        self.requests.saturating_sub(self.failed) as f64 * 1e6 / self.micros as f64
    }

    /// Returns the CPU time per request in microseconds, given the total in seconds.
    pub fn micros_each(&self, seconds: f64) -> f64 {
        seconds * 1e6 / self.requests as f64
    }
}

/// Options for wrk.
pub struct Run<'a> {
    /// Script in `loadtest/wrk`.
    pub script: &'a str,
    /// Environment variable that the script reads, and its value.
    pub input: (&'a str, &'a Path),
    /// Number of connections.
    pub connections: u32,
    /// Duration in seconds.
    pub seconds: u32,
}

/// Sends load to a local server.
pub async fn run(url: &str, run: &Run<'_>) -> Result<Load> {
    let script = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("wrk")
        .join(run.script);
    let mut command = Command::new("wrk");
    command.args([
        "-t1",
        "--timeout",
        "10s",
        "-c",
        &run.connections.to_string(),
    ]);
    command
        .args(["-d", &format!("{}s", run.seconds), "-s"])
        .arg(script)
        .arg(url);
    command.env(run.input.0, run.input.1).kill_on_drop(true);

    let output = command
        .output()
        .await
        .context("wrk is not installed (apt-get install wrk)")?;
    let text = String::from_utf8_lossy(&output.stdout);
    ensure!(
        output.status.success(),
        "wrk failed: {text}{}",
        String::from_utf8_lossy(&output.stderr)
    );

    let line = text
        .lines()
        .rev()
        .find(|l| l.starts_with('{'))
        .context("wrk printed no result")?;
    Ok(serde_json::from_str(line)?)
}
