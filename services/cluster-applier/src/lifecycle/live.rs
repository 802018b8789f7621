//! The life of a revision after its command has ended: which revision is watched, and when it is repaired.
//!
//! Repairs undo the changes of *stale writers*: processes that still write after they have lost the lease of the task.

#[cfg(test)]
mod tests;

use apply_engine::{Observation, RemainingCopies};
use jiff::{SignedDuration, Timestamp};
use manifests::annotations::COMPUTATION;
use task_model::{
    Command, OnFailure, Outcome, Rendered, Revision, record::Ending, status::has_missed_deadline,
};

use super::{has_rollout, list_outdated};

/// Minimum time from the end of a command to its last check. Longer than a request's time-out (10 s), so that requests
/// of stale writers have ended. One second shorter than the delay of the check's message, because clocks may differ.
const MIN_TIME_BEFORE_LAST_CHECK: SignedDuration = SignedDuration::from_secs(14);

/// Live revision, and the command of the last accepted revision, which has ended. Both are the same revision, except
/// after an automatic revert: then the command is that of the failed revision.
#[derive(Debug)]
pub(crate) struct LiveRevision {
    pub command: Command,
    pub rendered: Rendered,
    /// Objects that have left the files, and that a later revision prunes.
    pub unpruned: Option<Rendered>,
    ended: Timestamp,
    /// True if the revision has missed its deadline instead. Its objects are only watched.
    pub is_late: bool,
}

/// Result of the search for a live revision.
#[derive(Debug)]
pub(crate) enum LiveSearch {
    Nothing,
    /// A command is in progress and checks the task itself.
    InProgress,
    Live(Box<LiveRevision>),
}

/// Reason for a check of a live revision.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Occasion {
    /// Its health may have changed.
    Change,
    /// A stale writer may have created objects, so the check also prunes.
    LastCheck,
}

/// Work that the message of a last check leads to.
#[derive(Debug)]
pub(crate) enum LastCheck {
    /// No revision is live. If the task was deleted, remove what a stale writer created outside the cluster.
    CleanUp,
    Skip,
    Postpone,
    Run(Box<LiveRevision>),
}

/// Phase of a check of a live revision. Each one names the work that comes next.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum LivePhase {
    /// Check the objects of a late revision, and write nothing.
    Watching,
    /// Check the objects, and look for edits.
    Checking,
    /// Apply the revision again.
    Repairing(Observation),
    /// Save the logs of crashes, and delete the workers of a complete computation. A stale writer, or a repair in this
    /// or an earlier check, may have created them again.
    Tidying(Observation),
    /// Remove the copies of trials.
    RemovingCopies(Observation),
    /// Delete the objects that only earlier revisions have.
    Pruning(Observation),
    /// Report the health.
    Checked(Observation),
    /// Repeat the check later.
    Postponed,
}

/// Result of the work of a [`LivePhase`].
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "a check has one at a time")]
pub(crate) enum LiveEvent {
    Seen(Observation),
    /// The cluster has refused a repair, for example because of an edit, which the observation names.
    Refused,
    Copies(RemainingCopies),
    Done,
}

impl LiveSearch {
    /// Returns the number of the revision whose objects [`LiveSearch::new`] needs.
    pub(crate) fn select_revision(command: &Command, outcome: &Outcome) -> Option<Revision> {
        if is_late(outcome) {
            Some(command.revision)
        } else {
            live_revision_number(outcome)
        }
    }

    /// Returns the result for a command that has ended.
    pub(crate) fn new(command: Command, outcome: &Outcome, rendered: Rendered) -> Self {
        let is_late = is_late(outcome);
        if is_late && may_be_undone(&command, &rendered, outcome) {
            return Self::Nothing;
        }

        Self::Live(Box::new(LiveRevision {
            command,
            rendered,
            unpruned: outcome.unpruned.clone(),
            ended: outcome.time,
            is_late,
        }))
    }

    pub(crate) fn plan_last_check(self, now: Timestamp) -> LastCheck {
        match self {
            Self::Nothing => LastCheck::CleanUp,
            Self::Live(live) if live.is_late => LastCheck::Skip,
            Self::Live(live) if now.duration_since(live.ended) >= MIN_TIME_BEFORE_LAST_CHECK => {
                LastCheck::Run(live)
            }
            Self::Live(_) | Self::InProgress => LastCheck::Postpone,
        }
    }
}

impl LiveRevision {
    /// Returns the phase in which a check begins.
    pub(crate) fn begin_check(&self) -> LivePhase {
        if self.is_late {
            LivePhase::Watching
        } else {
            LivePhase::Checking
        }
    }

    /// Returns the next phase of a check.
    pub(crate) fn advance(
        &self,
        phase: LivePhase,
        event: LiveEvent,
        occasion: Occasion,
    ) -> LivePhase {
        use {LiveEvent::*, LivePhase::*};

        match (phase, event) {
            (Watching, Seen(seen)) => Checked(seen),

            (Checking, Seen(seen)) if has_stale_write(&seen) => Repairing(seen),
            (Checking | Repairing(_), Seen(seen)) | (Repairing(seen), Refused) => Tidying(seen),
            (Tidying(seen), Done) if occasion == Occasion::Change => Checked(seen),
            (Tidying(seen), Done) => RemovingCopies(seen),

            (RemovingCopies(_), Copies(copies)) if !copies.objects.is_empty() => Postponed,
            // A reverted take-over keeps its objects.
            (RemovingCopies(seen), Copies(_)) if self.command.options.take_over => Checked(seen),
            (RemovingCopies(seen), Copies(_)) => Pruning(seen),
            (Pruning(seen), Done) => Checked(seen),

            (phase, event) => unreachable!("the work of {phase:?} cannot result in {event:?}"),
        }
    }
}

/// Returns the number of the live revision if the command applied it or reverted to it. Returns `None` after a failure
/// without a complete revert, because the failed revision may have changed objects of the live revision.
pub(crate) fn live_revision_number(outcome: &Outcome) -> Option<Revision> {
    if matches!(outcome.ending, Ending::Applied | Ending::Reverted) {
        outcome.live
    } else {
        None
    }
}

fn is_late(outcome: &Outcome) -> bool {
    outcome.ending == Ending::Failed && has_missed_deadline(&outcome.problems)
}

/// Returns true if the cluster may not have the objects of a failed revision: a revert has begun, or its computation
/// was stopped.
fn may_be_undone(command: &Command, rendered: &Rendered, outcome: &Outcome) -> bool {
    let reverts = has_rollout(rendered) || command.options.on_failure == OnFailure::Revert;
    let is_computation = rendered
        .objects
        .iter()
        .any(|object| object.manifest["metadata"]["annotations"][COMPUTATION].is_string());

    (reverts && outcome.live.is_some()) || is_computation
}

/// Returns true if a stale writer changed an existing object. Missing objects do
/// not count: after a command has ended, a deleted object alone is no reason to apply the revision again.
///
/// An object is due only if its dependencies are ready and its spec-hash annotation is not that of the revision. Every
/// apply sets this annotation. So an existing object that is due after the end of a command was overwritten, too.
fn has_stale_write(observation: &Observation) -> bool {
    let existing = observation
        .objects
        .iter()
        .filter(|status| status.reason != apply_engine::MISSING);

    list_outdated(observation)
        .any(|outdated| existing.clone().any(|status| status.object == *outdated))
}
