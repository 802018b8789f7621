//! `forecast`: like `target`, but ahead of a daily or weekly pattern by the time that a new replica needs to start.

use std::{sync::Arc, time::Duration};

use document::{Reader, YamlMap, duration};

use super::{
    LoadModel, Proposal, Strategy, StrategyInput, StrategyType,
    target::{Target, read_target},
};
use crate::durations::read_duration_up_to;

/// Entry in the list of strategies.
pub const FORECAST: StrategyType = StrategyType {
    name: "forecast",
    keys: &["target", "per_replica", "tolerance", "start_up"],
    queries: &[],
    parse,
};

/// Minimum growth that matters. Less is noise, which the metric's tolerance covers.
const MIN_GROWTH: f64 = 1.05;
/// Maximum growth that a forecast assumes, because a pattern of tiny values can show any growth.
const MAX_GROWTH: f64 = 4.0;
/// Longest time that a forecast looks ahead. Later, a daily pattern shows the same peak again.
const MAX_START_UP: Duration = Duration::from_secs(86_400);

#[derive(Debug)]
struct Forecast {
    current: Target,
    /// Time from the decision until a new replica takes load.
    start_up: Duration,
}

impl Strategy for Forecast {
    fn desired_replicas(&self, input: &StrategyInput<'_>) -> Proposal {
        let current = self.current.desired_replicas(input);
        let growth = input
            .pattern
            .and_then(|pattern| pattern.expected_growth(input.now, self.start_up));
        let growth = growth.unwrap_or(1.0).min(MAX_GROWTH);
        if growth < MIN_GROWTH {
            return current;
        }

        let expected = self.current.desired_replicas(&StrategyInput {
            value: input.value * growth,
            ..*input
        });
        if expected.replicas <= current.replicas {
            return current;
        }

        let more = (growth - 1.0) * 100.0;
        let text = format!(
            "{}; {more:.0}% more expected within {}",
            current.text,
            duration::format(self.start_up)
        );
        Proposal::new(expected.replicas, text)
    }

    fn uses_pattern(&self) -> bool {
        true
    }

    fn load_model(&self) -> LoadModel {
        self.current.load_model()
    }
}

fn parse(reader: &mut Reader, map: &YamlMap<'_>) -> Option<Arc<dyn Strategy>> {
    let current = read_target(reader, map);
    let start_up = match map.get("start_up") {
        Some(value) => read_duration_up_to(reader, value, MAX_START_UP),
        None => reader.report_missing(
            map,
            "start_up",
            "the time that a new replica needs until it takes load, for example 90s",
        ),
    };
    Some(Arc::new(Forecast {
        current: current?,
        start_up: start_up?,
    }))
}
