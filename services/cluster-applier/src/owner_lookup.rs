//! Finds out from the records whether another task still has an object.

use std::sync::Arc;

use apply_engine::OwnerLookup;
use task_history::History;
use task_model::{ObjectRef, TaskKey, record::Ending};
use task_records::Records;

use crate::task_servers::records_unavailable;

/// Returns the look-up for a session.
pub(crate) fn create_owner_lookup(records: &Records) -> OwnerLookup {
    let records = records.clone();
    Arc::new(move |task, object| {
        let records = records.clone();
        Box::pin(async move {
            has_object(&records, &task, &object)
                .await
                .map_err(records_unavailable)
        })
    })
}

/// Returns false if the task is deleted, is missing in a restored backup, or has dropped and kept the object.
async fn has_object(
    records: &Records,
    task: &TaskKey,
    object: &ObjectRef,
) -> Result<bool, blobs::Error> {
    let history = History::read(records, task).await?;
    let Some(command) = history.command_in_force().await? else {
        return Ok(history.last_revision().is_some());
    };
    let outcome = history.outcome(command.revision).await?;
    Ok(outcome.is_none_or(|outcome| {
        outcome.ending != Ending::RolledBack && !outcome.kept.contains(object)
    }))
}
