//! Runs the program `marea`.

use std::{
    io::Write as _,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use testkit_base::user::prepare_kill;

use crate::deadlines::fail_with;

pub use testkit_base::user::Ran;

/// Token for `--admin-token`.
pub const ADMIN: &str =
    "mrt_0123456789ab_0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";
/// Settings for one queue per group of ballots, because a real broker is slow to declare quorum queues.
pub const FEW_QUEUES: [(&str, &str); 2] =
    [("MAREA_VOTES_QUEUES", "1"), ("MAREA_OTHER_QUEUES", "1")];

/// Returns the output of a run that must succeed.
#[track_caller]
pub fn ok(ran: Ran) -> String {
    if ran.code != 0 {
        fail_with(&format!("exit code {}: {}\n{}", ran.code, ran.out, ran.err));
    }
    ran.out
}

/// Returns the state folder of tests that start no local runs.
fn shared_state() -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR")).join("state")
}

pub fn command(server: &str) -> Command {
    let mut command = testkit_base::user::prepare_program(env!("CARGO_BIN_EXE_marea"), server);
    // Keeps the user's own runs out of the tests.
    command.env("XDG_STATE_HOME", shared_state());
    command
}

/// Runs the program without a server.
pub fn marea(arguments: &[&str]) -> Ran {
    command("http://127.0.0.1:1")
        .args(arguments)
        .output()
        .expect("started")
        .into()
}

/// Runs the program with this text as stdin.
pub fn with_input(arguments: &[&str], input: &str) -> Ran {
    let mut command = command("http://127.0.0.1:1");
    command
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = command.spawn().expect("started");
    child
        .stdin
        .take()
        .expect("piped")
        .write_all(input.as_bytes())
        .expect("read");
    child.wait_with_output().expect("ended").into()
}

/// `marea up`, which is killed when this value is dropped.
pub struct Up {
    child: Child,
    pub server: String,
    out: PathBuf,
}

impl Up {
    /// Starts it, and waits until it is ready. `base` is its data folder, unless `more` contains `--ephemeral`. Its
    /// output and its ready file are next to `base`.
    pub fn start(base: &Path, more: &[&str]) -> Self {
        Self::spawn(command("http://127.0.0.1:1"), base, more)
    }

    /// Starts it without a data folder, for the cluster in the context `test` of a kubeconfig.
    pub fn on_cluster(kubeconfig: &Path, base: &Path) -> Self {
        Self::on_cluster_with(kubeconfig, base, &[])
    }

    /// Like [`Self::on_cluster`], with further options.
    pub fn on_cluster_with(kubeconfig: &Path, base: &Path, more: &[&str]) -> Self {
        let mut command = command("http://127.0.0.1:1");
        // The containers are simulated, and need not stay up.
        command
            .env("KUBECONFIG", kubeconfig)
            .env("MAREA_STABLE_SECONDS", "0");
        Self::spawn(
            command,
            base,
            &[&["--ephemeral", "--kube-context", "test"], more].concat(),
        )
    }

    /// Starts it without a data folder, with these environment variables.
    pub fn with_variables(variables: &[(&str, &str)], base: &Path) -> Self {
        let mut command = command("http://127.0.0.1:1");
        command.envs(variables.iter().copied());
        Self::spawn(command, base, &["--ephemeral"])
    }

    /// Starts it without a data folder. It writes the logs of the level `info` to a file, as JSON.
    pub fn with_log_file(log: &Path, more: &[&str]) -> Self {
        let mut command = command("http://127.0.0.1:1");
        command.stderr(std::fs::File::create(log).expect("a folder of the test's"));
        Self::spawn(
            command,
            log,
            &[
                &["--ephemeral", "--log", "info", "--log-format", "json"],
                more,
            ]
            .concat(),
        )
    }

    /// Like [`Up::start`], with a prepared [`command`].
    #[expect(
        clippy::disallowed_methods,
        reason = "callers block; spinning would take a core from other tests"
    )]
    pub fn spawn(mut command: Command, base: &Path, more: &[&str]) -> Self {
        let ready = base.with_extension(format!("ready-{}", std::process::id()));
        std::fs::remove_file(&ready).ok();
        command
            .args(["up", "--listen", "127.0.0.1:0"])
            .arg("--ready-file")
            .arg(&ready)
            .args(more);
        // A killed ephemeral process leaves files, which are deleted with the test's folder.
        command.env("TMPDIR", base.parent().expect("a folder of the test's"));
        if more.contains(&"--demo")
            && command
                .get_envs()
                .any(|(_, value)| value == Some(shared_state().as_os_str()))
        {
            command.env("XDG_STATE_HOME", base.with_extension("state"));
        }
        if !more.contains(&"--ephemeral") {
            command.arg("--data").arg(base);
        }
        if more.contains(&"--amqp") || command.get_envs().any(|(name, _)| name == "MAREA_AMQP") {
            command.envs(FEW_QUEUES);
        }
        let out = base.with_extension(format!("out-{}", std::process::id()));
        let file = std::fs::File::create(&out).expect("a folder of the test's");
        let mut child = command.stdout(file).spawn().expect("started");
        let until = Instant::now() + testkit::HANG_TIMEOUT;
        let server = loop {
            if let Ok(text) = std::fs::read_to_string(&ready) {
                break text.trim().to_owned();
            }
            assert!(
                child.try_wait().expect("asked").is_none(),
                "it ended instead of being ready"
            );
            assert!(Instant::now() < until, "not ready in time");
            std::thread::sleep(Duration::from_millis(5));
        };
        std::fs::remove_file(&ready).expect("it was there");
        Self { child, server, out }
    }

    /// Returns its output so far.
    pub fn read_output(&self) -> String {
        std::fs::read_to_string(&self.out).expect("UTF-8")
    }

    /// Returns its memory in KiB. Pages of the program file do not count, because a build without optimization has
    /// several times as many. Returns `None`, and reports a skipped test, on systems other than Linux.
    pub fn read_memory(&self) -> Option<u64> {
        if !cfg!(target_os = "linux") {
            testkit::report_unsuitable("needs Linux for measuring memory");
            return None;
        }
        let maps = std::fs::read_to_string(format!("/proc/{}/smaps", self.pid()))
            .expect("the process runs");
        let mut is_writable = false;
        let mut kibibytes = 0;
        for line in maps.lines() {
            match line.split_whitespace().collect::<Vec<_>>()[..] {
                // The loader has made private copies of the read-only pages with addresses.
                ["Anonymous:", number, _] if is_writable => {
                    kibibytes += number.parse::<u64>().expect("a number")
                }
                [range, permissions, ..] if !range.ends_with(':') => {
                    is_writable = permissions.contains('w')
                }
                _ => {}
            }
        }
        Some(kibibytes)
    }

    /// Runs a command against it.
    pub fn run(&self, arguments: &[&str]) -> Ran {
        command(&self.server)
            .args(arguments)
            .output()
            .expect("started")
            .into()
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Sends SIGKILL.
    pub fn kill(mut self) {
        self.child.kill().expect("it runs");
        self.child.wait().expect("ended");
    }

    /// Sends SIGINT, and returns the exit code.
    pub fn interrupt(mut self) -> i32 {
        let pid = self.pid().to_string();
        assert!(
            prepare_kill()
                .args(["-INT", &pid])
                .status()
                .expect("sent")
                .success()
        );
        self.child.wait().expect("ended").code().unwrap_or(-1)
    }
}

impl Drop for Up {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
        std::fs::remove_file(&self.out).ok();
    }
}

/// Creates a folder with one manifest file.
pub fn folder(name: &str, manifest: &str) -> (tempfile::TempDir, String) {
    let dir = tempfile::tempdir().expect("a folder");
    let inside = dir.path().join(name);
    std::fs::create_dir(&inside).expect("made");
    std::fs::write(inside.join("app.yaml"), manifest).expect("written");
    let path = inside.display().to_string();
    (dir, path)
}

pub const CONFIG: &str =
    "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}\ndata: {a: \"1\"}\n";
