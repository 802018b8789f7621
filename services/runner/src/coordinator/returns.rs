//! Holds back the steps that workers have returned, until it is known whether they have killed their last worker.

use std::{collections::HashMap, time::Duration};

use pieces::Step;
use tokio::time::Instant;

use super::verdicts::{Deaths, MAX_DEATHS};
use crate::worker::HEARTBEAT_INTERVAL;

/// Time after which a step runs again although no death explains its return. A worker that still runs it, and has only
/// lost its connection, has said so by then.
pub const HOLD_TIME: Duration = HEARTBEAT_INTERVAL.saturating_add(Duration::from_secs(1));
/// The same for a step that may have used up its deaths.
const LONG_HOLD_TIME: Duration = Duration::from_secs(20);

#[derive(Default)]
pub struct Returns {
    /// Number of times that each step was returned.
    counts: HashMap<Step, usize>,
    held: Vec<HeldMessage>,
}

pub struct HeldMessage {
    pub steps: Vec<Step>,
    pub since: Instant,
}

impl Returns {
    pub fn add(&mut self, steps: Vec<Step>) {
        steps
            .iter()
            .for_each(|step| *self.counts.entry(*step).or_default() += 1);
        self.held.push(HeldMessage {
            steps,
            since: Instant::now(),
        });
    }

    pub fn list_held(&self) -> impl Iterator<Item = Step> {
        self.held
            .iter()
            .flat_map(|message| message.steps.iter().copied())
    }

    /// Drops the messages, because all steps get new ones.
    pub fn forget_held(&mut self) {
        self.held.clear();
    }

    /// Takes the messages whose return a death explains, or that have waited long enough.
    pub fn release(&mut self, deaths: &Deaths) -> Vec<HeldMessage> {
        let counts = &self.counts;
        let due = self.held.extract_if(.., |message| {
            let returns = |step: &Step| counts.get(step).copied().unwrap_or_default();
            let is_suspect = message.steps.iter().any(|step| returns(step) >= MAX_DEATHS);
            let hold_time = if is_suspect {
                LONG_HOLD_TIME
            } else {
                HOLD_TIME
            };
            message
                .steps
                .iter()
                .any(|step| deaths.count(*step) >= returns(step))
                || message.since.elapsed() > hold_time
        });
        due.collect()
    }
}
