//! Starts `make stack` as an ordinary user, and runs that user's commands.

use std::{
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use rustix::process::{Pid, Signal, geteuid, kill_process, kill_process_group};
use testkit::{Folder, HANG_TIMEOUT, Process, free_port, processes::is_alive, until, workspace};

/// The first start builds four servers.
const START_TIMEOUT: Duration = Duration::from_mins(40);
/// Time in which all processes must have ended, and their folders must be gone.
const END_TIMEOUT: Duration = Duration::from_secs(30);

pub struct RunningStack {
    make: Process,
    address: String,
    /// What the command has printed until it was ready.
    pub output: String,
    /// Holds the stack's temporary folders, below `tmp`.
    folder: Folder,
}

impl RunningStack {
    pub async fn start() -> Self {
        let folder = Folder::new("user");
        std::fs::create_dir(folder.path().join("tmp")).expect("the folder is writable");
        let address = format!("127.0.0.1:{}", free_port());

        let mut command = create_user_command("make");
        command
            .args(["stack", &format!("ARGS=--listen {address}")])
            .env("TMPDIR", folder.path().join("tmp"));
        let make = Process::start("make stack", command, &folder.path().join("output"));
        let output = make
            .await_ready(START_TIMEOUT, || async { read_if_ready(make.log()) })
            .await;
        Self {
            make,
            address,
            output,
            folder,
        }
    }

    /// Returns the folder of the services' logs.
    pub fn log_folder(&self) -> PathBuf {
        self.find_line("Logs")
            .trim()
            .trim_end_matches("*.log")
            .into()
    }

    /// Runs a command of the README in a second terminal. Returns both outputs, as an error if the command fails.
    pub async fn try_run(&self, command: &str) -> Result<String, String> {
        let command = command
            .replace("localhost:8080", &self.address)
            .replace("target/debug/marea", "marea");
        let mut shell = tokio::process::Command::from(create_user_command("bash"));
        shell.args(["-ec", &format!("eval \"$0\"; exec 2>&1; {command}")]);
        shell
            .arg(format!("export {}", self.find_line("export")))
            .env("KUBECACHEDIR", self.folder.path());

        let ended = shell
            .kill_on_drop(true)
            .output()
            .await
            .expect("bash starts");
        let output = String::from_utf8_lossy(&ended.stdout).into_owned();
        if ended.status.success() {
            Ok(output)
        } else {
            Err(output)
        }
    }

    /// Runs a command that must succeed.
    pub async fn run(&self, command: &str) -> String {
        self.try_run(command)
            .await
            .unwrap_or_else(|output| panic!("`{command}` failed:\n{output}"))
    }

    /// Sends SIGKILL to make alone, and checks that nothing is left.
    pub async fn kill_make(self) {
        self.check_end(|make| kill_process(to_pid(make), Signal::KILL))
            .await;
    }

    /// Sends SIGKILL to the program that make has started, and checks that nothing is left.
    pub async fn kill_program(self) {
        self.check_end(|make| kill_process(to_pid(list_descendants(make)[0]), Signal::KILL))
            .await;
    }

    /// Sends SIGINT to the process group, as a terminal does for Ctrl-C, and checks that nothing is left.
    pub async fn interrupt(self) {
        self.check_end(|make| kill_process_group(to_pid(make), Signal::INT))
            .await;
    }

    async fn check_end(&self, stop: impl FnOnce(u32) -> rustix::io::Result<()>) {
        let make = self.make.pid().expect("make runs");
        let processes = list_descendants(make);
        assert!(
            processes.len() > 25,
            "the stack has only these processes: {processes:?}"
        );

        stop(make).expect("the process is ours");
        await_ends(&self.make, &processes).await;

        let is_empty = || async {
            let left: Vec<_> = std::fs::read_dir(self.folder.path().join("tmp"))
                .expect("it exists")
                .collect();
            if left.is_empty() {
                Ok(())
            } else {
                Err(format!("{left:?}"))
            }
        };
        until("the removal of all folders", END_TIMEOUT, is_empty)
            .await
            .unwrap_or_else(|e| panic!("{e}"));
    }

    /// Returns the rest of the printed line that begins with a word.
    fn find_line(&self, word: &str) -> &str {
        let rest = self
            .output
            .lines()
            .find_map(|line| line.trim().strip_prefix(word));
        rest.unwrap_or_else(|| panic!("no `{word}` in:\n{}", self.output))
    }
}

fn read_if_ready(log: &Path) -> Result<String, &'static str> {
    let output = std::fs::read_to_string(log).unwrap_or_default();
    if output.contains("Ctrl-C stops") {
        Ok(output)
    } else {
        Err("it still starts")
    }
}

/// Returns a command in the checkout, without privileges. Other users cannot read root's checkout and build, so root
/// becomes an ordinary user in a user namespace, where it has no capabilities but still owns its files.
fn create_user_command(program: &str) -> Command {
    let mut command = Command::new(program);
    if geteuid().is_root() {
        command = Command::new("unshare");
        command.args(["--map-user=65534", "--map-group=65534", program]);
    }

    // Build scripts would run again because of Cargo's variables for this test.
    let of_the_test = ["CARGO_PKG_", "CARGO_MANIFEST_", "TESTKIT_", "MAKE"];
    for (name, _) in std::env::vars_os() {
        if of_the_test
            .iter()
            .any(|prefix| name.to_string_lossy().starts_with(prefix))
        {
            command.env_remove(name);
        }
    }

    command.current_dir(workspace());
    command
}

/// Waits until make and the processes that it had started have ended.
pub async fn await_ends(make: &Process, processes: &[u32]) {
    make.await_end(HANG_TIMEOUT).await.expect("make ends");

    let have_ended = || async {
        let left: Vec<_> = processes.iter().filter(|pid| is_alive(pid)).collect();
        if left.is_empty() {
            Ok(())
        } else {
            Err(format!("{left:?} still run"))
        }
    };
    until("the end of all processes", END_TIMEOUT, have_ended)
        .await
        .unwrap_or_else(|e| panic!("{e}"));
}

/// Returns the descendants of a process, each before its children.
pub fn list_descendants(pid: u32) -> Vec<u32> {
    let mut descendants = vec![];
    for thread in std::fs::read_dir(format!("/proc/{pid}/task"))
        .into_iter()
        .flatten()
        .flatten()
    {
        let children = std::fs::read_to_string(thread.path().join("children")).unwrap_or_default();
        for child in children
            .split_whitespace()
            .map(|child| child.parse().expect("a number"))
        {
            descendants.push(child);
            descendants.extend(list_descendants(child));
        }
    }
    descendants
}

pub fn to_pid(number: u32) -> Pid {
    Pid::from_raw(number.cast_signed()).expect("the id of a process is positive")
}
