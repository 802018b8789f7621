//! Sends a revision of a task again: after edits by hand, or if it has become healthy after its deadline.

use cli_base::failure::Failure;
use client::{Accepted, Client, RevisionOptions};
use jiff::{SignedDuration, Timestamp};
use task_model::{Health, Provenance, Revision, State, TaskStatus};

use crate::release::find_running_revision;

/// Pause after a first repair. Each further one triples it, so that a fight with a controller or a person slows down.
const FIRST_PAUSE: SignedDuration = SignedDuration::from_secs(10);
/// Longest pause.
const MAX_PAUSE: SignedDuration = SignedDuration::from_hours(1);
/// Age after which a repair no longer lengthens the pause.
const MEMORY_TIME: SignedDuration = SignedDuration::from_hours(6);

/// Sends a repair if one is due, and if it would change something.
pub(super) async fn repair_task(
    client: &Client,
    task: &TaskStatus,
    options: &RevisionOptions,
) -> Result<Option<Accepted>, Failure> {
    let Some(revision) = find_due_repair(task, Timestamp::now()) else {
        return Ok(None);
    };

    let id = task.id.to_string();
    let provenance = Provenance {
        repair: true,
        ..Provenance::default()
    };
    let ready_deadline = options.ready_deadline.clone();
    let stable_for = options.stable_for.clone();
    let options = RevisionOptions {
        take_over: true,
        provenance,
        ready_deadline,
        stable_for,
        ..RevisionOptions::default()
    };

    // The health does not show whether an edit is the cause.
    let plan = client.plan_revert(&id, revision, &options).await?;
    if !plan
        .changes
        .iter()
        .any(|change| ["create", "update"].contains(&change.change.as_str()))
    {
        return Ok(None);
    }

    repeat_revision(client, task, revision, &options).await
}

/// Continues a revision that has missed its deadline. The Jobs that it has run do not run again.
pub(super) async fn resume_revision(
    client: &Client,
    task: &TaskStatus,
    revision: Revision,
    options: RevisionOptions,
) -> Result<Option<Accepted>, Failure> {
    let provenance = Provenance {
        resume: true,
        ..Provenance::default()
    };
    let options = RevisionOptions {
        provenance,
        ..options
    };
    repeat_revision(client, task, revision, &options).await
}

/// Returns `None` if somebody has changed the task meanwhile.
pub(super) async fn repeat_revision(
    client: &Client,
    task: &TaskStatus,
    revision: Revision,
    options: &RevisionOptions,
) -> Result<Option<Accepted>, Failure> {
    match client
        .revert_from(
            &task.id.to_string(),
            revision,
            task.desired_revision,
            options,
        )
        .await
    {
        Err(error) if error.status() == Some(412) => Ok(None),
        sent => Ok(Some(sent?)),
    }
}

/// Returns the revision to restore, if the task is not healthy and the pause after the last repair is over.
pub(super) fn find_due_repair(task: &TaskStatus, now: Timestamp) -> Option<Revision> {
    let repairs = task
        .revisions
        .iter()
        .take_while(|revision| revision.provenance.repair);
    let ages: Vec<_> = repairs
        .filter_map(|revision| revision.transitions.first())
        .map(|first| now.duration_since(first.time))
        .take_while(|age| *age < MEMORY_TIME)
        .collect();

    let pause = ages
        .iter()
        .skip(1)
        .fold(FIRST_PAUSE, |pause, _| (pause * 3).min(MAX_PAUSE));
    if task.health == Health::Healthy || ages.first().is_some_and(|age| *age < pause) {
        return None;
    }

    match task.revisions.first()? {
        failed if failed.provenance.repair && failed.state == State::Failed => failed.to,
        _ => find_running_revision(task).ok(),
    }
}
