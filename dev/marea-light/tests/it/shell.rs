//! Text for a shell, and failures that its exit code hides.

use std::{
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use testkit_base::{
    assert_in_time, require_linux,
    user::{Ran, User, assert_reports, ok},
};

use crate::PROGRAM;

/// Time for which Marea waits for the processes that a piece has left running.
const LINGER_TIME: Duration = Duration::from_secs(2);

#[test]
fn the_syntax_of_bash_is_run_by_bash_or_refused_without_it() {
    let user = User::new(PROGRAM);
    let text = "{ sleep 0.2; echo {}; } &> {out}/log; [[ -s {out}/log ]] && echo {a,b}{}";
    assert_eq!(ok(user.run_shell("run r --range 1..1", text)), "a1 b1\n");
    let without = user
        .prepare("run other --range 1..1 --shell", &[text])
        .env("PATH", "/nowhere")
        .output();
    assert_reports(
        &without.expect("started").into(),
        2,
        &["needs bash because of `&>`"],
    );
}

#[test]
fn reading_a_file_and_escapes_mean_what_they_do_in_bash() {
    let user = User::new(PROGRAM);
    user.write("a", "text");
    for (text, printed) in [
        ("echo $(<{})", "text\n"),
        (r"printf '\x41%s' {}", "Aa"),
        ("echo $\"b\"{}", "ba\n"),
    ] {
        assert_eq!(ok(user.run_shell("run r --each a", text)), printed);
    }
}

#[test]
fn a_value_with_code_fails_in_hidden_arithmetic_and_is_text_elsewhere() {
    let user = User::new(PROGRAM);
    let value = "a[$(touch ran)]\n";
    user.write("list", value);
    for text in [
        "RANDOM={}; echo $RANDOM",
        "bash -c 'echo $(($1 + 1))' _ {}",
        "[[ x ]]; read {} < list",
    ] {
        assert_reports(&user.run_shell("run r --lines list", text), 1, &["0 of 1"]);
        assert!(!user.locate("ran").exists(), "{text}");
    }
    let text = "export LC_ALL=C; echo {} | while read -r line; do echo \"$line\"; done";
    assert_eq!(ok(user.run_shell("run r --lines list", text)), value);
}

#[test]
fn a_piece_fails_if_a_process_that_it_left_running_is_killed() {
    require_linux!("finding the processes of a piece");
    let user = User::new(PROGRAM);
    let ran = user.run_shell("run r --range 1..1", "sleep 60 > {out}/{} 2>&1 &");
    assert_reports(
        &ran,
        1,
        &["it left `sleep` running in the background", "`wait`"],
    );

    let began = Instant::now();
    let ran = user.run_shell(
        "run r --range 1..1 --save saved",
        "(sleep 0.3; echo {}) > {out}/late 2>&1 &",
    );
    if ran.err.contains("which Marea has killed") {
        assert_in_time(
            "the process in the background",
            began.elapsed(),
            LINGER_TIME,
        );
    }
    ok(ran);
    assert_eq!(user.read("saved/late"), "1\n");
}

#[test]
fn the_summary_shows_that_successful_pieces_wrote_errors_also_when_they_are_reused() {
    let user = User::new(PROGRAM);
    for _ in 0..2 {
        let ran = user.run_shell("run r --range 1..3", "[ {} = 1 ] || cat missing{} | wc -l");
        assert_reports(
            &ran,
            0,
            &[
                "2 successful pieces wrote to standard error; 2: cat: missing2",
                "logs r --local",
            ],
        );
    }
}

#[test]
fn the_lines_of_a_list_can_be_whole_commands_or_end_with_zero_bytes() {
    let user = User::new(PROGRAM);
    user.write("a", "one\n");
    user.write("jobs", "tr a-z A-Z < a\n[[ x ]] && echo '{}'\necho 'open\n");
    assert_reports(
        &user.run("run jobs --lines jobs --commands"),
        1,
        &["quotation mark is not closed", "2 of 3"],
    );
    assert_reports(
        &user.run("run jobs --lines jobs --commands --dry-run"),
        0,
        &["piece #2 would fail", "1 of 3"],
    );
    user.write("a", "two\n");
    assert_reports(
        &user.run("run jobs --lines jobs --commands"),
        1,
        &["because a has changed", "1 reused"],
    );
    assert_eq!(user.run("result jobs --local").out, "TWO\n{}\n");
    assert_eq!(
        ok(user.run_with(
            "run null -0 --split",
            &[r"printf 'a\nb\0c\0'", "--", "printf", "[%s]"]
        )),
        "[a\nb][c]"
    );
}

/// Runs a script for bash, in which `$0` is the program.
fn run_script(user: &User, script: &str) -> Ran {
    let prepared = user.prepare("", &[]);
    let mut bash = Command::new("bash");
    bash.args(["-c", script])
        .arg(prepared.get_program())
        .current_dir(user.locate("."))
        .stdin(Stdio::null());
    bash.envs(
        prepared
            .get_envs()
            .filter_map(|(name, value)| Some((name, value?))),
    )
    .output()
    .expect("started")
    .into()
}

#[test]
fn pieces_get_the_limit_of_open_files_of_the_user() {
    for workers in [2, 100] {
        let script = format!(
            "ulimit -Sn 256; $0 run r --range 1..100 --workers {workers} --shell 'sleep 0.0$(({{}} % 2)); ulimit -n' | sort -u"
        );
        assert_eq!(ok(run_script(&User::new(PROGRAM), &script)), "256\n");
    }
}

#[test]
fn a_closed_pipe_neither_ends_a_run_nor_hides_its_failure() {
    let user = User::new(PROGRAM);
    let script = "exec 3> >(:); wait $!
        $0 run r --range 1..2 --save saved --shell 'echo {} | tee {out}/{}' >&3 2>&3; echo $?
        $0 run bad --range 1..2 -o json --shell 'echo {}; [ {} = 1 ]' >&3 2>&3; echo $?
        $0 result bad --local >&3 2>&3; echo $?";
    assert_eq!(ok(run_script(&user, script)), "0\n1\n1\n");
    assert_eq!(user.list("saved"), ["1", "2"]);
}

#[test]
fn the_memory_of_a_piece_is_that_of_all_its_processes() {
    require_linux!("finding the processes of a piece");
    // Marea measures once per second. The gate stays open for two measurements and a stall.
    let text = "mkfifo gate; for i in 1 2 3; do python3 -c 'x = b\"x\" * (60 << 20); open(\"ready'$i'\", \"w\"); open(\"gate\").read()' {} & done; \
                until [ -e ready1 -a -e ready2 -a -e ready3 ]; do sleep 0.1; done; sleep 4 > gate; wait";
    let status: serde_json::Value = serde_json::from_str(&ok(
        User::new(PROGRAM).run_shell("run r --range 1..1 -o json", text)
    ))
    .expect("JSON");
    assert!(
        status["memory_bytes"].as_u64() >= Some(180 << 20),
        "{status}"
    );
}
