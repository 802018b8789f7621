//! Processes that a command started and that left its group or lost their parent, as under `timeout` or `setsid`. They
//! are found in `/proc`; systems without it have only the process groups.

use std::{
    collections::HashSet,
    fs, io,
    path::{Path, PathBuf},
    process::{self, Command},
};

use observer::Child;
use parking_lot::{Mutex, RwLock};
use rustix::process::{
    Pid, Signal, WaitOptions, getpid, kill_process, kill_process_group, waitpid,
};

/// Maximum number of generations that are killed one after the other, in case they keep starting new processes.
const MAX_GENERATIONS: usize = 100;

/// Children of this process.
pub(super) struct Relatives {
    /// Children that somebody else waits for: running commands, and those from before the executor.
    known: Mutex<HashSet<Pid>>,
    /// Running commands.
    running: Mutex<HashSet<Pid>>,
    /// Shared while a child is started, so that it is never taken for an orphan.
    starting: RwLock<()>,
}

impl Relatives {
    /// Makes this process the parent of its orphaned descendants.
    pub fn adopt() -> Self {
        // If the system refuses, its first process gets the orphans.
        #[cfg(target_os = "linux")]
        let _ = rustix::process::set_child_subreaper(Some(getpid()));
        Self {
            known: Mutex::new(list_children().map(|child| child.pid).collect()),
            running: Mutex::default(),
            starting: RwLock::new(()),
        }
    }

    /// Starts a child. Call [`Relatives::forget`] after waiting for it.
    pub fn spawn(&self, start: impl FnOnce() -> io::Result<Child>) -> io::Result<Child> {
        let _starting = self.starting.read();
        let child = start()?;
        self.known.lock().insert(child.pid);
        self.running.lock().insert(child.pid);
        Ok(child)
    }

    /// Starts a helper process of the observer, which is neither paused nor killed.
    pub fn spawn_helper(&self, command: &mut Command) -> io::Result<process::Child> {
        let _starting = self.starting.read();
        command
            .spawn()
            .inspect(|child| _ = self.known.lock().insert(Pid::from_child(child)))
    }

    pub fn forget(&self, pid: Pid) {
        self.known.lock().remove(&pid);
        self.running.lock().remove(&pid);
    }

    /// Stops the running commands with all their processes until a function returns, and lets no further one start.
    pub fn pause_during(&self, wait: impl FnOnce()) {
        let _starting = self.starting.write();
        let leaders: Vec<Pid> = self.running.lock().iter().copied().collect();
        let others = Descendants::outside_groups(&leaders);
        let send = |signal| {
            leaders
                .iter()
                .for_each(|leader| _ = kill_process_group(*leader, signal));
            others.signal(signal);
        };
        send(Signal::STOP);
        wait();
        send(Signal::CONT);
    }

    pub fn kill_running(&self) {
        let leaders: Vec<Pid> = self.running.lock().iter().copied().collect();
        let others = Descendants::outside_groups(&leaders);
        leaders
            .iter()
            .for_each(|leader| _ = kill_process_group(*leader, Signal::KILL));
        others.signal(Signal::KILL);
    }

    pub fn find_orphan(&self) -> Option<String> {
        let known = self.known.lock();
        list_children()
            .find(|child| !child.has_ended && !known.contains(&child.pid))
            .map(|child| child.name)
    }

    /// Runs a short command, and returns true if it succeeds.
    pub fn run_to_end(&self, command: &mut Command) -> io::Result<bool> {
        let child = self.spawn(|| command.spawn().map(Child::from))?;
        let pid = child.pid;
        let used = child.wait();
        self.forget(pid);
        Ok(used?.status.success())
    }

    pub fn reap_orphans(&self) {
        let ended: Vec<Pid> = list_children()
            .filter(|child| child.has_ended)
            .map(|child| child.pid)
            .collect();
        let _starting = self.starting.write();
        let known = self.known.lock();
        for pid in ended.into_iter().filter(|pid| !known.contains(pid)) {
            // Fails if it was a command that has been waited for in the meantime.
            let _ = waitpid(Some(pid), WaitOptions::NOHANG);
        }
    }

    pub fn kill_orphans(&self) {
        let known = self.known.lock();
        for _ in 0..MAX_GENERATIONS {
            let orphans = list_children()
                .map(|child| child.pid)
                .filter(|pid| !known.contains(pid));
            let killed: Vec<Pid> = orphans
                .filter(|pid| kill_process(*pid, Signal::KILL).is_ok())
                .collect();
            if killed.is_empty() {
                return;
            }
            // This process then adopts their children.
            for pid in killed {
                let _ = waitpid(Some(pid), WaitOptions::empty());
            }
        }
    }
}

/// Descendants of a process.
pub(super) struct Descendants(Vec<ProcessEntry>);

impl Descendants {
    /// Finds the descendants of the leaders of groups that are in other groups.
    pub fn outside_groups(leaders: &[Pid]) -> Self {
        let mut others: Vec<ProcessEntry> = list_processes().collect();
        let mut parents = leaders.to_vec();
        let mut found = vec![];
        while let Some(parent) = parents.pop() {
            for child in others.extract_if(.., |other| other.parent == Some(parent)) {
                parents.push(child.pid);
                found.extend(
                    Some(child)
                        .filter(|child| child.group.is_none_or(|group| !leaders.contains(&group))),
                );
            }
        }
        Self(found)
    }

    /// Sends a signal to those that still exist. The time of the start shows whether an id was given to another process.
    pub fn signal(&self, signal: Signal) {
        for process in &self.0 {
            if read_process(process.pid).is_some_and(|now| now.started == process.started) {
                let _ = kill_process(process.pid, signal);
            }
        }
    }
}

/// Returns the name of a running process of a group.
pub(super) fn find_member(group: Pid) -> Option<String> {
    list_processes()
        .find(|process| process.group == Some(group) && !process.has_ended)
        .map(|process| process.name)
}

/// Returns a process and all its descendants.
fn list_tree(root: Pid) -> Vec<Pid> {
    let mut tree = vec![root];
    let mut visited = 0;
    while let Some(pid) = tree.get(visited).copied() {
        visited += 1;
        for thread in list_threads(pid) {
            match fs::read_to_string(thread.join("children")) {
                Ok(children) => tree.extend(children.split_whitespace().filter_map(parse_pid)),
                // Not every kernel has that file.
                Err(_) => {
                    tree.extend(
                        list_processes()
                            .filter(|other| other.parent == Some(pid))
                            .map(|child| child.pid),
                    );
                    break;
                }
            }
        }
    }
    tree
}

fn list_threads(pid: Pid) -> impl Iterator<Item = PathBuf> {
    let entries = fs::read_dir(format!("/proc/{}/task", pid.as_raw_nonzero()))
        .into_iter()
        .flatten()
        .flatten();
    entries.map(|entry| entry.path())
}

/// Returns the resident memory of a process and all its descendants, in KiB.
pub(super) fn measure_memory(root: Pid) -> u64 {
    let pages: u64 = list_tree(root).into_iter().map(count_resident_pages).sum();
    (pages * rustix::param::page_size() as u64) >> 10
}

fn count_resident_pages(pid: Pid) -> u64 {
    let sizes =
        fs::read_to_string(format!("/proc/{}/statm", pid.as_raw_nonzero())).unwrap_or_default();
    sizes
        .split(' ')
        .nth(1)
        .and_then(|resident| resident.parse().ok())
        .unwrap_or(0)
}

/// Returns the CPU time of a process and all its descendants, in microseconds.
pub(super) fn measure_cpu(root: Pid) -> u64 {
    let ticks: u64 = list_tree(root)
        .into_iter()
        .filter_map(read_process)
        .map(|process| process.cpu_ticks)
        .sum();
    ticks * 1_000_000 / rustix::param::clock_ticks_per_second().max(1)
}

/// What the threads of a process and its descendants do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Activity {
    /// Some thread computes.
    Running,
    /// Some thread reads from a pipe, and nothing happens before that has data. With `is_alone`, all others wait for it
    /// to end.
    Reading { is_alone: bool },
    /// Some thread sleeps or waits for a server, or the system does not say.
    Other,
}

pub(super) fn read_activity(root: Pid) -> Activity {
    let read = |path: PathBuf| fs::read_to_string(path).unwrap_or_default();
    let mut readers = 0;
    let mut has_other_threads = false;

    for thread in list_tree(root).into_iter().flat_map(list_threads) {
        // The fourth argument of futex(2) and epoll_wait(2) is the time limit.
        let read_limit = || {
            read(thread.join("syscall"))
                .split(' ')
                .nth(4)
                .map(str::to_owned)
        };
        match read(thread.join("wchan")).as_str() {
            "0" | "ptrace_stop" => return Activity::Running,
            place if place.ends_with("pipe_read") || place == "pipe_wait" => readers += 1,
            place if place == "do_wait" || place.contains("sigsuspend") => {}
            place if place.contains("futex") && read_limit().is_none_or(|limit| limit == "0x0") => {
                has_other_threads = true
            }
            // An event loop without timers and connections, as that of Node.js.
            "ep_poll" | "do_epoll_wait"
                if read_limit().is_some_and(|limit| limit.ends_with("ffffffff"))
                    && has_only_pipes(&thread) =>
            {
                readers += 1;
                has_other_threads = true;
            }
            _ => return Activity::Other,
        }
    }

    if readers == 0 {
        Activity::Other
    } else {
        Activity::Reading {
            is_alone: readers == 1 && !has_other_threads,
        }
    }
}

/// Returns true if a thread has no socket, timer or watch of files that could wake it.
fn has_only_pipes(thread: &Path) -> bool {
    fs::read_dir(thread.join("fd")).is_ok_and(|files| {
        !files
            .flatten()
            .filter_map(|file| fs::read_link(file.path()).ok())
            .any(|target| {
                ["socket:", "timerfd", "inotify"]
                    .iter()
                    .any(|kind| target.to_string_lossy().contains(kind))
            })
    })
}

struct ProcessEntry {
    pid: Pid,
    name: String,
    parent: Option<Pid>,
    group: Option<Pid>,
    has_ended: bool,
    /// Clock ticks from the start of the system to that of the process.
    started: u64,
    /// CPU time, with that of the children that it has waited for.
    cpu_ticks: u64,
}

fn list_children() -> impl Iterator<Item = ProcessEntry> {
    let own = getpid();
    list_processes().filter(move |process| process.parent == Some(own))
}

fn list_processes() -> impl Iterator<Item = ProcessEntry> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| read_process(parse_pid(entry.file_name().to_str()?)?))
}

/// Reads fields 3 to 5, 14 to 17 and 22 of `stat` (proc(5)). They follow a name in parentheses, which may contain anything.
fn read_process(pid: Pid) -> Option<ProcessEntry> {
    let bytes = fs::read(format!("/proc/{}/stat", pid.as_raw_nonzero())).ok()?;
    let text = String::from_utf8_lossy(&bytes);
    let (head, rest) = text.rsplit_once(')')?;
    let fields: Vec<&str> = rest.split_whitespace().collect();
    let started = fields.get(19)?.parse().ok()?;
    Some(ProcessEntry {
        pid,
        name: head.split_once('(')?.1.to_owned(),
        parent: parse_pid(fields[1]),
        group: parse_pid(fields[2]),
        has_ended: fields[0] == "Z",
        started,
        cpu_ticks: fields[11..15]
            .iter()
            .filter_map(|ticks| ticks.parse::<u64>().ok())
            .sum(),
    })
}

fn parse_pid(text: &str) -> Option<Pid> {
    text.parse()
        .ok()
        .filter(|number| *number > 0)
        .and_then(Pid::from_raw)
}
