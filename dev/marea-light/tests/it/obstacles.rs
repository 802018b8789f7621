//! Whatever runs without observing also runs with it, or runs unobserved with a note.

use std::{
    fs,
    future::ready,
    os::unix::{
        fs::{MetadataExt as _, PermissionsExt as _},
        net::UnixListener,
    },
    process::{Command, Stdio},
};

use testkit_base::{
    TIMED_OUT, require_linux, until,
    user::{Ran, TIMEOUT, User, assert_reports, ok},
};

use crate::PROGRAM;

/// Builds a program in the working folder. Rust needs the same compiler to link.
pub fn compile(user: &User, name: &str, source: &str, flag: &str) {
    user.write(format!("{name}.c"), source);
    let mut compiler = Command::new("cc");
    compiler
        .args([flag, "-w", "-o", name, &format!("{name}.c")])
        .current_dir(user.locate("."));
    ok(compiler.output().expect("cc runs").into());
}

const TRACES_CHILD: &str = "#include <stdio.h>\n#include <sys/ptrace.h>\n\
    int main() { printf(\"%ld\\n\", ptrace(PTRACE_TRACEME, 0, 0, 0)); }";

#[test]
fn a_piece_that_turns_out_to_trace_runs_again_at_no_retrys_cost_and_that_is_remembered() {
    require_linux!("observing");
    let user = User::new(PROGRAM);
    compile(&user, "debugger", TRACES_CHILD, "-O0");
    let run = || {
        user.run_shell(
            "run r --range 1..3 --workers 1 --again",
            "echo {} >> started; ./debugger",
        )
    };
    let ran = run();
    assert_reports(
        &ran,
        0,
        &[
            "ran again unobserved, which costs no retry",
            "`debugger`, which traces processes itself",
        ],
    );
    assert_eq!(
        (&*ran.out, &*user.read("started")),
        ("0\n0\n0\n", "1\n1\n2\n3\n")
    );
    assert_eq!(user.read_table("r")[0]["state"], "done");
    user.write("started", "");
    assert_reports(&run(), 0, &["runs the command unobserved"]);
    assert_eq!(user.read("started"), "1\n2\n3\n");

    user.write(
        "f.py",
        "import subprocess\ndef f(n): return subprocess.check_output('./debugger').decode()",
    );
    assert_eq!(
        ok(user.run("run call --range 1..2 --call f.py:f")),
        "0\n0\n"
    );
}

#[test]
fn a_program_with_a_sanitizer_runs_unobserved_from_the_start() {
    require_linux!("observing");
    let user = User::new(PROGRAM);
    compile(
        &user,
        "checked",
        "#include <stdio.h>\nint main() { puts(\"clean\"); }",
        "-fsanitize=leak",
    );
    let ran = user.run_shell("run r --range 1..1", "echo {} >> started; ./checked");
    assert_reports(
        &ran,
        0,
        &[
            "runs the command unobserved",
            "`checked`, which has a sanitizer",
        ],
    );
    assert_eq!((&*ran.out, &*user.read("started")), ("clean\n", "1\n"));
}

#[test]
fn a_setuid_program_keeps_its_privileges() {
    require_linux!("observing");
    let user = User::new(PROGRAM);
    if fs::metadata(user.locate(".")).expect("exists").uid() != 0 {
        // Only root can make such a program, but the system has some. They would say that privileges are missing.
        let ran = user.run_shell(
            "run r --range 1..1",
            "su --help >/dev/null; grep NoNewPrivs /proc/self/status; : {}",
        );
        let own = fs::read_to_string("/proc/self/status").expect("exists");
        return assert!(own.contains(&ok(ran)), "{own}");
    }
    compile(
        &user,
        "whoami",
        "#include <stdio.h>\n#include <unistd.h>\nint main() { printf(\"%d\\n\", geteuid()); }",
        "-O0",
    );
    std::os::unix::fs::chown(user.locate("whoami"), Some(4_321), None).expect("changed");
    fs::set_permissions(user.locate("whoami"), fs::Permissions::from_mode(0o4755))
        .expect("changed");
    let expected = ok(Command::new(user.locate("whoami"))
        .output()
        .expect("runs")
        .into());
    assert_eq!(
        ok(user.run_shell("run r --range 1..1", "p=./who; ${p}ami; : {}")),
        expected
    );
}

#[test]
fn marea_runs_within_marea_and_says_that_it_cannot_observe() {
    require_linux!("observing");
    let user = User::new(PROGRAM);
    user.write("settings", "old\n");
    user.write("inner.sh", "cat settings");
    let text = format!("{PROGRAM} run inner --range {{}}..{{}} -- sh inner.sh");
    let ran = user.run_shell("run outer --range 1..1", &text);
    assert_eq!(ok(ran), "old\n");
    assert!(
        ok(user.run("logs outer --local --piece 1"))
            .contains("cannot observe which files the pieces use")
    );
    user.write("settings", "new\n");
    assert_eq!(ok(user.run_shell("run outer --range 1..1", &text)), "new\n");
}

#[test]
fn work_that_a_daemon_does_keeps_the_rules_for_named_files() {
    require_linux!("observing");
    let user = User::new(PROGRAM);
    let _daemon = UnixListener::bind(user.locate("engine.sock")).expect("listens");
    user.write(
        "client.py",
        "import socket\nsocket.socket(socket.AF_UNIX).connect('engine.sock')",
    );
    user.write("data", "old");
    let run = || user.run("run r --range 1..1 -- python3 client.py data {}");
    assert_reports(
        &run(),
        0,
        &["cannot observe all that the command does", "engine.sock"],
    );
    user.write("data", "new");
    assert_reports(&run(), 0, &["because data has changed"]);
}

#[test]
fn the_end_of_a_child_does_not_interrupt_a_wait() {
    require_linux!("epoll");
    if !cfg!(target_arch = "x86_64") {
        return testkit_base::programs::report_unsuitable(
            "needs amd64, where an interrupted call is restarted",
        );
    }
    let user = User::new(PROGRAM);
    let source = "#include <stdio.h>\n#include <time.h>\n#include <unistd.h>\n#include <sys/epoll.h>\n\
                  int main() { struct epoll_event event; time_t began = time(0);\n\
                  if (!fork()) return usleep(50000); int result = epoll_wait(epoll_create1(0), &event, 1, 300);\n\
                  if (result < 0 && time(0) - began >= 2) puts(\"paused\"); else printf(\"%d\\n\", result); }";
    compile(&user, "waits", source, "-O0");
    let output = ok(user.run("run r --range 1..1 -- ./waits"));
    // SIGSTOP interrupts this call without Marea, too.
    assert!(
        output != "paused\n",
        "{TIMED_OUT}the program was paused during its wait"
    );
    assert_eq!(output, "0\n");
}

#[tokio::test]
async fn a_daemon_and_the_pieces_of_a_killed_run_can_still_open_files() {
    require_linux!("observing");
    let user = User::new(PROGRAM);
    let later = "echo > ready-$1; until [ -e go ]; do sleep 0.01; done; cat job.sh > done-$1";
    user.write("job.sh", later);
    let ran: Ran = user.run_shell(
        "run daemon --range 1..1",
        "setsid -f sh job.sh {} >/dev/null 2>&1; until [ -e ready-{} ]; do :; done",
    );
    assert_reports(&ran, 0, &["running in the background"]);
    let mut command = user.prepare("run killed --range 2..2 -- sh job.sh", &[]);
    let mut killed = command
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .expect("started");
    until("the piece runs", TIMEOUT, || {
        ready(fs::metadata(user.locate("ready-2")))
    })
    .await
    .expect("in time");
    killed.kill().and_then(|()| killed.wait()).expect("killed");
    user.write("go", "");
    for path in ["done-1", "done-2"] {
        let read = || {
            ready(
                fs::read_to_string(user.locate(path))
                    .ok()
                    .filter(|text| text == later)
                    .ok_or(path),
            )
        };
        until("the file is copied", TIMEOUT, read)
            .await
            .expect("in time");
    }
}

#[test]
fn a_piece_whose_observer_is_killed_runs_again() {
    require_linux!("observing");
    let user = User::new(PROGRAM);
    let text = "t=$(awk '/TracerPid/ { print $2 }' /proc/self/status); [ $t = 0 ] || { kill -9 $t; sleep 10; }; echo {}";
    let ran = user.run_shell("run r --range 1..2 --workers 1", text);
    assert_reports(&ran, 0, &["the observer of its worker was killed"]);
    assert_eq!(ran.out, "1\n2\n");
}
