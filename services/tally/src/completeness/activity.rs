//! Learns from the reports of all processes when each round last had a batch. Regular work skips the quiet ones.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use super::in_flight::Reports;

/// Longest time between two reads of the reports that misses nothing. They name a round for a minute after its batches.
const MAX_READ_GAP: Duration = Duration::from_secs(30);

/// Times at which this process learned of the last batches.
pub(super) struct RoundActivity {
    reports: Reports,
    pub(super) read_at: Instant,
    /// Time until which any round may have had batches that no report has shown.
    unknown_until: Instant,
    busy_at: HashMap<String, Instant>,
}

impl RoundActivity {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            reports: Reports::new(),
            read_at: now,
            unknown_until: now,
            busy_at: HashMap::new(),
        }
    }

    pub(super) fn add_reports(&mut self, reports: &Reports, now: Instant) {
        let has_process_ended = self.reports.keys().any(|id| !reports.contains_key(id));
        if has_process_ended || now - self.read_at > MAX_READ_GAP {
            self.unknown_until = now;
            self.busy_at.clear();
        }

        for (process, report) in reports {
            let earlier = self.reports.get(process);
            for (round, check) in &report.busy_contests {
                if earlier.and_then(|earlier| earlier.busy_contests.get(round)) != Some(check) {
                    self.busy_at.insert(round.clone(), now);
                }
            }
        }

        self.reports.clone_from(reports);
        self.read_at = now;
    }

    /// Returns a time since which the reports show no batch of a round.
    pub(super) fn find_quiet_since(&self, round: &str, now: Instant) -> Instant {
        if now - self.read_at > MAX_READ_GAP {
            return now;
        }
        *self.busy_at.get(round).unwrap_or(&self.unknown_until)
    }

    pub(super) fn retain_rounds(&mut self, keep: &dyn Fn(&str) -> bool) {
        self.busy_at.retain(|round, _| keep(round));
    }
}

#[cfg(test)]
mod tests;
