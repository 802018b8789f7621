//! Builds the outcomes of commands.

use apply_engine::{Observation, PRUNE_HELD, Pruned};
use task_history::create_outcome_at;
use task_model::{
    ObjectRef, ObjectStatus, Outcome, Problem, Revision, problem::limit_problems, record::Ending,
    status::REVERTED,
};

use super::{Failure, Situation};
use crate::step_action::Revert;

pub(super) fn build_applied(pruned: Pruned, observation: Observation, at: &Situation) -> Outcome {
    Outcome {
        problems: limit_problems([pruned.warnings, observation.warnings].concat()),
        objects: observation.objects,
        observed_version: observation.resource_version,
        kept: pruned.kept,
        unpruned: pruned.unpruned,
        live: Some(at.command.revision),
        finished_jobs: observation.finished_jobs,
        ..create_outcome_at(Ending::Applied, at.now)
    }
}

pub(super) fn build_reverted(
    revert: Revert,
    pruned: Pruned,
    observation: Observation,
    at: &Situation,
) -> Outcome {
    // `PRUNE_HELD` makes `read_unpruned` also search the revisions before this one.
    let held = pruned
        .warnings
        .iter()
        .filter(|warning| warning.code == PRUNE_HELD)
        .cloned();
    let reverted = Problem::warning(REVERTED, format!("reverted to revision {}", revert.to));
    Outcome {
        ending: Ending::Reverted,
        problems: held.chain(revert.problems).chain([reverted]).collect(),
        live: Some(revert.to),
        ..build_applied(pruned, observation, at)
    }
}

pub(super) fn build_failed(
    failure: Failure,
    live: Option<Revision>,
    existing: Vec<ObjectStatus>,
    at: &Situation,
) -> Outcome {
    let problems = limit_problems(failure.problems);
    Outcome {
        problems,
        objects: existing,
        live,
        ..create_outcome_at(Ending::Failed, at.now)
    }
}

pub(super) fn build_deleted(
    kept: Vec<ObjectRef>,
    warnings: Vec<Problem>,
    at: &Situation,
) -> Outcome {
    Outcome {
        problems: warnings,
        kept,
        ..create_outcome_at(Ending::RolledBack, at.now)
    }
}

pub(super) fn warn_of_copies(outcome: Outcome, causes: Vec<Problem>) -> Outcome {
    let warnings = causes.into_iter().map(|cause| {
        Problem::warning(
            "copies_left",
            format!("temporary copies may be left: {}", cause.message),
        )
    });
    add_problems(outcome, warnings)
}

pub(super) fn add_problems(
    mut outcome: Outcome,
    problems: impl IntoIterator<Item = Problem>,
) -> Outcome {
    outcome.problems.extend(problems);
    outcome
}
