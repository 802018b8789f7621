//! Deletes tasks.

use std::collections::BTreeSet;

use apply_engine::{Deletion, find_trial_namespaces};
use task_model::{ObjectRef, Problem, Rendered, status::CLAIM_DELETED};

use super::WorkError;
use crate::{
    inventory::read_inventory,
    lifecycle::Event,
    revision_applier::RevisionApplier,
    task_servers::{describe_outage, remove_from_servers},
};

/// Name of the note with the volume claims that existed when the deletion began.
const CLAIMS_NOTE: &str = "claims";

/// Deletes the remaining objects of a task.
pub(super) async fn continue_deletion(
    task: &RevisionApplier<'_>,
    is_first_step: bool,
    keeps_objects: bool,
) -> Result<Event, WorkError> {
    let records = &task.context.records;
    if is_first_step {
        records.delete_secrets(task.key).await?;
    }

    let mut claims = BTreeSet::new();
    if task.history.existing_records(task.revision).notes {
        claims = records
            .read_note(task.key, task.revision, CLAIMS_NOTE)
            .await?
            .unwrap_or_default();
    }

    let inventory =
        read_inventory(task.history, &task.history.accepted_below(task.revision)).await?;
    match delete_objects(task, &inventory, &mut claims).await? {
        Deletion::Pending { problems, objects } => Ok(Event::Remaining(problems, objects)),
        Deletion::Done { kept } => {
            records.delete_log_excerpts(task.key).await?;
            records.delete_task_keys(task.key).await?;
            records.delete_follow(task.key).await?;

            let gone = claims
                .iter()
                .filter(|claim| !keeps_objects && !kept.contains(claim));
            let mut warnings: Vec<_> = gone.map(describe_deleted_claim).collect();
            warnings.extend(Box::pin(task.session.find_stranded_users(&inventory)).await?);
            Ok(Event::Deleted { kept, warnings })
        }
    }
}

/// Deletes the objects of all revisions, then the task's parts of the servers for tasks, which running pods need. Notes
/// the volume `claims` first, because no later step can see them.
async fn delete_objects(
    task: &RevisionApplier<'_>,
    inventory: &Rendered,
    claims: &mut BTreeSet<ObjectRef>,
) -> Result<Deletion, WorkError> {
    let RevisionApplier {
        context,
        servers,
        history,
        session,
        key,
        revision,
    } = *task;
    let accepted = history.accepted_below(revision);
    if accepted.is_empty() {
        // No revision was applied.
        return Ok(Deletion::Done { kept: vec![] });
    }

    let had_servers = !inventory.needs.is_empty();
    let noted = claims.len();
    claims.extend(session.list_claims(inventory).await?);
    if claims.len() > noted {
        context
            .records
            .put_note(key, revision, CLAIMS_NOTE, claims)
            .await?;
    }

    // A kept Service needs its own selector back.
    let copies =
        Box::pin(session.remove_copies(find_trial_namespaces([inventory]), revision)).await?;
    if !copies.objects.is_empty() {
        let problem = Problem::error(
            "rollback_blocked",
            "the pods of a temporary copy have not ended",
        );
        return Ok(Deletion::Pending {
            problems: vec![problem],
            objects: copies.objects,
        });
    }

    let mut deletion = session.delete_task(std::slice::from_ref(inventory)).await?;
    if matches!(&deletion, Deletion::Done { kept } if kept.iter().any(is_claim)) {
        // `delete_task` finds the PersistentVolumeClaims of StatefulSets by name. A revision that was refused before
        // its first write created no StatefulSet, so claims that match only its manifests belong to somebody else. All
        // objects are deleted by now: the second call only corrects `kept`.
        let written = history.written_below(revision).await?;
        if written.len() < accepted.len() {
            deletion = session
                .delete_task(&[read_inventory(history, &written).await?])
                .await?;
        }
    }

    if had_servers
        && matches!(deletion, Deletion::Done { .. })
        && let Err(outage) = session
            .run_until_deadline(remove_from_servers(servers, key))
            .await?
    {
        let objects = vec![describe_outage(key.id, &outage)];
        return Ok(Deletion::Pending {
            objects,
            problems: vec![Problem::error("rollback_blocked", outage)],
        });
    }

    Ok(deletion)
}

fn describe_deleted_claim(claim: &ObjectRef) -> Problem {
    Problem::warning(
        CLAIM_DELETED,
        format!("was deleted from the namespace {}", claim.namespace),
    )
    .on(claim)
}

fn is_claim(object: &ObjectRef) -> bool {
    object.kind == "PersistentVolumeClaim"
}
