//! `target`: as many replicas as the metric needs to stay at a value.

use std::sync::Arc;

use document::{Reader, YamlMap};

use super::{
    LoadModel, Proposal, Strategy, StrategyInput, StrategyType, describe_value, divide_up,
    read_positive,
};
use crate::read_percent;

/// Entry in the list of strategies.
pub const TARGET: StrategyType = StrategyType {
    name: "target",
    keys: &["target", "per_replica", "tolerance"],
    queries: &[],
    parse,
};

/// Deviation from the target that changes nothing, in percent.
const DEFAULT_TOLERANCE: u32 = 10;

/// Replicas in proportion to a metric.
#[derive(Debug)]
pub(super) struct Target {
    /// Value per replica to aim at.
    pub(super) target: f64,
    /// True if the value is a total that the replicas share, false if it is an average.
    pub(super) per_replica: bool,
    /// Relative deviation that changes nothing.
    pub(super) tolerance: f64,
}

impl Target {
    /// Returns the number of replicas for an average over the ready ones. Replicas that are starting, and the extra
    /// pods of a rollout, can prevent a step or make it smaller, but never cause one.
    fn follow_average(&self, input: &StrategyInput<'_>) -> u32 {
        let StrategyInput {
            value,
            replicas,
            ready,
            ..
        } = *input;
        // For a step up, starting replicas count as idle, and extra pods do not count.
        let load = value * f64::from(ready.min(replicas));
        if load / f64::from(replicas.max(1)) / self.target - 1.0 > self.tolerance {
            return divide_up(load, self.target);
        }
        // For a step down, starting replicas count as needed, and the load of extra pods returns to the others.
        let needed = divide_up(value * f64::from(ready), self.target);
        needed
            .saturating_add(replicas.saturating_sub(ready))
            .min(replicas)
    }
}

impl Strategy for Target {
    fn desired_replicas(&self, input: &StrategyInput<'_>) -> Proposal {
        let replicas = input.replicas;
        let value = if self.per_replica {
            input.value / f64::from(replicas.max(1))
        } else {
            input.value
        };
        let text = format!(
            "{}, target {}",
            describe_value(value, input.unit, self.per_replica),
            self.target
        );
        if replicas > 0 && (value / self.target - 1.0).abs() <= self.tolerance {
            return Proposal::new(replicas, text);
        }
        if self.per_replica {
            return Proposal::new(divide_up(input.value, self.target), text);
        }
        Proposal::new(self.follow_average(input), text)
    }

    fn target_per_replica(&self) -> Option<f64> {
        self.per_replica.then_some(self.target)
    }

    fn load_model(&self) -> LoadModel {
        if self.per_replica {
            LoadModel::Total
        } else {
            LoadModel::Average
        }
    }
}

/// Reads the keys of [`TARGET`], which `forecast` also has.
pub(super) fn read_target(reader: &mut Reader, map: &YamlMap<'_>) -> Option<Target> {
    let target = match map.get("target") {
        Some(value) => read_positive(reader, value),
        None => reader.report_missing(map, "target", "the value per replica to aim at"),
    };
    let per_replica = map
        .get("per_replica")
        .is_some_and(|value| reader.bool(value).unwrap_or_default());
    let tolerance = map
        .get("tolerance")
        .map_or(Some(DEFAULT_TOLERANCE), |value| {
            read_percent(reader, value, 100)
        });
    Some(Target {
        target: target?,
        per_replica,
        tolerance: f64::from(tolerance?) / 100.0,
    })
}

fn parse(reader: &mut Reader, map: &YamlMap<'_>) -> Option<Arc<dyn Strategy>> {
    read_target(reader, map).map(|target| Arc::new(target) as Arc<dyn Strategy>)
}
