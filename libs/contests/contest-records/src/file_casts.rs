//! Stores the digests of the files that a tenant has cast in a round.

use blobs::Error;
use contests::{
    Round,
    file_casts::{FileCast, MAX_KEPT_CASTS},
};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use task_model::TenantName;

use crate::ContestRecords;

pub(crate) const CASTS: &str = "_casts/";
/// Concurrent reads of records.
const CONCURRENT_READS: usize = 32;

impl ContestRecords {
    /// Returns the latest casts of a tenant in a round, by number.
    pub async fn list_casts(
        &self,
        name: &str,
        round: Round,
        tenant: &TenantName,
    ) -> Result<Vec<FileCast>, Error> {
        let prefix = self.name_cast_folder(name, round, tenant)?;
        let entries = self
            .blobs
            .list(&prefix, None, MAX_KEPT_CASTS as usize * 2)
            .await?;

        let reads = stream::iter(entries)
            .map(|entry| async move { self.blobs.read_json::<FileCast>(&entry.key).await });
        let casts: Vec<_> = reads.buffered(CONCURRENT_READS).try_collect().await?;
        Ok(casts.into_iter().flatten().collect())
    }

    /// Stores a cast or its progress, and deletes the oldest one beyond [`MAX_KEPT_CASTS`]. Returns false if another
    /// cast has its number, or if the number does not follow that of a stored cast.
    pub async fn put_cast(
        &self,
        name: &str,
        round: Round,
        tenant: &TenantName,
        cast: &FileCast,
    ) -> Result<bool, Error> {
        let prefix = self.name_cast_folder(name, round, tenant)?;
        let name_key = |number: u32| format!("{prefix}{number:010}");
        let key = name_key(cast.number);

        if let Some(stored) = self.blobs.read_json::<FileCast>(&key).await? {
            let is_same = stored.id == cast.id;
            if is_same && stored != *cast {
                self.blobs.put_json(&key, cast).await?;
            }
            return Ok(is_same);
        }

        // Without gaps, deleting one cast for each new one bounds their number.
        if cast.number > 1 && self.blobs.get(&name_key(cast.number - 1)).await?.is_none() {
            return Ok(false);
        }
        if cast.number > MAX_KEPT_CASTS {
            self.blobs
                .delete(&name_key(cast.number - MAX_KEPT_CASTS))
                .await?;
        }
        // The store may have repeated the request, and then reports its own first attempt as a conflict.
        Ok(self.blobs.create_json(&key, cast).await?
            || self.blobs.read_json(&key).await?.as_ref() == Some(cast))
    }

    /// Erases the digests of the casts of all rounds and tenants. The casts stay, so that no file is taken for a new one.
    pub async fn erase_cast_digests(&self, name: &str) -> Result<(), Error> {
        let prefix = format!("{CASTS}{}/", self.qualify(name)?);
        for entry in self.blobs.list(&prefix, None, usize::MAX).await? {
            if let Some(mut cast) = self.blobs.read_json::<FileCast>(&entry.key).await? {
                cast.rows.erase();
                self.blobs.put_json(&entry.key, &cast).await?;
            }
        }
        Ok(())
    }

    fn name_cast_folder(
        &self,
        name: &str,
        round: Round,
        tenant: &TenantName,
    ) -> Result<String, Error> {
        Ok(format!("{CASTS}{}/{round}/{tenant}/", self.qualify(name)?))
    }
}
