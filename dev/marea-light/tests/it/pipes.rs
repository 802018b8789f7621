//! Programs that fail within a pipe.

use testkit_base::{
    require_linux,
    user::{User, assert_reports, ok},
};

use crate::PROGRAM;

fn create_user() -> User {
    let user = User::new(PROGRAM);
    user.write_program("dies", "#!/bin/sh\necho half; kill -9 $$");
    user.write_program(
        "complains",
        "#!/bin/sh\necho half; echo 'bad input' >&2; exit 3",
    );
    user
}

#[test]
fn a_killed_program_fails_its_piece() {
    require_linux!("observing");
    let user = create_user();
    let texts = [
        "./dies {} | sort",
        "timeout 600 ./dies {} | sort",
        "(./dies {}; echo more) | sort",
        "echo {} | ./dies; true",
        "sort <(./dies {})",
        "mkfifo f{}; ./dies > f{} & sort f{}; wait",
    ];
    for text in texts {
        assert_reports(
            &user.run_shell("run r --range 1..1", text),
            1,
            &["within a pipe was killed by signal 9 (SIGKILL)"],
        );
    }
    user.write(
        "f.py",
        "import subprocess\ndef f(n): return subprocess.check_output('./dies | sort', shell=True).decode()",
    );
    assert_reports(
        &user.run("run r --range 1..1 --call f.py:f"),
        1,
        &["within a pipe was killed"],
    );
    assert_reports(
        &user.run_with("run r --range 1..1 --join", &["./dies | cat", "--", "echo"]),
        1,
        &["--join has failed"],
    );
    assert_reports(
        &user.run_with("run r --split", &["./dies | cat", "--", "echo"]),
        2,
        &["--split has failed"],
    );
}

#[test]
fn pipes_that_end_early_or_find_nothing_and_expected_signals_succeed_even_with_pipefail() {
    require_linux!("observing");
    let user = create_user();
    let texts = [
        "yes {} | head -n 1",
        "python3 -c 'while True: print(1)' {} | head -n 1",
        "echo working >&2; echo {} | grep x | wc -l",
        "timeout 0.1 sleep 9{} | cat",
        "timeout -s KILL 0.1 sleep 9{} | cat",
        "ls missing{} 2>/dev/null | wc -l",
        "x=$(./dies {}) || echo handled",
        "python3 -c 'import subprocess; subprocess.run(\"./dies\")' {} | cat",
        "sh -c './complains || true' {} | cat",
    ];
    for text in texts {
        let ran = user.run_shell("run r --range 1..1 --pipefail", text);
        assert_eq!(ran.code, 0, "{text}: {}", ran.err);
    }
}

#[test]
fn an_error_with_a_message_is_named_also_when_reused_and_fails_with_pipefail() {
    require_linux!("observing");
    let user = create_user();
    for (text, program, message) in [
        ("./complains {} | sort", "complains", "bad input"),
        ("cat no{} | sort", "cat", "no1"),
    ] {
        let named = format!("`{program}` within a pipe ended with exit code");
        for reused in ["0 reused", "1 reused"] {
            assert_reports(
                &user.run_shell("run r --range 1..1", text),
                0,
                &[&named, message, "--pipefail", reused],
            );
        }
        assert!(ok(user.run("status r --local")).contains(&named));
        assert_reports(
            &user.run_shell("run r --range 1..1 --pipefail", text),
            1,
            &[&named, message, "1 failed"],
        );
    }
}

#[test]
fn the_message_of_a_program_with_a_filter_of_its_own_is_seen_within_a_pipe() {
    require_linux!("observing");
    let source = r#"#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>
int main(void) {
    struct sock_filter rules[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 0), BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_seccomp, 0, 1),
        BPF_STMT(BPF_RET, SECCOMP_RET_KILL_PROCESS), BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW)};
    struct sock_fprog program = {4, rules};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program)) return 9;
    execl("/bin/sh", "sh", "-c", "cat nothing | cat", (char *)0);
}
"#;
    let user = User::new(PROGRAM);
    crate::obstacles::compile(&user, "sandboxed", source, "-O0");
    assert_reports(
        &user.run("run r --once -- ./sandboxed"),
        0,
        &["`cat` within a pipe ended with exit code 1 (cat: nothing"],
    );
}
