//! Inserts documents whose unique keys may exist already.

use futures::{StreamExt, TryStreamExt, stream::FuturesOrdered};
use mongodb::{Collection, error::ErrorKind};
use serde::Serialize;

use super::{DUPLICATE_KEY, MAX_COMMAND_DOCUMENTS, MAX_CONCURRENT_COMMANDS};
use crate::Error;

/// Inserts documents unordered and returns the positions of those that exist already, in ascending order. Any other
/// error fails the whole call. If the call is repeated, the documents that it inserted the first time exist already.
pub(super) async fn insert_new<T: Serialize + Send + Sync>(
    collection: &Collection<T>,
    rows: Vec<&T>,
) -> Result<Vec<usize>, Error> {
    let mut commands = FuturesOrdered::new();
    let mut refused = Vec::new();
    for (number, chunk) in rows.chunks(MAX_COMMAND_DOCUMENTS).enumerate() {
        if commands.len() == MAX_CONCURRENT_COMMANDS {
            refused.extend(commands.next().await.transpose()?.into_iter().flatten());
        }
        commands.push_back(insert_chunk(
            collection,
            number * MAX_COMMAND_DOCUMENTS,
            chunk,
        ));
    }
    while let Some(duplicates) = commands.try_next().await? {
        refused.extend(duplicates);
    }
    Ok(refused)
}

async fn insert_chunk<T: Serialize + Send + Sync>(
    collection: &Collection<T>,
    first: usize,
    rows: &[&T],
) -> Result<Vec<usize>, Error> {
    let Err(error) = collection
        .insert_many(rows.iter().copied())
        .ordered(false)
        .await
    else {
        return Ok(vec![]);
    };
    let mut duplicates: Vec<usize> = find_duplicates(error)?
        .into_iter()
        .map(|index| first + index)
        .collect();
    duplicates.sort_unstable();
    Ok(duplicates)
}

/// Returns the positions of duplicate keys, or the error if there was any other.
pub(super) fn find_duplicates(error: mongodb::error::Error) -> Result<Vec<usize>, Error> {
    let ErrorKind::InsertMany(failed) = error.kind.as_ref() else {
        return Err(error.into());
    };
    let errors = failed.write_errors.as_deref().unwrap_or_default();
    // Without a majority, the write may be lost.
    if failed.write_concern_error.is_some() || errors.iter().any(|e| e.code != DUPLICATE_KEY) {
        return Err(error.into());
    }
    Ok(errors.iter().map(|e| e.index).collect())
}
