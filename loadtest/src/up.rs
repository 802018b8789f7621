//! Runs the release builds: `marea up`, and single services.

use std::{
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use tempfile::TempDir;
use testkit::{Process, free_port, http, until};

use crate::{build::Build, cpu};

/// Time limit for a start on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// `marea up` with its own data folder.
pub struct Up {
    /// Address.
    pub url: String,
    /// Process.
    pub process: Process,
    /// Time from the start of the process until it was ready.
    pub started_in: Duration,
    _folder: Option<TempDir>,
}

/// Returns the path of a program next to this one.
pub fn binary(name: &str) -> Result<PathBuf> {
    Build::current()?.find_program(name)
}

impl Up {
    /// Starts it with a new data folder.
    pub async fn start(arguments: &[&str]) -> Result<Self> {
        Self::start_of(&Build::current()?, arguments).await
    }

    /// Starts that of a build with a new data folder.
    pub async fn start_of(build: &Build, arguments: &[&str]) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let mut up = Self::launch(build, folder.path(), arguments).await?;
        up._folder = Some(folder);
        Ok(up)
    }

    /// Starts it with this data folder.
    pub async fn start_on(folder: &Path, arguments: &[&str]) -> Result<Self> {
        Self::launch(&Build::current()?, folder, arguments).await
    }

    async fn launch(build: &Build, folder: &Path, arguments: &[&str]) -> Result<Self> {
        let ready = folder.join("ready");
        let mut command = Command::new(build.find_program("marea")?);
        command
            .args(["up", "--listen", "127.0.0.1:0", "--data"])
            .arg(folder.join("data"));
        command.arg("--ready-file").arg(&ready).args(arguments);

        let began = Instant::now();
        let process = Process::start("marea up", command, &folder.join("marea.log"));
        while !ready.exists() && began.elapsed() < START_TIMEOUT {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        let started_in = began.elapsed();

        let url = std::fs::read_to_string(&ready)?
            .lines()
            .next()
            .unwrap_or_default()
            .trim()
            .to_owned();
        ensure!(
            !url.is_empty(),
            "marea up did not become ready: {}",
            process.tail()
        );

        let url = if url.starts_with("http") {
            url
        } else {
            format!("http://{url}")
        };
        Ok(Self {
            url,
            process,
            started_in,
            _folder: None,
        })
    }

    /// Returns its CPU time in seconds.
    pub fn seconds(&self) -> f64 {
        self.process.pid().map_or(0.0, cpu::seconds)
    }

    /// Returns its resident memory in MiB.
    pub fn memory(&self) -> Result<f64> {
        let pid = self.process.pid().unwrap_or_default();
        let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
        let line = status
            .lines()
            .find_map(|l| l.strip_prefix("VmRSS:"))
            .unwrap_or_default();
        Ok(line.trim().trim_end_matches(" kB").parse::<f64>()? / 1024.0)
    }
}

/// Service in a separate process, which ends with this value.
pub struct RunningService {
    /// Process.
    pub process: Process,
    /// Address.
    pub url: String,
}

/// Starts a service with these settings.
pub async fn start_service(
    name: &str,
    variables: &[(&str, String)],
    logs: &Path,
) -> Result<RunningService> {
    start_program(&Build::current()?, name, variables, logs).await
}

/// Starts a service of a build with these settings.
pub async fn start_program(
    build: &Build,
    name: &str,
    variables: &[(&str, String)],
    logs: &Path,
) -> Result<RunningService> {
    let service = RunningService::spawn(build, name, variables, &logs.join(format!("{name}.log")))?;
    service.wait_until_ready(name).await?;
    Ok(service)
}

impl RunningService {
    /// Starts a service of a build, and does not wait for it.
    pub fn spawn(
        build: &Build,
        name: &str,
        variables: &[(&str, String)],
        log: &Path,
    ) -> Result<Self> {
        let port = free_port();
        let mut command = Command::new(build.find_program(name)?);
        command
            .env("MAREA_LISTEN", format!("127.0.0.1:{port}"))
            .envs(variables.iter().map(|(k, v)| (k, v)));
        Ok(Self {
            process: Process::start(name, command, log),
            url: format!("http://127.0.0.1:{port}"),
        })
    }

    /// Waits until `/readyz` succeeds.
    pub async fn wait_until_ready(&self, name: &str) -> Result<()> {
        let probe = format!("{}/readyz", self.url);
        until(name, START_TIMEOUT, || async {
            http()
                .get(&probe)
                .send()
                .await?
                .error_for_status()
                .map(drop)
        })
        .await
        .map_err(|why| anyhow::anyhow!("{why}\n{}", self.process.tail()))
    }
}
