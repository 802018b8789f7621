//! What a process remembers of the audits of a round.

use std::{
    sync::{Arc, atomic::AtomicBool},
    time::Instant,
};

use contest_records::AcceptedBallots;
use parking_lot::Mutex;
use tokio::sync::watch;

use super::pace::BatchPace;
use crate::timed_audit::TimedAudit;

/// Audits of one contest, one at a time.
#[derive(Default)]
pub(crate) struct ContestAudits {
    /// Counts as the last audit read them. Locked while an audit runs.
    pub(crate) accepted: tokio::sync::Mutex<AcceptedBallots>,
    pub(crate) latest: watch::Sender<Option<Arc<TimedAudit>>>,
    /// True while an audit for standings is running.
    pub(crate) is_refreshing: AtomicBool,
    pub(crate) pace: Mutex<BatchPace>,
    /// Earliest time of the next audit for standings.
    pub(crate) next_due: Mutex<Option<Instant>>,
}

impl ContestAudits {
    pub(crate) fn find_latest(&self) -> Option<Arc<TimedAudit>> {
        self.latest.borrow().clone()
    }
}
