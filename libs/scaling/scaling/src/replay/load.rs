//! Estimates what a metric would have shown with another number of replicas.

use std::{collections::BTreeMap, time::Duration};

use crate::{
    Measurement, Measurements, MetricRule, MissingReason, Rule,
    strategy::{ARRIVALS, LoadModel, PROCESSED},
};

/// Numbers of ready replicas: in the recording, and in the replay.
#[derive(Debug, Clone, Copy)]
pub(super) struct ReadyReplicas {
    pub(super) recorded: u32,
    pub(super) simulated: u32,
}

/// State of the estimates by name of the metric.
#[derive(Default)]
pub(super) struct LoadEstimates(BTreeMap<String, Queue>);

/// Queue that the simulated replicas empty.
#[derive(Default)]
struct Queue {
    /// Length of the recorded queue in the previous round.
    recorded: Option<f64>,
    /// Length of the simulated queue.
    simulated: f64,
    /// Messages per second that one replica can process.
    throughput: f64,
}

impl LoadEstimates {
    /// Returns the measurements that the simulated replicas would have had instead of the recorded ones.
    pub(super) fn estimate(
        &mut self,
        rule: &Rule,
        measured: &Measurements,
        ready: ReadyReplicas,
        elapsed: Duration,
    ) -> Measurements {
        let mut estimated = measured.clone();
        for metric in &rule.metrics {
            match metric.strategy.load_model() {
                LoadModel::Total => {}
                LoadModel::Average => share_load(metric, measured, &mut estimated, ready),
                LoadModel::Queue => {
                    let queue = self.0.entry(metric.name.clone()).or_default();
                    queue.advance(metric, measured, &mut estimated, ready, elapsed);
                }
            }
        }
        estimated
    }
}

fn share_load(
    metric: &MetricRule,
    measured: &Measurements,
    estimated: &mut Measurements,
    ready: ReadyReplicas,
) {
    let Some(input) = metric.inputs.first() else {
        return;
    };
    let Some(Measurement::Value(average)) = measured.get(&input.query) else {
        return;
    };
    let share = match ready.simulated {
        0 => Measurement::Missing(MissingReason::Empty),
        simulated => Measurement::of(average * f64::from(ready.recorded) / f64::from(simulated)),
    };
    estimated.insert(input.query.clone(), share);
}

impl Queue {
    /// Lets the simulated replicas work for the elapsed time. Without a query for processed messages, the queue stays
    /// as recorded.
    fn advance(
        &mut self,
        metric: &MetricRule,
        measured: &Measurements,
        estimated: &mut Measurements,
        ready: ReadyReplicas,
        elapsed: Duration,
    ) {
        let find_input = |key: &str| metric.inputs.iter().find(|input| input.key == key);
        let value_of = |key: &str| match measured.get(&find_input(key)?.query) {
            Some(Measurement::Value(value)) => Some(*value),
            _ => None,
        };
        let (Some(length), Some(processed)) = (value_of(""), value_of(PROCESSED)) else {
            return;
        };

        let seconds = elapsed.as_secs_f64().max(1.0);
        let before = self.recorded.replace(length);
        if before.is_none() {
            self.simulated = length;
        }
        let growth = before.map_or(0.0, |before| (length - before) / seconds);
        let arrivals = value_of(ARRIVALS).unwrap_or((processed + growth).max(0.0));

        if ready.recorded > 0 && processed > 0.0 {
            let rate = processed / f64::from(ready.recorded);
            // Replicas that wait for work process less than they could.
            self.throughput = if length >= f64::from(ready.recorded) {
                rate
            } else {
                self.throughput.max(rate)
            };
        }

        let possible = self.throughput * f64::from(ready.simulated);
        let done = possible.min(arrivals + self.simulated / seconds);
        self.simulated = (self.simulated + (arrivals - done) * elapsed.as_secs_f64()).max(0.0);

        for (key, value) in [("", self.simulated), (PROCESSED, done)] {
            if let Some(input) = find_input(key) {
                estimated.insert(input.query.clone(), Measurement::of(value));
            }
        }
    }
}
