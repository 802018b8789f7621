//! Decides from the history of a task whether a commit is applied. Pure.

use domain::{Revision, State, TaskStatus, fact::CommandKind, status::RevisionStatus};

/// Treatment of the newest commit of a branch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Decision {
    /// Send it, unless it has the same objects as one of these revisions.
    Apply(Vec<Revision>),
    /// It was sent as this revision.
    Known(Revision),
    /// The status is incomplete, or the task is being deleted.
    Wait,
}

/// Decides about the files at `path` in a commit.
pub(super) fn judge_commit(task: &TaskStatus, commit: &str, path: &str) -> Decision {
    // Facts arrive in any order, and only the first one of a revision has its commit.
    let has_command =
        |own: &RevisionStatus| own.command == CommandKind::Delete || own.find_fact_time("task.submitted").is_some();
    if !task.revisions.first().is_some_and(has_command)
        || matches!(task.state, State::RollingBack | State::RollbackBlocked)
    {
        return Decision::Wait;
    }
    let is_committed =
        |revision: &&RevisionStatus| !revision.provenance.commit.is_empty() && !revision.provenance.uncommitted;
    let has_commit = |revision: &&RevisionStatus| {
        let own = &revision.provenance;
        is_committed(revision) && own.commit == commit && [path, ""].contains(&own.followed_path.as_str())
    };
    let is_unwanted = |revision: &&RevisionStatus| has_failed(revision) || is_taken_back(task, revision);
    if let Some(unwanted) = task.revisions.iter().filter(has_commit).find(is_unwanted) {
        // A person may have applied it again.
        return Decision::Known(task.revisions.iter().find(has_commit).unwrap_or(unwanted).revision);
    }
    let last_followed = task.revisions.iter().find(|revision| !revision.provenance.followed_path.is_empty());
    if let Some(known) = last_followed.filter(has_commit) {
        return Decision::Known(known.revision);
    }
    // A person has moved the task in, or has released what `follow` could not.
    let by_hand = task.revisions.iter().find(is_committed).filter(|newest| {
        last_followed.is_none_or(|followed| has_failed(followed) && followed.revision < newest.revision)
    });
    Decision::Apply(by_hand.into_iter().chain(last_followed).map(|earlier| earlier.revision).collect())
}

/// What a commit was rendered from, and how it was sent.
#[derive(Debug, Clone, Copy)]
pub(super) struct Fingerprint<'a> {
    /// Hash of a chart with its values; empty for other manifests.
    pub inputs: &'a str,
    /// Options of the revision, as in a query.
    pub options: &'a str,
}

impl Fingerprint<'_> {
    pub(super) fn encode(self) -> String {
        format!("{}?{}", self.inputs, self.options)
    }

    /// Returns whether a commit repeats a revision; `None` if only their objects can show that.
    ///
    /// The same chart can give other objects, by chance or because it is an upgrade now. Other options are a reason to
    /// send the same objects again, but none to undo a revert or a deletion.
    pub(super) fn compare_with(self, task: &TaskStatus, number: Revision) -> Option<bool> {
        let revision = task.find_revision(number)?;
        let (inputs, options) = revision.provenance.fingerprint.split_once('?').unwrap_or_default();
        if options != self.options && !task.state.is_deletion() && !is_taken_back(task, revision) {
            return Some(false);
        }
        (!inputs.is_empty() && inputs == self.inputs).then_some(true)
    }
}

/// Returns the revision as which the files of a revision run or are on their way, or else says why they do not.
pub(super) fn find_fate<'a>(task: &'a TaskStatus, revision: &RevisionStatus) -> Result<&'a RevisionStatus, String> {
    let newest = task.revisions.iter().find(|other| other.state != State::Rejected && !other.is_reverted());
    let has_files = |other: &RevisionStatus| task.find_files_revision(other).revision == revision.revision;
    Err(match (newest, revision.state) {
        _ if task.state.is_deletion() => "but the task was deleted".to_owned(),
        (Some(running), _) if has_files(running) && running.state != State::Failed => return Ok(running),
        (_, State::Rejected) => "which was rejected".to_owned(),
        (_, State::Failed) => "which has failed".to_owned(),
        _ if is_taken_back(task, revision) => "which somebody has reverted".to_owned(),
        (Some(failed), _) if has_files(failed) => format!("but revision {} has failed", failed.revision),
        (other, _) => {
            format!("which revision {} has replaced", other.map_or(task.desired_revision, |other| other.revision))
        }
    })
}

fn has_failed(revision: &RevisionStatus) -> bool {
    matches!(revision.state, State::Failed | State::Rejected)
}

/// Returns true if a later revert has gone back to files from before this revision.
fn is_taken_back(task: &TaskStatus, revision: &RevisionStatus) -> bool {
    let mut later = task.revisions.iter().take_while(|other| other.revision > revision.revision);
    later.any(|other| other.goes_back() && task.find_files_revision(other).revision < revision.revision)
}
