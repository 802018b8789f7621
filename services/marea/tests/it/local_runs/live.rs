//! What can be seen while a run is in progress.

use std::{
    future::ready,
    io::{BufRead as _, BufReader, Read as _, Write as _},
    process::{Child, Command, Stdio},
};

use testkit::until;

use super::{TIMEOUT, User, assert_reports, page};
use crate::program::ok;

/// The second piece waits while the file `hold` exists. The text doesn't name it, which would make it an input.
const HOLDS: &str = "echo begun{}; if [ {} = 2 ]; then echo waiting >&2; while ls | grep -qx 'h[o]ld'; do sleep 0.1; done; fi; echo ended{}";

/// A command of `marea`, which is killed when this value is dropped.
struct Started(Child, BufReader<std::process::ChildStdout>);

impl Started {
    fn new(mut command: Command) -> Self {
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().expect("started");
        let output = BufReader::new(child.stdout.take().expect("a pipe"));
        Self(child, output)
    }

    fn read_line(&mut self) -> String {
        let mut line = String::new();
        self.1.read_line(&mut line).expect("read");
        line
    }

    /// Returns the rest of the output, and the exit code.
    fn finish(&mut self) -> (String, Option<i32>) {
        let mut rest = String::new();
        self.0.stdin = None;
        self.1.read_to_string(&mut rest).expect("read");
        (rest, self.0.wait().expect("ended").code())
    }
}

impl Drop for Started {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

async fn start_held(user: &User, options: &str) -> Started {
    user.write("hold", "");
    let run =
        Started::new(user.prepare(&format!("run held --range 1..3 --time-limit 2m {options}"), &["--shell", HOLDS]));
    let read_log = || {
        ready(Some(user.run("logs held --local --piece 2").out).filter(|log| log.contains("waiting")).ok_or("no log"))
    };
    until("the second piece waits", TIMEOUT, read_log).await.expect("in time");
    run
}

#[tokio::test]
async fn a_running_piece_is_shown_and_can_be_followed_to_its_end() {
    let mut user = User::new();
    let up = user.start_server();
    let mut run = start_held(&user, "").await;
    let read_status = || {
        let status = user.run("status held --local").out;
        ready(if status.contains("running   #1 2, ") && status.contains(" s: waiting") { Ok(()) } else { Err(status) })
    };
    until("the status shows the piece", TIMEOUT, read_status).await.expect("in time");
    let (_, shown) = page::fetch(&up, &page::find_run(&up).await.expect("listed"), None).await;
    assert!(shown.contains("<code>waiting</code>"), "{shown}");

    let mut follower = Started::new(user.prepare("logs held --local --piece 2 -f", &[]));
    assert_eq!([follower.read_line(), follower.read_line()], ["waiting\n", "begun2\n"]);
    std::fs::remove_file(user.locate("hold")).expect("removed");
    assert_eq!(follower.finish(), ("ended2\n".to_owned(), Some(0)));
    assert_eq!(run.finish().1, Some(0));
}

#[tokio::test]
async fn an_interrupted_piece_keeps_its_log() {
    let user = User::new();
    let mut run = start_held(&user, "").await;
    assert!(Command::new("kill").args(["-INT", &run.0.id().to_string()]).status().expect("sent").success());
    run.finish();
    let log = ok(user.run("logs held --local --piece 2 -f"));
    assert_eq!(log, "piece #1 (2): not finished\n--- standard error\nwaiting\n--- standard output\nbegun2\n");
    assert!(ok(user.run("logs held --local")).contains("not finished\nwaiting\n"));
}

#[tokio::test]
async fn stream_prints_finished_outputs_in_order_and_once() {
    let user = User::new();
    let mut run = start_held(&user, "--stream --workers 2").await;
    assert_eq!([run.read_line(), run.read_line()], ["begun1\n", "ended1\n"]);
    std::fs::remove_file(user.locate("hold")).expect("removed");
    assert_eq!(run.finish(), ("begun2\nended2\nbegun3\nended3\n".to_owned(), Some(0)));
    let again = user.run_shell("run held --range 0..1 --stream", HOLDS);
    assert_reports(&again, 0, &["1 reused"]);
    assert_eq!(again.out, "begun0\nended0\nbegun1\nended1\n");
}

#[test]
fn stream_answers_each_line_before_the_next_arrives() {
    for command in ["-- echo", "--persistent -- cat", "--batch 9 -- echo"] {
        let user = User::new();
        for lines in [&["a\n", "b\n", "a\n"][..], &["b\n", "c\n"]] {
            let mut run =
                Started::new(user.prepare(&format!("run piped --lines - --stream --time-limit 1m {command}"), &[]));
            for line in lines {
                run.0.stdin.as_mut().expect("a pipe").write_all(line.as_bytes()).expect("written");
                assert_eq!(run.read_line(), *line);
            }
            assert_eq!(run.finish(), (String::new(), Some(0)));
            assert_eq!(ok(user.run("result piped --local")), lines.concat());
        }
        user.write("list", "a\nb\na\nc\n");
        assert_reports(&user.run(&format!("run piped --lines list {command}")), 0, &["4 reused"]);
    }
}

#[test]
fn a_stream_whose_input_has_not_ended_is_not_complete() {
    let user = User::new();
    let mut run = Started::new(user.prepare("run piped --lines - --stream --time-limit 1m -- echo", &[]));
    run.0.stdin.as_mut().expect("a pipe").write_all(b"a\n").expect("written");
    assert_eq!(run.read_line(), "a\n");
    assert!(Command::new("kill").args(["-TERM", &run.0.id().to_string()]).status().expect("sent").success());
    // `wait` would close the input first.
    let _input = run.0.stdin.take();
    run.finish();
    assert_reports(&user.run("result piped --local"), 1, &["interrupted"]);
}
