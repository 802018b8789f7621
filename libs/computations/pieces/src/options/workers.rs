//! Number of workers.

use std::{fmt, str::FromStr};

use serde::{
    Deserialize, Deserializer, Serialize,
    de::{Error, Visitor},
};

/// Maximum number of workers, the limit of scaling rules.
const MAX_WORKERS: u32 = 10_000;

/// Number of workers while there is work: a number, or a range such as `3..15`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(into = "WorkersForm")]
pub struct Workers {
    min: u32,
    max: u32,
}

/// Number of workers: a number, or a range such as `3..15`.
#[derive(Serialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(untagged)]
#[cfg_attr(feature = "openapi", schema(as = Workers))]
pub enum WorkersForm {
    /// The same number all the time.
    Number(u32),
    /// Minimum and maximum.
    Range(String),
}

/// Error for an unusable number of workers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages explain them")]
pub enum InvalidWorkers {
    #[error("expected a number of workers such as 5, or a range such as 3..15")]
    Malformed,
    #[error("expected at least 1 worker (without work, Marea removes all of them anyway)")]
    TooFew,
    #[error("expected at most {} workers", MAX_WORKERS)]
    TooMany,
    #[error("the minimum of {0} workers is above the maximum of {1}")]
    Reversed(u32, u32),
}

impl Workers {
    /// Creates a range.
    ///
    /// # Errors
    /// Fails if the minimum is 0 or above the maximum, or the maximum above 10,000.
    pub fn new(min: u32, max: u32) -> Result<Self, InvalidWorkers> {
        match (min, max) {
            (0, _) => Err(InvalidWorkers::TooFew),
            _ if min > max => Err(InvalidWorkers::Reversed(min, max)),
            _ if max > MAX_WORKERS => Err(InvalidWorkers::TooMany),
            _ => Ok(Self { min, max }),
        }
    }

    /// Returns the number of workers that run as long as there is work.
    pub fn min(self) -> u32 {
        self.min
    }

    /// Returns the maximum number of workers.
    pub fn max(self) -> u32 {
        self.max
    }
}

impl FromStr for Workers {
    type Err = InvalidWorkers;

    fn from_str(text: &str) -> Result<Self, InvalidWorkers> {
        let (min, max) = text.split_once("..").unwrap_or((text, text));
        let read = |number: &str| match number.parse::<u32>() {
            Ok(number) if !text.contains('+') => Ok(number),
            _ => Err(InvalidWorkers::Malformed),
        };
        Self::new(read(min)?, read(max)?)
    }
}

impl From<Workers> for WorkersForm {
    fn from(workers: Workers) -> Self {
        match workers {
            Workers { min, max } if min == max => Self::Number(min),
            Workers { min, max } => Self::Range(format!("{min}..{max}")),
        }
    }
}

impl<'de> Deserialize<'de> for Workers {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(WorkersVisitor)
    }
}

struct WorkersVisitor;

impl Visitor<'_> for WorkersVisitor {
    type Value = Workers;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a number of workers, or a range such as \"3..15\"")
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<Workers, E> {
        let number = u32::try_from(number).unwrap_or(u32::MAX);
        Workers::new(number, number).map_err(E::custom)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Workers, E> {
        text.parse().map_err(E::custom)
    }
}
