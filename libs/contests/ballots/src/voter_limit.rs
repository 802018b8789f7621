//! The contest's limit of ballots per voter and period.

use contests::Definition;
use jiff::Timestamp;

/// Time that places are kept after their period, in milliseconds. Longer than any batch waits in a queue.
pub(crate) const KEPT_AFTER_PERIOD_MS: i64 = 30 * 24 * 3_600 * 1_000;

/// Limit that applies to one batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct VoterLimit {
    /// Maximum number of ballots that count per voter and period.
    pub(crate) max: u32,
    /// Number of the period in which ingest built the batch, by ingest's clock.
    pub(crate) period: i64,
    /// Time from which the places of the period may be deleted, in milliseconds since 1970; `None` if the period never
    /// ends.
    pub(crate) places_expire: Option<i64>,
}

impl VoterLimit {
    /// Returns the limit for a batch that was built at this time; `None` if the contest has no limit.
    pub(crate) fn for_batch(definition: &Definition, built: Timestamp) -> Option<Self> {
        let max = definition.voters.max_ballots?;
        let (period, end) = definition.find_voting_period(built).unzip();
        Some(Self {
            max,
            period: period.unwrap_or(0),
            places_expire: end.map(|end| end.saturating_add(KEPT_AFTER_PERIOD_MS)),
        })
    }
}
