//! Cgroups of a test, for the pods of a kubelet or for a limit of CPU time.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::atomic::{AtomicU32, Ordering},
    time::{Duration, Instant},
};

/// Mount point of all hierarchies.
const ROOT: &str = "/sys/fs/cgroup";
/// Beginning of the names. The id of the test's process follows.
const PREFIX: &str = "marea-test-";
/// Time that the kernel gets to end the containers of a node.
const END_TIMEOUT: Duration = Duration::from_secs(20);

/// A cgroup in each hierarchy, removed when dropped.
#[derive(Debug)]
pub(crate) struct Cgroups {
    name: String,
}

/// Returns the only hierarchy of cgroups v2, or one per controller of v1.
fn list_hierarchies() -> Vec<PathBuf> {
    if Path::new(ROOT).join("cgroup.controllers").exists() {
        return vec![ROOT.into()];
    }
    let entries = fs::read_dir(ROOT)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path());
    entries
        .filter(|path| !path.is_symlink() && path.join("cgroup.procs").exists())
        .collect()
}

impl Cgroups {
    /// Creates the cgroups, and removes those that killed tests have left.
    pub fn create() -> Self {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let name = format!(
            "{PREFIX}{}-{}",
            std::process::id(),
            COUNT.fetch_add(1, Ordering::Relaxed)
        );

        for hierarchy in list_hierarchies() {
            let entries = fs::read_dir(&hierarchy).into_iter().flatten().flatten();
            entries
                .map(|entry| entry.path())
                .filter(|path| is_abandoned(path))
                .for_each(|path| _ = remove_tree(&path));

            fs::create_dir_all(hierarchy.join(&name)).expect("root may create cgroups");
            // With v1, a new cpuset has neither cores nor memory.
            if hierarchy.ends_with("cpuset") {
                for file in ["cpuset.cpus", "cpuset.mems"] {
                    let all = fs::read(hierarchy.join(file)).expect("a cpuset has this file");
                    fs::write(hierarchy.join(&name).join(file), all)
                        .expect("root may change its cgroup");
                }
            }
        }

        // With v2, the kubelet would otherwise end with a message about its cgroup root.
        if let Ok(controllers) =
            fs::read_to_string(Path::new(ROOT).join(&name).join("cgroup.controllers"))
        {
            let has_all = ["cpu", "cpuset", "memory", "pids"]
                .iter()
                .all(|name| controllers.split_whitespace().any(|own| own == *name));
            assert!(
                has_all,
                "{ROOT} passes on only `{}`; run .github/scripts/nest-cgroups",
                controllers.trim()
            );
        }

        Self { name }
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the path of a controller's file, if the kernel has it.
    pub fn find_file(&self, name: &str) -> Option<PathBuf> {
        list_hierarchies()
            .iter()
            .map(|hierarchy| hierarchy.join(&self.name).join(name))
            .find(|path| path.exists())
    }
}

fn is_abandoned(cgroup: &Path) -> bool {
    let owner = cgroup
        .file_name()
        .and_then(|name| name.to_str()?.strip_prefix(PREFIX)?.split('-').next());
    owner.is_some_and(|pid| !Path::new("/proc").join(pid).exists())
}

/// Returns false if a cgroup still has processes.
fn remove_tree(cgroup: &Path) -> bool {
    let children = fs::read_dir(cgroup)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path());
    children
        .filter(|child| child.is_dir())
        .for_each(|child| _ = remove_tree(&child));
    fs::remove_dir(cgroup).is_ok() || !cgroup.exists()
}

impl Drop for Cgroups {
    #[expect(clippy::disallowed_methods, reason = "a destructor cannot await")]
    fn drop(&mut self) {
        let began = Instant::now();
        for hierarchy in list_hierarchies() {
            while !remove_tree(&hierarchy.join(&self.name)) && began.elapsed() < END_TIMEOUT {
                std::thread::sleep(Duration::from_millis(50));
            }
        }
    }
}
