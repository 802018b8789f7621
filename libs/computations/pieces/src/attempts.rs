//! How often, how long and at which pace the commands of pieces run, and which exit codes are a success.

use std::{str::FromStr, time::Duration};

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
        codes
            .iter()
            .for_each(|code| bits[usize::from(code / 64)] |= 1 << (code % 64));
        if codes.is_empty() {
            Self::default()
        } else {
            Self(bits)
        }
    }

    /// Returns true if the set has a code.
    pub fn contains(self, code: u8) -> bool {
        self.0[usize::from(code / 64)] >> (code % 64) & 1 == 1
    }
}

/// Number of starts in some time, such as `5/s`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rate {
    /// Time between two starts.
    pub interval: Duration,
}

impl FromStr for Rate {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let expected =
            "expected a number per s, min or h, such as 5/s or 100/min; from 1 per day to 10000/s";
        let (count, unit) = text.split_once('/').ok_or(expected)?;
        let seconds = match unit {
            "s" => 1.0,
            "m" | "min" => 60.0,
            "h" => 3_600.0,
            _ => return Err(expected.to_owned()),
        };
        let rate = count
            .parse::<f64>()
            .ok()
            .map(|count| count / seconds)
            .filter(|rate| RATES.contains(rate));
        Ok(Self {
            interval: Duration::from_secs_f64(1.0 / rate.ok_or(expected)?),
        })
    }
}
