//! Counts the ballots of a round by the revision under which they were cast.

use std::collections::BTreeMap;

use crate::{
    ContestRevision, Increment, LedgerEntry,
    ledger::{RULINGS, list_counters},
    standings::Counts,
    strike::RULING_COUNT,
};

/// Name of the counters with the ballots of each revision. Entries before 0.7.0 do not add to them.
const REVISIONS: &str = "~b";
/// Name of the counters with the ballots of each revision in those entries. They keep their highest amount, so any
/// process may repeat a survey.
const SURVEYED: &str = "^~b";
/// Name of the counters with the ballots of each revision that were over their voter's limit.
const REFUSED: &str = "~o";
/// Names of the counters that add up to the number of an organizer's entries.
const RULING_COUNTERS: [&str; 2] = [RULING_COUNT, RULINGS];

/// Returns what an entry adds to the ballots of its revision.
pub(crate) fn count_revision(entry: &LedgerEntry) -> Vec<Increment> {
    let mut increments = Vec::new();
    for (name, ballots) in [
        (REVISIONS, entry.count_ballots()),
        (REFUSED, entry.over_limit),
    ] {
        if ballots > 0 {
            increments.push(Increment {
                tally: name.to_owned(),
                key: entry.revision.to_string(),
                amount: ballots as i64,
            });
        }
    }
    increments
}

impl LedgerEntry {
    /// Returns the number of ballots that count, without an organizer's entries.
    pub fn count_ballots(&self) -> u64 {
        let rulings = self
            .increments
            .iter()
            .filter(|increment| RULING_COUNTERS.contains(&increment.tally.as_str()));
        self.counted.saturating_sub(
            rulings
                .map(|increment| increment.amount.unsigned_abs())
                .sum(),
        )
    }
}

impl Counts {
    /// Returns the numbers of ballots by revision, including struck and replaced ones.
    pub fn count_by_revision(&self) -> BTreeMap<ContestRevision, u64> {
        let mut ballots = BTreeMap::new();
        for (key, amount) in [REVISIONS, SURVEYED]
            .into_iter()
            .flat_map(|name| list_counters(&self.counters, name))
        {
            if let Ok(revision) = key.parse() {
                *ballots.entry(revision).or_default() += amount.unsigned_abs();
            }
        }
        ballots
    }

    /// Returns true if a revision may have refused a ballot for its voter's limit.
    pub(super) fn may_have_refused(&self, revision: ContestRevision) -> bool {
        let known: i64 = list_counters(&self.counters, REFUSED)
            .map(|(_, amount)| amount)
            .sum();
        let revision = revision.to_string();
        known.unsigned_abs() < self.totals.over_limit
            || list_counters(&self.counters, REFUSED).any(|(key, _)| key == revision)
    }

    /// Returns the number of ballots whose revision only a [`RevisionSurvey`] can tell.
    pub fn count_unsurveyed(&self) -> u64 {
        let logged = self.totals.counted + self.totals.struck + self.totals.rulings;
        let rulings = RULING_COUNTERS
            .into_iter()
            .flat_map(|name| list_counters(&self.counters, name));
        let rulings: u64 = rulings.map(|(_, amount)| amount.unsigned_abs()).sum();
        logged.saturating_sub(rulings + self.count_by_revision().values().sum::<u64>())
    }
}

/// Adds up the entries that versions before 0.7.0 have written.
#[derive(Debug, Default)]
pub struct RevisionSurvey {
    ballots: BTreeMap<ContestRevision, u64>,
    /// The last of these entries, without its increments.
    last: Option<LedgerEntry>,
}

impl RevisionSurvey {
    /// Looks at an entry, once.
    pub fn add_entry(&mut self, entry: &LedgerEntry) {
        let ballots = entry.count_ballots();
        if ballots == 0
            || entry
                .increments
                .iter()
                .any(|increment| increment.tally == REVISIONS)
        {
            return;
        }

        *self.ballots.entry(entry.revision).or_default() += ballots;
        self.last = Some(LedgerEntry {
            increments: vec![],
            contest: entry.contest.clone(),
            ..*entry
        });
    }

    /// Returns the entry with the result; `None` if no entry needed the survey.
    pub fn finish(self) -> Option<LedgerEntry> {
        let increments = self
            .ballots
            .into_iter()
            .map(|(revision, ballots)| Increment {
                tally: SURVEYED.to_owned(),
                key: revision.to_string(),
                amount: i64::try_from(ballots).unwrap_or(i64::MAX),
            });
        Some(self.last?.create_note(increments.collect()))
    }
}
