//! Limits and functions for all lists of records.

use std::sync::Arc;

use blobs::{Blobs, Error};
use futures::{StreamExt, TryStreamExt, stream};
use serde::de::DeserializeOwned;
use task_model::TenantName;

/// Number of concurrent reads in lists.
pub(crate) const CONCURRENT_READS: usize = 16;
/// Maximum number of keys per list call. S3 returns no more.
pub(crate) const MAX_KEYS_PER_LIST: usize = 1_000;

/// Reads all valid records under a prefix, in the order of their keys.
pub(crate) async fn read_all_under<T: DeserializeOwned>(
    blobs: &Arc<dyn Blobs>,
    prefix: &str,
) -> Result<Vec<T>, Error> {
    let entries = blobs.list(prefix, None, usize::MAX).await?;
    let reads = entries.into_iter().map(|entry| async move {
        let read = blobs.read_json(&entry.key).await;
        skip_invalid(read).map(Option::flatten)
    });
    let found: Vec<Option<T>> = stream::iter(reads)
        .buffered(CONCURRENT_READS)
        .try_collect()
        .await?;
    Ok(found.into_iter().flatten().collect())
}

/// Returns the keys under a prefix that have the tenant after a time.
pub(crate) async fn list_with_tenant(
    blobs: &Arc<dyn Blobs>,
    prefix: &str,
    tenant: &TenantName,
) -> Result<Vec<String>, Error> {
    let keys = blobs
        .list(prefix, None, usize::MAX)
        .await?
        .into_iter()
        .map(|entry| entry.key);
    Ok(keys
        .filter(|key| key.split('/').nth(2) == Some(tenant.as_str()))
        .collect())
}

/// Returns `None` for an invalid record, and logs an error with its key. For lists and sweeps, which must not fail
/// because of one record.
pub(crate) fn skip_invalid<T>(result: Result<T, Error>) -> Result<Option<T>, Error> {
    match result {
        Err(error @ Error::Corrupt { .. }) => {
            tracing::error!(%error, "skipped an invalid record");
            Ok(None)
        }
        result => result.map(Some),
    }
}
