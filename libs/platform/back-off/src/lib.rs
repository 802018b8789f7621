//! Pauses that grow between attempts. Only computes them: the caller sleeps, and decides when to give up.

use std::time::Duration;

#[cfg(test)]
mod tests;

/// Series of pauses that grow exponentially up to a limit.
#[derive(Debug, Clone)]
pub struct Backoff {
    first: Duration,
    max: Duration,
    growth: f64,
    /// Share of each pause that is never left out at random.
    min_share: f64,
    /// Number of pauses since the start or the last reset.
    pauses: u32,
}

impl Backoff {
    /// Creates pauses that double from `first` up to `max`.
    pub const fn new(first: Duration, max: Duration) -> Self {
        Self {
            first,
            max,
            growth: 2.0,
            min_share: 1.0,
            pauses: 0,
        }
    }

    /// Multiplies each pause by `growth` instead of doubling it.
    #[must_use]
    pub const fn with_growth(self, growth: f64) -> Self {
        Self { growth, ..self }
    }

    /// Shortens each pause by up to half at random, so that callers that failed together do not retry together.
    #[must_use]
    pub const fn with_jitter(self) -> Self {
        Self {
            min_share: 0.5,
            ..self
        }
    }

    /// Shortens each pause by up to 95 % at random, so that some callers retry early even after a long outage (Brooker,
    /// "Exponential Backoff And Jitter", AWS, 2015).
    #[must_use]
    pub const fn with_full_jitter(self) -> Self {
        Self {
            min_share: 0.05,
            ..self
        }
    }

    /// Returns the pause after an attempt, for callers that count attempts themselves. The first attempt is 0.
    pub fn pause_after(&self, attempt: u32) -> Duration {
        let seconds = self.first.as_secs_f64() * self.growth.powf(f64::from(attempt));
        let full =
            Duration::try_from_secs_f64(seconds).map_or(self.max, |pause| pause.min(self.max));
        if self.min_share < 1.0 {
            full.mul_f64(rand::random_range(self.min_share..=1.0))
        } else {
            full
        }
    }

    /// Returns the next pause of the series.
    pub fn next_pause(&mut self) -> Duration {
        let pause = self.pause_after(self.pauses);
        self.pauses = self.pauses.saturating_add(1);
        pause
    }

    /// Returns true if there was no pause since the start or the last reset.
    pub fn is_at_start(&self) -> bool {
        self.pauses == 0
    }

    /// Starts again with the first pause.
    pub fn reset(&mut self) {
        self.pauses = 0;
    }
}
