//! A person who calls `marea` in a working folder.

use std::{
    fs,
    os::unix::{fs::PermissionsExt as _, process::CommandExt as _},
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
    time::Duration,
};

use tempfile::TempDir;

/// Address at which no server answers.
pub const NO_SERVER: &str = "http://127.0.0.1:1";
/// Time limit for a condition that takes a moment on an idle machine.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// A user's working folder, state folder and temporary folder. All are deleted when this value is dropped.
pub struct User {
    program: &'static str,
    /// Parent of the three folders.
    pub root: TempDir,
    /// Address to which commands are sent.
    pub server: String,
    /// Further variables of the user's shell.
    pub variables: Vec<(&'static str, String)>,
}

impl User {
    /// Creates a user of the program at this path.
    pub fn new(program: &'static str) -> Self {
        let root = tempfile::tempdir().expect("a folder");
        for name in ["work", "state", "tmp"] {
            fs::create_dir(root.path().join(name)).expect("created");
        }
        Self {
            program,
            root,
            server: NO_SERVER.to_owned(),
            variables: vec![],
        }
    }

    /// Returns a path in the working folder.
    pub fn locate(&self, path: impl AsRef<Path>) -> PathBuf {
        self.root.path().join("work").join(path)
    }

    /// Writes a file, and creates its folder.
    pub fn write(&self, path: impl AsRef<Path>, content: impl AsRef<[u8]>) {
        let path = self.locate(path);
        fs::create_dir_all(path.parent().expect("below the working folder")).expect("created");
        fs::write(path, content).expect("written");
    }

    /// Writes a program.
    pub fn write_program(&self, path: &str, content: impl AsRef<[u8]>) {
        self.write(path, content);
        fs::set_permissions(self.locate(path), fs::Permissions::from_mode(0o755)).expect("changed");
    }

    /// Returns the text of a file.
    pub fn read(&self, path: impl AsRef<Path>) -> String {
        let path = self.locate(path);
        fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
    }

    /// Returns the sorted names in a folder.
    pub fn list(&self, folder: &str) -> Vec<String> {
        let entries = fs::read_dir(self.locate(folder)).expect("a folder");
        let mut names: Vec<String> = entries
            .map(|entry| {
                entry
                    .expect("read")
                    .file_name()
                    .to_string_lossy()
                    .into_owned()
            })
            .collect();
        names.sort();
        names
    }

    /// Prepares the program. `line` is split at spaces, and `more` has the arguments that contain spaces.
    pub fn prepare(&self, line: &str, more: &[&str]) -> Command {
        let mut command = prepare_program(self.program, &self.server);
        // Hints repeat the name by which the program was called.
        command.arg0("marea");
        command.args(line.split_whitespace()).args(more);
        self.enter_folders(&mut command);
        command
    }

    fn enter_folders(&self, command: &mut Command) {
        command
            .env("XDG_STATE_HOME", self.root.path().join("state"))
            .env("TMPDIR", self.root.path().join("tmp"));
        command
            .current_dir(self.locate("."))
            .envs(self.variables.clone());
    }

    /// Runs the program with the words of `line`.
    pub fn run(&self, line: &str) -> Ran {
        self.run_with(line, &[])
    }

    /// Runs the program with the words of `line`, followed by `more`.
    pub fn run_with(&self, line: &str, more: &[&str]) -> Ran {
        self.prepare(line, more).output().expect("started").into()
    }

    /// Runs a shell script that calls the program as `marea`, and ends at its first failure.
    pub fn run_script(&self, text: &str) -> Ran {
        let folder = tempfile::tempdir_in(self.root.path()).expect("a folder");
        std::os::unix::fs::symlink(self.program, folder.path().join("marea")).expect("linked");
        let mut shell = prepare_program("sh", &self.server);
        shell
            .arg("-ec")
            .arg(format!("PATH=$0:$PATH\n{text}"))
            .arg(folder.path());
        self.enter_folders(&mut shell);
        shell.output().expect("started").into()
    }

    /// Returns the rows of a run's table.
    pub fn read_table(&self, name: &str) -> Vec<serde_json::Value> {
        let rows = self
            .run(&format!("result {name} --local --table jsonl"))
            .out;
        rows.lines()
            .map(|row| serde_json::from_str(row).expect("JSON"))
            .collect()
    }

    /// Runs the program with the words of `line`, and a text for `--shell`.
    pub fn run_shell(&self, line: &str, text: &str) -> Ran {
        self.run_with(line, &["--shell", text])
    }
}

/// Asserts the exit code, and that standard error contains each of the texts.
#[track_caller]
pub fn assert_reports(ran: &Ran, code: i32, texts: &[&str]) {
    assert_eq!(ran.code, code, "{}\n{}", ran.out, ran.err);
    for text in texts {
        assert!(
            ran.err.contains(text),
            "`{text}` is missing in:\n{}",
            ran.err
        );
    }
}

/// Prepares a program for this server, without the settings of the person who runs the tests.
pub fn prepare_program(program: &str, server: &str) -> Command {
    let mut command = Command::new(program);
    for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with("MAREA_")) {
        command.env_remove(name);
    }
    // Cargo adds a dozen folders, in each of which every process of a piece would look for its libraries.
    command
        .env_remove("LD_LIBRARY_PATH")
        .env("MAREA_SERVER", server)
        .stdin(Stdio::null());
    command
}

/// Result of a run.
pub struct Ran {
    /// Exit code; -1 after a signal.
    pub code: i32,
    /// Standard output.
    pub out: String,
    /// Standard error.
    pub err: String,
}

impl From<Output> for Ran {
    fn from(output: Output) -> Self {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        Self {
            code: output.status.code().unwrap_or(-1),
            out: text(&output.stdout),
            err: text(&output.stderr),
        }
    }
}

/// Returns the output of a command, which must have succeeded.
pub fn ok(ran: Ran) -> String {
    assert_eq!(ran.code, 0, "{}\n{}", ran.out, ran.err);
    ran.out
}

/// Prepares the shell's `kill`, because not every system has a program of that name.
pub fn prepare_kill() -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", r#"kill "$@""#, "kill"]);
    command
}
