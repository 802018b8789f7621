//! Values that sources return. A missing one is never zero.

use std::{collections::HashMap, fmt, sync::Arc, time::Duration};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Query;

/// Value that a source returned for a [`Query`], or the reason why there is none.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Measurement {
    /// A finite number.
    Value(f64),
    /// No number.
    Missing(MissingReason),
    /// A finite average that leaves out some ready pods. Only sources return it: [`Measurements`] keeps it as a
    /// [`Self::Value`].
    #[serde(skip)]
    PartialAverage {
        /// The average.
        value: f64,
        /// Number of pods that are part of it.
        pods: u32,
    },
}

impl Measurement {
    /// Creates a measurement from the source's number.
    pub fn of(value: f64) -> Self {
        if value.is_finite() {
            Self::Value(value)
        } else {
            Self::Missing(MissingReason::NotANumber)
        }
    }

    /// Creates a measurement from a sample with its age. A sample older than `max_age` is missing.
    pub fn of_sample(value: f64, age: Duration, max_age: Duration) -> Self {
        if age > max_age {
            Self::Missing(MissingReason::Stale {
                seconds: age.as_secs(),
            })
        } else {
            Self::of(value)
        }
    }
}

/// Reason for a missing value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum MissingReason {
    /// The source could not be asked or refused the query. Contains no credentials.
    Error(String),
    /// The answer has no value.
    Empty,
    /// The answer has no value, because its server is simulated. Counts as [`Self::Empty`]; only explanations show the
    /// difference.
    #[serde(skip)]
    Simulated,
    /// The value is not a finite number.
    NotANumber,
    /// The newest value is too old.
    Stale {
        /// Age in seconds.
        seconds: u64,
    },
    /// The answer has several values where one is needed.
    ManySeries {
        /// Number of values.
        count: usize,
    },
}

impl fmt::Display for MissingReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Error(message) => write!(f, "the source failed: {message}"),
            Self::Empty => f.write_str("the answer is empty"),
            Self::Simulated => f.write_str("its server is simulated"),
            Self::NotANumber => f.write_str("the value is not a number"),
            Self::Stale { seconds } => write!(f, "the newest value is {seconds} s old"),
            Self::ManySeries { count } => {
                write!(
                    f,
                    "the query returns {count} series; aggregate them, for example with sum(…)"
                )
            }
        }
    }
}

/// Measurements of one round by query.
#[derive(Debug, Clone, Default)]
pub struct Measurements {
    values: HashMap<Arc<Query>, Measurement>,
    /// Numbers of pods in the averages that leave some out.
    measured_pods: HashMap<Arc<Query>, u32>,
}

impl Measurements {
    /// Adds the measurement of a query.
    pub fn insert(&mut self, query: Arc<Query>, measurement: Measurement) {
        if let Measurement::PartialAverage { value, pods } = measurement {
            self.measured_pods.insert(Arc::clone(&query), pods);
            self.values.insert(query, Measurement::of(value));
        } else {
            self.measured_pods.remove(&query);
            self.values.insert(query, measurement);
        }
    }

    /// Returns the number of pods in an average that leaves out some ready ones.
    pub(crate) fn count_measured_pods(&self, query: &Query) -> Option<u32> {
        self.measured_pods.get(query).copied()
    }

    /// Returns the measurement of a query; `None` if it was not asked.
    pub fn get(&self, query: &Query) -> Option<&Measurement> {
        self.values.get(query)
    }

    /// Iterates over all queries with their measurements.
    pub fn iter(&self) -> impl Iterator<Item = (&Arc<Query>, &Measurement)> {
        self.values.iter()
    }
}
