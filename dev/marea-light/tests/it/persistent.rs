//! `--persistent`: one process per worker, a line in and a line out.

use testkit_base::{
    require_linux,
    user::{User, assert_reports, ok},
};

use crate::PROGRAM;

#[test]
fn the_command_starts_once_and_each_piece_gets_its_own_log_and_files() {
    let user = User::new(PROGRAM);
    let text = "echo start >> starts; while read x; do echo note$x >&2; echo $x > {out}/$x.txt; echo out$x; done";
    assert_eq!(
        ok(user.run_shell(
            "run warm --range 1..3 --persistent --workers 1 --save saved",
            text
        )),
        "out1\nout2\nout3\n"
    );
    assert_eq!(user.read("starts"), "start\n");
    assert_eq!(user.list("saved"), ["1.txt", "2.txt", "3.txt"]);
    let log = ok(user.run("logs warm --local --piece 2"));
    assert!(
        log.contains("note2") && !log.contains("note1") && !log.contains("note3"),
        "{log}"
    );
    assert_reports(
        &user.run_shell("run warm --range 1..4 --persistent", text),
        0,
        &["3 reused"],
    );
}

#[test]
fn a_row_comes_as_a_json_object_and_a_long_line_comes_whole() {
    let user = User::new(PROGRAM);
    let long = "x".repeat(60_000);
    user.write(
        "rows.csv",
        format!("name,text\nb,\"two\nlines\"\na,{long}\n"),
    );
    let expected = format!(
        "{{\"name\":\"b\",\"text\":\"two\\nlines\"}}\n{{\"name\":\"a\",\"text\":\"{long}\"}}\n"
    );
    assert!(ok(user.run("run rows --rows rows.csv --persistent --workers 1 -- cat")) == expected);
    assert_eq!(
        ok(user.run("run both --range 7..7 --grid a=x --persistent -- cat")),
        "{\"value\":\"7\",\"a\":\"x\"}\n"
    );
}

#[test]
fn an_exit_or_a_time_limit_fails_one_piece_and_the_command_starts_again() {
    let user = User::new(PROGRAM);
    let text = "while read x; do case $x in 2) echo boom >&2; exit 7;; 4) sleep 100;; esac; echo out$x; done";
    let ran = user.run_shell(
        "run some --range 1..5 --persistent --workers 1 --piece-time-limit 5s",
        text,
    );
    assert_reports(
        &ran,
        1,
        &[
            "failed: 2: exit code 7\n    boom\n",
            "failed: 4: stopped at its time limit",
        ],
    );
    assert_eq!(user.run("result some --local").out, "out1\nout3\nout5\n");
}

#[test]
fn a_command_that_ends_after_each_answer_loses_no_piece() {
    require_linux!("seeing how far a command has read its input");
    let ran = User::new(PROGRAM).run_shell(
        "run once --range 11..15 --persistent --workers 1",
        "read x; echo out$x",
    );
    assert_eq!(ok(ran), "out11\nout12\nout13\nout14\nout15\n");
}

#[test]
fn a_second_line_fails_its_piece_and_is_never_taken_for_the_next_answer() {
    require_linux!("seeing how far a command has read its input");
    for (second, bad) in [
        ("echo more", 2),
        ("sleep 0.3; echo more", 2),
        ("sleep 0.3; echo more", 3),
    ] {
        let user = User::new(PROGRAM);
        let text =
            format!("while read x; do echo out$x; if [ $x = {bad} ]; then {second}; fi; done");
        let ran = user.run_shell("run twice --range 1..3 --persistent --workers 1", &text);
        assert_reports(
            &ran,
            1,
            &[
                &format!("failed: {bad}: it printed a second line, `more`"),
                "2 of 3 pieces done",
            ],
        );
        assert_eq!(
            user.run("result twice --local").out,
            format!("out1\nout{}\n", 5 - bad)
        );
    }
}

#[test]
fn a_late_second_line_is_also_found_while_the_next_piece_waits_for_its_turn() {
    require_linux!("seeing how far a command has read its input");
    let user = User::new(PROGRAM);
    let text = "while read x; do echo out$x; if [ $x = 1 ]; then sleep 0.1; echo more; fi; done";
    let ran = user.run_shell(
        "run paced --range 1..3 --persistent --workers 1 --rate 3/s",
        text,
    );
    assert_reports(&ran, 1, &["failed: 1: it printed a second line"]);
    assert_eq!(user.run("result paced --local").out, "out2\nout3\n");
}

#[test]
fn after_a_second_line_of_a_command_that_reads_ahead_no_answer_is_reused() {
    let user = User::new(PROGRAM);
    let text = "cat | while read x; do sleep 0.1; echo out$x; if [ $x = 2 ] && ls | grep -q 'b[r]oken'; then sleep 0.1; echo more; fi; done";
    user.write("broken", "");
    assert_reports(
        &user.run_shell("run ahead --range 1..5 --persistent --workers 1", text),
        1,
        &["is out of step"],
    );
    std::fs::remove_file(user.locate("broken")).expect("removed");
    let ran = user.run_shell("run ahead --range 1..5 --persistent --workers 1", text);
    assert_reports(&ran, 0, &["0 reused"]);
    assert_eq!(ran.out, "out1\nout2\nout3\nout4\nout5\n");
}

#[test]
fn a_failure_after_the_last_answer_is_reported() {
    let ran = User::new(PROGRAM).run_shell(
        "run late --range 1..1 --persistent",
        "cat; echo no commit >&2; exit 3",
    );
    assert_reports(&ran, 0, &["ended badly (exit code 3): no commit"]);
}

#[test]
fn a_column_cannot_hide_the_value() {
    assert_reports(
        &User::new(PROGRAM).run("run same --range 1..1 --grid value=2 --persistent -- cat"),
        2,
        &["own field `value`"],
    );
}

#[test]
fn a_line_before_the_first_piece_is_no_answer() {
    require_linux!("seeing how far a command has read its input");
    let ran =
        User::new(PROGRAM).run_shell("run banner --range 1..1 --persistent", "echo loading; cat");
    assert_reports(
        &ran,
        1,
        &["it printed a line before it read a piece, `loading`"],
    );
}

#[test]
fn a_command_that_buffers_or_never_answers_gets_a_hint() {
    require_linux!("seeing how far a command has read its input");
    let user = User::new(PROGRAM);
    assert_reports(
        &user.run("run buffers --range 1..9 --persistent -- sed s/1/x/"),
        2,
        &["answers only when its input ends", "flush"],
    );
    let ran =
        user.run("run skips --range 1..3 --persistent --workers 1 -- grep --line-buffered -v 2");
    assert_reports(
        &ran,
        1,
        &["failed: 2: it read the piece and gave no answer", "flush"],
    );
    assert_eq!(user.run("result skips --local").out, "1\n3\n");
}

#[test]
fn a_slow_command_behind_a_pipe_is_not_taken_for_one_that_buffers() {
    let text = "echo start >> starts; cat | while read x; do sleep 2.5; echo out$x; done";
    let user = User::new(PROGRAM);
    assert_eq!(
        ok(user.run_shell("run slow --range 1..2 --persistent --workers 1", text)),
        "out1\nout2\n"
    );
    assert_eq!(user.read("starts"), "start\n");

    let script = "import sys, threading\ndef answer(line):\n    threading.Event().wait(2)\n    print(line, end='')\n\
                  for line in sys.stdin:\n    threading.Thread(target=answer, args=[line]).start()\n";
    assert_eq!(
        ok(user.run_with(
            "run waits --range 1..1 --persistent -- python3 -c",
            &[script]
        )),
        "1\n"
    );
}

#[test]
fn a_value_with_a_line_break_fails_alone() {
    let user = User::new(PROGRAM);
    user.write("list", "a\0two\nlines\0b\0");
    assert_reports(
        &user.run("run odd --lines list -0 --persistent --workers 1 -- cat"),
        1,
        &["its value has a line break"],
    );
    assert_eq!(user.run("result odd --local").out, "a\nb\n");
    assert_reports(
        &user.run("run odd --lines list -0 --persistent -- cat {}"),
        2,
        &["so it has no {}"],
    );
}

#[test]
fn twenty_failures_before_any_success_stop_the_run_with_one_message() {
    let user = User::new(PROGRAM);
    user.write(
        "broken.py",
        "def work(value):\n    raise KeyError('no licence')\n",
    );
    let fails = ["--shell", "echo no licence >&2; exit 3"];
    for (form, more) in [
        ("--persistent", &fails[..]),
        (
            "--batch 50",
            &["--shell", "echo no licence >&2; exit 3; : {}"],
        ),
        ("--call broken.py:work", &[]),
    ] {
        let ran = user.run_with(
            &format!("run hopeless --range 1..5000 --workers 1 {form}"),
            more,
        );
        assert_reports(
            &ran,
            1,
            &[
                "0 of 5,000 pieces done, 20 failed",
                "20 pieces failed before any succeeded",
            ],
        );
        assert_eq!(ran.err.matches("\nfailed: ").count(), 1, "{}", ran.err);
    }
    assert_reports(
        &user.run("run plain --range 1..30 -- false"),
        1,
        &["30 failed"],
    );
}
