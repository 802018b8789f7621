//! The result of one audit. Decides without I/O whether it makes a contest final, and whether it can be reused.

use std::time::{Duration, Instant};

use contest_records::AcceptedBallots;
use contests::{Audit, audit::AcceptedCount};
use jiff::{SignedDuration, Timestamp};

use crate::contest_close::ContestClose;

/// Minimum time between two audits for standings while the last one still matches them. Does not apply to a contest that
/// is about to become final. Each costs a list.
pub(super) const CALM_AUDIT_PAUSE: Duration = Duration::from_secs(7);
/// The same while batches keep arriving. Such an audit cannot match the standings, and involves every process.
const BUSY_AUDIT_PAUSE: Duration = Duration::from_secs(30);
/// Time after a contest's close before its standings may be final. An ingest that was paused may accept ballots until
/// 3 s after the close, by gates that it read before. It then waits up to a second for the confirm of their batch.
const MIN_TIME_SINCE_CLOSE: SignedDuration = SignedDuration::from_secs(5);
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
    pub(super) at: Timestamp,
    /// Time of the oldest gate data that any ingest uses because it cannot read newer data.
    pub(super) stale_gates: Option<Timestamp>,
    /// Time at which the audit was asked for. The ledger was read after it, so callers that asked earlier can reuse the
    /// audit.
    pub(super) asked: Instant,
    pub(super) began: Instant,
    pub(crate) ended: Instant,
    /// Time at which it ended, or was last confirmed.
    pub(super) confirmed: Instant,
    /// Counts that it compared with the ledger.
    pub(super) counts: Vec<AcceptedCount>,
    /// Lost ballots that an organizer had accepted.
    pub(super) accepted_loss: u64,
    /// Number of replacements of the ledger before it.
    pub(super) replacements: u64,
}

impl TimedAudit {
    /// Returns true if a contest with this close cannot get any more ballots.
    pub(crate) fn is_final(&self, close: ContestClose) -> bool {
        if !self.audit.settled || self.at.duration_since(close.at) < MIN_TIME_SINCE_CLOSE {
            return false;
        }

        // An ingest that uses older gates may not know that the contest was closed.
        if let (Some(commanded), Some(read_at)) = (close.commanded, self.stale_gates)
            && commanded >= read_at
        {
            return false;
        }

        self.audit.producers.iter().all(|producer| {
            let is_silent = self.at.duration_since(producer.newest) >= MIN_PRODUCER_SILENCE;
            producer.newest >= close.at || is_silent
        })
    }

    pub(super) fn duration(&self) -> Duration {
        self.ended - self.began
    }

    /// Returns true if another audit would probably have the same result.
    pub(super) fn is_calm(&self, batches: u64, is_busy: bool) -> bool {
        let matches = self.audit.settled && self.audit.totals.batches == batches;
        let age = self.confirmed.elapsed();
        (matches && age < CALM_AUDIT_PAUSE) || (is_busy && age < BUSY_AUDIT_PAUSE)
    }

    /// Returns true if it settled with these counts, and they include all of its ballots.
    pub(super) fn has_settled_with(&self, accepted: &AcceptedBallots) -> bool {
        self.audit.settled
            && self.counts == accepted.list_counts()
            && self.accepted_loss == accepted.accepted_loss
            && self.counts.iter().map(|count| count.ballots).sum::<u64>() >= self.audit.accepted
    }
}
