//! Keeps the container below its memory limit, and knows when a command was killed for that.
//!
//! With cgroups v2, the kernel kills the whole container at the limit. So the runner kills the command shortly before.

use std::{
    fs::{self, File},
    os::unix::fs::FileExt as _,
    path::Path,
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
    time::Duration,
};

use piece_engine::{Executor, MemoryLimit};
use pieces::{format::format_bytes, remove_folder};

/// Memory that stays free.
const MARGIN_BYTES: u64 = 8 << 20;
/// About the highest speed at which a program fills memory, in bytes per second.
const FILL_RATE: f64 = 4e9;
const MIN_PAUSE: Duration = Duration::from_millis(2);
const MAX_PAUSE: Duration = Duration::from_millis(200);
/// Without a limit, cgroups v1 report about 2^63.
const NO_LIMIT_BYTES: u64 = 1 << 60;

/// Names of the files and figures of a version of cgroups.
struct CgroupFiles {
    folder: &'static str,
    limit: &'static str,
    /// Counts the processes that the kernel has killed.
    events: &'static str,
    /// Figures in `memory.stat` that the kernel cannot free, unlike cached files.
    figures: &'static [&'static str],
}

const VERSIONS: [CgroupFiles; 2] = [
    CgroupFiles {
        folder: "",
        limit: "memory.max",
        events: "memory.events",
        figures: &["anon", "shmem", "pagetables"],
    },
    CgroupFiles {
        folder: "memory",
        limit: "memory.limit_in_bytes",
        events: "memory.oom_control",
        figures: &["total_rss", "total_shmem"],
    },
];

struct Cgroup {
    events: File,
    statistics: File,
    figures: &'static [&'static str],
    limit: Option<u64>,
}

impl Cgroup {
    fn open(root: &Path) -> Option<Self> {
        VERSIONS.iter().find_map(|files| {
            let folder = root.join(files.folder);
            let limit = fs::read_to_string(folder.join(files.limit))
                .ok()?
                .trim()
                .parse()
                .ok();
            Some(Self {
                events: File::open(folder.join(files.events)).ok()?,
                statistics: File::open(folder.join("memory.stat")).ok()?,
                figures: files.figures,
                limit: limit.filter(|limit| *limit < NO_LIMIT_BYTES),
            })
        })
    }

    fn count_kills(&self) -> u64 {
        add_figures(&self.events, &["oom_kill"])
    }

    /// Returns the bytes that commands may still take.
    fn measure_room(&self) -> Option<u64> {
        Some(
            self.limit?
                .saturating_sub(MARGIN_BYTES + add_figures(&self.statistics, self.figures)),
        )
    }
}

fn add_figures(file: &File, names: &[&str]) -> u64 {
    let mut buffer = [0; 4_096];
    let length = file.read_at(&mut buffer, 0).unwrap_or_default();
    let lines = std::str::from_utf8(&buffer[..length])
        .unwrap_or_default()
        .lines();
    let figures = lines
        .filter_map(|line| line.split_once(' '))
        .filter(|(name, _)| names.contains(name));
    figures
        .filter_map(|(_, number)| number.parse::<u64>().ok())
        .sum()
}

pub struct MemoryWatch {
    cgroup: Option<Cgroup>,
    /// Number of the kernel's kills that a piece has been blamed for.
    known_kills: AtomicU64,
    has_killed: AtomicBool,
    reason: String,
}

impl MemoryWatch {
    /// Opens the cgroup that is mounted at `root`. `memory` is the limit as the user wrote it.
    pub fn open(root: &Path, memory: Option<&str>) -> Self {
        let cgroup = Cgroup::open(root);
        let reason = match (memory, cgroup.as_ref().and_then(|cgroup| cgroup.limit)) {
            (Some(memory), _) => format!("out of memory: it exceeded {memory}; raise --memory"),
            (None, Some(limit)) => {
                format!(
                    "out of memory: it exceeded {} or the free memory of its node; raise --memory",
                    format_bytes(limit)
                )
            }
            (None, None) => {
                "out of memory: it exceeded the free memory of its node; raise --memory".to_owned()
            }
        };

        let known_kills = cgroup.as_ref().map_or(0, Cgroup::count_kills).into();
        Self {
            cgroup,
            known_kills,
            has_killed: AtomicBool::new(false),
            reason,
        }
    }

    /// Kills the commands if they are about to reach the limit. Returns the time until the next look; `None` without a
    /// limit.
    pub fn enforce(&self, executor: &Executor) -> Option<Duration> {
        let room = self.cgroup.as_ref()?.measure_room()?;
        if room == 0 {
            self.has_killed.store(true, Ordering::SeqCst);
            executor.kill_commands();
            return Some(MAX_PAUSE);
        }
        Some(Duration::from_secs_f64(room as f64 / FILL_RATE).clamp(MIN_PAUSE, MAX_PAUSE))
    }
}

impl MemoryLimit for MemoryWatch {
    fn take_excess(&self) -> Option<String> {
        let kills = self.cgroup.as_ref()?.count_kills();
        let has_new_kills = self.known_kills.swap(kills, Ordering::SeqCst) != kills;
        if !has_new_kills && !self.has_killed.load(Ordering::SeqCst) {
            return None;
        }
        clear_shared_memory();
        self.has_killed.store(false, Ordering::SeqCst);
        Some(self.reason.clone())
    }
}

/// Removes what killed commands have left in shared memory, which counts toward the limit.
pub fn clear_shared_memory() {
    // Outside a container, the folder belongs to others.
    if std::process::id() == 1 {
        fs::read_dir("/dev/shm")
            .into_iter()
            .flatten()
            .flatten()
            .for_each(|entry| remove_folder(&entry.path()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The machines of the tests have cgroups v1, so these files stand in for v2.
    #[test]
    fn with_cgroups_v2_cached_files_do_not_count_and_a_full_container_blames_one_piece() {
        let root = tempfile::tempdir().expect("a folder");
        let write =
            |name: &str, text: String| fs::write(root.path().join(name), text).expect("written");
        let fill = |mebibytes: u64| {
            write(
                "memory.stat",
                format!("anon {}\nfile 99000000\nshmem 1048576\n", mebibytes << 20),
            )
        };

        write("memory.max", format!("{}\n", 128 << 20));
        write("memory.events", "low 0\noom 3\noom_kill 0\n".to_owned());
        fill(100);

        let watch = MemoryWatch::open(root.path(), Some("128Mi"));
        let executor = Executor::new(vec![]);
        assert!(
            watch
                .enforce(&executor)
                .is_some_and(|pause| pause < Duration::from_millis(10))
        );
        assert_eq!(watch.take_excess(), None);

        fill(119);
        watch.enforce(&executor);
        assert_eq!(
            watch.take_excess().as_deref(),
            Some("out of memory: it exceeded 128Mi; raise --memory")
        );
        assert_eq!(watch.take_excess(), None);
    }
}
