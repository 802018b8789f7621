//! Measures the memory that further processes can use, on this computer and within the cgroups of this process.

use std::{fs, path::Path, process::Command};

/// Names of the files and figures of a version of cgroups.
struct MemoryFiles {
    folder: &'static str,
    limits: &'static [&'static str],
    /// Figures in `memory.stat` for memory that the kernel cannot free, including that of nested cgroups.
    figures: [&'static str; 2],
}

const VERSION_1: MemoryFiles = MemoryFiles {
    folder: "memory",
    limits: &["memory.limit_in_bytes"],
    figures: ["total_rss", "total_shmem"],
};
const VERSION_2: MemoryFiles = MemoryFiles {
    folder: "",
    limits: &["memory.max", "memory.high"],
    figures: ["anon", "shmem"],
};

/// Returns bytes.
pub fn measure_memory() -> Option<f64> {
    let Ok(report) = fs::read_to_string("/proc/meminfo") else {
        // macOS says only how much it has.
        let output = Command::new("sysctl")
            .args(["-n", "hw.memsize"])
            .output()
            .ok()?;
        return String::from_utf8_lossy(&output.stdout).trim().parse().ok();
    };
    let line = report
        .lines()
        .find_map(|line| line.strip_prefix("MemAvailable:"))?;
    let available = line.trim().strip_suffix(" kB")?.parse::<f64>().ok()? * 1024.0;
    let cgroups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    Some(available.min(measure_cgroups(Path::new("/sys/fs/cgroup"), &cgroups)))
}

/// Returns the least room in a cgroup of this process, or in one that contains it. Slurm sets its limit above the
/// cgroup of a task.
fn measure_cgroups(root: &Path, cgroups: &str) -> f64 {
    let mut least = f64::INFINITY;
    for line in cgroups.lines() {
        let (files, path) = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
            [_, "", path] => (VERSION_2, path),
            [_, controllers, path] if controllers.split(',').any(|name| name == "memory") => {
                (VERSION_1, path)
            }
            _ => continue,
        };

        // A container may see only the end of its path, which is then the root.
        for cgroup in Path::new(path.trim_start_matches('/')).ancestors() {
            let read = |name: &str| {
                fs::read_to_string(root.join(files.folder).join(cgroup).join(name))
                    .unwrap_or_default()
            };

            let statistics = read("memory.stat");
            let figures = statistics.lines().filter_map(|line| line.split_once(' '));
            let used: f64 = figures
                .filter(|(name, _)| files.figures.contains(name))
                .filter_map(|(_, bytes)| bytes.parse::<f64>().ok())
                .sum();

            let limits = files
                .limits
                .iter()
                .filter_map(|name| read(name).trim().parse::<f64>().ok());
            least = limits
                .map(|limit| (limit - used).max(0.0))
                .fold(least, f64::min);
        }
    }

    least
}

#[cfg(test)]
mod tests;
