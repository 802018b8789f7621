//! What can be seen while a run is in progress.

use std::io::Write as _;

use testkit_base::{
    held_run::{HOLDS, Started, start_held},
    user::{User, assert_reports, ok, prepare_kill},
};

use crate::PROGRAM;

#[tokio::test]
async fn an_interrupted_piece_keeps_its_log() {
    let user = User::new(PROGRAM);
    let mut run = start_held(&user, "").await;
    assert!(
        prepare_kill()
            .args(["-INT", &run.0.id().to_string()])
            .status()
            .expect("sent")
            .success()
    );
    run.finish();
    let log = ok(user.run("logs held --local --piece 2 -f"));
    assert_eq!(
        log,
        "piece #1 (2): not finished\n--- standard error\nwaiting\n--- standard output\nbegun2\n"
    );
    assert!(ok(user.run("logs held --local")).contains("not finished\nwaiting\n"));
}

#[tokio::test]
async fn stream_prints_finished_outputs_in_order_and_once() {
    let user = User::new(PROGRAM);
    let mut run = start_held(&user, "--stream --workers 2").await;
    assert_eq!([run.read_line(), run.read_line()], ["begun1\n", "ended1\n"]);
    std::fs::remove_file(user.locate("hold")).expect("removed");
    assert_eq!(
        run.finish(),
        ("begun2\nended2\nbegun3\nended3\n".to_owned(), Some(0))
    );
    let again = user.run_shell("run held --range 0..1 --stream", HOLDS);
    assert_reports(&again, 0, &["1 reused"]);
    assert_eq!(again.out, "begun0\nended0\nbegun1\nended1\n");
}

#[test]
fn stream_answers_each_line_before_the_next_arrives() {
    for command in ["-- echo", "--persistent -- cat", "--batch 9 -- echo"] {
        let user = User::new(PROGRAM);
        for lines in [&["a\n", "b\n", "a\n"][..], &["b\n", "c\n"]] {
            let mut run = Started::new(user.prepare(
                &format!("run piped --lines - --stream --time-limit 1m {command}"),
                &[],
            ));
            for line in lines {
                run.0
                    .stdin
                    .as_mut()
                    .expect("a pipe")
                    .write_all(line.as_bytes())
                    .expect("written");
                assert_eq!(run.read_line(), *line);
            }
            assert_eq!(run.finish(), (String::new(), Some(0)));
            assert_eq!(ok(user.run("result piped --local")), lines.concat());
        }
        user.write("list", "a\nb\na\nc\n");
        assert_reports(
            &user.run(&format!("run piped --lines list {command}")),
            0,
            &["4 reused"],
        );
    }
}

#[test]
fn a_stream_whose_input_has_not_ended_is_not_complete() {
    let user = User::new(PROGRAM);
    let mut run =
        Started::new(user.prepare("run piped --lines - --stream --time-limit 1m -- echo", &[]));
    run.0
        .stdin
        .as_mut()
        .expect("a pipe")
        .write_all(b"a\n")
        .expect("written");
    assert_eq!(run.read_line(), "a\n");
    assert!(
        prepare_kill()
            .args(["-TERM", &run.0.id().to_string()])
            .status()
            .expect("sent")
            .success()
    );
    // `wait` would close the input first.
    let _input = run.0.stdin.take();
    run.finish();
    assert_reports(&user.run("result piped --local"), 1, &["interrupted"]);
}
