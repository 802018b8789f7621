//! Decides which facts [`StateStore::read_recent_status`](crate::StateStore::read_recent_status) needs.

use task_model::{Revision, State, TaskStatus};

/// Number of revisions whose facts are read first.
pub(crate) const RECENT_REVISIONS: Revision = 16;

/// Returns true if facts about earlier revisions would change neither the live revision nor the objects of a status.
pub(crate) fn is_conclusive(recent: &TaskStatus) -> bool {
    recent
        .revisions
        .iter()
        .any(|revision| matches!(revision.state, State::Done | State::RolledBack))
}
