//! Finds out how to undo the latest revision of a task.

use domain::{Revision, State, TaskStatus, fact::CommandKind};

#[cfg(test)]
mod tests;

/// Returns the newest healthy revision before the latest one.
pub fn find_last_healthy_revision(status: &TaskStatus) -> Option<Revision> {
    let earlier = status.revisions.iter().filter(|r| r.revision < status.desired_revision);
    earlier.filter(|r| r.command != CommandKind::Delete && r.state == State::Done).map(|r| r.revision).next()
}

/// Returns the command that undoes the latest revision: a revert to the healthy one before it, or else a deletion.
pub fn suggest_command(status: &TaskStatus) -> String {
    let command = if find_last_healthy_revision(status).is_some() { "revert" } else { "delete" };
    format!("{command} {}", status.name)
}
