//! Lock file that lets only one process use a data folder. The system releases the lock when that process dies.

use std::{
    fs::{DirBuilder, File, OpenOptions, TryLockError},
    io::{self, Read, Seek, Write},
    os::unix::fs::DirBuilderExt as _,
    path::Path,
};

use crate::Error;

#[cfg(test)]
mod tests;

const LOCK_FILE: &str = "marea.lock";

/// Exclusive right to a data folder until dropped. [`Database`](crate::Database) acquires it itself; use this type only
/// to work on the files without opening the database.
#[derive(Debug)]
pub struct FolderLock(File);

impl FolderLock {
    /// Locks the folder, and creates it if absent. Fails with [`Error::InUse`] if another process has locked it.
    pub fn acquire(folder: &Path) -> Result<Self, Error> {
        let failed = |source| Error::from_io(folder, source);
        // The data includes Kubernetes Secrets, so only the owner may read the folder.
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(folder)
            .map_err(failed)?;

        let mut file = open_lock_file(folder).map_err(failed)?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                return Err(Error::InUse {
                    pid: read_process_id(&mut file),
                });
            }
            Err(TryLockError::Error(e)) => {
                let hint =
                    "if its file system has no locks, name a folder on a local disk with --data";
                return Err(failed(io::Error::new(
                    e.kind(),
                    format!("it cannot be locked: {e}; {hint}"),
                )));
            }
        }
        write_process_id(&mut file).map_err(failed)?;

        // The folder's own directory entry must survive power loss as well. Not every file system can sync a folder.
        let parent = match folder.parent() {
            // The parent of a relative path such as `.marea`.
            Some(parent) if parent.as_os_str().is_empty() => Path::new("."),
            Some(parent) => parent,
            None => folder,
        };
        let _unsupported = File::open(parent).and_then(|parent| parent.sync_all());
        Ok(Self(file))
    }
}

impl Drop for FolderLock {
    fn drop(&mut self) {
        // Closing is not enough: a child that another thread is starting has a copy of the file until it calls `exec`.
        let _ = self.0.unlock();
    }
}

fn open_lock_file(folder: &Path) -> io::Result<File> {
    OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .open(folder.join(LOCK_FILE))
}

fn write_process_id(file: &mut File) -> io::Result<()> {
    file.set_len(0)?;
    file.rewind()?;
    write!(file, "{}", std::process::id())
}

fn read_process_id(file: &mut File) -> u32 {
    let mut pid = String::new();
    file.read_to_string(&mut pid)
        .ok()
        .and_then(|_| pid.trim().parse().ok())
        .unwrap_or(0)
}
