//! Shared parts of the contest benchmarks: ballots, ingest with a broker, and CPU time.

pub mod batches;
pub mod paced;
pub mod peer;

use std::{fmt::Write as _, path::Path};

use anyhow::{Context, Result};
use contests::{Definition, generate::Generator};
use tempfile::TempDir;
use testkit::{RabbitMq, RedisCluster};

use crate::{
    build::Build,
    cpu::{self, CpuTime},
    report::{NO_GOAL, Row},
    up::{RunningService, start_program},
};

/// Returns ballots for the sample contest `bands` as JSON, the same in every run.
pub fn ballots(count: usize) -> Vec<String> {
    let definition = contests::samples::bands();
    lines(&definition, count)
}

fn lines(definition: &Definition, count: usize) -> Vec<String> {
    let made = Generator::new(definition, 1, 0).take(count);
    made.map(|line| String::from_utf8(line.to_json()).expect("JSON is UTF-8"))
        .collect()
}

/// Writes ballots to a file, one per line.
pub fn write(path: &Path, ballots: &[String]) -> Result<()> {
    let mut text = String::new();
    ballots
        .iter()
        .try_for_each(|ballot| writeln!(text, "{ballot}"))?;
    Ok(std::fs::write(path, text)?)
}

/// Servers that the contest services need.
pub struct Servers {
    /// Broker.
    pub rabbit: RabbitMq,
    /// Counters.
    pub redis: RedisCluster,
    /// Folder for records and logs.
    pub folder: TempDir,
}

impl Servers {
    /// Starts the servers, with this many broker nodes.
    pub async fn start(nodes: usize) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let rabbit = RabbitMq::start(nodes).await.context("no RabbitMQ")?;
        let redis = RedisCluster::start().await.context("no Redis")?;
        Ok(Self {
            rabbit,
            redis,
            folder,
        })
    }

    /// Returns the settings that name the servers.
    pub fn variables(&self) -> Vec<(&'static str, String)> {
        let urls: Vec<String> = (0..self.rabbit.nodes())
            .map(|node| self.rabbit.url(node))
            .collect();
        vec![
            ("MAREA_AMQP", urls.join(",")),
            ("MAREA_REDIS", self.redis.url()),
            (
                "MAREA_BLOBS",
                format!("file://{}", self.folder.path().join("records").display()),
            ),
            ("MAREA_ACCESS", "local".to_owned()),
            (
                "MAREA_INTERNAL_TOKEN",
                "0123456789abcdef0123456789abcdef".to_owned(),
            ),
        ]
    }

    /// Starts ingest with the sample contests.
    pub async fn start_ingest(&self) -> Result<RunningService> {
        self.start_ingest_of(&Build::current()?).await
    }

    /// Starts the ingest of a build with the sample contests.
    pub async fn start_ingest_of(&self, build: &Build) -> Result<RunningService> {
        let mut variables = self.variables();
        variables.extend(Self::list_sample_variables());
        start_program(build, "ingest", &variables, self.folder.path()).await
    }

    /// Returns the settings with which ingest has the sample contests.
    pub fn list_sample_variables() -> [(&'static str, String); 2] {
        [
            ("MAREA_SAMPLES", "true".to_owned()),
            (
                "MAREA_DRAW_KEY",
                "0123456789abcdef0123456789abcdef".to_owned(),
            ),
        ]
    }
}

/// CPU seconds used by a service and the broker.
#[derive(Debug, Clone, Copy)]
pub struct Cores {
    service: f64,
    broker: f64,
}

impl Cores {
    /// Returns the time used so far. `pid` is that of the service.
    pub fn now(pid: u32) -> Self {
        Self {
            service: cpu::seconds(pid),
            broker: CpuTime::now().of("beam.smp"),
        }
    }

    /// Returns the CPU milliseconds per thousand ballots since then, for the service and the broker.
    pub fn per_thousand(self, since: Self, count: u64) -> String {
        let each = |seconds: f64| seconds * 1e6 / count.max(1) as f64;
        format!(
            "CPU {:.1} + {:.1} ms",
            each(self.service - since.service),
            each(self.broker - since.broker)
        )
    }
}

/// Returns the maximum resident memory of a process, in megabytes.
pub fn read_peak_memory(pid: u32) -> Result<f64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
    let line = status
        .lines()
        .find_map(|l| l.strip_prefix("VmHWM:"))
        .context("no VmHWM")?;
    Ok(line.trim().trim_end_matches(" kB").parse::<f64>()? * 1.024e-3)
}

/// Reports the maximum resident memory of a process.
pub fn memory(what: String, pid: u32) -> Result<Row> {
    let megabytes = read_peak_memory(pid)?;
    Ok(Row {
        what: format!("memory of {what}, at most"),
        ours: format!("{megabytes:.0} MB"),
        bare: NO_GOAL.into(),
        ratio: NO_GOAL.into(),
        goal: "≤ 100 MB",
        met: megabytes <= 100.0,
    })
}
