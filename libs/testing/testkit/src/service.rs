//! Marea's services as separate processes.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use crate::{Folder, Process, free_port, http};

/// A service connects to all servers before it is ready; this takes less than a second on an idle machine.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// A running binary of this workspace, listening on its own port.
#[derive(Debug)]
pub struct Service {
    url: String,
    process: Process,
    _folder: Folder,
}

impl Service {
    /// Starts `target/<profile>/<name>` with these variables and `MAREA_LISTEN`, and waits until it is ready. Removes
    /// all other `MAREA_…` variables from its environment.
    ///
    /// # Panics
    /// If the binary is not built, ends, or is not ready in time. The message has the last lines of the log.
    pub async fn start(name: &str, variables: &[(&str, &str)]) -> Self {
        let service = Self::start_unready(name, variables);
        service.await_ready().await;
        service
    }

    /// As [`Service::start`], but does not wait.
    ///
    /// # Panics
    /// If the binary is not built.
    pub fn start_unready(name: &str, variables: &[(&str, &str)]) -> Self {
        Self::start_command(name, &[], variables)
    }

    /// As [`Service::start_unready`], with arguments.
    ///
    /// # Panics
    /// If the binary is not built.
    pub fn start_command(name: &str, arguments: &[&str], variables: &[(&str, &str)]) -> Self {
        let folder = Folder::new(name);
        let address = format!("127.0.0.1:{}", free_port());

        let mut command = Command::new(binary(name));
        command.args(arguments);
        for (variable, _) in
            std::env::vars_os().filter(|(v, _)| v.to_string_lossy().starts_with("MAREA_"))
        {
            command.env_remove(variable);
        }
        command
            .current_dir(folder.path())
            .env("MAREA_LISTEN", &address)
            .envs(variables.iter().copied());

        let process = Process::start(name, command, &folder.path().join("log"));
        Self {
            url: format!("http://{address}"),
            process,
            _folder: folder,
        }
    }

    /// Waits until `/readyz` succeeds.
    ///
    /// # Panics
    /// If the service ends, or is not ready in time. The message has the last lines of the log.
    pub async fn await_ready(&self) {
        self.process
            .await_ready(START_TIMEOUT, || check_ready(&self.url))
            .await;
    }

    /// Returns the service's URL, without a path.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Returns the process, to kill, pause or restart it. The port stays the same.
    pub fn process(&self) -> &Process {
        &self.process
    }
}

async fn check_ready(url: &str) -> Result<(), String> {
    let response = http()
        .get(format!("{url}/readyz"))
        .timeout(Duration::from_secs(5))
        .send()
        .await;
    let response = response.map_err(|e| e.to_string())?;
    match response.status().as_u16() {
        200 => Ok(()),
        status => Err(format!(
            "/readyz returned {status}: {}",
            response.text().await.unwrap_or_default()
        )),
    }
}

/// Returns the path of a binary of this workspace, built with the same profile as the running test.
///
/// # Panics
/// If the binary is not built.
pub fn binary(name: &str) -> PathBuf {
    // With `PACKAGE`, any other program may be left from an earlier build.
    let is_own = std::env::var("CARGO_PKG_NAME").is_ok_and(|package| package == name);
    let is_current = std::env::var("TESTKIT_PROGRAMS")
        .map_or(true, |built| built.split(' ').any(|other| other == name));
    assert!(
        is_own || is_current,
        "add `{name}` to `package.metadata.test-programs` in the Cargo.toml of this test"
    );
    let test = std::env::current_exe().expect("a running test knows its file");
    // The test is target/<profile>/build/<package>/1234/out/it-1234 or target/<profile>/testkit.
    let built = test
        .ancestors()
        .skip(1)
        .take(5)
        .map(|folder| folder.join(name))
        .find(|path| path.is_file());
    built.unwrap_or_else(|| panic!("the binary `{name}` is not built (run make build)"))
}
