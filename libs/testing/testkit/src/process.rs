//! A child process with its own process group.

use std::fs::File;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process_group};

use crate::wait::{TIMED_OUT, repeat_probe};
use crate::{reaper, until};

/// Lines of the log that are shown when a server fails.
const MAX_SHOWN_LINES: usize = 40;
/// Time until SIGSTOP has stopped the last thread on a busy machine.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// A process and its group. Killed by SIGKILL when dropped, and when this process dies. Appends its output to a file.
#[derive(Debug)]
pub struct Process {
    name: String,
    log: PathBuf,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    command: Command,
    child: Option<Child>,
}

impl Process {
    /// Starts the process, and creates `log` if it does not exist.
    ///
    /// # Panics
    /// If the program cannot be started, or the log cannot be written.
    pub fn start(name: impl Into<String>, mut command: Command, log: &Path) -> Self {
        let file = File::options().create(true).append(true).open(log);
        let file = file.unwrap_or_else(|e| panic!("cannot write {}: {e}", log.display()));
        let both = file.try_clone().expect("a file that is open can be shared");
        command
            .stdin(Stdio::null())
            .stdout(both)
            .stderr(file)
            .process_group(0);

        let state = Mutex::new(State {
            command,
            child: None,
        });
        let process = Self {
            name: name.into(),
            log: log.to_owned(),
            state,
        };
        process.restart();
        process
    }

    /// Starts the process again with the same command. Kills it first if it runs.
    pub fn restart(&self) {
        self.kill();
        let mut state = self.lock();
        let child = state.command.spawn();
        let child = child
            .unwrap_or_else(|e| panic!("cannot start {} ({:?}): {e}", self.name, state.command));
        reaper::kill_at_end(child.id());
        state.child = Some(child);
    }

    /// Returns the id of the process and its group; `None` if it was killed.
    pub fn pid(&self) -> Option<u32> {
        self.lock().child.as_ref().map(Child::id)
    }

    /// Kills the whole group by SIGKILL, even if paused, and waits for its end. Does nothing if it has ended.
    pub fn kill(&self) {
        let Some(mut child) = self.lock().child.take() else {
            return;
        };
        signal_group(child.id(), Signal::KILL);
        // Cannot fail or hang: the status of a child that has ended is kept.
        let _ = child.wait();
        reaper::forget_group(child.id());
    }

    /// Sends SIGTERM to the group, for a graceful stop. Wait with [`Process::await_end`].
    pub fn terminate(&self) {
        self.signal(Signal::TERM);
    }

    /// Pauses the whole group by SIGSTOP: it keeps its connections and does not respond. Returns once all threads have
    /// stopped, because until then it could still answer a request.
    ///
    /// # Panics
    /// If the group still runs after 10 s.
    #[expect(
        clippy::disallowed_methods,
        reason = "a pause takes a moment, and callers are not asynchronous"
    )]
    pub fn pause(&self) {
        self.signal(Signal::STOP);
        let started = Instant::now();
        while self.pid().is_some_and(crate::processes::is_group_running) {
            assert!(
                started.elapsed() < STOP_TIMEOUT,
                "{} does not stop at SIGSTOP",
                self.name
            );
            std::thread::sleep(Duration::from_millis(1));
        }
    }

    /// Resumes the whole group by SIGCONT.
    pub fn resume(&self) {
        self.signal(Signal::CONT);
    }

    /// Waits until the process ends by itself, and returns its exit code; `None` if a signal ended it.
    ///
    /// # Errors
    /// If the process still runs after `within`.
    pub async fn await_end(&self, within: Duration) -> Result<Option<i32>, String> {
        until(&format!("the end of {}", self.name), within, || async {
            self.exit_code().ok_or_else(|| "it still runs".to_owned())
        })
        .await
    }

    /// Waits until a probe succeeds.
    ///
    /// # Panics
    /// If it does not succeed in time, or the process ends first. The message has the last lines of the log.
    pub async fn await_ready<T, E, F>(&self, within: Duration, mut probe: impl FnMut() -> F) -> T
    where
        E: std::fmt::Display,
        F: Future<Output = Result<T, E>>,
    {
        let answer = repeat_probe(&self.name, within, || {
            let exit_code = self.exit_code();
            let probing = probe();
            async move {
                match (exit_code, probing.await) {
                    (_, Ok(answer)) => Ok(Ok(answer)),
                    (Some(code), Err(e)) => Ok(Err(format!(
                        "{} ended ({code:?}) before it was ready: {e}",
                        self.name
                    ))),
                    (None, Err(e)) => Err(e),
                }
            }
        });

        // A process that still starts has returned no wrong result.
        let answer = answer
            .await
            .map_err(|failure| format!("{TIMED_OUT}{failure}"));
        answer
            .and_then(|answer| answer)
            .unwrap_or_else(|e| panic!("{e}\n{}", self.tail()))
    }

    /// Returns true if the process has ended or was killed.
    pub fn has_ended(&self) -> bool {
        self.exit_code().is_some()
    }

    /// Returns the path of the log.
    pub fn log(&self) -> &Path {
        &self.log
    }

    /// Returns the last lines of the log, to show when a test fails.
    pub fn tail(&self) -> String {
        let bytes = std::fs::read(&self.log).unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        let lines: Vec<&str> = text.lines().collect();
        let last = &lines[lines.len().saturating_sub(MAX_SHOWN_LINES)..];
        format!(
            "--- last output of {} ---\n{}\n---",
            self.name,
            last.join("\n")
        )
    }

    /// Returns the exit code if the process has ended; `Some(None)` if a signal ended it.
    pub(crate) fn exit_code(&self) -> Option<Option<i32>> {
        match &mut self.lock().child {
            None => Some(None),
            Some(child) => child.try_wait().ok().flatten().map(|status| status.code()),
        }
    }

    fn signal(&self, kind: Signal) {
        if let Some(pid) = self.pid() {
            signal_group(pid, kind);
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

fn signal_group(group: u32, signal: Signal) {
    let group = i32::try_from(group)
        .ok()
        .and_then(Pid::from_raw)
        .expect("a child's id is a positive i32");
    // An error means that the group has just ended.
    let _ = kill_process_group(group, signal);
}
