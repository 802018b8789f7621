//! Connects to a server at the start: retries until there is an answer, and names the address in every message.

use std::{
    fmt,
    time::{Duration, Instant},
};

use back_off::Backoff;

use crate::{ConnectError, Secret};

#[cfg(test)]
mod tests;

/// Time without an answer after which the log names the server. It is longer than the Redis client waits for a
/// connection, because that client then reports a better reason. The clients of MongoDB and RabbitMQ wait much longer.
const SILENCE_LIMIT: Duration = Duration::from_secs(3);
/// Pauses between two attempts.
const BACKOFF: Backoff =
    Backoff::new(Duration::from_millis(250), Duration::from_secs(10)).with_jitter();
/// Time after which a continuing outage is logged again.
const REMINDER_INTERVAL: Duration = Duration::from_mins(1);

/// Reason why an attempt to connect failed.
#[derive(Debug)]
pub enum AttemptError {
    /// A later attempt may succeed: the server is unreachable or not ready yet.
    Unavailable(String),
    /// The server refused, and waiting would not help, for example after a wrong password.
    Refused(String),
    /// The setting is invalid.
    Setting(String),
}

/// Server that a setting names.
#[derive(Debug, Clone)]
pub struct Backend {
    setting: &'static str,
    product: &'static str,
    address: String,
}

impl Backend {
    /// Creates the server from a setting with one or more URLs, separated by commas.
    pub fn new(setting: &'static str, product: &'static str, url: &Secret) -> Self {
        Self {
            setting,
            product,
            address: url.hosts(),
        }
    }

    /// Connects to the server. Until it answers, retries and logs the address and the reason.
    ///
    /// # Errors
    /// Fails if waiting would not help.
    pub async fn connect<T>(
        &self,
        attempt: impl AsyncFn() -> Result<T, AttemptError>,
    ) -> Result<T, ConnectError> {
        let mut backoff = BACKOFF;
        let mut outage = OutageLog::new(self);
        loop {
            match outage.watch_attempt(attempt()).await {
                Ok(connected) => {
                    outage.log_recovery();
                    return Ok(connected);
                }
                Err(AttemptError::Unavailable(reason)) => outage.log_reason(&reason),
                Err(AttemptError::Refused(reason)) => return Err(self.server_error(&reason)),
                Err(AttemptError::Setting(reason)) => return Err(self.setting_error(&reason)),
            }
            tokio::time::sleep(backoff.next_pause()).await;
        }
    }

    /// Describes a refusal of the server, with its address.
    pub(crate) fn server_error(&self, reason: &dyn fmt::Display) -> ConnectError {
        ConnectError::Server(format!("{} at {}: {reason}", self.product, self.address))
    }

    /// Describes an invalid value of the setting.
    pub(crate) fn setting_error(&self, reason: &dyn fmt::Display) -> ConnectError {
        ConnectError::Setting(format!("the setting `{}`: {reason}", self.setting))
    }
}

/// Logs why a server is unavailable: every new reason at once, and a continuing one every minute.
#[derive(Debug)]
pub(crate) struct OutageLog<'a> {
    backend: &'a Backend,
    /// Time and words of the last logged reason.
    last: Option<(Instant, Vec<String>)>,
}

impl<'a> OutageLog<'a> {
    pub(crate) fn new(backend: &'a Backend) -> Self {
        Self {
            backend,
            last: None,
        }
    }

    /// Waits for an attempt, and logs the address if there is no answer for some time.
    pub(crate) async fn watch_attempt<T>(&mut self, attempt: impl Future<Output = T>) -> T {
        let mut attempt = std::pin::pin!(attempt);
        match tokio::time::timeout(SILENCE_LIMIT, &mut attempt).await {
            Ok(outcome) => outcome,
            Err(_elapsed) => {
                if self.last.is_none() {
                    self.log_reason(&format!("no answer within {} s", SILENCE_LIMIT.as_secs()));
                }
                attempt.await
            }
        }
    }

    pub(crate) fn log_reason(&mut self, reason: &str) {
        let words = sorted_words(reason);
        if self
            .last
            .as_ref()
            .is_some_and(|(at, last)| *last == words && at.elapsed() < REMINDER_INTERVAL)
        {
            return;
        }
        let Backend {
            product, address, ..
        } = self.backend;
        tracing::warn!(address, reason, "{product} is unavailable; retrying");
        self.last = Some((Instant::now(), words));
    }

    /// Logs that the server answers, if an outage was logged.
    fn log_recovery(self) {
        if self.last.is_some() {
            let Backend {
                product, address, ..
            } = self.backend;
            tracing::info!(address, "{product} answers");
        }
    }
}

/// Returns the words of a reason in alphabetical order, without numbers. Otherwise the same reason would look new each
/// time, because messages of drivers contain durations, and labels in changing order.
fn sorted_words(reason: &str) -> Vec<String> {
    let words = reason
        .split(|c: char| !c.is_alphabetic())
        .filter(|word| !word.is_empty());
    let mut words: Vec<_> = words.map(str::to_owned).collect();
    words.sort_unstable();
    words
}
