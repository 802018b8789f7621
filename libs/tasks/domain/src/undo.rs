//! Finds out how to undo the latest revision of a task.

use crate::{Revision, State, TaskStatus, fact::CommandKind};

#[cfg(test)]
mod tests;

/// Returns the newest healthy revision before the latest one. A restart or a rotation counts as the revision that it has
/// repeated, because returning to that one would change nothing.
pub fn find_last_healthy_revision(status: &TaskStatus) -> Option<Revision> {
    let mut latest = status.desired_revision;
    for revision in &status.revisions {
        let has_repeated = revision.state == State::Done && (revision.restart || revision.rotate_credentials);
        if revision.revision == latest && has_repeated {
            latest = revision.to.unwrap_or(latest);
        }
    }
    let earlier = status.revisions.iter().filter(|r| r.revision < latest);
    earlier.filter(|r| r.command != CommandKind::Delete && r.state == State::Done).map(|r| r.revision).next()
}

/// Returns the command that undoes the latest revision: a revert to the healthy one before it, or else a deletion.
/// Returns `None` for a revert that has only removed an unfinished or failed revision.
pub fn suggest_command(status: &TaskStatus) -> Option<String> {
    let Some(healthy) = find_last_healthy_revision(status) else { return Some(format!("delete {}", status.name)) };
    (status.revisions.first()?.to != Some(healthy)).then(|| format!("revert {}", status.name))
}
