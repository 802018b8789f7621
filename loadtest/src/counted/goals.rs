//! The rows of the scenario, each with its goal.

use super::counter::{Cost, Rates};
use crate::report::Row;

/// Milliseconds within which 99 % of the votes at a usual rate get their answer, and are visible.
const MAX_ANSWER_MILLIS: f64 = 25.0;
const MAX_VISIBLE_MILLIS: f64 = 300.0;

/// A measurement and its goal.
pub struct Goal {
    pub what: &'static str,
    text: &'static str,
    /// Takes our figure, and its ratio to the other one.
    is_met: fn(&Figure, f64) -> bool,
}

/// Result of one measurement.
pub struct Figure {
    /// The number that is compared.
    pub value: f64,
    pub text: String,
    /// False if the measurement has limits for its delays, and misses one.
    is_in_time: bool,
}

pub static PACED: Goal = Goal {
    what: "CPU time per 1,000 single votes at 1,000/s",
    text: "≤ 0.7; p99: 202 ≤ 25 ms, visible ≤ 300 ms",
    is_met: |ours, ratio| ratio <= 0.7 && ours.is_in_time,
};
pub static AFTER_BURST: Goal = Goal {
    what: "the same, right after a burst",
    text: "≤ 0.7; p99: 202 ≤ 25 ms, visible ≤ 300 ms",
    is_met: |ours, ratio| ratio <= 0.7 && ours.is_in_time,
};
pub static NDJSON: Goal = Goal {
    what: "one NDJSON stream",
    text: "≥ 4, and ≥ 250,000/s",
    is_met: |ours, ratio| ratio >= 4.0 && ours.value >= 250_000.0,
};
pub static STREAM_DISK: Goal = Goal {
    what: "disk per ballot of that stream",
    text: "≤ 0.25",
    is_met: |_, ratio| ratio <= 0.25,
};
pub static GRPC: Goal = Goal {
    what: "one gRPC stream",
    text: "≥ 4, and ≥ 250,000/s",
    is_met: |ours, ratio| ratio >= 4.0 && ours.value >= 250_000.0,
};
pub static CAST: Goal = Goal {
    what: "`marea cast` of a file",
    text: "≥ 3",
    is_met: |_, ratio| ratio >= 3.0,
};
pub static KAFKA: Goal = Goal {
    what: "a Kafka topic",
    text: "≥ 3",
    is_met: |_, ratio| ratio >= 3.0,
};
pub static SINGLE: Goal = Goal {
    what: "single votes, 256 connections",
    text: "≥ 1.75",
    is_met: |_, ratio| ratio >= 1.75,
};
pub static SINGLE_DISK: Goal = Goal {
    what: "disk per single vote",
    text: "≤ 0.25",
    is_met: |_, ratio| ratio <= 0.25,
};
pub static LOW_RATE: Goal = Goal {
    what: "CPU time per 1,000 single votes at 100/s",
    text: "≤ 1",
    is_met: |_, ratio| ratio <= 1.0,
};
pub static HIGH_RATE: Goal = Goal {
    what: "CPU time per 1,000 single votes at 10,000/s",
    text: "≤ 1",
    is_met: |_, ratio| ratio <= 1.0,
};
pub static ONE_CLIENT: Goal = Goal {
    what: "single votes, one connection",
    text: "≥ 0.95",
    is_met: |_, ratio| ratio >= 0.95,
};
pub static FEW_CLIENTS: Goal = Goal {
    what: "single votes, 64 connections",
    text: "≥ 0.95",
    is_met: |_, ratio| ratio >= 0.95,
};
pub static OWN_IDS: Goal = Goal {
    what: "a stream with random ids of its own",
    text: "≥ 1",
    is_met: |_, ratio| ratio >= 1.0,
};
pub static LIMITED: Goal = Goal {
    what: "a stream with a limit per voter",
    text: "≥ 1",
    is_met: |_, ratio| ratio >= 1.0,
};
pub static RANKING: Goal = Goal {
    what: "memory of tally with a million different answers",
    text: "≤ 250 MB",
    is_met: |ours, _| ours.value <= 250.0,
};
pub static EMBEDDED_NDJSON: Goal = Goal {
    what: "one NDJSON stream, embedded stores",
    text: "≥ 1",
    is_met: |_, ratio| ratio >= 1.0,
};
pub static EMBEDDED_SINGLE: Goal = Goal {
    what: "single votes, 256 connections, embedded stores",
    text: "≥ 1",
    is_met: |_, ratio| ratio >= 1.0,
};
pub static PLAIN_INSERTS: Goal = Goal {
    what: "that stream, and plain inserts",
    text: "≥ 1",
    is_met: |_, ratio| ratio >= 1.0,
};
pub static GO_PEER: Goal = Goal {
    what: "those votes, and the peer in Go",
    text: "≥ 5",
    is_met: |_, ratio| ratio >= 5.0,
};

impl Goal {
    /// Returns the row that compares our figure with that of another build or program.
    pub fn compare(&self, ours: &Figure, other_name: &str, other: &Figure) -> Row {
        let ratio = ours.value / other.value;
        Row {
            what: self.what.to_owned(),
            ours: ours.text.clone(),
            bare: format!("{other_name}: {}", other.text),
            ratio: format!("{ratio:.2}"),
            goal: self.text,
            met: (self.is_met)(ours, ratio),
        }
    }
}

impl Figure {
    pub fn new(value: f64, text: String) -> Self {
        Self {
            value,
            text,
            is_in_time: true,
        }
    }

    pub fn of_rates(rates: &Rates) -> Self {
        Self::new(rates.counted, rates.describe())
    }

    pub fn of_cost(cost: &Cost) -> Self {
        Self::new(cost.cpu.total(), cost.describe())
    }

    pub fn of_timed_cost(cost: &Cost) -> Self {
        Self {
            is_in_time: cost.answered_p99 <= MAX_ANSWER_MILLIS
                && cost.visible_p99 <= MAX_VISIBLE_MILLIS,
            ..Self::of_cost(cost)
        }
    }

    /// Takes the bytes by which the ballots of `rates` have enlarged the database.
    pub fn of_disk(bytes: f64, rates: &Rates) -> Self {
        let each = bytes / rates.ballots as f64;
        Self::new(each, format!("{each:.1} bytes"))
    }
}
