//! Runs that released versions have stored.

use std::fs;

use pieces::local::LocalRuns;
use testkit_base::{
    released::{RELEASES, locate_version, unpack},
    user::{Ran, User, assert_reports, ok},
};

use crate::PROGRAM;

/// Runs a command in `/`, as the released runs were. Observed runs know the programs and libraries of the computer that
/// stored them, which may differ from these, and for unobserved ones, `/` is too large to compare.
fn run_in_root(user: &User, line: &str, more: &[&str]) -> Ran {
    let line = match line
        .strip_prefix("run ")
        .and_then(|rest| rest.split_once(' '))
    {
        Some((name, rest)) => {
            format!("run {name} --ignore /*/ --keep-results {rest}")
        }
        None => line.to_owned(),
    };
    user.prepare(&line, more)
        .current_dir("/")
        .output()
        .expect("started")
        .into()
}

#[test]
fn released_grids_steps_batches_and_persistent_commands_are_reused() {
    for version in &RELEASES[3..] {
        check_composed_runs(version);
    }
}

fn check_composed_runs(version: &str) {
    let user = User::new(PROGRAM);
    unpack(
        &locate_version(version).join("runs-and-audience.tar.gz"),
        user.root.path(),
    );
    let runs: [(&str, &[&str], &str, &str); 4] = [
        (
            "run sums --grid a=1..3 --grid b=10,20 -- expr {a} + {b}",
            &[],
            "6 reused",
            "11\n21\n12\n22\n13\n23\n",
        ),
        (
            "run doubled --from sums --shell",
            &[r#"read n; expr "$n" + "$n""#],
            "6 reused",
            "22\n42\n24\n44\n26\n46\n",
        ),
        (
            "run batches --range 1..9 --batch 3 -- echo {}",
            &[],
            "9 reused",
            "1 2 3\n4 5 6\n7 8 9\n",
        ),
        (
            "run warm --range 1..5 --persistent -- cat",
            &[],
            "5 reused",
            "1\n2\n3\n4\n5\n",
        ),
    ];
    for (line, more, reused, output) in runs {
        let ran = run_in_root(&user, line, more);
        assert_reports(&ran, 0, &[reused]);
        assert_eq!(ran.out, output);
    }
}

#[test]
fn released_runs_are_read_and_reused() {
    for version in &RELEASES[2..] {
        check_plain_runs(version);
    }
}

fn check_plain_runs(version: &str) {
    let user = User::new(PROGRAM);
    unpack(
        &locate_version(version).join("runs-and-audience.tar.gz"),
        user.root.path(),
    );
    let run = |line: &str, more: &[&str]| run_in_root(&user, line, more);
    let squares: String = (1..=20)
        .map(|number| format!("{}\n", number * number))
        .collect();
    let read_all = |saved: &str| {
        assert_eq!(ok(run("result squares --local", &[])), squares);
        assert_eq!(crate::read_counts(run("result total --local", &[])), "15\n");
        assert!(ok(run("logs partly --local --piece 3", &[])).contains("note 3"));
        ok(run(
            "result files --local --save",
            &[user.locate(saved).to_str().expect("UTF-8")],
        ));
        assert_eq!(user.read(format!("{saved}/d2/n.txt")), "2\n");
    };
    read_all("before");
    for _ in 0..2 {
        assert_reports(
            &run("run squares --range 1..20 -- expr {} * {}", &[]),
            0,
            &["20 reused"],
        );
        let total = [
            "cat {results}/* | wc -l",
            "--shell",
            "seq {} > {out}/{}.txt",
        ];
        assert_reports(
            &run("run total --range 1..5 --join", &total),
            0,
            &["5 reused"],
        );
        let files = "mkdir {out}/d{} && echo {} > {out}/d{}/n.txt";
        assert_reports(
            &run("run files --range 1..3 --shell", &[files]),
            0,
            &["3 reused"],
        );
        let partly = "echo note {} >&2; [ {} != 3 ] && echo {}";
        assert_reports(
            &run("run partly --range 1..4 --shell", &[partly]),
            1,
            &["1 failed, 3 reused"],
        );
    }
    read_all("after");
}

/// A run whose script reads `model` and `settings`, and loads `words.sh`, which `2d3e3171` did not follow.
const LINE: &str = "run scripts --range 1..2 --input model -- ./work.sh {} settings";

fn keep(line: &str) -> String {
    line.replace(" -- ", " --keep-results -- ")
}

fn open_run_with_scripts() -> User {
    let user = User::new(PROGRAM);
    unpack(
        &locate_version("2d3e3171").join("run-with-scripts.tar.gz"),
        user.root.path(),
    );
    let runs = LocalRuns::new(user.root.path().join("state/marea"));
    let key = runs
        .locate(
            &fs::canonicalize(user.locate(".")).expect("exists"),
            "scripts",
        )
        .key();
    let stored = user.list("../state/marea/runs").remove(0);
    fs::rename(
        runs.path().join("runs").join(stored),
        runs.path().join("runs").join(key),
    )
    .expect("moved");
    user
}

#[test]
fn a_released_run_adopts_the_files_that_are_newly_followed_even_after_a_typo() {
    let user = open_run_with_scripts();
    assert_reports(&user.run(&format!("{LINE} typo")), 0, &[" 0 reused"]);
    assert_reports(&user.run(&keep(LINE)), 0, &["2 reused"]);
    user.write("words.sh", "WORD=new\n");
    let ran = user.run(LINE);
    assert_reports(&ran, 0, &["because words.sh has changed"]);
    assert!(ran.out.starts_with("new 1"), "{}", ran.out);
}

#[test]
fn a_released_run_lacks_its_variables_and_runs_once_more_unless_it_is_kept() {
    let user = open_run_with_scripts();
    let reason = "an earlier version of Marea has not recorded the variables; --keep-results";
    assert_reports(&user.run(LINE), 0, &[reason, " 0 reused"]);
    assert_reports(&user.run(LINE), 0, &[" 2 reused"]);

    let mut user = open_run_with_scripts();
    assert_reports(&user.run(&keep(LINE)), 0, &[" 2 reused"]);
    assert_reports(&user.run(LINE), 0, &[" 2 reused"]);

    user.variables.push(("STAGE", "prod".to_owned()));
    assert_reports(
        &user.run(LINE),
        0,
        &["the variable STAGE has changed", " 0 reused"],
    );
}
