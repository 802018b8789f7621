//! Minimum and maximum that are in force.

use jiff::Timestamp;

use crate::{MetricProposal, ReplicaLimits, Rule, schedule::Window};

/// Limits in force, with their origin.
#[derive(Debug, Clone, Copy)]
pub struct CurrentLimits<'r> {
    /// Minimum and maximum.
    pub limits: ReplicaLimits,
    /// Window that changes them.
    pub window: Option<&'r Window>,
    /// True if the minimum is the one that applies while a metric is active.
    pub is_minimum_when_active: bool,
    /// True if the metrics cannot change the number, so that the maximum equals the minimum.
    pub is_fixed: bool,
    /// Value above which the first active metric is active; 0 if there is none.
    active_above: f64,
}

impl Rule {
    /// Returns the limits in force at a time, given the proposals of the metrics.
    pub fn limits_at(&self, now: Timestamp, metrics: &[MetricProposal]) -> CurrentLimits<'_> {
        let window = self.schedule.iter().find(|window| window.is_open(now));
        let mut limits = window.map_or(self.replicas, |window| window.limits(self.replicas));
        // Even an idle pod uses some CPU and memory, so such metrics would never let the last one go.
        let is_off = limits.min == 0 && !self.can_start_by_metric;
        let is_fixed = (is_off || self.metrics.is_empty()) && limits.max > limits.min;
        if is_fixed {
            limits.max = limits.min;
        }

        let active = self.metrics.iter().find(|metric| {
            metrics.iter().any(|proposal| {
                proposal.name == metric.name && metric.is_active(&proposal.measurement)
            })
        });
        // The maximum of a window may be lower.
        let min_when_active = active
            .and(self.min_when_active)
            .unwrap_or_default()
            .min(limits.max);

        CurrentLimits {
            limits: ReplicaLimits {
                min: limits.min.max(min_when_active),
                ..limits
            },
            window,
            is_minimum_when_active: min_when_active > limits.min,
            is_fixed,
            active_above: active
                .and_then(|metric| metric.active_above)
                .unwrap_or_default(),
        }
    }
}

impl Window {
    /// Returns the limits in this window, given the rule's.
    pub fn limits(&self, rule: ReplicaLimits) -> ReplicaLimits {
        let default_min = if self.max == Some(0) { 0 } else { rule.min };
        ReplicaLimits {
            min: self.min.unwrap_or(default_min),
            max: self.max.unwrap_or(rule.max),
        }
    }
}

impl CurrentLimits<'_> {
    /// Names the limit that `replicas` violates, for example `the minimum is 6 (mon–fri 08:00–20:00 UTC)`.
    pub(crate) fn explain(&self, replicas: u32) -> String {
        if self.is_fixed {
            let origin = self
                .window
                .map_or("outside of its windows".to_owned(), ToString::to_string);
            return format!("the schedule sets {} ({origin})", self.limits.min);
        }

        let is_low = replicas < self.limits.min;
        let (name, limit) = if is_low {
            ("minimum", self.limits.min)
        } else {
            ("maximum", self.limits.max)
        };
        if is_low && self.is_minimum_when_active {
            return format!(
                "the minimum is {limit} while a metric is above {}",
                self.active_above
            );
        }

        let origin = self
            .window
            .filter(|window| {
                if is_low {
                    window.min.is_some()
                } else {
                    window.max.is_some()
                }
            })
            .map_or(String::new(), |window| format!(" ({window})"));
        format!("the {name} is {limit}{origin}")
    }
}
