//! `marea up` in a data folder that outlives its process.

use std::{
    fs::{self, File},
    io,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use tempfile::TempDir;
use testkit::http;

use crate::up::Up;

/// Time limit for a stop or a start with much data.
const RESTART_TIMEOUT: Duration = Duration::from_mins(10);

/// `marea up` with its folder.
pub struct Server {
    /// Running process.
    pub up: Up,
    folder: TempDir,
}

impl Server {
    /// Starts it with a new folder.
    pub async fn start() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        Ok(Self {
            up: Up::start_on(folder.path(), &[]).await?,
            folder,
        })
    }

    /// Stops it in an orderly way, and returns the seconds taken.
    pub async fn stop(&self) -> Result<f64> {
        let began = Instant::now();
        self.up.process.terminate();
        let end = self.up.process.await_end(RESTART_TIMEOUT).await;
        ensure!(
            end == Ok(Some(0)),
            "marea up ended with {end:?}\n{}",
            self.up.process.tail()
        );
        Ok(began.elapsed().as_secs_f64())
    }

    /// Starts it after a stop, and waits until it is ready. Its address changes.
    pub async fn start_again(&mut self) -> Result<()> {
        let ready = self.folder.path().join("ready");
        fs::remove_file(&ready)?;
        let process = &self.up.process;
        let began = Instant::now();
        process.restart();
        while !ready.exists() {
            let may_start = began.elapsed() < RESTART_TIMEOUT && !process.has_ended();
            ensure!(
                may_start,
                "marea up did not become ready: {}",
                process.tail()
            );
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        self.up.url = fs::read_to_string(&ready)?.trim().to_owned();
        Ok(())
    }

    /// Reads the data folder once. The system may have removed parts of it from memory, and then the next reads would
    /// measure the disk.
    pub fn load_folder(&self) -> Result<()> {
        for file in fs::read_dir(self.folder.path().join("data"))? {
            io::copy(&mut File::open(file?.path())?, &mut io::sink())?;
        }
        Ok(())
    }

    /// Returns the size of the data folder in MiB.
    pub fn measure_folder(&self) -> Result<f64> {
        let mut bytes = 0_u64;
        for file in fs::read_dir(self.folder.path().join("data"))? {
            bytes += file?.metadata()?.len();
        }
        Ok(bytes as f64 / 1_048_576.0)
    }
}

/// Reads these addresses one after another, and returns the milliseconds of each read.
pub async fn time_reads(addresses: &[String]) -> Result<Vec<f64>> {
    let client = http();
    let mut millis = vec![];
    for address in addresses {
        let began = Instant::now();
        client
            .get(address)
            .send()
            .await?
            .error_for_status()?
            .bytes()
            .await?;
        millis.push(began.elapsed().as_secs_f64() * 1e3);
    }
    Ok(millis)
}
