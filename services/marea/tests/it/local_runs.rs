//! Tests of `marea run` on this computer. This file has the working folder that they share.

mod bad_input;
mod batches;
mod buckets;
mod calls;
mod cases;
mod chunks;
mod commands;
mod earlier_versions;
mod failures;
mod following;
mod grids;
mod live;
mod machine;
mod odd_names;
mod outputs;
mod packages;
mod page;
mod persistent;
mod random_changes;
mod results;
mod reuse;
mod secrets;
mod shell;
mod signals;
mod simulated;
mod sources;
mod steps;
mod stop;
mod tables;

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use tempfile::TempDir;

use crate::program::{Ran, Up, command};

/// Address at which no server answers.
const NO_SERVER: &str = "http://127.0.0.1:1";
/// Time limit for a condition that takes a moment on an idle machine.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A user's working folder, state folder and temporary folder. All are deleted when this value is dropped.
struct User {
    root: TempDir,
    server: String,
    /// Further variables of the user's shell.
    variables: Vec<(&'static str, String)>,
}

impl User {
    fn new() -> Self {
        let root = tempfile::tempdir().expect("a folder");
        for name in ["work", "state", "tmp"] {
            fs::create_dir(root.path().join(name)).expect("created");
        }
        Self { root, server: NO_SERVER.to_owned(), variables: vec![] }
    }

    /// Starts `marea up` with this user's state folder, and sends later commands to it.
    fn start_server(&mut self) -> Up {
        let state = self.root.path().join("state");
        let up =
            Up::with_variables(&[("XDG_STATE_HOME", state.to_str().expect("UTF-8"))], &self.root.path().join("up"));
        self.server.clone_from(&up.server);
        up
    }

    /// Returns a path in the working folder.
    fn locate(&self, path: impl AsRef<Path>) -> PathBuf {
        self.root.path().join("work").join(path)
    }

    /// Writes a file, and creates its folder.
    fn write(&self, path: impl AsRef<Path>, content: impl AsRef<[u8]>) {
        let path = self.locate(path);
        fs::create_dir_all(path.parent().expect("below the working folder")).expect("created");
        fs::write(path, content).expect("written");
    }

    /// Writes a program.
    fn write_program(&self, path: &str, content: impl AsRef<[u8]>) {
        self.write(path, content);
        fs::set_permissions(self.locate(path), fs::Permissions::from_mode(0o755)).expect("changed");
    }

    fn read(&self, path: impl AsRef<Path>) -> String {
        let path = self.locate(path);
        fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
    }

    /// Returns the sorted names in a folder.
    fn list(&self, folder: &str) -> Vec<String> {
        let entries = fs::read_dir(self.locate(folder)).expect("a folder");
        let mut names: Vec<String> =
            entries.map(|entry| entry.expect("read").file_name().to_string_lossy().into_owned()).collect();
        names.sort();
        names
    }

    /// Prepares the program. `line` is split at spaces, and `more` has the arguments that contain spaces.
    fn prepare(&self, line: &str, more: &[&str]) -> Command {
        let mut command = command(&self.server);
        command.current_dir(self.locate(".")).args(line.split_whitespace()).args(more);
        command.env("XDG_STATE_HOME", self.root.path().join("state")).env("TMPDIR", self.root.path().join("tmp"));
        command.envs(self.variables.clone());
        command
    }

    /// Runs the program with the words of `line`.
    fn run(&self, line: &str) -> Ran {
        self.run_with(line, &[])
    }

    /// Runs the program with the words of `line`, followed by `more`.
    fn run_with(&self, line: &str, more: &[&str]) -> Ran {
        self.prepare(line, more).output().expect("started").into()
    }

    /// Returns the rows of a run's table.
    fn read_table(&self, name: &str) -> Vec<serde_json::Value> {
        let rows = self.run(&format!("result {name} --local --table jsonl")).out;
        rows.lines().map(|row| serde_json::from_str(row).expect("JSON")).collect()
    }

    /// Runs the program with the words of `line`, and a text for `--shell`.
    fn run_shell(&self, line: &str, text: &str) -> Ran {
        self.run_with(line, &["--shell", text])
    }
}

/// Asserts the exit code, and that standard error contains each of the texts.
#[track_caller]
fn assert_reports(ran: &Ran, code: i32, texts: &[&str]) {
    assert_eq!(ran.code, code, "{}\n{}", ran.out, ran.err);
    for text in texts {
        assert!(ran.err.contains(text), "`{text}` is missing in:\n{}", ran.err);
    }
}
