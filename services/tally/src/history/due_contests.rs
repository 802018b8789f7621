//! Selects the contests whose counters are read for a sample: those that had batches, and the quiet ones in turn.

use std::{
    collections::{HashMap, HashSet},
    hash::{BuildHasher as _, RandomState},
};

use uuid::Uuid;

use crate::completeness::Reports;

#[cfg(test)]
mod tests;

/// Least number of samples between two reads of a quiet contest: about a minute. Counts may change without a report,
/// for example when a sweep restores them.
const QUIET_SAMPLES: u64 = 12;

/// Selection of contests for the current sample.
#[derive(Default)]
pub(super) struct DueContests {
    /// Number of the current sample, from 1.
    sample: u64,
    /// Contests whose counts may have changed since the last sample.
    changed: HashSet<String>,
    /// Contests to read again for the next sample.
    repeated: HashSet<String>,
    /// [`InFlightReport::check`](ballots::InFlightReport::check) of each process at the previous sample.
    checks: HashMap<Uuid, u64>,
    /// Spreads the quiet contests over the samples.
    turns: RandomState,
}

impl DueContests {
    /// Begins the next sample. A contest is read for two samples after its batches were reported, because a new slot of
    /// its counters may become known a second late.
    pub(super) fn start_sample(&mut self, reports: &Reports) {
        self.sample += 1;
        self.changed = std::mem::take(&mut self.repeated);

        for (process, report) in reports {
            // Includes batches that were in flight at the last known check, because they may have been counted after
            // it. If no earlier check is known, includes all contests in the report, which covers a minute.
            let since = self.checks.get(process).copied().unwrap_or_default();
            for contest in report
                .busy_contests
                .keys()
                .filter(|contest| report.was_busy(contest, since))
            {
                self.changed.insert(contest.clone());
                self.repeated.insert(contest.clone());
            }
        }

        self.checks = reports
            .iter()
            .map(|(process, report)| (*process, report.check))
            .collect();
    }

    /// Returns true if the contest must be read for the current sample. The first one includes all contests.
    /// A quiet contest takes turns with this number of `rivals`, about one per sample.
    pub(super) fn is_due(&self, contest: &str, rivals: u64) -> bool {
        let period = rivals.max(QUIET_SAMPLES);
        let is_its_turn = self.turns.hash_one(contest) % period == self.sample % period;
        self.sample == 1 || self.changed.contains(contest) || is_its_turn
    }

    /// Adds a contest to the next sample.
    pub(super) fn repeat(&mut self, contest: String) {
        self.repeated.insert(contest);
    }
}
