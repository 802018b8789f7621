//! Lets only one process work on a run.
//!
//! The home folders of some clusters have no `flock`. There, each process creates a file `owner-PID@HOST`, and holds
//! the lock if it then finds no such file of another process.

use std::{
    fs::{self, File, TryLockError},
    io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use rustix::{io::Errno, process::Pid};

use super::create_private_folder;
use crate::{Error, IoContext as _, RawText, Result};

pub(super) const LOCK_FILE: &str = "lock";
const OWNER_PREFIX: &str = "owner-";
/// `ENOTSUPP`, which is internal to Linux, but which NFS and Lustre pass on.
const INTERNAL_UNSUPPORTED: i32 = 524;
/// Time for which a start waits for the lock. Readers take it for a moment, to see whether the run is in progress.
const LOCK_TIMEOUT: Duration = Duration::from_millis(300);
/// Pause between two attempts to take the lock.
pub(super) const LOCK_PAUSE: Duration = Duration::from_millis(10);

/// The lock of a run, held until it is dropped.
pub struct RunLock {
    _file: File,
    /// The file that stands for the lock in a folder without `flock`.
    owner: Option<PathBuf>,
}

impl Drop for RunLock {
    fn drop(&mut self) {
        // It is gone if the run was deleted.
        let _ = self.owner.as_ref().map(fs::remove_file);
    }
}

/// Returns true for the error of a file system that has no locks.
pub fn lacks_locks(error: &io::Error) -> bool {
    let codes = [Errno::NOSYS, Errno::OPNOTSUPP, Errno::NOLCK].map(Errno::raw_os_error);
    error
        .raw_os_error()
        .is_some_and(|code| code == INTERNAL_UNSUPPORTED || codes.contains(&code))
}

/// Returns true if a process holds the lock of this folder.
pub(super) fn is_locked(folder: &Path) -> bool {
    File::open(folder.join(LOCK_FILE)).is_ok_and(|lock| match lock.try_lock_shared() {
        Err(TryLockError::Error(error)) if lacks_locks(&error) => {
            list_owners(folder).next().is_some()
        }
        locked => locked.is_err(),
    })
}

/// Returns true for a file that belongs to the lock.
pub(super) fn is_lock_file(name: &std::ffi::OsStr) -> bool {
    name == LOCK_FILE || name.to_string_lossy().starts_with(OWNER_PREFIX)
}

/// Creates the folder of the run `name`, and takes its lock.
#[expect(clippy::disallowed_methods, reason = "this crate blocks")]
pub(super) fn take_lock(folder: &Path, name: &str) -> Result<RunLock> {
    let path = folder.join(LOCK_FILE);
    let began = Instant::now();
    loop {
        create_private_folder(folder)?;
        let file = File::options()
            .append(true)
            .create(true)
            .open(&path)
            .on_path("write", &path)?;

        let inode = |about: io::Result<fs::Metadata>| about.map(|about| about.ino()).ok();
        let mut other = None;
        match file.try_lock() {
            // Otherwise the run was deleted in the meantime.
            Ok(()) if inode(file.metadata()) == inode(fs::metadata(&path)) => {
                return Ok(RunLock {
                    _file: file,
                    owner: None,
                });
            }
            Err(TryLockError::Error(error)) if lacks_locks(&error) => {
                let own = folder.join(format!(
                    "{OWNER_PREFIX}{}@{}",
                    std::process::id(),
                    read_host()
                ));
                File::create(&own).on_path("write", &own)?;
                let lock = RunLock {
                    _file: file,
                    owner: Some(own.clone()),
                };
                other = list_owners(folder).find(|owner| *owner != own);
                if other.is_none() {
                    return Ok(lock);
                }
            }
            Err(TryLockError::Error(error)) => return Err(error).on_path("lock", &path),
            _ => {}
        }

        if began.elapsed() >= LOCK_TIMEOUT {
            let mut hint =
                "wait for its end, stop it there with Ctrl-C, or use another name".to_owned();
            hint.extend(other.map(|file| {
                format!(
                    "; if that process is gone, delete {}",
                    RawText::from(&*file)
                )
            }));
            return Err(Error::invalid(
                format!("the run `{name}` is in progress in another process"),
                hint,
            ));
        }

        // Two processes that have seen each other must not try again at the same time.
        std::thread::sleep(LOCK_PAUSE + Duration::from_millis(u64::from(std::process::id() % 16)));
    }
}

fn read_host() -> String {
    rustix::system::uname()
        .nodename()
        .to_string_lossy()
        .replace('/', "-")
}

/// Returns the files of the processes that may still run, and deletes the others. Only those of this computer can be
/// known to have ended.
fn list_owners(folder: &Path) -> impl Iterator<Item = PathBuf> {
    let own_host = read_host();
    fs::read_dir(folder)
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(move |entry| {
            let name = entry.file_name().into_string().ok()?;
            let (process, host) = name.strip_prefix(OWNER_PREFIX)?.split_once('@')?;
            let process = Pid::from_raw(process.parse::<u32>().ok()?.try_into().ok()?)?;
            if host == own_host && rustix::process::test_kill_process(process).is_err() {
                let _ = fs::remove_file(entry.path());
                return None;
            }
            Some(entry.path())
        })
}
