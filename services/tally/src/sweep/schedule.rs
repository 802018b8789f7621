//! Selects the rounds for a regular sweep, so that its cost follows batches and requests, not the number of contests.
//!
//! Each sweep covers the rounds that had a batch or a request, and four quiet rounds in turn.

use std::{
    collections::{HashMap, HashSet},
    time::Instant,
};

#[cfg(test)]
mod tests;

/// Number of quiet rounds in each sweep. By default, 200 rounds have their turn within ten minutes.
const QUIET_ROUNDS: usize = 4;

/// Times at which this process last swept each round.
#[derive(Default)]
pub(super) struct SweepSchedule(HashMap<String, Instant>);

impl SweepSchedule {
    /// Returns the rounds to sweep now. Each of `rounds` comes with the time of its last batch or request.
    pub(super) fn take_due(
        &mut self,
        rounds: &HashMap<String, Instant>,
        now: Instant,
    ) -> HashSet<String> {
        self.0.retain(|name, _| rounds.contains_key(name));

        let mut due = HashSet::new();
        let mut quiet = Vec::new();
        for (name, used) in rounds {
            match self.0.get(name) {
                Some(swept) if swept > used => quiet.push((*swept, name)),
                _ => drop(due.insert(name.clone())),
            }
        }

        quiet.sort_unstable();
        due.extend(
            quiet
                .into_iter()
                .take(QUIET_ROUNDS)
                .map(|(_, name)| name.clone()),
        );

        self.0.extend(due.iter().map(|name| (name.clone(), now)));
        due
    }

    /// Makes a round due, because its sweep has left work.
    pub(super) fn repeat(&mut self, round: &str) {
        self.0.remove(round);
    }

    /// Makes all rounds due.
    pub(super) fn repeat_all(&mut self) {
        self.0.clear();
    }
}
