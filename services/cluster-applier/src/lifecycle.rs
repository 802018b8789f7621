//! The life of a command as a state machine. [`advance`] has all transitions, and uses neither I/O nor a clock.
//!
//! [`crate::running_step`] does the work of each phase, passes on what it has observed, and carries out the effects.
//! After the end of the command, [`live`] decides about repairs, and [`live_health`] about reports.

mod deadlines;
pub(crate) mod live;
pub(crate) mod live_health;
mod outcomes;
#[cfg(test)]
mod tests;
mod verdict;

use apply_engine::{Observation, Pruned, RemainingCopies, Trial};
pub(crate) use deadlines::ReadyDeadline;
use jiff::{SignedDuration, Timestamp};
use manifests::rollouts::read_strategy;
use task_model::{
    Action, Command, ObjectRef, ObjectStatus, OnFailure, Outcome, Problem, Rendered, Revision,
    trial::TrialStep,
};
pub(crate) use verdict::{Check, Observed, RunVerdict};

use crate::step_action::{Revert, StepAction};

/// Time between two searches for an approval.
const APPROVAL_INTERVAL: SignedDuration = SignedDuration::from_secs(5);

/// Phase of a command. Each one names the work that comes next.
#[derive(Debug)]
pub(crate) enum Phase {
    /// Check that the revision may prune, remove the copies of earlier trials, and plan a trial.
    Preparing,
    /// Apply and check the current step of a trial.
    Trying(Trial),
    /// Write the objects of the revision.
    Applying,
    /// Check the objects, and write those that have waited for others.
    Waiting,
    /// Delete the objects that only earlier revisions have.
    Pruning(Observation),
    /// Find the live revision, and the objects that the failed one has left.
    Failing(Failure),
    /// Apply and check the live revision.
    Reverting(Revert),
    /// Delete the objects that the live revision does not have.
    PruningAfterRevert(Revert, Observation),
    /// Stop the pods of a failed computation.
    Stopping(Outcome),
    /// Remove the copies of trials.
    Ending(Outcome),
    /// Delete all objects of the task.
    Deleting { is_blocked: bool },
    /// Store and publish the outcome.
    Ended(Outcome),
}

/// Result of a phase's work, after verdicts and errors have been judged.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "a step has one at a time")]
pub(crate) enum Event {
    Healthy {
        observation: Observation,
        is_approved: bool,
    },
    /// Not healthy yet, and within the deadline.
    Pending(Observation),
    /// The objects have to be checked again.
    Unsettled,
    /// The work has to be repeated.
    Later,
    Failed(Failure),
    Copies(RemainingCopies),
    Planned(Option<Trial>),
    Pruned(Pruned, Observation),
    Examined {
        live: Option<Revision>,
        existing: Vec<ObjectStatus>,
    },
    /// Has a warning if pods may still run.
    Stopped(Option<Problem>),
    Remaining(Vec<Problem>, Vec<ObjectStatus>),
    Deleted {
        kept: Vec<ObjectRef>,
        warnings: Vec<Problem>,
    },
}

/// Reason why a revision fails.
#[derive(Debug)]
pub(crate) struct Failure {
    pub problems: Vec<Problem>,
    /// `None` if no check has seen them.
    pub objects: Option<Vec<ObjectStatus>>,
    pub reaction: Reaction,
}

/// What follows a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reaction {
    /// What `on_failure` says.
    AsRequested,
    /// A revert. After a trial, it restores the Services and prunes the objects that came with the copies.
    Revert,
    /// No revert, but the pods of a computation stop.
    Stop,
    /// Nothing.
    End,
}

/// Action that accompanies a transition.
#[derive(Debug)]
pub(crate) enum Effect {
    PublishStart,
    /// The note names a step before any of its objects is written, so a crash repeats the step.
    SaveTrial(Trial),
    SaveRevert(Revert),
    ReportHealth(Observation),
    ReportCopies(RemainingCopies, Vec<ObjectStatus>),
    ReportDeletion(Vec<ObjectStatus>),
    ReportBlockers {
        problems: Vec<Problem>,
        objects: Vec<ObjectStatus>,
        was_blocked: bool,
    },
    /// If the cluster refuses, that is the next observation, and the remaining effects are dropped.
    DeleteStuckPods(Observation),
    /// Ends the step. A delayed message requests the next one.
    Wait,
}

/// Everything else that a transition depends on.
pub(crate) struct Situation<'a> {
    pub now: Timestamp,
    pub command: &'a Command,
    /// Time of the command's first step.
    pub started: Timestamp,
    /// Time for which new containers have to stay up.
    pub stable_time: SignedDuration,
    /// Time after which a deletion is reported as blocked.
    pub blocked_after: SignedDuration,
}

/// Next phase, and the effects that come before its work.
pub(crate) type Transition = (Phase, Vec<Effect>);

/// Returns the next phase and the effects.
pub(crate) fn advance(
    mut phase: Phase,
    observed: Observed,
    deadline: &mut ReadyDeadline,
    at: &Situation,
) -> Transition {
    let saved_trial = update_trial(&mut phase, &observed, at.now);

    let event = verdict::judge(&phase, observed, deadline, at);
    let (next, mut effects) = follow(phase, event, at);
    if let Some(effect) = saved_trial {
        effects.insert(0, effect);
    }

    (next, effects)
}

#[rustfmt::skip]
fn follow(phase: Phase, event: Event, at: &Situation) -> Transition {
    use {Effect::*, Event::*, Phase::*};
    let go = |phase| (phase, vec![]);
    let wait = |phase| (phase, vec![Wait]);

    match (phase, event) {
        (phase @ (Preparing | Trying(_) | Reverting(_)), Copies(copies)) => (phase, vec![ReportCopies(copies, vec![]), Wait]),
        (Preparing, Planned(Some(trial))) => (Trying(trial.clone()), vec![PublishStart, SaveTrial(trial)]),
        (Preparing, Planned(None)) => go(Applying),

        (Trying(trial), Healthy { observation, is_approved }) => end_step(trial, observation, is_approved, at.now),
        (Trying(trial), Pending(seen)) => (Trying(trial), wait_for_health(seen)),
        (Trying(_), Failed(failure)) => go(Failing(Failure { reaction: Reaction::Revert, ..failure })),

        (Applying | Waiting, Healthy { observation, .. }) => go(Pruning(observation)),
        (Applying | Waiting, Pending(seen)) => (Waiting, wait_for_health(seen)),
        (Applying | Waiting, Unsettled) | (Pruning(_), Unsettled | Later) => wait(Waiting),
        (Pruning(_), Pruned(pruned, seen)) => go(Ending(outcomes::build_applied(pruned, seen, at))),
        (Pruning(seen), Failed(failure)) => go(Failing(Failure { objects: Some(seen.objects), ..failure })),
        (Preparing | Applying | Waiting, Failed(failure)) => go(Failing(failure)),

        (Failing(failure), Examined { live: Some(to), .. }) if failure.reverts(at.command) => begin_revert(failure, to, at),
        (Failing(failure), Examined { live, existing }) => match failure.reaction {
            Reaction::End => go(Ending(outcomes::build_failed(failure, live, existing, at))),
            _ => go(Stopping(outcomes::build_failed(failure, live, existing, at))),
        },
        (Stopping(outcome), Stopped(warning)) => go(Ending(outcomes::add_problems(outcome, warning))),

        (Reverting(revert), Healthy { observation, .. }) => go(PruningAfterRevert(revert, observation)),
        (Reverting(revert), Pending(seen)) => (Reverting(revert), wait_for_health(seen)),
        (Reverting(revert), Failed(failure)) => go(Failing(failure.of_revert(revert, None))),
        (PruningAfterRevert(revert, _), Pruned(pruned, seen)) => go(Ending(outcomes::build_reverted(revert, pruned, seen, at))),
        (PruningAfterRevert(revert, seen), Failed(failure)) => go(Failing(failure.of_revert(revert, Some(seen.objects)))),

        (Ending(outcome), Copies(copies)) => end_without_copies(outcome, copies),
        (Ending(outcome), Failed(failure)) => go(Ended(outcomes::warn_of_copies(outcome, failure.problems))),

        (Deleting { .. }, Deleted { kept, warnings }) => go(Ended(outcomes::build_deleted(kept, warnings, at))),
        (Deleting { is_blocked }, Remaining(problems, objects)) => continue_deletion(is_blocked, problems, objects, at),

        (phase, Later | Unsettled) => wait(phase),
        (phase, event) => unreachable!("the work of {phase:?} cannot result in {event:?}"),
    }
}

impl Phase {
    /// Returns the phase in which a step begins, from its message and the note of its trial.
    pub(crate) fn resume(action: &StepAction, command: &Command, trial: Option<&Trial>) -> Self {
        match (action, trial.filter(|trial| !trial.is_over())) {
            _ if command.action == Action::Delete => Self::Deleting {
                is_blocked: *action == StepAction::Delete { blocked: true },
            },
            (StepAction::Revert(revert), _) => Self::Reverting(revert.clone()),
            (_, Some(trial)) => Self::Trying(trial.clone()),
            (StepAction::CheckHealth, None) => Self::Waiting,
            (_, None) => Self::Preparing,
        }
    }

    /// Returns the action with which the next step resumes this phase. `None` if that step gets here again by itself.
    pub(crate) fn to_action(&self) -> Option<StepAction> {
        match self {
            Self::Trying(_) | Self::Waiting => Some(StepAction::CheckHealth),
            Self::Reverting(revert) => Some(StepAction::Revert(revert.clone())),
            Self::Deleting { is_blocked } => Some(StepAction::Delete {
                blocked: *is_blocked,
            }),
            _ => None,
        }
    }
}

impl Failure {
    pub(crate) fn new(
        problems: Vec<Problem>,
        objects: Option<Vec<ObjectStatus>>,
        reaction: Reaction,
    ) -> Self {
        Self {
            problems,
            objects,
            reaction,
        }
    }

    /// If it is unknown whether a Job ran, a user decides whether to run it again, and nothing is reverted.
    fn reverts(&self, command: &Command) -> bool {
        let is_undecided = self
            .problems
            .iter()
            .any(|problem| problem.code == apply_engine::JOB_OUTCOME_UNKNOWN);
        match self.reaction {
            Reaction::AsRequested => {
                command.options.on_failure == OnFailure::Revert && !is_undecided
            }
            Reaction::Revert => true,
            Reaction::Stop | Reaction::End => false,
        }
    }

    /// Joins the failure of a revert with that of the revision.
    fn of_revert(self, revert: Revert, objects: Option<Vec<ObjectStatus>>) -> Self {
        let failed = Problem::error(
            "revert_failed",
            format!("could not revert to revision {}", revert.to),
        );
        Self::new(
            [revert.problems, vec![failed], self.problems].concat(),
            self.objects.or(objects),
            Reaction::End,
        )
    }
}

/// Returns true if the revision asks for a canary or a blue/green rollout, which is reverted if it fails.
pub(crate) fn has_rollout(rendered: &Rendered) -> bool {
    rendered
        .objects
        .iter()
        .any(|object| read_strategy(&object.manifest).is_some())
}

/// Returns the objects that an apply has to write: those that are overwritten or gone, and those that have waited.
pub(crate) fn list_outdated(observation: &Observation) -> impl Iterator<Item = &ObjectRef> {
    observation.overwritten.iter().chain(&observation.due)
}

/// Adds what a check has done and seen to the trial. The time of a step begins when its objects are written.
fn update_trial(phase: &mut Phase, observed: &Observed, now: Timestamp) -> Option<Effect> {
    let (Phase::Trying(trial), Observed::Check(check)) = (phase, observed) else {
        return None;
    };

    let has_begun = !trial.is_applied;
    if has_begun {
        trial.is_applied = true;
        trial.since = now;
    }

    if check.has_scaled_up {
        trial.scale_ups += 1;
    }
    let has_ready_pods = trial.note_readiness(&check.readiness);

    (has_begun || has_ready_pods || check.has_scaled_up).then(|| Effect::SaveTrial(trial.clone()))
}

fn wait_for_health(observation: Observation) -> Vec<Effect> {
    vec![
        Effect::ReportHealth(observation.clone()),
        Effect::DeleteStuckPods(observation),
        Effect::Wait,
    ]
}

/// Moves on from a healthy step of a trial when its time is over.
fn end_step(
    mut trial: Trial,
    mut observation: Observation,
    is_approved: bool,
    now: Timestamp,
) -> Transition {
    let mut end = trial.find_step_end(&observation);
    if trial.step == TrialStep::Canary {
        let approval = if is_approved {
            trial.since
        } else {
            now + APPROVAL_INTERVAL
        };
        end = Some(end.map_or(approval, |end| end.min(approval)));
    }

    if end.is_none_or(|end| end > now) {
        observation.check_by(end);
        return (
            Phase::Trying(trial),
            vec![Effect::ReportHealth(observation), Effect::Wait],
        );
    }

    trial.advance(now);
    let effects = vec![Effect::SaveTrial(trial.clone())];
    (
        if trial.is_over() {
            Phase::Waiting
        } else {
            Phase::Trying(trial)
        },
        effects,
    )
}

fn begin_revert(failure: Failure, to: Revision, at: &Situation) -> Transition {
    let revert = Revert {
        to,
        since: at.now,
        problems: task_model::problem::limit_problems(failure.problems),
    };
    (
        Phase::Reverting(revert.clone()),
        vec![Effect::SaveRevert(revert)],
    )
}

fn end_without_copies(mut outcome: Outcome, copies: RemainingCopies) -> Transition {
    if copies.objects.is_empty() {
        outcome.observed_version = outcome.observed_version.max(copies.resource_version);
        return (Phase::Ended(outcome), vec![]);
    }

    let report = Effect::ReportCopies(copies, outcome.objects.clone());
    (Phase::Ending(outcome), vec![report, Effect::Wait])
}

/// Reports the remaining objects, and after the deadline also why they remain.
fn continue_deletion(
    was_blocked: bool,
    problems: Vec<Problem>,
    objects: Vec<ObjectStatus>,
    at: &Situation,
) -> Transition {
    let is_blocked = at.is_deletion_overdue();
    let effects = if !is_blocked {
        vec![Effect::ReportDeletion(objects), Effect::Wait]
    } else {
        vec![
            Effect::ReportBlockers {
                problems,
                objects,
                was_blocked,
            },
            Effect::Wait,
        ]
    };

    (Phase::Deleting { is_blocked }, effects)
}
