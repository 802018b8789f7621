//! The marks that announce changes of records, so that idle services need no lists.

use std::{sync::atomic::Ordering, time::Duration};

use blobs::{ChangeMark, Error};

use crate::Records;

/// Announces changes of tokens and tenants.
pub const ACCESS_CHANGES: ChangeMark = ChangeMark {
    key: "_changes/access",
    max_read_age: Duration::from_mins(5),
};
/// Announces changes of tenants, and the erasures of deleted ones.
pub const TENANT_CHANGES: ChangeMark = ChangeMark {
    key: "_changes/tenants",
    max_read_age: Duration::from_hours(1),
};
/// Announces changes of the histories of the version board.
pub const VERSION_CHANGES: ChangeMark = ChangeMark {
    key: "_changes/versions",
    max_read_age: Duration::from_mins(5),
};
/// Reports new commands. Unlike the other marks it follows its changes, so that no request waits for it.
pub const COMMAND_CHANGES: ChangeMark = ChangeMark {
    key: "_changes/commands",
    max_read_age: Duration::from_hours(1),
};

impl Records {
    /// Makes the next [`Self::report_commands`] renew the mark.
    pub fn note_new_command(&self) {
        self.has_new_commands.store(true, Ordering::Relaxed);
    }

    /// Renews [`COMMAND_CHANGES`] if this process has tried to store a command since the last success.
    pub async fn report_commands(&self) -> Result<(), Error> {
        if !self.has_new_commands.swap(false, Ordering::Relaxed) {
            return Ok(());
        }
        COMMAND_CHANGES
            .renew(&*self.blobs)
            .await
            .inspect_err(|_| self.note_new_command())
    }
}
