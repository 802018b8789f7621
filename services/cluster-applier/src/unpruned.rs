//! Finds objects of earlier revisions that may still be in the cluster.

use std::{collections::HashMap, pin::pin};

use blobs::Error;
use futures::TryStreamExt as _;
use serde_json::Value;
use task_history::{History, RecordReader};
use task_model::{Rendered, Revision, record::Ending};

#[cfg(test)]
mod tests;

/// Returns revisions below `revision` whose objects may still exist, newest first. Searches back to the last command
/// that pruned the revisions before it. A completed deletion also ends the search, although commands for a deleted task
/// are refused. Objects that a prune kept on purpose, or was told to leave, are returned as revisions of their own. If several revisions in a
/// row have the same object with the same manifest, only the newest of them contains it.
pub(crate) async fn read_unpruned(
    history: &History<'_>,
    revision: Revision,
) -> Result<Vec<Rendered>, Error> {
    let mut found = ChangedObjects::default();
    let mut unread = vec![];
    let mut outcomes = RecordReader::for_outcomes(history);

    for (below, existing) in history.existing_records_below(revision) {
        match outcomes.read(below).await? {
            Some(outcome) if outcome.ending == Ending::RolledBack => break,
            Some(outcome) if matches!(outcome.ending, Ending::Applied | Ending::Reverted) => {
                let live = outcome.live.unwrap_or(below);
                // `PRUNE_HELD` means that not everything was pruned, so objects of a failed revision and of still
                // earlier ones may exist.
                let is_held = outcome
                    .problems
                    .iter()
                    .any(|problem| problem.code == apply_engine::PRUNE_HELD);
                if is_held && live != below {
                    unread.push(below);
                }
                unread.push(live);
                found
                    .read_revisions(history, std::mem::take(&mut unread))
                    .await?;
                found.add_revision(apply_engine::revision_of_kept_objects(&outcome.kept));
                if !is_held {
                    found.revisions.extend(outcome.unpruned);
                    break;
                }
            }
            _ if existing.rendered => unread.push(below),
            _ => {}
        }
    }

    found.read_revisions(history, unread).await?;
    Ok(found.revisions)
}

/// Revisions, newest first, without objects that did not change until the next newer revision that has them. Thousands
/// of failed revisions in a row would otherwise need gigabytes of memory.
#[derive(Default)]
struct ChangedObjects {
    revisions: Vec<Rendered>,
    /// Position of the oldest manifest of each object so far: the index of the revision, and that in its objects.
    oldest: HashMap<ObjectIdentity, (usize, usize)>,
}

/// API version, kind, namespace and name.
type ObjectIdentity = [String; 4];

impl ChangedObjects {
    async fn read_revisions(
        &mut self,
        history: &History<'_>,
        revisions: Vec<Revision>,
    ) -> Result<(), Error> {
        let mut read = pin!(history.reduce_rendered(revisions, |rendered| rendered));
        while let Some(rendered) = read.try_next().await? {
            self.add_revision(rendered);
        }
        Ok(())
    }

    fn add_revision(&mut self, mut revision: Rendered) {
        revision.objects.retain(|object| {
            let newer = self.oldest.get(&identify_object(&object.manifest));
            newer.is_none_or(|(revision, index)| {
                self.revisions[*revision].objects[*index].manifest != object.manifest
            })
        });

        for (index, object) in revision.objects.iter().enumerate() {
            self.oldest.insert(
                identify_object(&object.manifest),
                (self.revisions.len(), index),
            );
        }
        self.revisions.push(revision);
    }
}

fn identify_object(manifest: &Value) -> ObjectIdentity {
    [
        "/apiVersion",
        "/kind",
        "/metadata/namespace",
        "/metadata/name",
    ]
    .map(|pointer| {
        manifest
            .pointer(pointer)
            .and_then(Value::as_str)
            .unwrap_or_default()
            .to_owned()
    })
}
