//! Logs an outage of the store once instead of at every read.

use std::sync::atomic::{AtomicBool, Ordering};

/// True if the last read of one kind of record failed.
#[derive(Default)]
pub(super) struct OutageLog(AtomicBool);

impl OutageLog {
    /// Records the result of a read and logs the start or end of an outage. `kind` names the records.
    pub(super) fn record_result(&self, kind: &'static str, failure: Option<&str>) {
        let had_failed = self.0.swap(failure.is_some(), Ordering::Relaxed);
        match failure {
            Some(reason) if !had_failed => {
                tracing::warn!(
                    reason,
                    "{kind} cannot be read or stored; using the last known ones"
                );
            }
            None if had_failed => tracing::info!("{kind} can be read and stored again"),
            _ => {}
        }
    }
}
