//! Reads the state of processes. A function that needs Linux fails elsewhere, instead of reporting that nothing runs.

use std::{fmt::Display, fs, path::Path, process::Command};

/// Returns from a test on systems other than Linux, and reports it as skipped. The argument names the feature.
#[macro_export]
macro_rules! require_linux {
    ($feature:literal) => {
        if !cfg!(target_os = "linux") {
            return $crate::programs::report_unsuitable(concat!("needs Linux for ", $feature));
        }
    };
}

/// Returns the first letter of a process' state, as `ps` shows it; `None` if there is no such process.
fn read_state(pid: impl Display) -> Option<char> {
    if cfg!(target_os = "linux") {
        return read_stat(Path::new(&format!("/proc/{pid}"))).map(|(state, _)| state);
    }
    run_ps(&["-o", "stat=", "-p", &pid.to_string()])
        .trim()
        .chars()
        .next()
}

/// Returns true for a process that has not ended, also if it is paused.
pub fn is_alive(pid: impl Display) -> bool {
    read_state(pid).is_some_and(|state| !"ZX".contains(state))
}

/// Returns true for a process that a signal has paused.
pub fn is_paused(pid: impl Display) -> bool {
    match read_state(&pid) {
        Some('T' | 't') => true,
        // After `vfork`, a shell waits in this state for its child, which may be paused before it starts its program.
        Some('D') => {
            fs::read_to_string(format!("/proc/{pid}/task/{pid}/children")).is_ok_and(|children| {
                children
                    .split_whitespace()
                    .any(|child| matches!(read_state(child), Some('T' | 't')))
            })
        }
        _ => false,
    }
}

/// Returns true if any thread of a process group is neither paused nor dead.
pub fn is_group_running(group: u32) -> bool {
    let is_running = |state: char| !"TtZX".contains(state);
    if !cfg!(target_os = "linux") {
        let listed = run_ps(&["-A", "-o", "pgid=", "-o", "stat="]);
        let mut processes = listed
            .lines()
            .filter_map(|line| line.trim().split_once(' '));
        return processes.any(|(its_group, state)| {
            its_group.parse() == Ok(group) && state.trim().starts_with(is_running)
        });
    }

    list_processes()
        .filter(|process| read_stat(process).is_some_and(|(_, its_group)| its_group == group))
        .flat_map(|process| {
            fs::read_dir(process.join("task"))
                .into_iter()
                .flatten()
                .flatten()
        })
        .any(|thread| read_stat(&thread.path()).is_some_and(|(state, _)| is_running(state)))
}

/// Returns true if a process has this working folder.
///
/// # Panics
/// Without `/proc`.
pub fn has_process_in(folder: &Path) -> bool {
    let folder = folder.canonicalize().expect("the folder exists");
    list_processes()
        .any(|process| fs::read_link(process.join("cwd")).is_ok_and(|own| own == folder))
}

/// Returns a figure of a process' memory in KiB: `VmRSS` for the resident memory, or `VmHWM` for its peak.
///
/// # Panics
/// Without `/proc`, or if the process has ended.
pub fn read_memory(pid: u32, figure: &str) -> u64 {
    let status =
        fs::read_to_string(format!("/proc/{pid}/status")).expect("the process runs on Linux");
    let line = status
        .lines()
        .find_map(|line| line.strip_prefix(figure)?.strip_prefix(':'));
    line.and_then(|line| line.trim().trim_end_matches(" kB").parse().ok())
        .expect("the status has this figure")
}

fn run_ps(arguments: &[&str]) -> String {
    let output = Command::new("ps")
        .args(arguments)
        .output()
        .expect("systems without /proc have ps");
    assert!(
        output.stderr.is_empty(),
        "ps: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Returns the folder of each process in `/proc`.
fn list_processes() -> impl Iterator<Item = std::path::PathBuf> {
    let entries = fs::read_dir("/proc")
        .expect("the tests run on Linux")
        .flatten();
    entries
        .filter(|entry| {
            entry
                .file_name()
                .as_encoded_bytes()
                .iter()
                .all(u8::is_ascii_digit)
        })
        .map(|entry| entry.path())
}

/// Returns state and group of a process or thread: the third and fifth field of `stat` (proc(5)), after a name in
/// parentheses.
fn read_stat(folder: &Path) -> Option<(char, u32)> {
    let text = fs::read_to_string(folder.join("stat")).ok()?;
    let mut fields = text.rsplit_once(')')?.1.split_whitespace();
    let state = fields.next()?.chars().next()?;
    // A dead process has the group -1.
    Some((state, fields.nth(1)?.parse().unwrap_or_default()))
}
