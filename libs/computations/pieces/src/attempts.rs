//! How often, how long and at which pace the commands of pieces run, and which exit codes are a success.

use std::{
    fmt,
    str::FromStr,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

use crate::Executor;

/// Lowest and highest rate, per second.
const RATES: std::ops::RangeInclusive<f64> = 1.0 / 86_400.0..=10_000.0;

/// How often and how long a command may run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Attempts {
    /// Number of times that a failed command runs again.
    pub retries: u16,
    /// Time limit of each attempt.
    pub time_limit: Option<Duration>,
    /// Exit codes of a success.
    pub ok_exits: ExitCodes,
}

/// A set of exit codes; by default only 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExitCodes([u64; 4]);

impl Default for ExitCodes {
    fn default() -> Self {
        Self([1, 0, 0, 0])
    }
}

impl ExitCodes {
    /// Returns the set of these codes, or the default one if there is none.
    pub fn new(codes: &[u8]) -> Self {
        let mut bits = [0; 4];
        codes.iter().for_each(|code| bits[usize::from(code / 64)] |= 1 << (code % 64));
        if codes.is_empty() { Self::default() } else { Self(bits) }
    }

    /// Returns true if the set has a code.
    pub fn contains(self, code: u8) -> bool {
        self.0[usize::from(code / 64)] >> (code % 64) & 1 == 1
    }

    /// Returns the codes; none for the default set.
    pub fn list(self) -> Vec<u8> {
        (0..=u8::MAX).filter(|code| self != Self::default() && self.contains(*code)).collect()
    }
}

/// Number of starts in some time, such as `5/s`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rate {
    text: String,
    /// Time between two starts.
    pub interval: Duration,
}

impl FromStr for Rate {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let expected = "expected a number per s, min or h, such as 5/s or 100/min; from 1 per day to 10000/s";
        let (count, unit) = text.split_once('/').ok_or(expected)?;
        let seconds = match unit {
            "s" => 1.0,
            "m" | "min" => 60.0,
            "h" => 3_600.0,
            _ => return Err(expected.to_owned()),
        };
        let rate = count.parse::<f64>().ok().map(|count| count / seconds).filter(|rate| RATES.contains(rate));
        Ok(Self { text: text.to_owned(), interval: Duration::from_secs_f64(1.0 / rate.ok_or(expected)?) })
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)
    }
}

/// Keeps the [`Rate`] of all workers of a run.
pub trait Pacer: Sync {
    /// Blocks until an attempt may start, or the executor is stopped.
    fn await_turn(&self, executor: &Executor);
}

/// Keeps the rate of the workers in this process.
pub(crate) struct LocalPacer {
    interval: Duration,
    next_turn: Mutex<Instant>,
}

impl LocalPacer {
    pub fn new(rate: &Rate) -> Self {
        Self { interval: rate.interval, next_turn: Mutex::new(Instant::now()) }
    }
}

impl Pacer for LocalPacer {
    fn await_turn(&self, executor: &Executor) {
        // Held during the wait, so that the workers do not all start at once after a pause of the run.
        let mut next_turn = self.next_turn.lock();
        executor.sleep(next_turn.saturating_duration_since(Instant::now()));
        *next_turn = Instant::now() + self.interval;
    }
}
