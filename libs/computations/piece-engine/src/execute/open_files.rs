//! The limit of open files. Commands get the user's limit, because some programs fail or crawl with a larger one.

use std::{ffi::OsStr, process::Command};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Files that one worker has open at most: its bundle, its observer, the pipes of a process that starts, and files that
/// it reads.
const FILES_PER_WORKER: u64 = 11;
/// Files that a run has open besides.
const OTHER_FILES: u64 = 100;

/// Raises the limit of this process if these workers need more. Returns the earlier limit then.
pub(super) fn raise_limit(workers: u32) -> Option<u64> {
    let limit = getrlimit(Resource::Nofile);
    let needed = (u64::from(workers) * FILES_PER_WORKER + OTHER_FILES)
        .min(limit.maximum.unwrap_or(u64::MAX));
    let earlier = limit.current.filter(|current| *current < needed)?;
    setrlimit(
        Resource::Nofile,
        Rlimit {
            current: Some(needed),
            ..limit
        },
    )
    .ok()
    .map(|()| earlier)
}

/// Returns a command that runs a program with this limit. Without unsafe code, only a shell can set it in the child.
pub(super) fn create_limited_command(program: &OsStr, limit: u64) -> Command {
    let mut command = Command::new("/bin/sh");
    command
        .args(["-c", &format!("ulimit -S -n {limit}; exec \"$0\" \"$@\"")])
        .arg(program);
    command
}
