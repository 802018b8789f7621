//! `marea up` at a fixed address, killed at random moments.

use std::{path::Path, time::Duration};

use rand::{RngExt as _, rngs::StdRng};
use testkit::{Process, free_port, http};
use tokio::time::sleep;

use crate::program::command;

/// Time limit for a clean stop: a debug build on busy cores.
pub const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// `marea up` at a fixed address, across restarts.
pub struct Up {
    pub process: Process,
    pub url: String,
}

impl Up {
    pub fn start(data: &Path, more: &[&str]) -> Self {
        Self::with_variables(&[], data, more)
    }

    pub fn with_variables(variables: &[(&str, &str)], data: &Path, more: &[&str]) -> Self {
        let address = format!("127.0.0.1:{}", free_port());
        let mut command = command("");
        command
            .args(["up", "--listen", &address, "--data"])
            .arg(data)
            .args(more)
            .envs(variables.iter().copied());
        let process = Process::start("marea up", command, &data.with_extension("log"));
        Self {
            process,
            url: format!("http://{address}"),
        }
    }

    pub async fn ready(&self) {
        let (http, url) = (http(), format!("{}/readyz", self.url));
        let look = || async { http.get(&url).send().await?.error_for_status().map(drop) };
        self.process.await_ready(testkit::HANG_TIMEOUT, look).await;
    }

    pub async fn kill_at_random(&self, kills: usize, mut random: StdRng) {
        for _ in 0..kills {
            // One kill in four may hit the start.
            if random.random_bool(0.75) {
                self.ready().await;
            }
            sleep(Duration::from_millis(random.random_range(0..1_200))).await;
            self.process.restart();
        }
        self.ready().await;
    }
}
