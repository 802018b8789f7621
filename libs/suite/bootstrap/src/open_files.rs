//! Limit of open files. Each connection is an open file.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Raises the soft limit of open files to the hard limit. Many shells set a soft limit of 1,024, far below the default
/// limit of connections. That low limit protects programs that call `select`, which cannot handle more files. Marea
/// never calls `select`.
pub fn raise_open_files_limit() {
    let limit = getrlimit(Resource::Nofile);
    if limit.current == limit.maximum {
        return;
    }
    if let Err(error) = setrlimit(
        Resource::Nofile,
        Rlimit {
            current: limit.maximum,
            ..limit
        },
    ) {
        tracing::warn!(error = %error, max_open_files = limit.current, "cannot raise the limit of open files");
    }
}

/// Returns the soft limit of open files; `None` without a limit.
pub(crate) fn read_open_files_limit() -> Option<u64> {
    getrlimit(Resource::Nofile).current
}
