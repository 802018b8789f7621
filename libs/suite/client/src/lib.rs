//! A typed client of Marea's public HTTP interface, for the command line and the web page.
//!
//! Covers only the public interface: no broker, no store, no cluster. Requests that are safe to repeat (reads, and
//! writes with an `Idempotency-Key`) are retried after a 503 or a lost connection, for as long as [`Client::retry_for`]
//! allows.

mod admin;
mod applications;
mod computations;
#[cfg(feature = "platform")]
mod contest;
#[cfg(feature = "platform")]
mod deletion;
mod error;
mod history;
mod lines;
#[cfg(feature = "platform")]
mod lookup;
#[cfg(feature = "platform")]
mod receivers;
mod rollouts;
mod runs;
#[cfg(feature = "platform")]
mod scaling_rules;
mod send;
mod sessions;
#[cfg(feature = "platform")]
mod strike;
#[cfg(feature = "platform")]
mod system;
mod tasks;
#[cfg(test)]
mod tests;
mod types;
mod usage;
#[cfg(feature = "platform")]
mod versions;

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

pub use computations::ComputationResult;
#[cfg(feature = "platform")]
pub use contest::{
    Contest, ContestSource, HIDDEN_PARAMETER, PutContestOptions, ROUND_PARAMETER, name_field_filter,
};
pub use error::{Error, Refusal};
pub use lines::Lines;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::Url;
pub use runs::{AttachedFile, RunOutput, SentRun};
pub use tasks::{DeletionOptions, LogSelection, RevisionOptions, TaskFilter, Upload};
pub use types::*;
pub use usage::UsageSelection;
#[cfg(feature = "platform")]
pub use versions::{BoardSelection, TaggedBoard};

/// Header of the states of tasks on a simulated cluster.
pub const SIMULATED_HEADER: &str = "x-marea-simulated";
/// Time-out of a connection attempt.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Time-out of a response or its next part. Longer than the server holds any request open.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
/// Expected form of a server's address.
const EXPECTED_ADDRESS: &str = "expected http://HOST[:PORT] or https://HOST[:PORT]";
/// Characters that a path segment may contain unescaped.
const UNESCAPED_CHARACTERS: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'_')
    .remove(b'.')
    .remove(b'~');

/// Makes a command for a task safe to send twice, and to send late.
#[derive(Debug, Clone, Default)]
pub struct CommandConditions {
    /// Idempotency key: commands with the same one take effect once. By default, each call has a new one.
    pub key: Option<String>,
    /// Revision that must be the task's latest one.
    pub latest: Option<task_model::Revision>,
}

/// A client of one server with one caller's token. Cheap to clone.
#[derive(Clone)]
pub struct Client {
    http: reqwest::Client,
    base: Url,
    token: Option<String>,
    /// Time for which failed requests are repeated.
    retry_time: Duration,
    /// True once a response has had [`SIMULATED_HEADER`].
    is_simulated: Arc<AtomicBool>,
    /// See [`Client::for_command_line`].
    is_command_line: bool,
    /// See [`Client::for_command`].
    command: CommandConditions,
}

impl Client {
    /// Creates a client of the server at `base`, for example `http://127.0.0.1:8080`.
    ///
    /// # Errors
    /// If `base` is not such an address, or `token` contains characters that a header cannot hold.
    pub fn new(base: &str, token: Option<String>) -> Result<Self, Error> {
        let shown = hide_credentials(base);
        let invalid = |reason: String| Error::Server {
            server: shown.clone(),
            reason,
        };
        let url = Url::parse(base).map_err(|e| {
            if base.contains("://") {
                invalid(format!("{EXPECTED_ADDRESS} ({e})"))
            } else {
                invalid(format!("{EXPECTED_ADDRESS}, perhaps http://{shown}"))
            }
        })?;

        if !matches!(url.scheme(), "http" | "https") || !url.has_host() {
            return Err(invalid(EXPECTED_ADDRESS.to_owned()));
        }
        if url.query().is_some() || url.fragment().is_some() {
            return Err(invalid(format!("{EXPECTED_ADDRESS}, without `?` and `#`")));
        }
        if token
            .as_deref()
            .is_some_and(|token| token.bytes().any(|b| !b.is_ascii_graphic()))
        {
            return Err(Error::Token);
        }

        Ok(Self {
            http: build_http_client(&url, Some(RESPONSE_TIMEOUT))?,
            base: url,
            token,
            retry_time: Duration::ZERO,
            is_simulated: Arc::default(),
            is_command_line: false,
            command: CommandConditions::default(),
        })
    }

    /// Returns a client with its own connections and no time-out, for streams that may be silent for hours. TCP
    /// keep-alive, which `reqwest` enables, detects a lost server.
    fn without_timeout(&self) -> Result<Self, Error> {
        Ok(Self {
            http: build_http_client(&self.base, None)?,
            ..self.clone()
        })
    }

    /// Returns a client with another caller's token that shares the connections.
    #[must_use]
    pub fn with_token(&self, token: Option<String>) -> Self {
        Self {
            token,
            ..self.clone()
        }
    }

    /// Returns a client whose requests fail if its version does not fit the server's. Services use none, because they
    /// run beside the previous version while their pods are replaced.
    #[must_use]
    pub fn for_command_line(self) -> Self {
        Self {
            is_command_line: true,
            ..self
        }
    }

    /// Returns a client for one command, and for its dry run.
    #[must_use]
    pub fn for_command(&self, command: CommandConditions) -> Self {
        Self {
            command,
            ..self.clone()
        }
    }

    /// Returns the caller's token.
    pub fn token(&self) -> Option<&str> {
        self.token.as_deref()
    }

    /// Returns a client that retries for this long after a 503 or a lost connection.
    #[must_use]
    pub fn retry_for(mut self, retry_time: Duration) -> Self {
        self.retry_time = retry_time;
        self
    }

    /// Returns true if the server has said, with the state of a task, that its cluster is simulated.
    pub fn is_simulated(&self) -> bool {
        self.is_simulated.load(Ordering::Relaxed)
    }

    /// Returns the server's address for messages: without a trailing slash, and with user and password hidden.
    pub fn server(&self) -> String {
        hide_credentials(self.base.as_str().trim_end_matches('/'))
    }

    /// Builds a URL from path segments and a query. Segments may contain anything except an empty text, `.` and `..`:
    /// these change the path even when escaped.
    fn build_url(&self, segments: &[&str], query: &[(&str, &str)]) -> Result<Url, Error> {
        if let Some(name) = segments.iter().find(|s| matches!(**s, "" | "." | "..")) {
            return Err(Error::Name {
                name: (*name).to_owned(),
            });
        }
        let mut url = self.base.clone();
        let prefix = self.base.path().trim_end_matches('/');
        let path = segments
            .iter()
            .map(|s| format!("/{}", utf8_percent_encode(s, UNESCAPED_CHARACTERS)))
            .collect::<String>();
        url.set_path(&format!("{prefix}{path}"));
        if !query.is_empty() {
            url.query_pairs_mut().extend_pairs(query);
        }
        Ok(url)
    }
}

/// Replaces the user and the password in an address by `***`. The address may be invalid, and the password may contain
/// any character, so everything up to the last `@` is hidden.
fn hide_credentials(address: &str) -> String {
    let Some((start, host)) = address.rsplit_once('@') else {
        return address.to_owned();
    };
    match start.split_once("://") {
        Some((scheme, _)) => format!("{scheme}://***@{host}"),
        None => format!("***@{host}"),
    }
}

/// Creates an HTTP client. `silence` is the longest time without data from the server. One HTTP client per process
/// would be enough; one per [`Client`] keeps the types simple.
fn build_http_client(url: &Url, silence: Option<Duration>) -> Result<reqwest::Client, Error> {
    tls::install_tls();
    let mut builder = reqwest::Client::builder()
        .user_agent(concat!("marea-client/", env!("CARGO_PKG_VERSION")))
        .connect_timeout(CONNECT_TIMEOUT)
        .redirect(reqwest::redirect::Policy::none());
    if let Some(silence) = silence {
        builder = builder.read_timeout(silence);
    }

    // A proxy from the environment cannot reach this machine's loopback address.
    if matches!(url.host_str(), Some("localhost" | "127.0.0.1" | "[::1]")) {
        builder = builder.no_proxy();
        if url.scheme() == "http" {
            // Without TLS, reading the system's certificates would only delay each command.
            builder = builder.tls_certs_only([]);
        }
    }

    builder.build().map_err(|e| Error::Server {
        server: hide_credentials(url.as_str()),
        reason: error::root_cause(&e),
    })
}
