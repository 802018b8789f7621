//! Finds out which objects the earlier revisions of a task have.

use std::{collections::HashSet, pin::pin};

use apply_engine::reduce_manifest;
use blobs::Error;
use futures::TryStreamExt as _;
use task_history::History;
use task_model::{Rendered, Revision, record::RenderedObject};

#[cfg(test)]
mod tests;

/// Returns the objects of several revisions, which are sorted newest first, in the form of a single revision. Contains
/// only the fields that `Session::delete_task` and `Session::prune` use, because thousands of whole revisions may need
/// gigabytes of memory.
pub(crate) async fn read_inventory(
    history: &History<'_>,
    revisions: &[Revision],
) -> Result<Rendered, Error> {
    let mut inventory = Rendered::default();
    let mut known = HashSet::new();
    let mut reduced = pin!(history.reduce_rendered(revisions.to_vec(), reduce_revision));

    while let Some(Rendered {
        objects,
        extra_kinds,
        needs,
        ..
    }) = reduced.try_next().await?
    {
        inventory.objects.extend(
            objects
                .into_iter()
                .filter(|object| known.insert(object.manifest.clone())),
        );
        for kind in extra_kinds {
            if !inventory.extra_kinds.contains(&kind) {
                inventory.extra_kinds.push(kind);
            }
        }
        inventory.needs.extend(needs);
    }

    Ok(inventory)
}

fn reduce_revision(revision: Rendered) -> Rendered {
    let Rendered {
        objects,
        extra_kinds,
        needs,
        ..
    } = revision;
    let objects = objects.into_iter().map(|object| RenderedObject {
        manifest: reduce_manifest(&object.manifest),
        ..object
    });
    Rendered {
        objects: objects.collect(),
        extra_kinds,
        needs,
        ..Rendered::default()
    }
}
