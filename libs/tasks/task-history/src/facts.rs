//! Facts about the commands of a task. Services publish them, and status-worker reads them from the records to restore
//! a lost state.

use blobs::Error;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use jiff::Timestamp;
use task_model::{
    Command, Fact, FactBody, Health, ObjectStatus, Outcome, Problem, Rendered, Revision, TaskKey,
    problem, record::Ending, trial::TrialStep,
};
use task_records::{ExistingRecords, Records};

use crate::history::MAX_CONCURRENT_READS;

#[cfg(test)]
mod tests;

/// Maximum size of the objects in a fact, in bytes: half the limit of a message on the bus. If the objects are larger,
/// the fact omits their `message` texts.
const MAX_OBJECT_BYTES: usize = messaging::MAX_MESSAGE_BYTES / 2;
/// Size of an object in a fact without its texts, in bytes.
const EMPTY_OBJECT_BYTES: usize = 160;
/// Maximum number of lines about additions in a fact. The rendered record contains all lines.
const MAX_ADDED_LINES: usize = 200;

/// Creates a fact about a command.
pub fn create_fact(command: &Command, time: Timestamp, body: FactBody) -> Fact {
    let tenant = command.tenant.clone();
    let task = command.task;
    let name = command.name.clone();
    Fact {
        tenant,
        task,
        name,
        revision: command.revision,
        time,
        stamps: Default::default(),
        body,
    }
}

/// Creates the body of the fact that a revision was accepted. `problems` come from the validation.
pub fn create_validation_body(rendered: &Rendered, mut problems: Vec<Problem>) -> FactBody {
    problems.retain(|problem| !problem.is_error());
    let added = rendered
        .added
        .iter()
        .take(MAX_ADDED_LINES)
        .cloned()
        .collect();
    FactBody::Validated {
        objects: count_objects(rendered),
        warnings: problem::limit_problems(problems),
        added,
    }
}

/// Creates the body of the fact that a revision is being applied.
pub fn create_start_body(rendered: &Rendered) -> FactBody {
    FactBody::ApplyStarted {
        objects: count_objects(rendered),
    }
}

/// Creates the body of a fact about the health of a task's objects.
pub fn create_progress_body(
    observed_version: u64,
    health: Health,
    objects: &[ObjectStatus],
    trial_step: Option<TrialStep>,
) -> FactBody {
    let objects = limit_objects(objects.to_vec());
    FactBody::Progress {
        observed_version,
        health,
        objects,
        trial_step,
        after_failure: false,
    }
}

/// Creates the bodies of the facts about an outcome, in the order in which they must be published.
pub fn create_outcome_bodies(outcome: &Outcome) -> Vec<FactBody> {
    let Outcome {
        ending,
        observed_version,
        live,
        kept,
        ..
    } = outcome;
    let observed_version = *observed_version;
    let kept = kept.clone();
    let problems = problem::limit_problems(outcome.problems.clone());
    let objects = limit_objects(outcome.objects.clone());

    match ending {
        Ending::Applied => vec![FactBody::Applied {
            observed_version,
            objects,
            kept,
            warnings: problems,
        }],
        Ending::Rejected => vec![FactBody::Rejected { problems }],
        Ending::Failed => vec![FactBody::Failed { problems, objects }],
        Ending::Reverted => {
            let reverted = live.map(|to| FactBody::Reverted {
                to,
                observed_version,
                kept,
            });
            [Some(FactBody::Failed { problems, objects }), reverted]
                .into_iter()
                .flatten()
                .collect()
        }
        Ending::RolledBack => vec![FactBody::RolledBack {
            kept,
            warnings: problems,
        }],
        Ending::Superseded => vec![],
    }
}

/// Removes the `message` of each object if the objects are too large for a fact.
pub fn limit_objects(mut objects: Vec<ObjectStatus>) -> Vec<ObjectStatus> {
    let text_bytes: usize = objects
        .iter()
        .map(|o| o.object.name.len() + o.object.namespace.len() + o.reason.len() + o.message.len())
        .sum();
    if objects.len() * EMPTY_OBJECT_BYTES + text_bytes > MAX_OBJECT_BYTES {
        objects.iter_mut().for_each(|object| object.message.clear());
    }
    objects
}

/// Returns the facts of a task that follow from its records. The records do not contain the times at which a revision
/// was validated and its apply began, so these facts get the time of the command.
pub async fn read_facts(records: &Records, key: &TaskKey) -> Result<Vec<Fact>, Error> {
    // Clients ask for a new task before its first fact is stored. It has only its first command then.
    let (existing, first) = tokio::join!(
        records.list_existing_records(key),
        records.read_command(key, 1)
    );
    let existing = existing?;
    if let Ok(Some(first)) = first
        && existing
            .iter()
            .all(|(revision, existing)| *revision == 1 && !existing.rendered && !existing.outcome)
    {
        return Ok(vec![first.to_fact()]);
    }

    let commands = existing
        .into_iter()
        .filter(|(_, existing)| existing.command);
    let reads =
        commands.map(|(revision, existing)| read_command_facts(records, key, revision, existing));
    let facts: Vec<_> = stream::iter(reads)
        .buffered(MAX_CONCURRENT_READS)
        .try_collect()
        .await?;
    Ok(facts.into_iter().flatten().collect())
}

/// Returns the facts about a command. Keeps nothing else of its records, because a task may have thousands of revisions
/// with large files.
async fn read_command_facts(
    records: &Records,
    key: &TaskKey,
    revision: Revision,
    existing: ExistingRecords,
) -> Result<Vec<Fact>, Error> {
    let read_outcome = async {
        if existing.outcome {
            records.read_outcome(key, revision).await
        } else {
            Ok(None)
        }
    };
    let (command, acceptance, outcome) = tokio::try_join!(
        records.read_command(key, revision),
        read_acceptance(records, key, revision, existing),
        read_outcome
    )?;
    let Some(command) = command else {
        return Ok(vec![]);
    };

    let mut facts = vec![command.to_fact()];
    facts.extend(
        acceptance
            .into_iter()
            .map(|body| create_fact(&command, command.created, body)),
    );
    if let Some(outcome) = outcome {
        let bodies = create_outcome_bodies(&outcome).into_iter();
        facts.extend(bodies.map(|body| create_fact(&command, outcome.time, body)));
    }
    Ok(facts)
}

/// Returns `task.validated` if the revision was accepted, and also `task.apply_started` if cluster-applier has stored
/// notes about it.
async fn read_acceptance(
    records: &Records,
    key: &TaskKey,
    revision: Revision,
    existing: ExistingRecords,
) -> Result<Vec<FactBody>, Error> {
    if !existing.report || !existing.rendered {
        return Ok(vec![]);
    }

    let (report, rendered) = tokio::try_join!(
        records.read_report(key, revision),
        records.read_rendered(key, revision)
    )?;
    let (Some(report), Some(rendered)) = (report, rendered) else {
        return Ok(vec![]);
    };

    let started = existing.notes.then(|| create_start_body(&rendered));
    Ok([
        Some(create_validation_body(&rendered, report.problems)),
        started,
    ]
    .into_iter()
    .flatten()
    .collect())
}

fn count_objects(rendered: &Rendered) -> u32 {
    u32::try_from(rendered.objects.len()).unwrap_or(u32::MAX)
}
