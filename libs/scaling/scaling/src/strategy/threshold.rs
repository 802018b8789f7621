//! `threshold`: keeps a metric between two limits with fixed steps.

use std::sync::Arc;

use document::{Reader, YamlMap};

use super::{Proposal, Strategy, StrategyInput, StrategyType, describe_value, divide_up};
use crate::{StepSize, quantity::read_quantity, read_step_size};

/// Entry in the list of strategies.
pub const THRESHOLD: StrategyType = StrategyType {
    name: "threshold",
    keys: &["per_replica", "scale_up_above", "scale_down_below", "step"],
    queries: &[],
    parse,
};

#[derive(Debug)]
struct Threshold {
    /// True if the value is a total that the replicas share.
    per_replica: bool,
    scale_up_above: Option<f64>,
    scale_down_below: Option<f64>,
    step: StepSize,
}

impl Strategy for Threshold {
    fn desired_replicas(&self, input: &StrategyInput<'_>) -> Proposal {
        let replicas = input.replicas;
        let value = if self.per_replica {
            input.value / f64::from(replicas.max(1))
        } else {
            input.value
        };
        let described = describe_value(value, input.unit, self.per_replica);

        if let Some(limit) = self.scale_up_above.filter(|limit| value > *limit) {
            let text = format!("{described}, above {limit}");
            return Proposal::new(
                replicas.saturating_add(self.step.in_replicas(replicas)),
                text,
            );
        }

        let Some(limit) = self.scale_down_below.filter(|limit| value < *limit) else {
            return Proposal::new(replicas, format!("{described}, within its limits"));
        };

        // Fewer replicas get more load each. A step that exceeds the upper limit would be reverted at once.
        let needed = match self.scale_up_above {
            Some(upper) if self.per_replica => divide_up(input.value, upper),
            _ => 0,
        };
        let lower = replicas
            .saturating_sub(self.step.in_replicas(replicas))
            .max(needed)
            .min(replicas);

        let text = format!("{described}, below {limit}");
        let stays = lower == replicas && replicas > 0;
        Proposal::new(
            lower,
            if stays {
                format!("{text}, but fewer replicas would get too much")
            } else {
                text
            },
        )
    }
}

/// Warns that the metric always asks for at least the current replicas. The largest proposal wins, so the rule keeps
/// them.
fn warn_about_steps_down(reader: &mut Reader, map: &YamlMap<'_>) {
    let message = "without `scale_down_below`, this metric never lets the rule remove replicas";
    reader.report_warning(&map.value, "never_scales_down", message);
}

fn parse(reader: &mut Reader, map: &YamlMap<'_>) -> Option<Arc<dyn Strategy>> {
    let per_replica = map
        .get("per_replica")
        .is_some_and(|value| reader.bool(value).unwrap_or_default());
    let scale_up_above = map
        .get("scale_up_above")
        .and_then(|value| read_quantity(reader, value));
    let scale_down_below = map
        .get("scale_down_below")
        .and_then(|value| read_quantity(reader, value));
    let step = map.get("step").map_or(Some(StepSize::Count(1)), |value| {
        read_step_size(reader, value)
    });

    match (map.get("scale_up_above"), map.get("scale_down_below")) {
        (None, None) => {
            return reader.report_missing(
                map,
                "scale_up_above",
                "a number, here or in `scale_down_below`",
            );
        }
        (_, Some(value))
            if scale_up_above
                .zip(scale_down_below)
                .is_some_and(|(up, down)| down >= up) =>
        {
            reader.report_problem(
                value,
                "contradiction",
                "expected a number below `scale_up_above`",
            );
        }
        (_, None) => warn_about_steps_down(reader, map),
        _ => {}
    }

    Some(Arc::new(Threshold {
        per_replica,
        scale_up_above,
        scale_down_below,
        step: step?,
    }))
}
