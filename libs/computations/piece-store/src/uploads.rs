//! The uploads of one tenant. A part exists as long as a list names it, and a list as long as a task uses it.
//!
//! A new list may count on parts that a sweep is about to delete. So a sweep leaves a mark before it reads the lists,
//! and a list looks for marks after it is stored: at least one of them sees the other.

#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    io,
    time::Duration,
};

use bytes::Bytes;
use computation::{FileUpload, UploadState, digest_bytes};
use jiff::Timestamp;
use pieces::format::format_bytes;
use uuid::Uuid;

use crate::{StoreFolder, folder::ListedObject};

/// Time for which an upload is kept although no task uses it.
const UNUSED_LIFETIME: Duration = Duration::from_hours(24);
/// Maximum number of such uploads.
const MAX_UNUSED: usize = 100;
/// Time limit of a sweep. The next one continues.
const SWEEP_TIMEOUT: Duration = Duration::from_secs(15);
/// Age from which the mark of a sweep is left over from a crash. Allows for clocks that differ.
const MARK_LIFETIME: Duration = Duration::from_secs(60);

/// Reason why an upload is not accepted.
#[derive(Debug, thiserror::Error)]
pub enum UploadError {
    /// There is no such upload.
    #[error(
        "the upload does not exist, or no task has used it for a day; send its list of files again"
    )]
    Missing,
    /// It exceeds a limit of the tenant.
    #[error("{0}")]
    OverLimit(String),
    /// Temporary.
    #[error("files of this tenant are being deleted; try again")]
    Sweeping,
    /// The storage has failed.
    #[error(transparent)]
    Storage(#[from] io::Error),
}

/// The uploads of a tenant. Cheap to clone.
#[derive(Clone)]
pub struct UploadStore(StoreFolder);

/// Entry of `uses/`.
struct UploadUse {
    task: String,
    upload: String,
}

impl UploadStore {
    /// Opens the folder of a tenant's uploads.
    pub fn new(folder: StoreFolder) -> Self {
        Self(folder)
    }

    /// Returns the tenants that have a folder below that of all uploads.
    pub async fn list_tenants(all: &StoreFolder) -> io::Result<Vec<String>> {
        let listed = all.store.list_with_delimiter(Some(&all.locate(""))).await?;
        Ok(listed
            .common_prefixes
            .iter()
            .filter_map(|folder| folder.filename().map(str::to_owned))
            .collect())
    }

    /// Reads the list of an upload.
    pub async fn read_list(&self, id: &str) -> Result<FileUpload, UploadError> {
        let list = self
            .0
            .get(&format!("lists/{id}"))
            .await?
            .ok_or(UploadError::Missing)?;
        Ok(serde_json::from_slice(&list).map_err(io::Error::from)?)
    }

    /// Reads a part.
    pub async fn read_part(&self, name: &str) -> Result<Bytes, UploadError> {
        self.0
            .get(&format!("parts/{name}"))
            .await?
            .ok_or(UploadError::Missing)
    }

    /// Stores a part that a list names.
    pub async fn write_part(&self, name: &str, content: Bytes) -> io::Result<()> {
        self.0.put(&format!("parts/{name}"), content).await
    }

    /// Stores the list of an upload without faults, if all uploads of the tenant then fit into `limit` bytes.
    pub async fn announce(
        &self,
        upload: &FileUpload,
        limit: u64,
    ) -> Result<UploadState, UploadError> {
        let list = serde_json::to_vec(upload).map_err(io::Error::from)?;
        let id = digest_bytes(&list);
        self.measure(&id, upload, limit).await?;
        self.0.put(&format!("lists/{id}"), list).await?;

        let oldest = Timestamp::now() - MARK_LIFETIME;
        if self
            .0
            .list("sweeps")
            .await?
            .iter()
            .any(|mark| mark.modified > oldest)
        {
            return Err(UploadError::Sweeping);
        }

        self.measure(&id, upload, limit).await
    }

    /// Returns the state of an upload. Fails if the tenant's uploads exceed `limit` bytes when they are complete.
    pub async fn measure(
        &self,
        id: &str,
        upload: &FileUpload,
        limit: u64,
    ) -> Result<UploadState, UploadError> {
        let (parts, lists, uses) =
            tokio::try_join!(self.0.list("parts"), self.0.list("lists"), self.list_uses())?;
        let mut sizes: HashMap<String, u64> = parts
            .into_iter()
            .map(|part| (part.name, part.bytes))
            .collect();

        let own = upload.list_parts();
        let missing = own
            .keys()
            .filter(|name| !sizes.contains_key(**name))
            .map(|name| (*name).to_owned())
            .collect();

        let unused: Vec<_> = lists
            .iter()
            .filter(|list| list.name != id && !uses.iter().any(|used| used.upload == list.name))
            .collect();
        if unused.len() >= MAX_UNUSED {
            let message = format!(
                "the tenant has {MAX_UNUSED} uploads that no task uses; they are deleted after a day"
            );
            return Err(UploadError::OverLimit(message));
        }

        let mut reserve = |parts: BTreeMap<&str, u64>| {
            for (name, bytes) in parts {
                sizes.entry(name.to_owned()).or_insert(bytes);
            }
        };
        reserve(own);
        for list in unused {
            reserve(self.read_list_if_present(&list.name).await?.list_parts());
        }

        let needed: u64 = sizes
            .values()
            .copied()
            .chain(lists.iter().map(|list| list.bytes))
            .sum();
        let free_bytes = limit.checked_sub(needed).ok_or_else(|| {
            UploadError::OverLimit(format!(
                "the tenant's files would need {}, and its limit leaves {} for them; delete computations, or ask an \
                 administrator to raise `max_storage_bytes`",
                format_bytes(needed),
                format_bytes(limit)
            ))
        })?;

        Ok(UploadState {
            id: id.to_owned(),
            missing,
            source: upload.find_source(),
            has_requirements: upload.find_requirements().is_some(),
            free_bytes,
        })
    }

    async fn read_list_if_present(&self, id: &str) -> Result<FileUpload, UploadError> {
        match self.read_list(id).await {
            Err(UploadError::Missing) => Ok(FileUpload::default()),
            list => list,
        }
    }

    async fn list_uses(&self) -> io::Result<Vec<UploadUse>> {
        Ok(self
            .0
            .list("uses")
            .await?
            .into_iter()
            .filter_map(|object| {
                let (task, upload) = object.name.split_once('/')?;
                Some(UploadUse {
                    task: task.to_owned(),
                    upload: upload.to_owned(),
                })
            })
            .collect())
    }

    /// Returns the tasks that use an upload.
    pub async fn list_tasks(&self) -> io::Result<BTreeSet<String>> {
        Ok(self
            .list_uses()
            .await?
            .into_iter()
            .map(|used| used.task)
            .collect())
    }

    /// Keeps an upload as long as a task.
    pub async fn claim(&self, id: &str, task: &str) -> io::Result<()> {
        self.0
            .put(&format!("uses/{task}/{id}"), Bytes::new())
            .await?;
        self.0.put(&format!("claims/{id}"), Bytes::new()).await
    }

    /// Deletes the uploads of a deleted task, except for files that others use. May be repeated after an error.
    pub async fn release(&self, task: &str) -> Result<(), UploadError> {
        let (own, others): (Vec<_>, Vec<_>) = self
            .list_uses()
            .await?
            .into_iter()
            .partition(|used| used.task == task);
        if own.is_empty() {
            return Ok(());
        }

        // A list that was sent again since a task last took it is meant for a new one.
        let claims = self.0.list("claims").await?;
        let is_released = |list: &ListedObject| {
            own.iter().any(|used| used.upload == list.name)
                && claims
                    .iter()
                    .any(|claim| claim.name == list.name && list.modified <= claim.modified)
        };
        self.delete_lists(&others, is_released).await?;

        // After that, so that a repetition still finds them.
        self.0.retain(&format!("uses/{task}"), |_| false).await?;

        // A task that is deleted at the same time may have kept a list for this one.
        let is_shared = own
            .iter()
            .any(|used| others.iter().any(|other| other.upload == used.upload));
        if is_shared {
            self.delete_lists(&self.list_uses().await?, is_released)
                .await
        } else {
            Ok(())
        }
    }

    /// Deletes everything, because the tenant is deleted.
    pub async fn delete_all(&self) -> io::Result<()> {
        for folder in ["lists", "parts", "uses", "claims", "sweeps"] {
            self.0.retain(folder, |_| false).await?;
        }
        Ok(())
    }

    /// Deletes the uploads that no task has used since a day before `now`.
    pub async fn delete_expired(&self, now: Timestamp) -> Result<(), UploadError> {
        self.delete_lists(&self.list_uses().await?, |list| {
            list.modified < now - UNUSED_LIFETIME
        })
        .await
    }

    /// Deletes the selected lists unless they are in use, and then all parts that no list names.
    async fn delete_lists(
        &self,
        uses: &[UploadUse],
        is_selected: impl Fn(&ListedObject) -> bool,
    ) -> Result<(), UploadError> {
        let mark = Uuid::now_v7().to_string();
        self.0.put(&format!("sweeps/{mark}"), Bytes::new()).await?;

        let sweep = async {
            let (unneeded, kept): (Vec<_>, Vec<_>) =
                self.0.list("lists").await?.into_iter().partition(|list| {
                    is_selected(list) && !uses.iter().any(|used| used.upload == list.name)
                });
            let unneeded: Vec<_> = unneeded.into_iter().map(|list| list.name).collect();
            self.0.delete("lists", unneeded.clone()).await?;
            self.0.delete("claims", unneeded).await?;

            let mut needed = HashSet::new();
            for list in kept {
                needed.extend(
                    self.read_list_if_present(&list.name)
                        .await?
                        .files
                        .into_iter()
                        .flat_map(|file| file.parts),
                );
            }
            Ok(self.0.retain("parts", |name| needed.contains(name)).await?)
        };

        let swept = tokio::time::timeout(SWEEP_TIMEOUT, sweep)
            .await
            .unwrap_or(Err(UploadError::Sweeping));

        let oldest = Timestamp::now() - MARK_LIFETIME;
        let marks = self
            .0
            .list("sweeps")
            .await?
            .into_iter()
            .filter(|other| other.name == mark || other.modified < oldest);
        self.0
            .delete("sweeps", marks.map(|mark| mark.name).collect::<Vec<_>>())
            .await?;
        swept
    }
}
