//! Who has approved, aborted or reverted a revision, and why it has failed.

use std::time::Duration;

use bootstrap::Context;
use serde::{Deserialize, Serialize};
use task_history::History;
use task_model::{
    Command, Health, PodFailure, Revision, State, TaskKey, TaskStatus,
    api::{ActKind, ReleaseAct},
    status::RevisionStatus,
    trial::{APPROVAL_NOTE, CanaryApproval},
};
use task_records::Records;

/// Name of the note with a [`NotedFailure`].
const FAILURE_NOTE: &str = "failure";
/// Longest time that a command waits for the state of its task.
const STATE_TIMEOUT: Duration = Duration::from_millis(250);

/// Reason why the pods of a revision did not run when a later command arrived.
#[derive(Serialize, Deserialize)]
struct NotedFailure {
    cause: String,
    /// Number of that command. If it was rejected, the revision has gone on, and may have recovered.
    before: Revision,
}

/// Stores why the pods of a task do not run, before a command replaces its revision. A revision that is replaced has no
/// outcome, and the state store keeps only the present health. An outage does not hold up the command.
pub async fn note_failure(context: &Context, key: &TaskKey, before: Revision) {
    let reading = context.states.read_recent_status(key);
    let Ok(Ok(Some(status))) = tokio::time::timeout(STATE_TIMEOUT, reading).await else {
        return;
    };
    let mut revisions = status.revisions.iter();
    let Some(running) = revisions.find(|revision| revision.state != State::Rejected) else {
        return;
    };

    if matches!(running.state, State::ApplyingInCluster | State::Done)
        && let Some(cause) = find_pod_failure(&status)
        && let Err(error) = context
            .records
            .put_note(
                key,
                running.revision,
                FAILURE_NOTE,
                &NotedFailure { cause, before },
            )
            .await
    {
        tracing::warn!(task.id = %key.id, %error, "cause of a failure not stored");
    }
}

fn find_pod_failure(status: &TaskStatus) -> Option<String> {
    status.objects.iter().find_map(|object| {
        let failure = PodFailure::classify(&object.reason, &object.message)?;
        (object.health != Health::Healthy)
            .then(|| format!("{}: {failure} ({})", object.object, object.message))
    })
}

/// Adds the person who has approved the commit of a follower's command. The follower deletes the approval afterwards.
pub async fn add_approver(records: &Records, command: &mut Command) -> Result<(), blobs::Error> {
    let provenance = &mut command.options.provenance;
    if provenance.followed_path.is_empty() {
        return Ok(());
    }

    let approval = records
        .applications()
        .read_commit_approval(&command.tenant, &command.name)
        .await?;
    if let Some(approval) = approval
        && approval.commit == provenance.commit
    {
        provenance.approved_by = approval.actor;
    }
    Ok(())
}

/// Returns what people did about a revision, without the names of their tokens, and why it has failed.
pub async fn read_acts_and_failure(
    records: &Records,
    key: &TaskKey,
    history: &History<'_>,
    status: &TaskStatus,
    revision: &RevisionStatus,
) -> Result<(Vec<ReleaseAct>, Option<String>), blobs::Error> {
    let number = revision.revision;
    let (approval, noted_failure) = if history.existing_records(number).notes {
        tokio::try_join!(
            records.read_note::<CanaryApproval>(key, number, APPROVAL_NOTE),
            records.read_note::<NotedFailure>(key, number, FAILURE_NOTE),
        )?
    } else {
        (None, None)
    };

    let mut acts = vec![];
    let approver = &revision.provenance.approved_by;
    if !approver.is_empty() {
        acts.push(ReleaseAct::new(ActKind::Approved, approver.clone(), None));
    }
    if let Some(CanaryApproval { actor, time }) = approval {
        acts.push(ReleaseAct::new(ActKind::Approved, actor, time));
    }
    if let Some(revert) = find_revert(status, revision) {
        acts.push(revert);
    }

    let noted_failure = noted_failure.filter(|noted| {
        status
            .find_revision(noted.before)
            .is_some_and(|next| next.state != State::Rejected)
    });
    Ok((
        acts,
        describe_first_error(revision).or(noted_failure.map(|noted| noted.cause)),
    ))
}

/// Returns the revert that has ended a revision, or left it afterwards.
fn find_revert(status: &TaskStatus, revision: &RevisionStatus) -> Option<ReleaseAct> {
    let kind = match revision.state {
        State::Superseded => ActKind::Aborted,
        State::Done | State::Failed if !revision.is_reverted() => ActKind::Reverted,
        _ => return None,
    };

    let next = status
        .revisions
        .iter()
        .rfind(|later| later.revision > revision.revision && later.state != State::Rejected)?;
    if !next.goes_back() || next.to == Some(revision.revision) {
        return None;
    }

    let time = next.transitions.first().map(|first| first.time);
    Some(ReleaseAct::new(kind, next.actor.clone()?, time))
}

fn describe_first_error(revision: &RevisionStatus) -> Option<String> {
    let error = revision
        .problems
        .iter()
        .find(|problem| problem.is_error())?;
    let parts = [&error.object, &error.field, &error.message].map(String::as_str);
    let parts: Vec<_> = parts.into_iter().filter(|part| !part.is_empty()).collect();
    Some(parts.join(": "))
}
