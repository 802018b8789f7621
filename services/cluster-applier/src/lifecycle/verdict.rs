//! Judges checks and errors against the deadline, in the same way for revisions, trials and reverts.

use apply_engine::{Observation, PodReadiness, RemainingCopies, StepError, Verdict};
use jiff::SignedDuration;
use task_model::Problem;

use super::{Event, Failure, Phase, Reaction, ReadyDeadline, Situation};

/// Time between two searches for a request to stop a computation, as long as no coordinator looks for one.
const STOP_INTERVAL: SignedDuration = SignedDuration::from_secs(3);

/// Result of a phase's work.
#[derive(Debug)]
pub(crate) enum Observed {
    Check(Check),
    Error(StepError),
    /// A result that needs no judgement.
    Event(Event),
}

/// Health of the objects.
#[derive(Debug)]
pub(crate) struct Check {
    pub observation: Observation,
    /// True if objects were written that had waited for others, so that their deadline begins.
    pub wrote_waiting_objects: bool,
    pub run: RunVerdict,
    /// True if somebody has approved the canary.
    pub is_approved: bool,
    /// Pods of the copies that have to stay ready.
    pub readiness: Vec<PodReadiness>,
    /// True if an original has just got more replicas, which the observation does not show.
    pub has_scaled_up: bool,
}

/// What a computation means for its revision.
#[derive(Debug)]
pub(crate) enum RunVerdict {
    /// The objects decide.
    Fine,
    /// The same, but no coordinator hands out pieces yet.
    Starting,
    /// The storage or the cluster does not answer.
    Unknown,
    Failed(Problem),
    Stopped(Problem),
}

impl Check {
    pub(crate) fn new(observation: Observation) -> Self {
        Self {
            observation,
            wrote_waiting_objects: false,
            run: RunVerdict::Fine,
            is_approved: false,
            readiness: vec![],
            has_scaled_up: false,
        }
    }
}

pub(super) fn judge(
    phase: &Phase,
    observed: Observed,
    deadline: &mut ReadyDeadline,
    at: &Situation,
) -> Event {
    let event = match observed {
        Observed::Check(check) => judge_check(phase, check, deadline, at),
        Observed::Error(error) => judge_error(phase, error, deadline, at),
        Observed::Event(event) => event,
    };

    match (phase, &event) {
        // Each step of a trial has the whole time, and so has a revert.
        (Phase::Trying(_), Event::Healthy { .. })
        | (
            _,
            Event::Copies(RemainingCopies {
                are_serving: true, ..
            }),
        )
        | (Phase::Preparing, Event::Copies(_)) => deadline.clear(),
        (Phase::Failing(failure), Event::Examined { live: Some(_), .. })
            if failure.reverts(at.command) =>
        {
            *deadline = ReadyDeadline::starting(at.now);
        }
        _ => {}
    }

    event
}

fn judge_check(phase: &Phase, check: Check, deadline: &mut ReadyDeadline, at: &Situation) -> Event {
    let Check {
        mut observation,
        wrote_waiting_objects,
        run,
        is_approved,
        readiness,
        has_scaled_up,
    } = check;

    // While a Job runs for hours, a Deployment may be scaled, and needs time to become healthy again.
    if wrote_waiting_objects || observation.verdict == Verdict::Pending(vec![]) {
        deadline.clear();
    }

    let trial = if let Phase::Trying(trial) = phase {
        Some(trial)
    } else {
        None
    };
    let has_crashed = trial.is_some_and(|trial| trial.has_crashed(&observation));
    // A crash explains more.
    if let Some(trial) = trial
        && !has_crashed
        && let Some(problem) = trial.find_lost_readiness(&readiness, &observation)
    {
        observation.verdict = Verdict::Failed(vec![problem]);
    }

    let (problems, reaction) = match (run, observation.verdict.clone()) {
        (RunVerdict::Failed(problem), _) => (vec![problem], Reaction::AsRequested),
        (RunVerdict::Stopped(problem), _) => (vec![problem], Reaction::Stop),
        (RunVerdict::Unknown, Verdict::Healthy) => return Event::Unsettled,
        (_, Verdict::Healthy) if has_scaled_up => return Event::Unsettled,
        (_, Verdict::Healthy) => {
            return Event::Healthy {
                observation,
                is_approved,
            };
        }
        (_, Verdict::Failed(problems)) => (problems, Reaction::AsRequested),
        (_, Verdict::Pending(unready))
            if !unready.is_empty()
                && (deadline.has_passed_for(&observation, at) || has_crashed) =>
        {
            (unready, Reaction::AsRequested)
        }
        (run, Verdict::Pending(_)) => {
            // If the storage has not answered, a new worker may be waiting for its admission.
            let is_open = matches!(run, RunVerdict::Starting | RunVerdict::Unknown);
            observation.check_by(is_open.then(|| at.now + STOP_INTERVAL));
            return Event::Pending(observation);
        }
    };

    Event::Failed(Failure::new(problems, Some(observation.objects), reaction))
}

fn judge_error(
    phase: &Phase,
    error: StepError,
    deadline: &mut ReadyDeadline,
    at: &Situation,
) -> Event {
    let fail = |problems| Event::Failed(Failure::new(problems, None, Reaction::AsRequested));

    match (phase, error) {
        (Phase::Deleting { .. }, StepError::Failed(problems)) => Event::Remaining(problems, vec![]),
        (Phase::Deleting { .. }, _) if at.is_deletion_overdue() => Event::Remaining(
            vec![Problem::error(
                "rollback_blocked",
                "the cluster does not respond",
            )],
            vec![],
        ),
        (_, StepError::Failed(problems)) => fail(problems),
        // The revision is healthy, so its prune is repeated until it succeeds.
        (Phase::Deleting { .. } | Phase::Pruning(_), _) => Event::Later,
        (_, error) if error.waits_for_jobs() => {
            deadline.clear();
            Event::Later
        }
        (_, error) => {
            // Every error starts the time.
            let is_overdue = deadline.has_passed(at);
            match error {
                StepError::Later(problems) if is_overdue => fail(problems),
                _ => Event::Later,
            }
        }
    }
}
