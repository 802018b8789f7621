//! The same command again runs only what is missing.

use std::fs;

use testkit_base::user::{Ran, User, assert_reports};

use crate::PROGRAM;

/// Notes its file in `started`, and prints it unless it contains `bad`.
const SCRIPT: &str = "echo \"$1\" >> started\ngrep -v bad \"$1\"\n";

fn create_user() -> User {
    let user = User::new(PROGRAM);
    for (path, content) in [
        ("in/a", "a\n"),
        ("in/b", "b\n"),
        ("work.sh", SCRIPT),
        ("model", "first"),
    ] {
        user.write(path, content);
    }
    user
}

/// Runs the script with further options. Also returns the sorted files whose piece was started.
fn run_script(user: &User, options: &str) -> (Ran, String) {
    user.write("started", "");
    let ran = user.run(&format!(
        "run work --each in --input model {options} -- sh work.sh"
    ));
    let started = user.read("started");
    let mut started: Vec<&str> = started.lines().collect();
    started.sort_unstable();
    (ran, started.join(" "))
}

#[test]
fn only_failed_new_and_changed_pieces_run_again() {
    let user = create_user();
    user.write("in/c", "bad\n");
    user.write("in/d", "d\n");
    assert_eq!(run_script(&user, "").1, "in/a in/b in/c in/d");
    let (ran, started) = run_script(&user, "");
    assert_reports(&ran, 1, &["3 of 4 pieces done, 1 failed, 3 reused"]);
    assert_eq!(started, "in/c");

    user.write("in/0", "new\n");
    user.write("in/b", "changed\n");
    user.write("in/c", "corrected\n");
    fs::remove_file(user.locate("in/d")).expect("removed");
    let (ran, started) = run_script(&user, "");
    assert_reports(&ran, 0, &["4 of 4 pieces done, 1 reused"]);
    assert_eq!(started, "in/0 in/b in/c");
    assert_eq!(ran.out, "new\na\nchanged\ncorrected\n");
}

#[test]
fn other_workers_or_memory_and_an_unchanged_script_repeat_nothing() {
    let user = create_user();
    assert_eq!(run_script(&user, "--workers 2").1, "in/a in/b");
    user.write("work.sh", SCRIPT);
    let (ran, started) = run_script(&user, "--workers 1 --memory 1Gi");
    assert_reports(&ran, 0, &["2 of 2 pieces done, 2 reused"]);
    assert_eq!((ran.out.as_str(), started.as_str()), ("a\nb\n", ""));
}

#[test]
fn everything_runs_again_after_a_change_that_all_pieces_depend_on() {
    let user = create_user();
    let assert_all_run = |options: &str, reason: &str| {
        let (ran, started) = run_script(&user, options);
        assert_reports(&ran, 0, &[reason, "2 of 2 pieces done, 0 reused"]);
        assert_eq!(started, "in/a in/b", "{reason}");
    };
    assert_all_run("", "running 2 pieces");
    assert_all_run("--again", "running 2 pieces");
    user.write("work.sh", format!("{SCRIPT}# edited\n"));
    assert_all_run("", "because work.sh has changed");
    user.write("model", "second");
    assert_all_run("", "because --input model has changed");
    assert_all_run("--set SIZE=5", "because a value of --set has changed");
    let ran = user.run("run work --each in --input model --set SIZE=5 -- sh -e work.sh");
    assert_reports(&ran, 0, &["because the command has changed", "0 reused"]);
}

#[test]
fn a_refused_command_keeps_the_earlier_results() {
    let user = create_user();
    assert_eq!(run_script(&user, "").1, "in/a in/b");
    assert_eq!(user.run("run work --each in -- no-such-program").code, 2);
    assert_reports(&run_script(&user, "").0, 0, &["2 reused"]);
}

#[test]
fn an_unobserved_command_that_changes_its_own_file_is_told_that_it_will_run_again() {
    let user = User::new(PROGRAM);
    user.write("in/a", "a\n");
    let ran = user.run_shell("run edit --each in --no-observe", "echo b >> {}");
    assert_reports(&ran, 0, &["changed while their pieces ran"]);
}
