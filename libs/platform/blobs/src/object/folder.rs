//! Stores blobs as files. Unlike `object_store`, sorts lists without reading the whole tree, syncs deletes, and shares
//! syncs between concurrent creates.

mod create;
mod sync;
#[cfg(test)]
mod tests;

use std::{
    fs::{self, DirEntry},
    io::{self, ErrorKind},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use jiff::Timestamp;

use self::create::Creator;
use crate::{BlobEntry, Error, FOLDER_FAULT};

/// Folder of an [`ObjectBlobs`](super::ObjectBlobs).
#[derive(Clone)]
pub(super) struct Folder {
    root: PathBuf,
    deadline: Duration,
    creator: Arc<Creator>,
}

impl Folder {
    pub(super) fn new(root: PathBuf, deadline: Duration) -> Self {
        Self {
            creator: Arc::new(Creator::new(root.clone())),
            root,
            deadline,
        }
    }

    /// Writes a new file. Returns `false` if the file exists.
    pub(super) async fn create(&self, key: &str, body: Bytes) -> Result<bool, Error> {
        let creator = self.creator.clone();
        let key = key.to_owned();
        self.run_blocking(move |root| creator.create(&root.join(key), &body))
            .await
    }

    pub(super) async fn get(&self, key: &str) -> Result<Option<Bytes>, Error> {
        let key = key.to_owned();
        self.run_blocking(move |root| read_file(&root.join(key)))
            .await
    }

    async fn run_blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> Result<T, Error> {
        let root = self.root.clone();
        let task = tokio::task::spawn_blocking(move || work(&root));
        let Ok(finished) = tokio::time::timeout(self.deadline, task).await else {
            return Err(Error::Unavailable(
                "the folder did not respond in time".to_owned(),
            ));
        };
        let result = finished.map_err(|panicked| Error::Unavailable(panicked.to_string()))?;
        result.map_err(|error| self.explain_error(&error))
    }

    /// Converts the error of a file operation. Names the remedy if the error lasts until somebody repairs the folder.
    pub(super) fn explain_error(&self, error: &(dyn std::error::Error + 'static)) -> Error {
        let mut causes = std::iter::successors(Some(error), |&cause| cause.source());
        let root = self.root.display();

        Error::Unavailable(
            match causes
                .find_map(|cause| cause.downcast_ref::<io::Error>())
                .map(io::Error::kind)
            {
                Some(ErrorKind::StorageFull | ErrorKind::QuotaExceeded) => {
                    format!(
                        "{FOLDER_FAULT}{root} cannot be written, because its disk is full; free some space"
                    )
                }
                Some(ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem) => {
                    format!(
                        "{FOLDER_FAULT}{root} cannot be used ({error}); let Marea read and write all of its files"
                    )
                }
                _ => format!("{root}: {error}"),
            },
        )
    }

    pub(super) async fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<BlobEntry>, Error> {
        let mut walk = FolderWalk {
            after: after.unwrap_or("").to_owned(),
            limit,
            found: vec![],
        };
        let prefix = prefix.to_owned();
        self.run_blocking(move |root| {
            walk.visit(&root.join(&prefix), &prefix)
                .map(|()| walk.found)
        })
        .await
    }

    pub(super) async fn delete(&self, key: &str) -> Result<(), Error> {
        let key = key.to_owned();
        self.run_blocking(move |root| remove_file(&root.join(key)))
            .await
    }
}

/// Reads a file. Folders, and paths below a file, are not blobs.
fn read_file(path: &Path) -> io::Result<Option<Bytes>> {
    match fs::read(path) {
        Ok(body) => Ok(Some(body.into())),
        Err(e)
            if matches!(
                e.kind(),
                ErrorKind::NotFound | ErrorKind::IsADirectory | ErrorKind::NotADirectory
            ) =>
        {
            Ok(None)
        }
        Err(error) => Err(error),
    }
}

/// Deletes a file and syncs the folder. Otherwise a deleted file, such as a token, could reappear after a power
/// failure.
fn remove_file(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Ok(()) => path
            .parent()
            .map_or(Ok(()), |parent| fs::File::open(parent)?.sync_all()),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

/// Lists files in the order of their keys.
struct FolderWalk {
    after: String,
    limit: usize,
    found: Vec<BlobEntry>,
}

impl FolderWalk {
    /// Visits a folder whose key is `prefix`: empty, or ending with `/`.
    fn visit(&mut self, folder: &Path, prefix: &str) -> io::Result<()> {
        let entries = match fs::read_dir(folder) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
            entries => entries?,
        };
        let mut children = entries
            .map(|entry| child_key(&entry?, prefix))
            .collect::<io::Result<Vec<_>>>()?;
        children.sort_unstable();

        for key in children.into_iter().flatten() {
            if self.found.len() >= self.limit {
                break;
            }
            let name = key.strip_prefix(prefix).unwrap_or(&key);
            let path = folder.join(name);
            if !key.ends_with('/') {
                self.add_file(&path, key)?;
            } else if key > self.after || self.after.starts_with(&key) {
                self.visit(&path, &key)?;
            }
        }
        Ok(())
    }

    fn add_file(&mut self, path: &Path, key: String) -> io::Result<()> {
        if key <= self.after {
            return Ok(());
        }
        match fs::metadata(path).and_then(|meta| meta.modified()) {
            Ok(time) => self.found.push(BlobEntry {
                key,
                modified: Timestamp::try_from(time).unwrap_or_default(),
            }),
            // Deleted after the folder was read.
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

/// Returns the key of a file, or of a folder with a trailing `/`, so that children sort like whole paths. `None` for
/// unfinished writes, whose names contain a `#`.
fn child_key(entry: &DirEntry, prefix: &str) -> io::Result<Option<String>> {
    let Ok(name) = entry.file_name().into_string() else {
        return Ok(None);
    };
    let slash = if entry.file_type()?.is_dir() { "/" } else { "" };
    Ok((!name.contains('#')).then(|| format!("{prefix}{name}{slash}")))
}
