//! Reads numbers of replicas, and the limits of steps.

use document::{Reader, YamlMap, YamlValue};

use super::FileReader;
use crate::{
    ReplicaLimits, StepLimits,
    durations::read_wait,
    step_size::{MAX_REPLICAS, read_step_size},
};

/// Reads `scale_up` or `scale_down`.
pub(super) fn read_step_limits(
    reader: &mut Reader,
    map: &YamlMap<'_>,
    key: &str,
    default: StepLimits,
) -> StepLimits {
    let limits = map
        .get(key)
        .and_then(|value| reader.map(value, &["wait", "at_most"]));
    let Some(limits) = limits else { return default };

    StepLimits {
        wait: limits
            .get("wait")
            .and_then(|value| read_wait(reader, value))
            .unwrap_or(default.wait),
        at_most: limits
            .get("at_most")
            .and_then(|value| read_step_size(reader, value))
            .or(default.at_most),
    }
}

impl FileReader<'_> {
    /// Reads a number of replicas, which a tenant's cap limits.
    pub(super) fn read_replicas(&mut self, value: &YamlValue<'_>, min: u32) -> Option<u32> {
        let number = self.reader.count(value, min..=MAX_REPLICAS)?;
        if let Some(scope) = self.scope.filter(|scope| number > scope.max_replicas) {
            let message = format!(
                "expected at most {}, the tenant's limit",
                scope.max_replicas
            );
            self.reader.report_problem(value, "not_allowed", message);
        }
        Some(number)
    }

    /// Reads `replicas: {min: …, max: …}`. Returns `None` if they contradict each other, because no other number can
    /// fit then.
    pub(super) fn read_replica_limits(&mut self, map: &YamlMap<'_>) -> Option<ReplicaLimits> {
        let Some(value) = map.get("replicas") else {
            return self
                .reader
                .report_missing(map, "replicas", "limits such as {min: 2, max: 20}");
        };
        let limits = self.reader.map(value, &["min", "max", "min_when_active"])?;

        let min = match limits.get("min") {
            Some(value) => self.read_replicas(value, 0),
            None => Some(1),
        };
        let max = match limits.get("max") {
            Some(value) => self.read_replicas(value, 1),
            None => self
                .reader
                .report_missing(&limits, "max", "the greatest number of replicas"),
        };

        let min = min?;
        let max = max?;
        if min > max
            && let Some(value) = limits.get("min").or(limits.get("max"))
        {
            self.reader.report_problem(
                value,
                "contradiction",
                format!("the minimum {min} is above the maximum {max}"),
            );
            return None;
        }

        Some(ReplicaLimits { min, max })
    }

    /// Reads `min_when_active` of `replicas`, whose other `limits` are known.
    pub(super) fn read_active_minimum(
        &mut self,
        map: &YamlMap<'_>,
        limits: Option<ReplicaLimits>,
    ) -> Option<u32> {
        let limits = limits?;
        let replicas = self.reader.open_map(map.get("replicas")?)?;
        let value = replicas.get("min_when_active")?;
        let min = self.read_replicas(value, 0)?;
        if limits.clamp(min) != min {
            let message = format!(
                "expected a number from {} to {}, the other limits",
                limits.min, limits.max
            );
            self.reader.report_problem(value, "contradiction", message);
        }
        Some(min)
    }
}
