//! The result of one check of a repository, for one task.

use std::{collections::BTreeMap, time::Duration};

use cli_base::failure::Failure;
use client::Accepted;
use task_model::{
    Problem, Provenance, Revision, State, TaskName, TaskStatus, provenance::shorten_commit,
    status::RevisionStatus, text::join_lines,
};

use super::{conflicts::Obstacle, decision::find_fate};
use crate::prune_guard::UNCONFIRMED;

/// Relation between the newest commit and the task.
#[derive(Clone)]
pub(super) enum HeadState {
    /// Its objects run as this revision, or are on their way.
    Current(Accepted),
    /// They do not run, but were sent earlier: as this revision, unless the task is purged.
    Held(Option<Revision>),
    /// They wait for the end of a conflict. `--wait` does so, too, for at most this time.
    Blocked(Duration),
    /// They wait for an Application of an earlier sync wave. `--wait` does so, too, for at most this time.
    AwaitsWave(Duration),
    /// They need an approval, and would make these changes. `is_installed` says that an earlier revision is healthy.
    Behind {
        changes: Vec<task_model::api::Change<String>>,
        is_installed: bool,
    },
    /// They cannot be sent.
    Refused,
    /// The repository does not answer.
    Unreadable,
    /// Somebody else is changing the task.
    Contended,
}

/// An Application of an earlier wave that is not healthy.
#[derive(Debug, Clone)]
pub(super) struct EarlierWave {
    pub name: TaskName,
    pub is_stuck: bool,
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
    /// True if objects that have left the files are pruned by a later check.
    pub may_prune_later: bool,
    /// True if the objects have Applications that are not followed yet.
    pub has_new_children: bool,
    /// True if the check was about an approved commit, and the branch has a newer one.
    pub is_for_earlier_commit: bool,
    /// True if the task waits for another one to give up an object.
    pub awaits_owner: bool,
    /// See [`Subject::hash_for_approval`](super::subject::Subject::hash_for_approval).
    pub definition: String,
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
            may_prune_later: false,
            has_new_children: false,
            is_for_earlier_commit: false,
            awaits_owner: false,
            definition: String::new(),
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

    pub(super) fn of_earlier_wave(earlier: &EarlierWave, change: Provenance) -> Self {
        let (patience, fate) = if earlier.is_stuck {
            (Duration::ZERO, "does not run")
        } else {
            (Duration::MAX, "is not healthy yet")
        };
        let detail = format!(
            "waiting for {}, which has an earlier sync wave and {fate}",
            earlier.name
        );
        Self::new(HeadState::AwaitsWave(patience), &detail, change)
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

    /// Describes files that are not sent, because they would fail. `failed` is their last revision, if they have one.
    pub(super) fn of_obstacle(
        obstacle: &Obstacle,
        failed: Option<&RevisionStatus>,
        change: Provenance,
    ) -> Self {
        let state = obstacle.patience.map_or(
            HeadState::Held(failed.map(|failed| failed.revision)),
            HeadState::Blocked,
        );

        let detail = match failed {
            Some(failed) => {
                let fate = if failed.state == State::Rejected {
                    "was rejected"
                } else {
                    "has failed"
                };
                format!(
                    "sent as revision {}, which {fate}; it is sent again once this is solved",
                    failed.revision
                )
            }
            None => "waiting until this is solved".to_owned(),
        };

        let detail = format!("{detail}: {}", join_lines(&obstacle.text));
        Self {
            awaits_owner: obstacle.has_other_owner,
            ..Self::new(state, &detail, change)
        }
    }

    /// Notes a further revision with the same files. `effect` follows the word "which".
    pub(super) fn add_revision(&mut self, sent: Accepted, effect: &str) {
        self.detail = format!(
            "{}; sent revision {}, which {effect}",
            self.detail, sent.revision
        );
        if let HeadState::Current(revision) = &mut self.state {
            *revision = sent;
        }
    }

    pub(super) fn postpone_prune(&mut self, taker: &TaskName) {
        self.may_prune_later = true;
        self.detail = format!(
            "{}; nothing is pruned until the task {taker} has taken its objects",
            self.detail
        );
    }

    pub(super) fn is_in_progress(&self) -> bool {
        self.find_revision()
            .is_some_and(|revision| !revision.state.is_final())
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
