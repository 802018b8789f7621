//! `marea up` with a simulated cluster, for tests that need real content and the real API behind the page.

use std::{
    process::{Command, Output},
    time::Duration,
};

use serde_json::Value;
use testkit::{Folder, Process, binary, free_port, http, until};

/// An Ingress, a Service, a Deployment and a Secret. Tests replace the annotations that have a comment.
pub const SHOP: &str = include_str!("installation/shop.yaml");
/// Longer than anything takes on a busy machine.
pub const PATIENCE: Duration = Duration::from_secs(90);

/// Returns the shop with a new image, and a canary that waits for an approval.
pub fn shop_with_canary(image: &str) -> String {
    let canary = "{marea.dev/rollout: canary, marea.dev/canary-for: manual}";
    SHOP.replace("shop:1", image)
        .replace("{} # rollout", canary)
}

/// Returns the shop with a new image whose containers keep exiting.
pub fn crashing_shop() -> String {
    let crash = "{sandbox.marea.dev/outcome: CrashLoopBackOff}";
    SHOP.replace("shop:1", "shop:broken")
        .replace("{} # outcome", crash)
}

pub struct Installation {
    pub url: String,
    _process: Process,
    folder: Folder,
}

impl Installation {
    pub async fn start(options: &[&str]) -> Self {
        let folder = Folder::new("installation");
        let address = format!("127.0.0.1:{}", free_port());
        let mut up = Command::new(binary("marea"));
        up.args(["up", "--ephemeral", "--listen", &address])
            .args(options)
            .env("XDG_STATE_HOME", folder.path())
            .env_remove("MAREA_SCREENSHOTS");
        let process = Process::start("marea", up, &folder.path().join("log"));

        let url = format!("http://{address}");
        let audit = format!("{url}/contests/bands/audit");
        process
            .await_ready(PATIENCE, || async {
                http().get(&audit).send().await?.error_for_status()
            })
            .await;

        Self {
            url,
            _process: process,
            folder,
        }
    }

    /// Runs the command line against the installation.
    pub fn run(&self, arguments: &[&str]) -> Output {
        Command::new(binary("marea"))
            .args(arguments)
            .current_dir(self.folder.path())
            .env("MAREA_SERVER", &self.url)
            .env("XDG_STATE_HOME", self.folder.path())
            .output()
            .expect("ran")
    }

    /// Like [`Self::run`], for a command that succeeds. Returns its output.
    pub fn run_ok(&self, arguments: &[&str]) -> String {
        let output = self.run(arguments);
        assert!(output.status.success(), "{arguments:?}: {output:?}");
        String::from_utf8(output.stdout).expect("text")
    }

    /// Applies manifests with the command line. Returns the path of the task's page.
    pub async fn apply(&self, name: &str, manifests: &str, options: &[&str]) -> String {
        std::fs::write(self.folder.path().join("task.yaml"), manifests).expect("written");
        self.run_ok(&[&["apply", "-f", "task.yaml", "--name", name], options].concat());

        let status = self
            .await_json(&format!("/status/{name}"), |status| {
                status["id"].is_string()
            })
            .await;
        format!("/tasks/{}", status["id"].as_str().expect("an id"))
    }

    /// Reads from the API.
    pub async fn read(&self, path: &str) -> Value {
        let response = http().get(format!("{}{path}", self.url)).send().await;
        response.expect("answered").json().await.expect("JSON")
    }

    /// Reads from the API until the answer is the wanted one.
    pub async fn await_json(&self, path: &str, is_wanted: impl Fn(&Value) -> bool) -> Value {
        let check = || async {
            let answer = self.read(path).await;
            if is_wanted(&answer) {
                Ok(answer)
            } else {
                Err(answer)
            }
        };
        until(path, PATIENCE, check)
            .await
            .expect("the wanted answer")
    }

    /// Waits until a revision of a task is `DONE`.
    pub async fn await_done(&self, name: &str, revision: u32) {
        let path = format!("/status/{name}");
        self.await_json(&path, |status| {
            status["desired_revision"] == revision && status["state"] == "DONE"
        })
        .await;
    }

    /// Waits until the canary of a task serves.
    pub async fn await_canary(&self, name: &str, revision: u32) {
        let path = format!("/status/{name}");
        self.await_json(&path, |status| {
            status["revisions"][0]["revision"] == revision
                && status["revisions"][0]["state"] == "APPLYING_IN_CLUSTER"
                && status["trial_step"] == "Canary"
        })
        .await;
    }

    /// Waits until the status of a task shows that its containers keep exiting.
    pub async fn await_crash(&self, name: &str) {
        let path = format!("/status/{name}");
        self.await_json(&path, |status| {
            status["objects"].to_string().contains("CrashLoopBackOff")
        })
        .await;
    }
}
