//! OpenSearch, as a single node without TLS or a login.

use std::process::Command;
use std::time::Duration;

use reqwest::Method;
use serde_json::Value;

use crate::http::fetch_json;
use crate::{Folder, Process, free_port, http, programs};

/// Starts in under a minute on two busy cores.
const START_TIMEOUT: Duration = Duration::from_secs(300);

/// An OpenSearch server without indices.
#[derive(Debug)]
pub struct OpenSearch {
    url: String,
    process: Process,
    _folder: Folder,
}

impl OpenSearch {
    /// Starts a server for one test. Returns `None`, and reports a skipped test, if `servers/further.sh` has not
    /// installed OpenSearch.
    ///
    /// # Panics
    /// If the server does not start.
    pub async fn start() -> Option<Self> {
        let [program] = programs::find_programs_of("further.sh", ["opensearch-in"])?;
        let folder = Folder::new("opensearch");
        let port = free_port();

        let mut command = Command::new(program);
        command
            .arg(folder.path())
            .args(["-Ediscovery.type=single-node", "-Enetwork.host=127.0.0.1"]);
        command.args([
            format!("-Ehttp.port={port}"),
            format!("-Etransport.port={}", free_port()),
        ]);
        // Otherwise, the server refuses new indices on a disk that is 90 % full.
        command.arg("-Ecluster.routing.allocation.disk.threshold_enabled=false");
        // Java's optimizing compiler costs more time than it saves in a test.
        command.env(
            "OPENSEARCH_JAVA_OPTS",
            "-Xms256m -Xmx256m -XX:TieredStopAtLevel=1",
        );

        let process = Process::start("opensearch", command, &folder.path().join("log"));
        let url = format!("http://127.0.0.1:{port}");
        let health = format!("{url}/_cluster/health?wait_for_status=green");
        process
            .await_ready(START_TIMEOUT, || fetch_json(http().get(&health)))
            .await;

        Some(Self {
            url,
            process,
            _folder: folder,
        })
    }

    /// Returns the URL, without a slash at its end.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Sends a request to a path that starts with a slash, and returns the answer.
    ///
    /// # Panics
    /// If the server refuses the request.
    pub async fn send(&self, method: Method, path: &str, body: Option<Value>) -> Value {
        let mut request = http().request(method, format!("{}{path}", self.url));
        if let Some(body) = body {
            request = request.json(&body);
        }
        fetch_json(request)
            .await
            .unwrap_or_else(|error| panic!("{path}: {error}\n{}", self.process.tail()))
    }
}
