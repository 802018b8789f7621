//! Redis or Valkey without a cluster.

use std::process::Command;

use super::{START_TIMEOUT, resp};
use crate::{Folder, Process, TlsFiles, free_port, programs};

/// A single server for one test.
#[derive(Debug)]
pub struct RedisServer {
    port: u16,
    _process: Process,
    _folder: Folder,
}

impl RedisServer {
    /// Starts a server; Valkey with `TESTKIT_SERVERS=newer`. Returns `None`, and reports a skipped test, if it is not
    /// installed.
    ///
    /// # Panics
    /// If the server does not start.
    pub async fn start() -> Option<Self> {
        Self::run(Folder::for_server("single-redis"), |_| {}).await
    }

    /// Like [`Self::start`], with the data of a file that Redis has saved.
    ///
    /// # Panics
    /// If the server does not start.
    pub async fn start_from(dump: &std::path::Path) -> Option<Self> {
        let folder = Folder::for_server("single-redis");
        std::fs::copy(dump, folder.path().join("dump.rdb"))
            .expect("a folder of our own is writable");
        Self::run(folder, |_| {}).await
    }

    /// Starts a server that also accepts encrypted connections with a client certificate, at the returned `rediss://`
    /// URL. Returns `None`, and reports a skipped test, if the server or openssl is not installed.
    ///
    /// # Panics
    /// If the server does not start.
    pub async fn start_with_tls() -> Option<(Self, String, TlsFiles)> {
        programs::find_programs(["openssl"])?;
        let folder = Folder::for_server("single-redis");
        let port = free_port();
        let files = TlsFiles::create(folder.path());
        let server = Self::run(folder, |command| {
            command
                .args(["--tls-port", &port.to_string(), "--tls-ca-cert-file"])
                .arg(&files.authority);
            command
                .arg("--tls-cert-file")
                .arg(&files.server_certificate)
                .arg("--tls-key-file")
                .arg(&files.server_key);
        })
        .await?;
        Some((server, format!("rediss://localhost:{port}"), files))
    }

    async fn run(folder: Folder, add_options: impl FnOnce(&mut Command)) -> Option<Self> {
        let name = if programs::uses_newer_servers() {
            "valkey-server"
        } else {
            "redis-server"
        };
        let [program] = programs::find_programs([name])?;

        let port = free_port();
        let mut command = Command::new(program);
        command.current_dir(folder.path()).args([
            "--bind",
            "127.0.0.1",
            "--port",
            &port.to_string(),
            "--save",
            "",
        ]);
        add_options(&mut command);

        let process = Process::start(format!("redis {port}"), command, &folder.path().join("log"));
        process
            .await_ready(START_TIMEOUT, || resp::send_command(port, &["PING"]))
            .await;

        Some(Self {
            port,
            _process: process,
            _folder: folder,
        })
    }

    /// Returns the port on 127.0.0.1, without TLS.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Sends a command. Returns an array with one element per line.
    ///
    /// # Errors
    /// If the server does not respond within a second, or responds with an error.
    pub async fn ask(&self, words: &[&str]) -> Result<String, String> {
        resp::send_command(self.port, words).await
    }
}
