//! The file from which a command reads an object of a bucket.
//!
//! Its path is the same on this computer and in a pod, because commands print it. Workers and runs in one folder share
//! the file: each holds a shared lock, and the last one removes it.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use pieces::{ObjectVersion, hash_value};

use crate::Executor;

/// Attempts to get a copy while other workers remove theirs.
const MAX_ATTEMPTS: usize = 100;
/// Modification times of copies are spread over this period. It begins late enough for zip archives.
const STAMP_SECONDS: std::ops::Range<u64> = 400_000_000..1_700_000_000;

/// The bucket of `--each`.
pub trait ObjectSource: Sync {
    /// Writes this version of an object. Fails if it has changed, and ends early if the executor is stopped. If
    /// the store cannot be reached, the error is of the kind [`io::ErrorKind::NotConnected`].
    fn download(&self, key: &str, version: &ObjectVersion, file: &File, executor: &Executor) -> io::Result<()>;
}

/// A copy in use.
pub(crate) struct ObjectCopy {
    pub path: PathBuf,
    file: File,
}

impl ObjectCopy {
    /// Shares a copy of this version, or has `download` write one.
    pub fn open(
        path: PathBuf,
        version: &ObjectVersion,
        download: impl Fn(&File) -> io::Result<()>,
    ) -> io::Result<Self> {
        // The time identifies the version, and changes if a command writes to the file.
        let seconds = STAMP_SECONDS.start + hash_value(version) % (STAMP_SECONDS.end - STAMP_SECONDS.start);
        let stamp = SystemTime::UNIX_EPOCH + Duration::from_secs(seconds & !1);
        let folder = path.parent().unwrap_or(&path).to_owned();
        for _ in 0..MAX_ATTEMPTS {
            if let Ok(file) = File::open(&path) {
                file.lock_shared()?;
                let about = file.metadata()?;
                if about.len() == version.bytes && about.modified()? == stamp && is_at(&file, &path) {
                    return Ok(Self { path, file });
                }
                drop(Self { path: path.clone(), file });
            }
            let part = match fs::create_dir_all(&folder).and_then(|()| tempfile::NamedTempFile::new_in(&folder)) {
                Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::AlreadyExists) => {
                    continue;
                }
                part => part?,
            };
            if let Err(error) = download(part.as_file()) {
                drop(part);
                remove_empty_folders(&path);
                return Err(error);
            }
            part.as_file().set_modified(stamp)?;
            part.as_file().lock_shared()?;
            match part.persist_noclobber(&path) {
                Ok(file) => return Ok(Self { path, file }),
                Err(refused) if refused.error.kind() != io::ErrorKind::AlreadyExists => return Err(refused.error),
                Err(refused)
                    if fs::metadata(&path).and_then(|about| about.modified()).is_ok_and(|time| time != stamp) =>
                {
                    return Ok(Self { file: refused.file.persist(&path)?, path });
                }
                Err(_) => {}
            }
        }
        Err(io::Error::other("other workers keep removing its copy"))
    }
}

fn is_at(file: &File, path: &Path) -> bool {
    let inode = |about: io::Result<fs::Metadata>| about.map(|about| about.ino()).ok();
    inode(file.metadata()) == inode(fs::symlink_metadata(path))
}

fn remove_empty_folders(path: &Path) {
    path.ancestors().skip(1).all(|folder| fs::remove_dir(folder).is_ok());
}

impl Drop for ObjectCopy {
    fn drop(&mut self) {
        // Of several users that end at once, at least one gets the exclusive lock.
        if self.file.unlock().is_ok() && self.file.try_lock().is_ok() && is_at(&self.file, &self.path) {
            let _ = fs::remove_file(&self.path);
        }
        remove_empty_folders(&self.path);
    }
}
