//! Decides from the history of a task whether a commit is applied. Pure.

use task_model::{Revision, State, TaskStatus, fact::CommandKind, status::RevisionStatus};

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
    // A person may have applied other files of the commit, or other values, so only the objects can show a repetition.
    let (tried_by_hand, unwanted): (Vec<_>, Vec<_>) =
        task.revisions.iter().filter(has_commit).filter(is_unwanted).partition(|own| is_by_hand(own));
    if let Some(unwanted) = unwanted.first() {
        return Decision::Known(unwanted.revision);
    }
    let last_followed = task.revisions.iter().find(|revision| !is_by_hand(revision));
    if let Some(known) = last_followed.filter(has_commit) {
        return Decision::Known(known.revision);
    }
    // A person has moved the task in, or has released what `follow` could not.
    let by_hand = task.revisions.iter().find(is_committed).filter(|newest| {
        last_followed.is_none_or(|followed| has_failed(followed) && followed.revision < newest.revision)
    });
    let earlier = tried_by_hand.into_iter().chain(by_hand).chain(last_followed);
    let mut earlier: Vec<_> = earlier.map(|earlier| earlier.revision).collect();
    earlier.dedup();
    Decision::Apply(earlier)
}

/// Returns the revision whose files run or are on their way.
pub(super) fn find_running(task: &TaskStatus) -> Option<Revision> {
    let files = task.find_files_revision(find_newest(task)?);
    find_fate(task, files).is_ok().then_some(files.revision)
}

/// Returns true if a person has sent a revision from a clean checkout of this commit.
pub(super) fn is_sent_from(task: &TaskStatus, number: Revision, commit: &str) -> bool {
    let has_commit = |own: &RevisionStatus| own.provenance.commit == commit && !own.provenance.uncommitted;
    task.find_revision(number).is_some_and(|own| is_by_hand(own) && has_commit(own))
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
    let newest = find_newest(task);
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

fn find_newest(task: &TaskStatus) -> Option<&RevisionStatus> {
    task.revisions.iter().find(|revision| revision.state != State::Rejected && !revision.is_reverted())
}

fn is_by_hand(revision: &RevisionStatus) -> bool {
    revision.provenance.followed_path.is_empty()
}

fn has_failed(revision: &RevisionStatus) -> bool {
    matches!(revision.state, State::Failed | State::Rejected)
}

/// Returns true if a later revert has gone back to files from before this revision.
fn is_taken_back(task: &TaskStatus, revision: &RevisionStatus) -> bool {
    let mut later = task.revisions.iter().take_while(|other| other.revision > revision.revision);
    later.any(|other| other.goes_back() && task.find_files_revision(other).revision < revision.revision)
}
