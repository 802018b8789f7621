//! Limits the CPU time of a process, as Kubernetes does for a container.

use std::{fs, io, path::PathBuf};

use crate::{Process, cgroups::Cgroups};

/// The kernel's default period, to which the quota applies.
const PERIOD_MICROSECONDS: f64 = 100_000.0;

/// Limit of one process. Drop it after the process.
#[derive(Debug)]
pub struct CpuLimit {
    quota_file: PathBuf,
    /// Content of that file without a limit.
    unlimited: &'static str,
    _cgroups: Cgroups,
}

impl CpuLimit {
    /// Returns true if this process may limit others.
    pub fn is_available() -> bool {
        rustix::process::geteuid().is_root()
    }

    /// Limits a process to this many cores, at least 0.01.
    pub fn apply(process: &Process, cores: f64) -> io::Result<Self> {
        let pid = process
            .pid()
            .ok_or_else(|| io::Error::other("the process was killed"))?;
        let cgroups = Cgroups::create();

        // Those of cgroups v2 and v1.
        for (name, unlimited) in [("cpu.max", "max"), ("cpu.cfs_quota_us", "-1")] {
            if let Some(quota_file) = cgroups.find_file(name) {
                fs::write(&quota_file, format!("{:.0}", cores * PERIOD_MICROSECONDS))?;
                fs::write(quota_file.with_file_name("cgroup.procs"), pid.to_string())?;
                return Ok(Self {
                    quota_file,
                    unlimited,
                    _cgroups: cgroups,
                });
            }
        }
        Err(io::Error::other("the kernel cannot limit CPU time"))
    }

    /// Lets the process use all cores again.
    pub fn lift(&self) -> io::Result<()> {
        fs::write(&self.quota_file, self.unlimited)
    }
}
