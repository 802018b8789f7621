//! Selects the rounds for a regular sweep or sample: those that had a batch or a request, and a few quiet ones in turn.
//! So the cost does not follow the number of contests.

use std::{
    collections::{HashMap, HashSet},
    time::Instant,
};

use crate::{catalog::ContestCatalog, completeness::CountingProcesses};

#[cfg(test)]
mod tests;

/// Times at which this process last visited each round.
#[derive(Default)]
pub(crate) struct RoundSchedule(HashMap<String, Instant>);

impl RoundSchedule {
    /// Returns the rounds to visit now. Each of `rounds` comes with the time of its last batch or request.
    pub(crate) fn take_due(
        &mut self,
        rounds: &HashMap<String, Instant>,
        quiet_turns: usize,
        now: Instant,
    ) -> HashSet<String> {
        self.0.retain(|name, _| rounds.contains_key(name));

        let mut due = HashSet::new();
        let mut quiet = Vec::new();
        for (name, used) in rounds {
            match self.0.get(name) {
                Some(visited) if visited > used => quiet.push((*visited, name)),
                _ => drop(due.insert(name.clone())),
            }
        }

        quiet.sort_unstable();
        quiet.truncate(quiet_turns);
        due.extend(quiet.into_iter().map(|(_, name)| name.clone()));

        self.0.extend(due.iter().map(|name| (name.clone(), now)));
        due
    }

    /// Makes a round due, because its visit has left work.
    pub(crate) fn repeat(&mut self, round: &str) {
        self.0.remove(round);
    }

    /// Makes all rounds due.
    pub(crate) fn repeat_all(&mut self) {
        self.0.clear();
    }
}

/// Returns the time of a round's last request or batch.
pub(crate) fn find_last_use(
    catalog: &ContestCatalog,
    all: &CountingProcesses,
    round: &str,
) -> Instant {
    if catalog.is_in_use(round) {
        Instant::now()
    } else {
        all.find_quiet_since(round)
    }
}
