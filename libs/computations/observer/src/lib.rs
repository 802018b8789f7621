//! Sees which files the processes of a command use, and how the programs within its pipes end. Needs Linux, but no root.
//!
//! A [`Tracer`] has two helper processes, both copies of the calling program. The *spawner* installs a seccomp filter
//! once, and starts each command as a child of the caller. The filter stops a process at each call that names a file,
//! and the *tracer* notes the call through ptrace. A filter cannot be removed, and its calls fail without a tracer. So
//! the tracer lives until the last process has ended, even if the caller is killed.
//!
//! This crate reports what happened. `piece-engine` decides what counts for reuse.

#![cfg_attr(
    not(any(
        test,
        all(
            target_os = "linux",
            any(target_arch = "x86_64", target_arch = "aarch64")
        )
    )),
    expect(dead_code, reason = "only Linux produces events")
)]

mod child;
mod event;
#[cfg(all(
    target_os = "linux",
    any(target_arch = "x86_64", target_arch = "aarch64")
))]
mod linux;
mod obstacle;
mod trace;
#[cfg(not(all(
    target_os = "linux",
    any(target_arch = "x86_64", target_arch = "aarch64")
)))]
mod unsupported;

pub use child::{Child, ChildUsage};
pub use event::{Access, FileKind, FileStat, FolderEntry, LOCK_ENDING};
#[cfg(all(
    target_os = "linux",
    any(target_arch = "x86_64", target_arch = "aarch64")
))]
pub use linux::{Tracer, is_observed, run_helper};
pub use obstacle::{find_blind_spot, find_obstacle};
pub use trace::{FileUse, PipeFailure, Trace};
#[cfg(not(all(
    target_os = "linux",
    any(target_arch = "x86_64", target_arch = "aarch64")
)))]
pub use unsupported::{Tracer, is_observed, run_helper};

/// Starts a helper process, and notes that it is no orphan.
pub type HelperStarter<'s> =
    &'s dyn Fn(&mut std::process::Command) -> std::io::Result<std::process::Child>;
