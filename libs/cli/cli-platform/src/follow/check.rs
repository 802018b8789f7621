//! The result of one check of a repository, for one task.

use std::collections::BTreeMap;

use cli_base::failure::Failure;
use client::Accepted;
use task_model::{
    Problem, Provenance, Revision, TaskStatus, provenance::shorten_commit, text::join_lines,
};

use super::decision::find_fate;
use crate::prune_guard::UNCONFIRMED;

/// Relation between the newest commit and the task.
#[derive(Clone)]
pub(super) enum HeadState {
    /// Its objects run as this revision, or are on their way.
    Current(Accepted),
    /// They do not run, but were sent earlier: as this revision, unless the task is purged.
    Held(Option<Revision>),
    /// They cannot be sent.
    Refused,
    /// The repository does not answer.
    Unreadable,
    /// Somebody else is changing the task.
    Contended,
}

/// Result of a check.
#[derive(Clone)]
pub(super) struct HeadCheck {
    /// Newest commit; empty if the repository does not answer.
    pub head: String,
    /// Commit that has changed the task's files; empty if it is unknown.
    pub change: Provenance,
    pub state: HeadState,
    /// The state in words, on one line.
    pub detail: String,
    /// Text that the server gets: the same, without the output of programs.
    pub summary: String,
    /// Warnings about a chart that was just sent.
    pub warnings: Vec<Problem>,
}

impl HeadCheck {
    pub(super) fn new(state: HeadState, detail: &str, change: Provenance) -> Self {
        Self {
            head: String::new(),
            change,
            state,
            detail: detail.to_owned(),
            summary: detail.to_owned(),
            warnings: vec![],
        }
    }

    pub(super) fn of_failure(state: HeadState, failure: &Failure, change: Provenance) -> Self {
        let mut check = Self::new(state, &join_lines(failure.message()), change);
        if failure.summary() != failure.message() {
            check.summary = format!(
                "{}; `marea follow` prints the details",
                join_lines(failure.summary())
            );
        }
        check
    }

    pub(super) fn of_contention() -> Self {
        Self::new(
            HeadState::Contended,
            "waiting for another command of the task",
            Provenance::default(),
        )
    }

    /// Describes files whose objects a revision has. `is_sent` says that it was made from them.
    pub(super) fn of_revision(
        task: &TaskStatus,
        number: Revision,
        is_sent: bool,
        change: Provenance,
    ) -> Self {
        let Some(revision) = task.find_revision(number) else {
            return Self::of_contention();
        };
        let is_sent = is_sent || revision.provenance.commit == change.commit;
        let relation = if is_sent {
            "sent as"
        } else {
            "same objects as"
        };

        match find_fate(task, revision) {
            Ok(running) => {
                let state = running.state;
                let name = task.name.clone();
                let accepted = Accepted {
                    id: task.id,
                    name,
                    revision: running.revision,
                    state,
                    links: BTreeMap::new(),
                };
                let detail = format!(
                    "{relation} revision {number}; the task is {}",
                    state.as_str()
                );
                Self::new(HeadState::Current(accepted), &detail, change)
            }
            Err(fate) => {
                let remedy = if revision
                    .problems
                    .iter()
                    .any(|problem| problem.code == UNCONFIRMED)
                {
                    format!(
                        "to let it delete most objects, run `marea revert {} --to {number} --confirm-prune`",
                        task.name
                    )
                } else {
                    "push a commit that changes the objects".to_owned()
                };
                let detail = format!("{relation} revision {number}, {fate}; {remedy}");
                Self::new(HeadState::Held(Some(number)), &detail, change)
            }
        }
    }

    pub(super) fn describe(&self) -> String {
        match self.change.commit.as_str() {
            "" => self.detail.clone(),
            commit => format!("commit {}: {}", shorten_commit(commit), self.detail),
        }
    }

    pub(super) fn find_revision(&self) -> Option<&Accepted> {
        if let HeadState::Current(revision) = &self.state {
            Some(revision)
        } else {
            None
        }
    }
}
