//! `slots`: enough replicas for all sessions, and some free slots for new ones.

use std::sync::Arc;

use document::{Reader, YamlMap};
use scaling::{
    Proposal, Strategy, StrategyInput,
    strategy::{StrategyType, divide_up, format_number},
};

/// Entry in the list of strategies.
pub const SLOTS: StrategyType = StrategyType {
    name: "slots",
    keys: &["slots", "spare"],
    queries: &[],
    parse,
};

#[derive(Debug)]
struct Slots {
    per_replica: u32,
    spare: u32,
}

impl Strategy for Slots {
    fn desired_replicas(&self, input: &StrategyInput<'_>) -> Proposal {
        let needed = input.value + f64::from(self.spare);
        let text = format!(
            "{} slots taken, {} to spare",
            format_number(input.value),
            self.spare
        );
        Proposal::new(divide_up(needed, f64::from(self.per_replica)), text)
    }
}

fn parse(reader: &mut Reader, map: &YamlMap<'_>) -> Option<Arc<dyn Strategy>> {
    let per_replica = match map.get("slots") {
        Some(value) => reader.count(value, 1..=1_000),
        None => reader.report_missing(
            map,
            "slots",
            "the number of sessions that one replica holds",
        ),
    };
    let spare = map
        .get("spare")
        .map_or(Some(0), |value| reader.count(value, 0..=1_000));
    Some(Arc::new(Slots {
        per_replica: per_replica?,
        spare: spare?,
    }))
}
