//! Decides which ballots count in a contest with `voters.corrections`: each voter's last one, per value of `voters.per`.

use std::collections::{BTreeMap, HashMap};

pub use crate::ledger::versions::BallotVersion;
use crate::{
    Definition,
    ledger::{KEY_SEPARATOR, OTHERS_KEY, VERSIONS, count_tally},
    spelling::normalized,
};

#[cfg(test)]
mod tests;

/// Verdict on a ballot that is in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogVerdict {
    /// The ballot counts.
    Counted,
    /// Its voter, or the round, had reached the limit of ballots.
    OverLimit,
    /// A later ballot of its voter counts instead.
    Replaced,
}

impl LogVerdict {
    /// All verdicts.
    pub const ALL: [Self; 3] = [Self::Counted, Self::OverLimit, Self::Replaced];

    /// Returns the name, as in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Counted => "counted",
            Self::OverLimit => "over_limit",
            Self::Replaced => "replaced",
        }
    }
}

/// The ballots in a round's counters.
#[derive(Debug, Clone, Default)]
pub struct Corrections<'c> {
    /// Ballots that count, oldest first.
    pub current: Vec<BallotVersion<'c>>,
    /// Verdicts by tenant and id.
    verdicts: HashMap<(&'c str, &'c str), LogVerdict>,
    /// Number of ballots beyond [`MAX_VERSIONS`](crate::ledger::MAX_VERSIONS), which do not count.
    pub excess: u64,
}

impl<'c> Corrections<'c> {
    /// Reads the counters of a contest with corrections.
    pub fn read(definition: &Definition, counters: &'c BTreeMap<String, i64>) -> Self {
        let prefix = format!("{VERSIONS}{KEY_SEPARATOR}");
        let own = counters.range(prefix.clone()..);
        // Keys begin with the time, so these are the oldest copy of each ballot, and the number of its counted copies.
        let mut by_id: HashMap<(&str, &str), (BallotVersion<'c>, i64)> = HashMap::new();
        let mut excess = 0;
        for (key, amount) in own.map_while(|(counter, amount)| Some((counter.strip_prefix(&prefix)?, *amount))) {
            if key == OTHERS_KEY {
                excess = amount.unsigned_abs();
            } else if let Some(version) = BallotVersion::parse(definition, key) {
                by_id.entry(version.id).or_insert((version, 0)).1 += amount;
            }
        }
        let logged = by_id.into_values().filter(|(_, counted)| *counted > 0);
        let mut versions: Vec<BallotVersion<'c>> = logged.map(|(version, _)| version).collect();
        versions.sort_unstable_by_key(|version| version.order);
        let mut verdicts = HashMap::new();
        let mut last_ids = HashMap::new();
        for version in &versions {
            verdicts.insert(version.id, LogVerdict::Counted);
            if let Some(earlier) =
                last_ids.insert((version.voter, version.find_text(definition.voters.per)), version.id)
            {
                verdicts.insert(earlier, LogVerdict::Replaced);
            }
        }
        versions.retain(|version| verdicts[&version.id] == LogVerdict::Counted);
        Self { current: versions, verdicts, excess }
    }

    /// Returns the number of ballots that a later one has replaced.
    pub fn count_replaced(&self) -> u64 {
        (self.verdicts.len() - self.current.len()) as u64
    }

    /// Returns the verdict on a ballot; `None` if the counters do not contain it yet.
    pub fn find_verdict(&self, tenant: &str, id: &str) -> Option<LogVerdict> {
        // Once the round is full, no further ballot gets a counter.
        self.verdicts.get(&(tenant, id)).copied().or((self.excess > 0).then_some(LogVerdict::OverLimit))
    }

    /// Returns the counters that the tallies would have if only the current ballots had been cast.
    pub(crate) fn recount(&self, definition: &Definition) -> BTreeMap<String, i64> {
        let ballots = || self.current.iter().map(|version| version.values.as_slice());
        let increments = definition.tallies.iter().flat_map(|tally| count_tally(tally, &definition.fields, ballots()));
        increments.map(|increment| (normalized(&increment.counter_name()).into_owned(), increment.amount)).collect()
    }
}
