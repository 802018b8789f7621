//! Repeats background work, with jitter, back-off, shutdown, log lines and a metric.

use std::{fmt::Display, time::Duration};

use back_off::Backoff;
use tokio::{sync::Notify, time::Instant};
use tokio_util::sync::CancellationToken;

use crate::Turn;

#[cfg(test)]
mod tests;

/// Share of the interval that is never left out. Jitter only shortens a pause, so a stated delay holds.
const MIN_PAUSE_SHARE: f64 = 0.9;
/// Pause after the first failure, unless the interval is shorter.
const FIRST_RETRY_PAUSE: Duration = Duration::from_secs(2);
/// Pause up to which failures slow down work with a shorter interval.
const MAX_RETRY_PAUSE: Duration = Duration::from_secs(10);

/// Schedule of some background work.
#[must_use]
pub struct Periodic<'a> {
    name: &'static str,
    interval: Duration,
    first_pause: Duration,
    max_retry_pause: Duration,
    wake_up: Option<&'a Notify>,
}

impl<'a> Periodic<'a> {
    /// Runs at once, and then at most `interval` after the end of each run. `name` is the label `work` of the metric
    /// and the log lines.
    pub fn every(name: &'static str, interval: Duration) -> Self {
        let max_retry_pause = interval.max(MAX_RETRY_PAUSE);
        Self {
            name,
            interval,
            first_pause: Duration::ZERO,
            max_retry_pause,
            wake_up: None,
        }
    }

    /// Waits up to this time before the first run.
    pub fn first_after(self, first_pause: Duration) -> Self {
        Self {
            first_pause,
            ..self
        }
    }

    /// Limits the pause after failures, for work that must resume soon after an outage.
    pub fn retry_within(self, max_retry_pause: Duration) -> Self {
        Self {
            max_retry_pause,
            ..self
        }
    }

    /// Ends a pause when `wake_up` is notified.
    pub fn woken_by(self, wake_up: &'a Notify) -> Self {
        Self {
            wake_up: Some(wake_up),
            ..self
        }
    }

    /// Repeats `work` until `shutdown`, which also interrupts a run.
    pub async fn run<F, E>(self, shutdown: &CancellationToken, work: impl FnMut() -> F)
    where
        F: Future<Output = Result<(), E>>,
        E: Display,
    {
        shutdown
            .run_until_cancelled(Box::pin(self.repeat(None, work)))
            .await;
    }

    /// Like [`Self::run`], but a run that is due waits until this replica has the turn.
    pub async fn run_in_turn<F, E>(
        self,
        turn: Turn,
        shutdown: &CancellationToken,
        work: impl FnMut() -> F,
    ) where
        F: Future<Output = Result<(), E>>,
        E: Display,
    {
        // A replica claims the turn only once its work is due, so that it holds up no other.
        shutdown
            .run_until_cancelled(self.wait(self.first_pause))
            .await;

        let schedule = self.first_after(Duration::ZERO);
        let repeating = shutdown.run_until_cancelled(Box::pin(schedule.repeat(Some(&turn), work)));
        tokio::join!(turn.claim(shutdown), repeating);
    }

    async fn repeat<F, E>(self, turn: Option<&Turn>, mut work: impl FnMut() -> F)
    where
        F: Future<Output = Result<(), E>>,
        E: Display,
    {
        let [successes, failures] = ["ok", "error"]
            .map(|outcome| metrics::counter!("marea_periodic_runs_total", "work" => self.name, "outcome" => outcome));
        let duration = metrics::gauge!("marea_periodic_last_run_seconds", "work" => self.name);
        let mut backoff = Backoff::new(self.interval.min(FIRST_RETRY_PAUSE), self.max_retry_pause);
        let mut pause = self.first_pause;

        loop {
            self.wait(pause).await;
            if let Some(turn) = turn {
                turn.wait().await;
            }

            let started = Instant::now();
            let result = work().await;
            duration.set(started.elapsed());

            match result {
                Ok(()) => {
                    if !backoff.is_at_start() {
                        tracing::info!(work = self.name, "periodic work succeeds again");
                    }
                    successes.increment(1);
                    backoff.reset();
                    pause = self.interval;
                }
                Err(error) => {
                    if backoff.is_at_start() {
                        tracing::warn!(work = self.name, %error, "periodic work failed; trying again");
                    } else {
                        tracing::debug!(work = self.name, %error, "periodic work failed again");
                    }
                    if let Some(turn) = turn {
                        turn.offer();
                    }
                    failures.increment(1);
                    pause = backoff.next_pause();
                }
            }
        }
    }

    async fn wait(&self, pause: Duration) {
        let pause = pause.mul_f64(rand::random_range(MIN_PAUSE_SHARE..=1.0));
        match self.wake_up {
            Some(wake_up) => drop(tokio::time::timeout(pause, wake_up.notified()).await),
            None => tokio::time::sleep(pause).await,
        }
    }
}
