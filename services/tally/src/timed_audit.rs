//! The result of one audit. Decides without I/O whether it makes a contest final, and whether it can be reused.

use std::time::{Duration, Instant};

use contest_records::AcceptedBallots;
use contests::{Audit, audit::AcceptedCount, gate::MIN_TIME_TO_FINAL};
use jiff::{SignedDuration, Timestamp};

use crate::contest_close::ContestClose;

/// Minimum time between two audits for standings while the last one still matches them. Does not apply to a contest that
/// is about to become final. Each costs a list.
pub(crate) const CALM_AUDIT_PAUSE: Duration = Duration::from_secs(7);
/// The same while batches keep arriving. Such an audit cannot match the standings, and involves every process.
const BUSY_AUDIT_PAUSE: Duration = Duration::from_secs(30);
/// Silence after which a producer that sent nothing since the close is considered finished. A running one sends a beat
/// within 2 s of its last ballots.
const MIN_PRODUCER_SILENCE: SignedDuration = SignedDuration::from_secs(10);

/// An audit with the moment that it describes.
#[derive(Clone)]
pub struct TimedAudit {
    pub(crate) audit: Audit,
    /// True if there was evidence, so that missing ballots are lost and not in flight.
    pub(crate) is_proven: bool,
    /// Counts that only the ledger knows.
    pub(crate) unstored_counts: Vec<AcceptedCount>,
    /// If the audit is settled, it contains all ballots accepted by then.
    pub(crate) at: Timestamp,
    /// Time of the oldest gate data that any ingest uses because it cannot read newer data.
    pub(crate) stale_gates: Option<Timestamp>,
    /// Time at which the audit was asked for. The ledger was read after it, so callers that asked earlier can reuse the
    /// audit.
    pub(crate) asked: Instant,
    pub(crate) began: Instant,
    pub(crate) ended: Instant,
    /// Time at which it ended, or was last confirmed.
    pub(crate) confirmed: Instant,
    /// Counts that it compared with the ledger.
    pub(crate) counts: Vec<AcceptedCount>,
    /// Lost ballots that an organizer had accepted.
    pub(crate) accepted_loss: u64,
    /// Number of replacements of the ledger before it.
    pub(crate) replacements: u64,
}

impl TimedAudit {
    /// Returns true if a contest with this close cannot get any more ballots.
    pub(crate) fn is_final(&self, close: ContestClose) -> bool {
        if !self.audit.settled
            || !close.is_known_to_all(self.at)
            || self.at < close.at + MIN_TIME_TO_FINAL
        {
            return false;
        }

        // An ingest that uses older gates may not know that the contest was closed.
        if let Some(read_at) = self.stale_gates
            && close.acts.commanded.max(close.acts.redefined) >= Some(read_at)
        {
            return false;
        }

        self.audit.producers.iter().all(|producer| {
            let is_silent = self.at.duration_since(producer.newest) >= MIN_PRODUCER_SILENCE;
            producer.newest >= close.at || is_silent
        })
    }

    pub(crate) fn duration(&self) -> Duration {
        self.ended - self.began
    }

    /// Returns true if another audit would probably have the same result.
    pub(crate) fn is_calm(&self, batches: u64, is_busy: bool) -> bool {
        let matches = self.audit.settled && self.audit.totals.batches == batches;
        let age = self.confirmed.elapsed();
        (matches && age < CALM_AUDIT_PAUSE) || (is_busy && age < BUSY_AUDIT_PAUSE)
    }

    /// Returns true if it settled with these counts, and they include all of its ballots.
    pub(crate) fn has_settled_with(&self, accepted: &AcceptedBallots) -> bool {
        self.audit.settled
            && self.counts == accepted.list_counts()
            && self.accepted_loss == accepted.accepted_loss
            && self.counts.iter().map(|count| count.ballots).sum::<u64>() >= self.audit.accepted
    }
}
