//! Notes how a run is started: its command line, and the Git commit of the working folder.

#[cfg(test)]
mod tests;

use std::{
    ffi::OsString,
    process::{Command, Stdio},
};

use pieces::{Origin, RawText};

/// Number of digits of a commit that are kept.
const COMMIT_DIGITS: usize = 12;

pub fn read_origin() -> Origin {
    Origin {
        command_line: show_command_line(std::env::args_os().skip(1)),
        commit: read_commit(),
    }
    .shorten()
}

/// Returns the arguments as a shell would take them, without `--server`, whose address may have a password.
fn show_command_line(mut arguments: impl Iterator<Item = OsString>) -> String {
    let mut words = vec!["marea".to_owned()];
    let mut is_command = false;
    while let Some(argument) = arguments.next() {
        is_command |= argument == "--";
        match argument.as_encoded_bytes() {
            b"--server" if !is_command => drop(arguments.next()),
            bytes if !is_command && bytes.starts_with(b"--server=") => {}
            _ => words.push(RawText::from(argument).quote()),
        }
    }
    words.join(" ")
}

fn read_commit() -> Option<String> {
    std::env::current_dir()
        .ok()?
        .ancestors()
        .find(|folder| folder.join(".git").exists())?;

    let mut git = Command::new("git");
    git.args([
        "--no-optional-locks",
        "-c",
        "core.fsmonitor=false",
        "status",
        "--porcelain=v2",
        "--branch",
    ]);
    git.args([
        "--no-ahead-behind",
        "--untracked-files=no",
        "--ignore-submodules=dirty",
    ]);

    let output = git
        .stdin(Stdio::null())
        .stderr(Stdio::null())
        .output()
        .ok()?
        .stdout;

    let status = String::from_utf8_lossy(&output);
    // A repository without a commit has `(initial)` there.
    let commit = status
        .lines()
        .find_map(|line| line.strip_prefix("# branch.oid ")?.get(..COMMIT_DIGITS))?;
    let has_changes = status.lines().any(|line| !line.starts_with('#'));
    Some(if has_changes {
        format!("{commit} with uncommitted changes")
    } else {
        commit.to_owned()
    })
}
