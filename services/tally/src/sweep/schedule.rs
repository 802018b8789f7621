//! Selects the rounds for a regular sweep, so that its cost follows batches and requests, not the number of contests.
//!
//! Each sweep covers the rounds that had a batch or a request, and four quiet rounds in turn. For eleven minutes after
//! its last use, a round is also swept every minute, so that Redis can forget its batches.

use std::{
    collections::{HashMap, HashSet},
    time::{Duration, Instant},
};

#[cfg(test)]
mod tests;

/// Number of quiet rounds in each sweep. By default, 200 rounds have their turn within ten minutes.
const QUIET_ROUNDS: usize = 4;
/// Time for the sweeps between the waits of [`find_cleanup_time`].
const CLEANUP_MARGIN: Duration = Duration::from_mins(1);

/// Returns the time after a batch within which sweeps make it durable, and let the counters forget it. That takes three
/// waits of `settle_time`, and the rest is for the pauses between sweeps.
pub(super) fn find_cleanup_time(settle_time: Duration) -> Duration {
    5 * settle_time + CLEANUP_MARGIN
}

/// Times at which this process last swept each round, or found it claimed by another.
#[derive(Default)]
pub(super) struct SweepSchedule(HashMap<String, SweptRound>);

struct SweptRound {
    swept: Instant,
    /// Time of the first sweep after its last change.
    changed: Instant,
}

impl SweepSchedule {
    /// Returns the rounds to sweep now. Each of `rounds` comes with the time of its last batch or request.
    pub(super) fn take_due(
        &mut self,
        rounds: &HashMap<String, Instant>,
        settle_time: Duration,
        now: Instant,
    ) -> HashSet<String> {
        self.0.retain(|name, _| rounds.contains_key(name));

        let mut due = HashSet::new();
        let mut quiet = Vec::new();
        for (name, used) in rounds {
            let round = self.0.entry(name.clone()).or_insert(SweptRound {
                swept: *used,
                changed: now,
            });
            if *used >= round.swept {
                round.changed = now;
                due.insert(name.clone());
            } else if now - round.changed < find_cleanup_time(settle_time)
                && now - round.swept >= settle_time / 2
            {
                due.insert(name.clone());
            } else {
                quiet.push((round.swept, name));
            }
        }

        quiet.sort_unstable();
        due.extend(
            quiet
                .into_iter()
                .take(QUIET_ROUNDS)
                .map(|(_, name)| name.clone()),
        );

        for (_, round) in self.0.iter_mut().filter(|(name, _)| due.contains(*name)) {
            round.swept = now;
        }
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
