//! Finds out how to undo the latest revision of a task.

use crate::{Revision, State, TaskStatus, fact::CommandKind};

#[cfg(test)]
mod tests;

/// Returns the newest healthy revision before the latest one. A restart, a rotation, a rerun or a repair counts as the
/// revision that it has repeated. Only the server knows whether the files of the two differ.
pub fn find_last_healthy_revision(status: &TaskStatus) -> Option<Revision> {
    let mut latest = status.desired_revision;
    for revision in &status.revisions {
        let has_repeated = revision.state == State::Done && !revision.goes_back();
        if revision.revision == latest && has_repeated {
            latest = revision.to.unwrap_or(latest);
        }
    }
    let earlier = status.revisions.iter().filter(|r| r.revision < latest);
    earlier
        .filter(|r| r.command != CommandKind::Delete && r.state == State::Done)
        .map(|r| r.revision)
        .next()
}

/// Returns the command that undoes the latest revision: a revert to the healthy one before it, or else a deletion.
/// Returns `None` for a revert that has only removed an unfinished or failed revision, and for a later take-over, whose
/// objects a revert would delete.
pub fn suggest_command(status: &TaskStatus) -> Option<String> {
    let latest = status.revisions.first()?;
    let Some(healthy) = find_last_healthy_revision(status) else {
        if status.may_be_shortened() {
            return None;
        }

        let has_taken_over = status
            .revisions
            .iter()
            .any(|revision| revision.take_over && !revision.provenance.repair);
        return Some(format!(
            "delete {}{}",
            if has_taken_over {
                "--keep-objects "
            } else {
                ""
            },
            status.name
        ));
    };

    (latest.to != Some(healthy) && !latest.take_over).then(|| format!("revert {}", status.name))
}
