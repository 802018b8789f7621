//! Finds out from the records whether another task still has an object.

use std::sync::Arc;

use apply_engine::{OwnerLookup, Tenure};
use task_history::History;
use task_model::{ObjectRef, Rendered, TaskKey, record::Ending};
use task_records::Records;

use crate::task_servers::records_unavailable;

/// Returns the look-up for a session.
pub(crate) fn create_owner_lookup(records: &Records) -> OwnerLookup {
    let records = records.clone();
    Arc::new(move |task, object| {
        let records = records.clone();
        Box::pin(async move {
            find_tenure(&records, &task, &object)
                .await
                .map_err(records_unavailable)
        })
    })
}

async fn find_tenure(
    records: &Records,
    task: &TaskKey,
    object: &ObjectRef,
) -> Result<Tenure, blobs::Error> {
    let history = History::read(records, task).await?;
    let Some(command) = history.command_in_force().await? else {
        // A restored backup may lack the task.
        return Ok(if history.last_revision().is_some() {
            Tenure::Live
        } else {
            Tenure::Ended
        });
    };

    let revision = command.revision;
    let outcome = history.outcome(revision).await?;
    let ending = outcome.as_ref().map(|outcome| outcome.ending);
    if ending == Some(Ending::RolledBack) {
        return Ok(Tenure::Ended);
    }

    let is_kept = outcome.is_some_and(|outcome| outcome.kept.contains(object));
    let (files, _) = history.follow_reverts(command).await?;
    let is_offered = !files.options.provenance.followed_path.is_empty()
        && ending != Some(Ending::Reverted)
        && history
            .rendered(revision)
            .await?
            .is_some_and(|rendered| !has_object(&rendered, object));

    Ok(if is_offered {
        Tenure::Offered { is_kept }
    } else if is_kept {
        Tenure::Ended
    } else {
        Tenure::Live
    })
}

fn has_object(rendered: &Rendered, object: &ObjectRef) -> bool {
    let mut manifests = rendered.objects.iter().map(|own| &own.manifest);
    rendered.left_out.iter().any(|hook| hook.is_same(object))
        || manifests.any(|manifest| {
            manifest["kind"] == object.kind
                && manifest["metadata"]["name"] == object.name
                && manifest["metadata"]["namespace"] == object.namespace
        })
}
