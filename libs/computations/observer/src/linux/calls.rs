//! The system calls at which a process stops, and where their arguments are.

use std::ffi::c_long;

use crate::Access;

/// Positions of the arguments that give a path.
#[derive(Debug, Clone, Copy)]
pub(super) struct PathArgument {
    /// The folder in which a relative path begins, unless that is the working folder.
    pub folder: Option<usize>,
    pub text: usize,
}

const fn plain(text: usize) -> PathArgument {
    PathArgument { folder: None, text }
}

/// Returns the path of a call such as `openat`, which follows its folder.
const fn at(folder: usize) -> PathArgument {
    PathArgument {
        folder: Some(folder),
        text: folder + 1,
    }
}

/// What a call does.
#[derive(Debug, Clone, Copy)]
pub(super) enum Call {
    Use(Access, PathArgument),
    /// Asks for the permissions that follow the path.
    Check(PathArgument),
    Symlink(PathArgument),
    /// The flags follow the path.
    Open(PathArgument),
    /// The flags are at the beginning of a structure that follows the path.
    OpenHow(PathArgument),
    /// Has the position of its flags.
    Stat(PathArgument, usize),
    /// Reads the attributes of a link itself.
    #[cfg_attr(
        not(target_arch = "x86_64"),
        expect(dead_code, reason = "only x86-64 has lstat")
    )]
    StatLink(PathArgument),
    Rename(PathArgument, PathArgument),
    Link(PathArgument, PathArgument),
    /// Uses the open file in its first argument.
    UseOpen(Access),
    Connect,
    Bind,
    /// Replaces standard input or output.
    Duplicate,
    /// Writes to standard error.
    Print {
        is_vector: bool,
    },
    Signal {
        has_pidfd: bool,
    },
    /// Traces a process, or starts one that nobody may trace.
    Trace,
    /// Installs a filter of its own, which may forbid installing any further one.
    #[cfg_attr(
        not(target_arch = "x86_64"),
        expect(dead_code, reason = "only x86-64 has a second filter")
    )]
    Sandbox,
    /// Reads or sets the cores on which a thread may run.
    Cores,
    /// Creates an io_uring.
    Ring,
    /// Changes which files the paths refer to.
    Enter,
}

/// When a call stops a process. The first number is the position of an argument, whose lower half is compared.
#[derive(Debug, Clone, Copy)]
pub(super) enum Condition {
    Always,
    HasBits(usize, u32),
    LacksBits(usize, u32),
    Equals(usize, u32),
    Below(usize, u32),
}

/// `fstat` is often such a call with an empty path.
const fn has_path(flags: usize) -> Condition {
    Condition::LacksBits(flags, libc::AT_EMPTY_PATH as u32)
}

pub(super) type CallRule = (c_long, Call, Condition);

/// On x86-64, only the processes within pipes stop at these.
pub(super) const PRINTING_CALLS: &[CallRule] = &[
    (
        libc::SYS_write,
        Call::Print { is_vector: false },
        Condition::Equals(0, 2),
    ),
    (
        libc::SYS_writev,
        Call::Print { is_vector: true },
        Condition::Equals(0, 2),
    ),
];

/// The most frequent ones come first.
const COMMON_CALLS: &[CallRule] = &[
    (libc::SYS_openat, Call::Open(at(0)), Condition::Always),
    (libc::SYS_newfstatat, Call::Stat(at(0), 3), has_path(3)),
    (libc::SYS_statx, Call::Stat(at(0), 2), has_path(2)),
    (
        libc::SYS_clone,
        Call::Trace,
        Condition::HasBits(0, libc::CLONE_UNTRACED as u32),
    ),
    (
        libc::SYS_execve,
        Call::Use(Access::Run, plain(0)),
        Condition::Always,
    ),
    (
        libc::SYS_execveat,
        Call::Use(Access::Run, at(0)),
        Condition::Always,
    ),
    (libc::SYS_openat2, Call::OpenHow(at(0)), Condition::Always),
    (libc::SYS_faccessat, Call::Check(at(0)), Condition::Always),
    (libc::SYS_faccessat2, Call::Check(at(0)), Condition::Always),
    (
        libc::SYS_chdir,
        Call::Use(Access::Probe, plain(0)),
        Condition::Always,
    ),
    (
        libc::SYS_readlinkat,
        Call::Use(Access::ReadLink, at(0)),
        Condition::Always,
    ),
    (
        libc::SYS_getdents64,
        Call::UseOpen(Access::List),
        Condition::Always,
    ),
    (
        libc::SYS_truncate,
        Call::Use(Access::Write, plain(0)),
        Condition::Always,
    ),
    (
        libc::SYS_mkdirat,
        Call::Use(Access::MakeFolder, at(0)),
        Condition::Always,
    ),
    (
        libc::SYS_unlinkat,
        Call::Use(Access::Remove, at(0)),
        Condition::Always,
    ),
    (libc::SYS_symlinkat, Call::Symlink(at(1)), Condition::Always),
    (
        libc::SYS_linkat,
        Call::Link(at(0), at(2)),
        Condition::Always,
    ),
    (RENAMEAT, Call::Rename(at(0), at(2)), Condition::Always),
    (
        libc::SYS_renameat2,
        Call::Rename(at(0), at(2)),
        Condition::Always,
    ),
    (
        libc::SYS_flock,
        Call::UseOpen(Access::Lock),
        Condition::Always,
    ),
    (libc::SYS_connect, Call::Connect, Condition::Always),
    (libc::SYS_bind, Call::Bind, Condition::Always),
    (libc::SYS_dup3, Call::Duplicate, Condition::Below(1, 2)),
    (
        libc::SYS_kill,
        Call::Signal { has_pidfd: false },
        Condition::HasBits(1, u32::MAX),
    ),
    (
        libc::SYS_pidfd_send_signal,
        Call::Signal { has_pidfd: true },
        Condition::HasBits(1, u32::MAX),
    ),
    (libc::SYS_sched_getaffinity, Call::Cores, Condition::Always),
    (libc::SYS_sched_setaffinity, Call::Cores, Condition::Always),
    (libc::SYS_ptrace, Call::Trace, Condition::Always),
    (libc::SYS_io_uring_setup, Call::Ring, Condition::Always),
    (libc::SYS_mount, Call::Enter, Condition::Always),
    (libc::SYS_chroot, Call::Enter, Condition::Always),
    (libc::SYS_pivot_root, Call::Enter, Condition::Always),
    (libc::SYS_setns, Call::Enter, Condition::Always),
];

/// `libc` lacks the number for ARM64.
const RENAMEAT: c_long = if cfg!(target_arch = "x86_64") {
    264
} else {
    38
};

#[cfg(target_arch = "x86_64")]
const PLATFORM_CALLS: &[CallRule] = &[
    (libc::SYS_open, Call::Open(plain(0)), Condition::Always),
    (
        libc::SYS_creat,
        Call::Use(Access::Truncate, plain(0)),
        Condition::Always,
    ),
    (
        libc::SYS_stat,
        Call::Use(Access::Stat, plain(0)),
        Condition::Always,
    ),
    (libc::SYS_lstat, Call::StatLink(plain(0)), Condition::Always),
    (libc::SYS_access, Call::Check(plain(0)), Condition::Always),
    (
        libc::SYS_readlink,
        Call::Use(Access::ReadLink, plain(0)),
        Condition::Always,
    ),
    (
        libc::SYS_getdents,
        Call::UseOpen(Access::List),
        Condition::Always,
    ),
    (
        libc::SYS_mkdir,
        Call::Use(Access::MakeFolder, plain(0)),
        Condition::Always,
    ),
    (
        libc::SYS_unlink,
        Call::Use(Access::Remove, plain(0)),
        Condition::Always,
    ),
    (
        libc::SYS_rmdir,
        Call::Use(Access::Remove, plain(0)),
        Condition::Always,
    ),
    (
        libc::SYS_symlink,
        Call::Symlink(plain(1)),
        Condition::Always,
    ),
    (
        libc::SYS_link,
        Call::Link(plain(0), plain(1)),
        Condition::Always,
    ),
    (
        libc::SYS_rename,
        Call::Rename(plain(0), plain(1)),
        Condition::Always,
    ),
    (libc::SYS_dup2, Call::Duplicate, Condition::Below(1, 2)),
    (libc::SYS_seccomp, Call::Sandbox, Condition::Below(0, 2)),
    (
        libc::SYS_prctl,
        Call::Sandbox,
        Condition::Equals(0, libc::PR_SET_SECCOMP as u32),
    ),
];

#[cfg(not(target_arch = "x86_64"))]
const PLATFORM_CALLS: &[CallRule] = PRINTING_CALLS;

/// Returns the calls at which every process stops.
pub(super) fn list_calls() -> impl Iterator<Item = &'static CallRule> {
    COMMON_CALLS.iter().chain(PLATFORM_CALLS)
}

pub(super) fn find_call(number: c_long) -> Option<Call> {
    list_calls()
        .chain(PRINTING_CALLS)
        .find(|(own, ..)| *own == number)
        .map(|(_, call, _)| *call)
}
