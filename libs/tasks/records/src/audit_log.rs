//! The audit log: one record per change of a tenant, a token or a contest. Its keys sort the newest first.

use blobs::Error;
use domain::api::{AuditEntry, AuditPage};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use uuid::Uuid;

use crate::{Records, access::CONCURRENT_READS, keys::AUDIT_LOG, skip_invalid};

impl Records {
    /// Adds an entry.
    pub async fn add_audit_entry(&self, entry: &AuditEntry) -> Result<(), Error> {
        let time_left = i64::MAX.saturating_sub(entry.time.as_microsecond());
        self.blobs.put_json(&format!("{AUDIT_LOG}{time_left:019}-{}", Uuid::now_v7().simple()), entry).await
    }

    /// Returns up to `limit` entries, after those of the page whose `next` is `cursor`.
    pub async fn read_audit_log(&self, cursor: Option<&str>, limit: usize) -> Result<AuditPage, Error> {
        let after = cursor.map(|cursor| format!("{AUDIT_LOG}{cursor}"));
        let mut listed = self.blobs.list(AUDIT_LOG, after.as_deref(), limit + 1).await?;
        let has_more = listed.len() > limit;
        listed.truncate(limit);
        let next = listed.last().filter(|_| has_more).map(|last| last.key[AUDIT_LOG.len()..].to_owned());
        let reads = listed.into_iter().map(|blob| async move { skip_invalid(self.blobs.read_json(&blob.key).await) });
        let entries: Vec<_> = stream::iter(reads).buffered(CONCURRENT_READS).try_collect().await?;
        Ok(AuditPage { entries: entries.into_iter().flatten().flatten().collect(), next })
    }
}
