//! Ctrl-C, `kill -9`, and two runs at once.

use std::{
    fs,
    future::ready,
    os::unix::process::ExitStatusExt as _,
    process::{Child, Stdio},
    time::Duration,
};

use serde_json::Value;
use testkit_base::{
    TIMED_OUT,
    processes::{is_alive, is_paused},
    until,
    user::{TIMEOUT, User, assert_reports, ok, prepare_kill},
};
use tokio::{
    signal::unix::{self, SignalKind},
    time::timeout,
};

use crate::PROGRAM;

const SIGCONT: SignalKind = SignalKind::from_raw(if cfg!(target_os = "linux") { 18 } else { 19 });
/// Time after a signal within which a stall ends if it has overlapped with that signal.
const STALL_TIME: Duration = Duration::from_secs(4);
const LINE: &str = "run held --range 1..3 --workers 1";
/// While the file `hold` exists, the second piece waits with a child, and a grandchild that ignores signals. All end
/// by themselves when the test's folder is deleted. The text doesn't name the file, which would make it an input.
const HOLDS_SECOND_PIECE: &str = "echo out{}; echo {} >> started
    is_held() { ls | grep -qx 'h[o]ld'; }
    hold() { while is_held; do sleep 0.1; done; }
    if [ {} = 2 ] && is_held; then
        hold & echo $! >> pids
        (trap '' INT TERM; hold & echo $! >> pids)
        echo $$ >> pids
        wait
    fi";

/// A run whose second piece waits. It is killed when this value is dropped.
struct HeldRun {
    child: Child,
    /// Processes of the second piece.
    pids: Vec<String>,
}

impl HeldRun {
    async fn start(user: &User) -> Self {
        user.write("hold", "");
        user.write("pids", "");
        let mut command = user.prepare(LINE, &["--shell", HOLDS_SECOND_PIECE]);
        let child = command
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("started");
        let mut run = Self {
            child,
            pids: vec![],
        };
        let read_pids = || {
            let pids: Vec<String> = user.read("pids").lines().map(str::to_owned).collect();
            // The first piece is safe from `kill -9` once it is part of the stored result.
            let is_held = pids.len() == 3 && user.run("result held --local").out == "out1\n";
            ready(if is_held {
                Ok(pids)
            } else {
                Err(format!("processes: {pids:?}"))
            })
        };
        run.pids = until("the second piece waits", TIMEOUT, read_pids)
            .await
            .expect("in time");
        run
    }

    /// Sends a signal to `marea` alone.
    fn send(&self, signal: &str) {
        let pid = self.child.id().to_string();
        assert!(
            prepare_kill()
                .args([signal, pid.as_str()])
                .status()
                .expect("sent")
                .success()
        );
    }

    /// Sends a signal, and returns the number of the one that has ended `marea`.
    fn stop(&mut self, signal: &str) -> Option<i32> {
        self.send(signal);
        self.child.wait().expect("ended").signal()
    }
}

impl Drop for HeldRun {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

/// Asserts that the run counts as interrupted, and that the same command completes it.
fn assert_resumes(user: &User) {
    let status: Value =
        serde_json::from_str(&ok(user.run("status held --local -o json"))).expect("JSON");
    assert_eq!(status["phase"], "interrupted");
    let partial = user.run("result held --local");
    assert_eq!(
        (partial.code, partial.out.as_str()),
        (1, "out1\n"),
        "{}",
        partial.err
    );
    fs::remove_file(user.locate("hold")).expect("removed");
    let ran = user.run_shell(LINE, HOLDS_SECOND_PIECE);
    assert_reports(&ran, 0, &["3 of 3 pieces done, 1 reused"]);
    assert_eq!(ran.out, "out1\nout2\nout3\n");
    assert_eq!(user.read("started"), "1\n2\n2\n3\n");
}

#[tokio::test]
async fn ctrl_c_ends_children_and_grandchildren_and_the_run_can_continue() {
    let user = User::new(PROGRAM);
    let mut run = HeldRun::start(&user).await;
    assert!(run.pids.iter().all(is_alive), "{:?}", run.pids);
    assert_eq!(
        run.stop("-INT"),
        Some(2),
        "a shell leaves its script only if the program ends by the signal"
    );
    // A killed process needs a moment to end.
    let find_survivor = || {
        ready(
            run.pids
                .iter()
                .find(|pid| is_alive(pid))
                .map_or(Ok(()), Err),
        )
    };
    until("all processes have ended", TIMEOUT, find_survivor)
        .await
        .expect("in time");
    assert_resumes(&user);
}

#[tokio::test]
async fn ctrl_z_pauses_all_processes_until_the_run_continues() {
    let user = User::new(PROGRAM);
    let mut run = HeldRun::start(&user).await;
    let pids = [&run.pids[..], &[run.child.id().to_string()]].concat();
    for (signal, should_pause) in [("-TSTP", true), ("-CONT", false)] {
        let mut continued = unix::signal(SIGCONT).expect("a handler");
        run.send(signal);

        let find_other = || {
            ready(
                pids.iter()
                    .find(|pid| is_paused(pid) != should_pause)
                    .map_or(Ok(()), Err),
            )
        };
        tokio::select! {
            waited = until(signal, TIMEOUT, find_other) => waited.expect("in time"),
            // Whoever stops and continues all processes of the tests also undoes the pause.
            Ok(_) = timeout(STALL_TIME, continued.recv()) => panic!("{TIMED_OUT}a stall overlapped with {signal}"),
        }
    }
    assert_eq!(run.stop("-TERM"), Some(15));
    assert_resumes(&user);
}

#[tokio::test]
async fn a_killed_run_continues_with_its_unfinished_pieces() {
    let user = User::new(PROGRAM);
    assert_eq!(HeldRun::start(&user).await.stop("-KILL"), Some(9));
    assert_resumes(&user);
}

#[tokio::test]
async fn a_run_in_progress_can_be_neither_started_again_nor_deleted() {
    let user = User::new(PROGRAM);
    let mut run = HeldRun::start(&user).await;
    assert_reports(
        &user.run(&format!("{LINE} -- echo")),
        2,
        &["the run `held` is in progress"],
    );
    assert_reports(
        &user.run("delete held --local"),
        2,
        &["the run `held` is in progress"],
    );
    assert_eq!(ok(user.run("run other --range 1..1 -- echo")), "1\n");
    fs::remove_file(user.locate("hold")).expect("removed");
    assert_eq!(run.child.wait().expect("ended").code(), Some(0));
    assert_eq!(ok(user.run("result held --local")), "out1\nout2\nout3\n");
}
