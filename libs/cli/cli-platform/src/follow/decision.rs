//! Decides from the history of a task whether a commit is applied. Pure.

use std::collections::BTreeSet;

use task_model::{Revision, State, TaskStatus, fact::CommandKind, status::RevisionStatus};

use super::fingerprint::Fingerprint;

/// Treatment of the newest commit of a branch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Decision {
    /// Send it, unless it has the same objects as one of these revisions.
    Apply(Vec<Revision>),
    /// Its files were sent as this revision.
    Known(Revision),
    /// The status is incomplete, or the task is being deleted.
    Wait,
}

/// The files at a path in the newest commit of a branch.
#[derive(Debug, Clone, Copy)]
pub(super) struct Candidate<'a> {
    pub path: &'a str,
    /// Commits that are known to have the same files.
    pub commits: &'a BTreeSet<String>,
    pub fingerprint: &'a Fingerprint,
    /// True if this process has already got a result with this fingerprint. It then leaves the options of another
    /// follower alone until the branch moves, so that both do not undo each other's work for ever.
    pub has_had_turn: bool,
}

impl Candidate<'_> {
    /// Returns true if a revision was sent from these files.
    fn is_source_of(&self, revision: &RevisionStatus) -> bool {
        let own = &revision.provenance;
        if is_by_hand(revision) {
            return is_committed(revision) && self.commits.contains(&own.commit);
        }

        let Fingerprint {
            definition, head, ..
        } = Fingerprint::read(revision);
        // The commit of an application's revision may be the one that has changed its definition.
        let has_files = self.commits.contains(&head)
            || (definition.is_empty() && self.commits.contains(&own.commit));
        has_files && own.followed_path == self.path && definition == self.fingerprint.definition
    }

    /// Returns true if the follower's values or options differ from those of a revision, and may take effect.
    fn has_new_options(&self, task: &TaskStatus, revision: &RevisionStatus) -> bool {
        let sent = Fingerprint::read(revision);
        let has_moved = sent.head != self.fingerprint.head;
        // The unknown values of an earlier version are no reason to undo a deletion, or a person's revision.
        let has_other_values = match sent.values {
            None => has_moved && find_fate(task, revision).is_ok(),
            Some(_) => sent.values != self.fingerprint.values,
        };

        (has_other_values || self.has_other_options(task, revision))
            && (has_moved || !(self.has_had_turn || is_overruled(task, revision)))
    }

    fn has_other_options(&self, task: &TaskStatus, revision: &RevisionStatus) -> bool {
        let is_lost = has_failed(revision)
            && find_fate(task, revision).is_err()
            && find_resumable(task, revision.revision).is_none();
        self.fingerprint
            .has_other_options(&Fingerprint::read(revision), is_lost)
    }

    /// Returns true if a revision was sent from equal files, in whichever commit.
    fn has_files_of(&self, revision: &RevisionStatus) -> bool {
        let (sent, own) = (Fingerprint::read(revision), self.fingerprint);
        let is_equal =
            !own.files.is_empty() && sent.files == own.files && sent.definition == own.definition;

        self.is_source_of(revision) || (is_equal && revision.provenance.followed_path == self.path)
    }

    /// Returns true if the task has returned from this revision to one of other files.
    fn is_reverted(&self, task: &TaskStatus, revision: &RevisionStatus) -> bool {
        let later = task
            .revisions
            .iter()
            .take_while(|other| other.revision > revision.revision);
        let automatic = task
            .find_automatic_revert(revision)
            .and_then(|number| task.find_revision(number));
        let mut targets = later
            .filter(|other| other.goes_back())
            .chain(automatic)
            .map(|other| task.find_files_revision(other));

        targets.any(|files| files.revision < revision.revision && !self.is_source_of(files))
            && find_fate(task, revision).is_err()
    }

    /// Returns whether the candidate repeats a revision; `None` if only their objects can show that. `varies` says that
    /// they would differ in any case.
    ///
    /// Other options are a reason to send the same objects again, but none to undo a revert or a deletion.
    pub(super) fn compare_with(
        &self,
        task: &TaskStatus,
        number: Revision,
        varies: bool,
    ) -> Option<bool> {
        let revision = task.find_revision(number)?;
        let has_files = self.has_files_of(revision);
        // The options and values of a person's revision are unknown.
        if has_files && is_by_hand(revision) && find_fate(task, revision).is_err() {
            return varies.then_some(true);
        }

        let is_undone = task.state.is_deletion()
            || is_taken_back(task, revision)
            || self.is_reverted(task, revision);
        if self.has_other_options(task, revision) && !is_undone {
            return Some(false);
        }
        if !has_files || is_by_hand(revision) {
            return None;
        }
        match Fingerprint::read(revision).values {
            None => varies.then_some(true),
            // The hash of the values also changes with the token.
            values => (values == self.fingerprint.values || (varies && is_undone)).then_some(true),
        }
    }
}

/// Decides about the files of a commit.
pub(super) fn judge_commit(task: &TaskStatus, candidate: &Candidate<'_>) -> Decision {
    // Facts arrive in any order, and only the first one of a revision has its commit.
    let has_command = task.revisions.first().is_some_and(|own| {
        own.command == CommandKind::Delete || own.find_fact_time("task.submitted").is_some()
    });
    if !has_command || matches!(task.state, State::RollingBack | State::RollbackBlocked) {
        return Decision::Wait;
    }

    let is_unwanted =
        |revision: &RevisionStatus| has_failed(revision) || is_taken_back(task, revision);
    let (by_hand, followed): (Vec<_>, Vec<_>) = task
        .revisions
        .iter()
        .filter(|revision| candidate.is_source_of(revision))
        .partition(|own| is_by_hand(own));
    if let Some(reverted) = followed
        .iter()
        .find(|revision| candidate.is_reverted(task, revision))
    {
        return Decision::Known(reverted.revision);
    }

    let last_followed = find_last_followed(task);
    if let Some(sent) = followed.first().copied()
        && (is_unwanted(sent) || Some(sent) == last_followed)
    {
        return if candidate.has_new_options(task, sent) {
            Decision::Apply(vec![sent.revision])
        } else {
            Decision::Known(sent.revision)
        };
    }

    // A person may have applied other files of the commit, or other values, so only the objects can show a repetition.
    let tried = by_hand.into_iter().filter(|revision| is_unwanted(revision));
    // A person has moved the task in, or has released what `follow` could not.
    let released = task
        .revisions
        .iter()
        .find(|revision| is_committed(revision))
        .filter(|newest| {
            last_followed
                .is_none_or(|followed| has_failed(followed) && followed.revision < newest.revision)
        });
    let mut earlier: Vec<_> = tried
        .chain(released)
        .chain(last_followed)
        .map(|earlier| earlier.revision)
        .collect();
    earlier.dedup();
    Decision::Apply(earlier)
}

/// Returns the newest revision that `follow` has sent with files.
pub(super) fn find_last_followed(task: &TaskStatus) -> Option<&RevisionStatus> {
    task.revisions.iter().find(|revision| !is_by_hand(revision))
}

/// Returns the revision whose files run or are on their way.
pub(super) fn find_running(task: &TaskStatus) -> Option<Revision> {
    let files = task.find_files_revision(find_newest(task)?);
    find_fate(task, files).is_ok().then_some(files.revision)
}

/// Returns the revision that is sent once more: it has the files of `held`, and has become healthy after its deadline.
pub(super) fn find_resumable(task: &TaskStatus, held: Revision) -> Option<Revision> {
    let late = task.find_late_revision()?;
    (!late.provenance.resume && task.find_files_revision(late).revision == held)
        .then_some(late.revision)
}

/// Returns the revision as which the files of a revision run or are on their way, or else says why they do not.
pub(super) fn find_fate<'a>(
    task: &'a TaskStatus,
    revision: &RevisionStatus,
) -> Result<&'a RevisionStatus, String> {
    let newest = find_newest(task);
    let has_files =
        |other: &RevisionStatus| task.find_files_revision(other).revision == revision.revision;
    Err(match (newest, revision.state) {
        _ if task.state.is_deletion() => "but the task was deleted".to_owned(),
        (Some(running), _) if has_files(running) && running.state != State::Failed => {
            return Ok(running);
        }
        (_, State::Rejected) => "which was rejected".to_owned(),
        _ if revision.is_reverted() => "which has failed and was reverted".to_owned(),
        (_, State::Failed) => "which has failed".to_owned(),
        _ if is_taken_back(task, revision) => "which somebody has reverted".to_owned(),
        (Some(failed), _) if has_files(failed) => {
            format!("but revision {} has failed", failed.revision)
        }
        (other, _) => {
            format!(
                "which revision {} has replaced",
                other.map_or(task.desired_revision, |other| other.revision)
            )
        }
    })
}

fn find_newest(task: &TaskStatus) -> Option<&RevisionStatus> {
    task.revisions
        .iter()
        .find(|revision| revision.state != State::Rejected && !revision.is_reverted())
}

fn is_by_hand(revision: &RevisionStatus) -> bool {
    revision.provenance.followed_path.is_empty()
}

fn is_committed(revision: &RevisionStatus) -> bool {
    !revision.provenance.commit.is_empty() && !revision.provenance.uncommitted
}

fn has_failed(revision: &RevisionStatus) -> bool {
    matches!(revision.state, State::Failed | State::Rejected)
}

/// Returns true if a person has deleted the task, or applied files, after this revision.
fn is_overruled(task: &TaskStatus, revision: &RevisionStatus) -> bool {
    let mut later = task
        .revisions
        .iter()
        .take_while(|other| other.revision > revision.revision);
    later.any(|other| {
        other.command != CommandKind::Revert && is_by_hand(other) && other.state != State::Rejected
    })
}

/// Returns true if a later revert has gone back to files from before this revision.
fn is_taken_back(task: &TaskStatus, revision: &RevisionStatus) -> bool {
    let mut later = task
        .revisions
        .iter()
        .take_while(|other| other.revision > revision.revision);
    later.any(|other| {
        other.goes_back() && task.find_files_revision(other).revision < revision.revision
    })
}
