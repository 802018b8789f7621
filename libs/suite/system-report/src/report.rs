//! Builds the report from readings.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use jiff::Timestamp;

use crate::{
    Measure, Reading,
    api::{
        BallotFlow, Flow, FlowHistory, FlowOrigin, QueueFigures, QueueFlow, RuleFlow,
        ScalingHistory, ServiceFlow, ServiceScaling, StoreFlow,
    },
    backlog::estimate_waiting_ballots,
    findings::list_findings,
    parts::{BALLOTS, CONSUMERS, DEAD_LETTERS, STORES, find_consumer, list_services},
};

#[cfg(test)]
mod tests;

/// Facts for a report that are not measurements.
#[derive(Debug, Clone, Default)]
pub struct Installation {
    /// Origin of the readings.
    pub source: FlowOrigin,
    /// Reason why there are no readings.
    pub problem: Option<String>,
    /// Scaling by the name of a service. A service that is left out is unknown.
    pub scaling: BTreeMap<&'static str, ServiceScaling>,
    /// Stores that `marea up` replaces.
    pub replaced_stores: Vec<&'static str>,
    /// Scaling rules to show.
    pub rules: Vec<RuleFlow>,
}

/// Builds the report for the time of the last reading. Expects the oldest reading first.
pub fn build_report(readings: &[Reading], installation: Installation) -> Flow {
    let nothing = Reading::new(Timestamp::UNIX_EPOCH, Duration::ZERO);
    let now = readings.last().unwrap_or(&nothing);
    let queues = list_queues(now);

    let services = list_services()
        .map(|name| ServiceFlow {
            name: String::from(name),
            replicas: read_count(now, Measure::Replicas, name),
            requests_per_second: read_figure(now, Measure::Requests, name),
            errors_per_second: read_figure(now, Measure::Errors, name),
            p99_seconds: read_p99(now, name),
            queue: CONSUMERS
                .contains(&name)
                .then(|| sum_queues(now, name, &queues)),
            scaling: installation.scaling.get(name).copied().unwrap_or_default(),
        })
        .collect();

    let mut flow = Flow {
        source: installation.source,
        measured: readings.last().map(|reading| reading.at),
        findings: vec![],
        services,
        dead_letters: read_count(now, Measure::Depth, DEAD_LETTERS),
        ballots: describe_ballots(readings),
        stores: list_stores(now, &installation.replaced_stores),
        history: Some(build_history(readings, &installation.rules)),
        queues,
        problem: installation.problem,
        rules: installation.rules,
    };
    flow.findings = list_findings(&flow, readings);
    flow
}

/// Returns the figures about ballots for the time of the last reading.
pub fn describe_ballots(readings: &[Reading]) -> BallotFlow {
    readings
        .last()
        .map_or_else(BallotFlow::default, |now| BallotFlow {
            accepted_per_second: read_figure(now, Measure::Accepted, BALLOTS),
            counted_per_second: read_figure(now, Measure::Counted, BALLOTS),
            waiting: read_count(now, Measure::Waiting, BALLOTS)
                .or_else(|| estimate_waiting_ballots(readings)),
            accepted: read_count(now, Measure::AcceptedTotal, BALLOTS),
            counted: read_count(now, Measure::CountedTotal, BALLOTS),
            duplicates: read_count(now, Measure::DuplicateTotal, BALLOTS),
            refused: read_count(now, Measure::RefusedTotal, BALLOTS),
        })
}

fn read_count(reading: &Reading, measure: Measure, part: &str) -> Option<u64> {
    reading.get(measure, part).map(|value| value.round() as u64)
}

fn read_figure(reading: &Reading, measure: Measure, part: &str) -> Option<f64> {
    reading.get(measure, part).map(round_figure)
}

fn read_p99(reading: &Reading, part: &str) -> Option<f64> {
    reading
        .get(Measure::P99, part)
        .map(|seconds| (seconds * 1e6).round() / 1e6)
}

/// Rounds to three decimals, which keeps responses short, and still shows one event per minute.
fn round_figure(value: f64) -> f64 {
    (value * 1_000.0).round() / 1_000.0
}

fn list_queues(now: &Reading) -> Vec<QueueFlow> {
    let names: BTreeSet<&str> = now
        .list_parts(Measure::Depth)
        .chain(now.list_parts(Measure::Handled))
        .collect();

    let mut queues = Vec::new();
    for name in names {
        let Some(consumer) = find_consumer(name) else {
            continue;
        };

        let handled = now.get(Measure::Handled, name);
        let arrived = handled
            .zip(now.get(Measure::Growth, name))
            .map(|(handled, growth)| (handled + growth).max(0.0));
        let figures = QueueFigures {
            depth: read_count(now, Measure::Depth, name),
            in_per_second: arrived.map(round_figure),
            out_per_second: handled.map(round_figure),
        };
        queues.push(QueueFlow {
            name: name.to_owned(),
            consumer: consumer.to_owned(),
            figures,
        });
    }

    // The broker has the queues of a group only once a ballot was sent to them.
    let has_ballot_queues = now.get(Measure::Depth, "tally").is_some();
    queues.retain(|queue| {
        queue.consumer != "tally" || !has_ballot_queues || queue.figures.depth.is_some()
    });
    queues.sort_by_key(|queue| {
        CONSUMERS
            .iter()
            .position(|consumer| *consumer == queue.consumer)
    });
    queues
}

fn sum_queues(now: &Reading, service: &str, queues: &[QueueFlow]) -> QueueFigures {
    let sum = |rate: fn(&QueueFigures) -> Option<f64>| {
        let own = queues.iter().filter(|queue| queue.consumer == service);
        own.map(|queue| rate(&queue.figures))
            .reduce(|sum, next| Some(sum? + next?))
            .flatten()
            .map(round_figure)
    };
    QueueFigures {
        depth: read_count(now, Measure::Depth, service),
        in_per_second: sum(|figures| figures.in_per_second),
        out_per_second: sum(|figures| figures.out_per_second),
    }
}

fn list_stores(now: &Reading, replaced: &[&str]) -> Vec<StoreFlow> {
    let stores = STORES.iter().map(|store| StoreFlow {
        name: store.name.to_owned(),
        title: if replaced.contains(&store.name) {
            store.replacement
        } else {
            store.server
        }
        .to_owned(),
        answers: now
            .get(Measure::Reachable, store.name)
            .map(|share| share >= 1.0),
        refuses_writes: now
            .get(Measure::Refusing, store.name)
            .map(|refuses| refuses > 0.0),
        calls_per_second: read_figure(now, Measure::Calls, store.name),
        p99_seconds: read_p99(now, store.name),
    });
    stores.collect()
}

fn build_history(readings: &[Reading], rules: &[RuleFlow]) -> FlowHistory {
    let list = |measure, part: &str| {
        readings
            .iter()
            .map(|reading| read_figure(reading, measure, part))
            .collect()
    };
    let describe = |name: &str, load, replicas| {
        (
            name.to_owned(),
            ScalingHistory {
                load: list(load, name),
                replicas: list(replicas, name),
            },
        )
    };

    FlowHistory {
        times: readings
            .iter()
            .map(|reading| reading.at.as_second())
            .collect(),
        accepted: list(Measure::Accepted, BALLOTS),
        counted: list(Measure::Counted, BALLOTS),
        services: list_services()
            .map(|name| {
                let load = if CONSUMERS.contains(&name) {
                    Measure::Depth
                } else {
                    Measure::Requests
                };
                describe(name, load, Measure::Replicas)
            })
            .collect(),
        rules: rules
            .iter()
            .map(|rule| describe(&rule.name, Measure::RuleMetric, Measure::RuleReplicas))
            .collect(),
    }
}
