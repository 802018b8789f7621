//! The file from which a command reads an object of a bucket.
//!
//! Its path is the same on this computer and in a pod, because commands print it. Workers and runs in one folder share
//! the file: each holds a shared lock, and the last one removes it. In a folder without locks, only the workers of
//! one run know of each other.

use std::{
    collections::BTreeMap,
    fs::{self, File, TryLockError},
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
    time::{Duration, SystemTime},
};

use pieces::{ObjectVersion, hash_value, local::lacks_locks};

use crate::Executor;

/// Attempts to get a copy while other workers remove theirs.
const MAX_ATTEMPTS: usize = 100;
/// Modification times of copies are spread over this period. It begins late enough for zip archives.
const STAMP_SECONDS: std::ops::Range<u64> = 400_000_000..1_700_000_000;

/// The number of this process's workers that use a copy or look for it.
static USERS: Mutex<BTreeMap<PathBuf, u32>> = Mutex::new(BTreeMap::new());

/// The bucket of `--each`.
pub trait ObjectSource: Sync {
    /// Writes this version of an object. Fails if it has changed, and ends early if the executor is stopped. If
    /// the store cannot be reached, the error is of the kind [`io::ErrorKind::NotConnected`], and if it refuses
    /// all requests, [`io::ErrorKind::ConnectionRefused`].
    fn download(
        &self,
        key: &str,
        version: &ObjectVersion,
        file: &File,
        executor: &Executor,
    ) -> io::Result<()>;
}

/// A copy in use.
pub(crate) struct ObjectCopy {
    pub path: PathBuf,
    /// `None` until the copy is open.
    file: Option<File>,
}

impl ObjectCopy {
    /// Shares a copy of this version, or has `download` write one.
    pub fn open(
        path: PathBuf,
        version: &ObjectVersion,
        download: impl Fn(&File) -> io::Result<()>,
    ) -> io::Result<Self> {
        // The time identifies the version, and changes if a command writes to the file.
        let seconds =
            STAMP_SECONDS.start + hash_value(version) % (STAMP_SECONDS.end - STAMP_SECONDS.start);
        let stamp = SystemTime::UNIX_EPOCH + Duration::from_secs(seconds & !1);

        let folder = path.parent().unwrap_or(&path).to_owned();
        *USERS
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .entry(path.clone())
            .or_default() += 1;
        let mut copy = Self {
            path: path.clone(),
            file: None,
        };

        for _ in 0..MAX_ATTEMPTS {
            if let Ok(file) = File::open(&path) {
                share_file(&file)?;
                let about = file.metadata()?;
                if about.len() == version.bytes && about.modified()? == stamp && is_at(&file, &path)
                {
                    copy.file = Some(file);
                    return Ok(copy);
                }
                remove_if_unused(&file, &path, false);
            }

            let part = match fs::create_dir_all(&folder)
                .and_then(|()| tempfile::NamedTempFile::new_in(&folder))
            {
                Err(error)
                    if matches!(
                        error.kind(),
                        io::ErrorKind::NotFound | io::ErrorKind::AlreadyExists
                    ) =>
                {
                    continue;
                }
                part => part?,
            };

            download(part.as_file())?;
            part.as_file().set_modified(stamp)?;
            share_file(part.as_file())?;

            copy.file = match part.persist_noclobber(&path) {
                Ok(file) => Some(file),
                Err(refused) if refused.error.kind() != io::ErrorKind::AlreadyExists => {
                    return Err(refused.error);
                }
                Err(refused)
                    if fs::metadata(&path)
                        .and_then(|about| about.modified())
                        .is_ok_and(|time| time != stamp) =>
                {
                    Some(refused.file.persist(&path)?)
                }
                Err(_) => continue,
            };
            return Ok(copy);
        }
        Err(io::Error::other("other workers keep removing its copy"))
    }
}

fn is_at(file: &File, path: &Path) -> bool {
    let inode = |about: io::Result<fs::Metadata>| about.map(|about| about.ino()).ok();
    inode(file.metadata()) == inode(fs::symlink_metadata(path))
}

fn share_file(file: &File) -> io::Result<()> {
    file.lock_shared().or_else(|error| {
        if lacks_locks(&error) {
            Ok(())
        } else {
            Err(error)
        }
    })
}

/// Gives up the lock of a copy. `is_last` decides whether to remove it where there are no locks.
fn remove_if_unused(file: &File, path: &Path, is_last: bool) {
    // Of several users that end at once, at least one gets the exclusive lock.
    let is_unused = match file
        .unlock()
        .map_err(TryLockError::Error)
        .and_then(|()| file.try_lock())
    {
        Err(TryLockError::Error(error)) if lacks_locks(&error) => is_last,
        locked => locked.is_ok(),
    };
    if is_unused && is_at(file, path) {
        let _ = fs::remove_file(path);
    }
}

impl Drop for ObjectCopy {
    fn drop(&mut self) {
        let mut users = USERS.lock().unwrap_or_else(PoisonError::into_inner);
        let others = users.remove(&self.path).unwrap_or(1) - 1;
        users.extend((others > 0).then(|| (self.path.clone(), others)));
        if let Some(file) = self.file.take() {
            remove_if_unused(&file, &self.path, others == 0);
        }
        drop(users);
        self.path
            .ancestors()
            .skip(1)
            .all(|folder| fs::remove_dir(folder).is_ok());
    }
}
