//! A child of this process, whether a tracer or the standard library has started it.

use std::{
    io,
    os::unix::process::ExitStatusExt as _,
    process::{ChildStderr, ChildStdin, ChildStdout, ExitStatus},
};

use rustix::process::Pid;

/// A running command with its pipes.
#[derive(Debug)]
pub struct Child {
    /// Id of the process.
    pub pid: Pid,
    /// Its standard input.
    pub stdin: Option<ChildStdin>,
    /// Its standard output.
    pub stdout: Option<ChildStdout>,
    /// Its standard error.
    pub stderr: Option<ChildStderr>,
}

/// Exit status and resource usage of a child, including the children that it waited for.
#[derive(Debug, Clone, Copy)]
pub struct ChildUsage {
    /// Exit code or signal.
    pub status: ExitStatus,
    /// CPU time.
    pub cpu_micros: u64,
    /// Peak memory of the largest process.
    pub memory_kib: u64,
}

impl From<std::process::Child> for Child {
    fn from(mut child: std::process::Child) -> Self {
        let pid = Pid::from_child(&child);
        Self {
            pid,
            stdin: child.stdin.take(),
            stdout: child.stdout.take(),
            stderr: child.stderr.take(),
        }
    }
}

impl Child {
    /// Waits for the end of the process, and reaps it.
    #[expect(unsafe_code, reason = "only wait4 returns the usage of one child")]
    pub fn wait(self) -> io::Result<ChildUsage> {
        drop(self.stdin);

        let mut status = 0;
        // SAFETY: `rusage` consists of integers.
        let mut usage: libc::rusage = unsafe { std::mem::zeroed() };
        // SAFETY: both pointers refer to local variables.
        while unsafe { libc::wait4(self.pid.as_raw_pid(), &raw mut status, 0, &raw mut usage) } < 0
        {
            let error = io::Error::last_os_error();
            if error.kind() != io::ErrorKind::Interrupted {
                return Err(error);
            }
        }

        let to_micros = |time: libc::timeval| time.tv_sec as u64 * 1_000_000 + time.tv_usec as u64;
        Ok(ChildUsage {
            status: ExitStatus::from_raw(status),
            cpu_micros: to_micros(usage.ru_utime) + to_micros(usage.ru_stime),
            // macOS counts bytes.
            memory_kib: usage.ru_maxrss as u64 >> if cfg!(target_os = "macos") { 10 } else { 0 },
        })
    }
}
