//! `backlog`: enough replicas to empty a queue within a given time.
//!
//! The metric is the length of the queue. `arrivals` and `processed` are queries for messages per second. If the rule
//! sets `throughput`, both are optional. Without them, the queue does not become empty while messages keep arriving:
//! its length settles at about what the replicas can process within `empty_within`.

use std::{sync::Arc, time::Duration};

use document::{Reader, YamlMap, duration};

use super::{
    ARRIVALS, LoadModel, PROCESSED, Proposal, Strategy, StrategyInput, StrategyType, divide_up,
    format_number, read_positive,
};
use crate::read_duration;

/// Entry in the list of strategies.
pub const BACKLOG: StrategyType = StrategyType {
    name: "backlog",
    keys: &["empty_within", "throughput"],
    queries: &[ARRIVALS, PROCESSED],
    parse,
};

/// Weight of a new measurement in the throughput of one replica. So about the last ten measurements matter.
const LEARNING_RATE: f64 = 0.2;

#[derive(Debug)]
struct Backlog {
    empty_within: Duration,
    /// Messages that one replica processes per second; `None` if the rule measures them.
    throughput: Option<f64>,
}

/// Returns true if work waits for the replicas. Otherwise they process less than they could.
fn are_busy(input: &StrategyInput<'_>) -> bool {
    input.value >= f64::from(input.ready)
}

/// Returns the throughput of one replica after another measurement.
fn learn_throughput(input: &StrategyInput<'_>) -> Option<f64> {
    let measured = input
        .additional(PROCESSED)
        .filter(|rate| *rate > 0.0 && input.ready > 0);
    let measured = measured.map(|rate| rate / f64::from(input.ready));
    match (input.remembered, measured) {
        (Some(known), Some(measured)) if are_busy(input) => {
            Some(known + LEARNING_RATE * (measured - known))
        }
        (Some(known), Some(measured)) => Some(known.max(measured)),
        (None, Some(measured)) => are_busy(input).then_some(measured),
        (known, None) => known,
    }
}

/// Returns the number of replicas while the throughput of one is not known. `rate` is the number of messages per second
/// that they should process.
fn choose_without_throughput(input: &StrategyInput<'_>, rate: f64) -> u32 {
    match input.replicas {
        _ if rate <= 0.0 => 0,
        // One replica has to work before its throughput can be measured.
        0 => 1,
        // Idle replicas do not show their throughput. Fewer of them will.
        replicas if !are_busy(input) => (replicas - 1).max(1),
        replicas => replicas,
    }
}

impl Strategy for Backlog {
    fn desired_replicas(&self, input: &StrategyInput<'_>) -> Proposal {
        let remember = if self.throughput.is_none() {
            learn_throughput(input)
        } else {
            None
        };

        let waiting = format!("{} waiting", describe_messages(input));
        // Without a query for arrivals, the processing rate is the best estimate.
        let arrivals = input.additional(ARRIVALS).or(input.additional(PROCESSED));
        let rate = arrivals.unwrap_or_default() + input.value / self.empty_within.as_secs_f64();
        let Some(throughput) = self.throughput.or(remember) else {
            let text = format!("{waiting}; the throughput of a replica is not known yet");
            return Proposal::new(choose_without_throughput(input, rate), text);
        };

        let arriving = arrivals.map_or(String::new(), |rate| {
            format!(" and {}/s arriving", format_number(rate))
        });
        let goal = format!(
            "a replica processes {}/s, and the queue should be empty within {}",
            format_number(throughput),
            duration::format(self.empty_within)
        );
        // The goal explains nothing if there is no work.
        let text = if rate > 0.0 {
            format!("{waiting}{arriving}; {goal}")
        } else {
            waiting
        };

        Proposal {
            replicas: divide_up(rate, throughput),
            text,
            remember,
        }
    }

    fn load_model(&self) -> LoadModel {
        LoadModel::Queue
    }
}

fn describe_messages(input: &StrategyInput<'_>) -> String {
    let unit = if input.unit.is_empty() {
        "messages"
    } else {
        input.unit
    };
    format!("{} {unit}", format_number(input.value))
}

fn parse(reader: &mut Reader, map: &YamlMap<'_>) -> Option<Arc<dyn Strategy>> {
    let empty_within = match map.get("empty_within") {
        Some(value) => read_duration(reader, value),
        None => reader.report_missing(
            map,
            "empty_within",
            "the time in which the queue should be empty, for example 2m",
        ),
    };

    let throughput = map
        .get("throughput")
        .map(|value| read_positive(reader, value));
    if map.get(PROCESSED).is_none() && throughput.is_none() {
        let expected =
            "a query for the messages that all replicas process per second; or set `throughput`";
        return reader.report_missing(map, PROCESSED, expected);
    }
    // Reported already.
    if throughput == Some(None) {
        return None;
    }

    Some(Arc::new(Backlog {
        empty_within: empty_within?,
        throughput: throughput.flatten(),
    }))
}
