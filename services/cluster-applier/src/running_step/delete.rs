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
) -> Result<Event, WorkError> {
    let records = &task.context.records;
    if is_first_step {
        records.secrets().delete_secrets(task.key).await?;
    }

    let mut claims = BTreeSet::new();
    if task.history.existing_records(task.revision).notes {
        claims = records
            .read_note(task.key, task.revision, CLAIMS_NOTE)
            .await?
            .unwrap_or_default();
    }

    let inventory = read_own_inventory(task).await?;
    match delete_objects(task, &inventory, &mut claims).await? {
        Deletion::Pending { problems, objects } => Ok(Event::Remaining(problems, objects)),
        Deletion::Done { kept } => {
            records.log_excerpts().delete(task.key).await?;
            records.encryption().delete_task_keys(task.key).await?;
            records.follows().delete_follow(task.key).await?;

            let gone = claims.iter().filter(|claim| !kept.contains(claim));
            let mut warnings: Vec<_> = gone.map(describe_deleted_claim).collect();
            warnings.extend(Box::pin(task.session.find_outside_users(&kept)).await?);
            Ok(Event::Deleted { kept, warnings })
        }
    }
}

/// Returns the objects of all revisions. The claims of a StatefulSet are found by name, so they may be somebody else's
/// if its revision was refused before the first write.
async fn read_own_inventory(task: &RevisionApplier<'_>) -> Result<Rendered, blobs::Error> {
    let history = task.history;
    let mut inventory = read_inventory(history, &history.accepted_below(task.revision)).await?;

    let mut manifests = inventory.objects.iter().map(|object| &object.manifest);
    if manifests.any(|manifest| manifest["spec"]["volumeClaimTemplates"].is_array()) {
        let written = history.written_below(task.revision).await?;
        inventory.objects = read_inventory(history, &written).await?.objects;
    }
    Ok(inventory)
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
    if history.accepted_below(revision).is_empty() {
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
        let others = session
            .find_other_objects(&copies.objects, inventory, &[])
            .await;
        return Ok(Deletion::Pending {
            problems: vec![problem],
            objects: [copies.objects, others].concat(),
        });
    }

    let deletion = session.delete_task(std::slice::from_ref(inventory)).await?;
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
