//! Limit of open files, which must suffice for all connections.

use std::{fs, path::Path, process::Command, time::Duration};

use testkit::{Process, binary, until};

/// Time limit for a start on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(60);
/// Soft limit of open files with which the programs start.
const FEW_FILES: &str = "256";

/// Starts a program of this workspace with a low soft limit of open files.
fn start_with_few_files(name: &str, arguments: &[&str], folder: &Path) -> Process {
    let mut shell = Command::new("/bin/sh");
    shell
        .args([
            "-c",
            &format!("ulimit -S -n {FEW_FILES} && exec \"$0\" \"$@\""),
        ])
        .arg(binary(name))
        .args(arguments);
    for (variable, _) in std::env::vars().filter(|(variable, _)| variable.starts_with("MAREA_")) {
        shell.env_remove(variable);
    }
    // A killed ephemeral process leaves files, which are deleted with the test's folder.
    shell.current_dir(folder).env("TMPDIR", folder);
    Process::start(name, shell, &folder.join(format!("{name}.log")))
}

/// Returns the program's name, and its soft and hard limit of open files.
fn read_limits(process: &Process) -> Option<(String, String, String)> {
    let folder = Path::new("/proc").join(process.pid()?.to_string());
    let name = fs::read_to_string(folder.join("comm"))
        .ok()?
        .trim()
        .to_owned();
    let limits = fs::read_to_string(folder.join("limits")).ok()?;
    let mut limits = limits
        .lines()
        .find_map(|line| line.strip_prefix("Max open files"))?
        .split_whitespace();
    Some((name, limits.next()?.to_owned(), limits.next()?.to_owned()))
}

#[tokio::test]
async fn programs_raise_their_limit_of_open_files() {
    testkit::require_linux!("reading the limits of a process");
    let folder = tempfile::tempdir().expect("a folder");
    let up = &["up", "--ephemeral", "--listen", "127.0.0.1:0"][..];
    let console = &["--listen", "127.0.0.1:0", "--server", "http://127.0.0.1:1"][..];
    for (name, arguments) in [("marea", up), ("console", console)] {
        let process = start_with_few_files(name, arguments, folder.path());
        let is_raised = async || match read_limits(&process) {
            Some((program, soft, hard)) if program == name && soft == hard => Ok(()),
            limits => Err(format!("{limits:?}")),
        };
        let raised = until(
            "the soft limit equals the hard limit",
            START_TIMEOUT,
            is_raised,
        )
        .await;
        raised.unwrap_or_else(|error| panic!("{error} ({name})\n{}", process.tail()));
    }
}
