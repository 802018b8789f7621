//! The audit log: one record per change of a tenant, a token or a contest. Its keys sort the newest first.

use std::sync::Arc;

use blobs::{Blobs, Error};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use jiff::Timestamp;
use task_model::api::{AuditEntry, AuditPage};
use uuid::Uuid;

use crate::{
    keys::AUDIT_LOG,
    listing::{CONCURRENT_READS, skip_invalid},
};

fn time_prefix(time: Timestamp) -> String {
    format!(
        "{AUDIT_LOG}{:019}",
        i64::MAX.saturating_sub(time.as_microsecond())
    )
}

/// Audit log.
pub struct AuditLog {
    pub(crate) blobs: Arc<dyn Blobs>,
}

impl AuditLog {
    /// Adds an entry.
    pub async fn add_entry(&self, entry: &AuditEntry) -> Result<(), Error> {
        self.blobs
            .put_json(
                &format!("{}-{}", time_prefix(entry.time), Uuid::now_v7().simple()),
                entry,
            )
            .await
    }

    /// Deletes the entries that are older than this time.
    pub async fn delete_entries_before(&self, time: Timestamp) -> Result<(), Error> {
        let old = self
            .blobs
            .list(AUDIT_LOG, Some(&time_prefix(time)), usize::MAX)
            .await?;
        self.blobs
            .delete_all(old.into_iter().map(|blob| blob.key).collect())
            .await
    }

    /// Passes every entry to `edit`, and stores those for which it returns true.
    pub async fn edit_entries(
        &self,
        edit: &(dyn Fn(&mut AuditEntry) -> bool + Sync),
    ) -> Result<(), Error> {
        let edits = self
            .blobs
            .list(AUDIT_LOG, None, usize::MAX)
            .await?
            .into_iter()
            .map(|blob| async move {
                let Some(mut entry) =
                    skip_invalid(self.blobs.read_json(&blob.key).await)?.flatten()
                else {
                    return Ok(());
                };
                if edit(&mut entry) {
                    self.blobs.put_json(&blob.key, &entry).await
                } else {
                    Ok(())
                }
            });

        stream::iter(edits)
            .buffer_unordered(CONCURRENT_READS)
            .try_collect()
            .await
    }

    /// Returns up to `limit` entries, after those of the page whose `next` is `cursor`.
    pub async fn read_page(&self, cursor: Option<&str>, limit: usize) -> Result<AuditPage, Error> {
        let after = cursor.map(|cursor| format!("{AUDIT_LOG}{cursor}"));
        let mut listed = self
            .blobs
            .list(AUDIT_LOG, after.as_deref(), limit + 1)
            .await?;

        let has_more = listed.len() > limit;
        listed.truncate(limit);
        let next = if has_more {
            listed
                .last()
                .map(|last| last.key[AUDIT_LOG.len()..].to_owned())
        } else {
            None
        };

        let reads = listed
            .into_iter()
            .map(|blob| async move { skip_invalid(self.blobs.read_json(&blob.key).await) });
        let entries: Vec<_> = stream::iter(reads)
            .buffered(CONCURRENT_READS)
            .try_collect()
            .await?;
        Ok(AuditPage {
            entries: entries.into_iter().flatten().flatten().collect(),
            next,
        })
    }
}
