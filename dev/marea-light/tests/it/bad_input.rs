//! Bad input gets a clear message, and leaves nothing behind.

use std::{fs::File, process::Stdio};

use testkit_base::{
    require_linux,
    user::{Ran, User, assert_reports, ok},
};

use crate::PROGRAM;

#[test]
fn bad_input_is_reported_once_and_leaves_nothing_behind() {
    let user = User::new(PROGRAM);
    user.write("table.csv", "rate,depth\n1,2\n");
    user.write("long", "x".repeat(70_000));
    user.write("blank", "\n\n");
    let refusals = [
        ("--each *.jpg -- cat", "`*.jpg` matches no file"),
        (
            "--each missing -- cat",
            "`missing` cannot be read: it does not exist",
        ),
        (
            "--range 1..50 -- no-such-program",
            "the program `no-such-program` does not exist",
        ),
        (
            "--range 1..50 --shell no-such-program",
            "the program `no-such-program` does not exist",
        ),
        (
            "--range 1..2 --join no-such-program -- touch",
            "the program `no-such-program` does not exist",
        ),
        (
            "--range 1..2 -- ./table.csv",
            "`./table.csv` is not executable",
        ),
        (
            "--rows table.csv -- touch {rat}",
            "no column `rat`; did you mean {rate}?",
        ),
        (
            "--range 0..10000000 -- touch",
            "more than 10,000,000 pieces",
        ),
        ("--lines long -- touch", "longer than 64 KiB"),
        ("--lines blank -- touch", "blank has no pieces"),
        (
            "--split false -- touch",
            "the command of --split has failed: exit code 1",
        ),
        ("--range 3..1 -- touch", "expected the lower number first"),
        (
            "--range 1..2 --lines blank -- touch",
            "exactly one source of pieces",
        ),
        (
            "--range 1..2 --input missing -- touch",
            "--input: `missing` cannot be read",
        ),
        (
            "--range 1..2 --piece-time-limit soon -- touch",
            "`soon` is not a duration",
        ),
        ("--range 1..2", "expected a command"),
    ];
    for (options, message) in refusals {
        let ran = user.run(&format!("run bad --save saved {options}"));
        assert_eq!(
            (ran.code, ran.err.matches(message).count()),
            (2, 1),
            "{options}: {}",
            ran.err
        );
        assert_eq!(user.list("."), ["blank", "long", "table.csv"], "{options}");
        assert!(user.list("../tmp").is_empty(), "{options}");
    }
    assert_eq!(ok(user.run("list --local")), "no runs on this computer\n");
}

#[test]
fn a_full_disk_under_the_output_is_named_and_the_pieces_are_kept() {
    require_linux!("/dev/full");
    let user = User::new(PROGRAM);
    let line = "run full --range 1..2 -- echo";
    let full = File::options()
        .write(true)
        .open("/dev/full")
        .expect("Linux has it");
    let ran = Ran::from(
        user.prepare(line, &[])
            .stdout(Stdio::from(full))
            .output()
            .expect("started"),
    );
    assert_reports(&ran, 1, &["the disk is full", "free some space"]);
    assert_reports(&user.run(line), 0, &["2 reused"]);
}

#[test]
fn mistakes_with_the_folder_of_save_are_named_before_anything_runs() {
    let user = User::new(PROGRAM);
    user.write("in/a", "");
    assert_reports(
        &user.run("run x --range 1..2 --save in/a -- touch {out}/{}"),
        2,
        &["`in/a` is not a folder"],
    );
    assert_reports(
        &user.run("run x --each in/* --save in -- cp {} {out}"),
        2,
        &["outside the folder of --save"],
    );
}

#[test]
fn two_files_with_the_same_path_on_the_cluster_are_refused() {
    let user = User::new(PROGRAM);
    let outside = user.root.path().join("other");
    std::fs::write(&outside, "outside").unwrap();
    let inside = outside.strip_prefix("/").unwrap();
    user.write(inside, "inside");
    let line = format!(
        "run x --image busybox --dry-run --each {} {} -- cat",
        outside.display(),
        inside.display()
    );
    assert_reports(&user.run(&line), 2, &["would both be"]);
}

#[test]
fn the_options_of_gnu_parallel_lead_to_those_of_marea() {
    let user = User::new(PROGRAM);
    let lines = [
        (
            "run r --range 1..2 --timeout 30 -- echo",
            0,
            "--piece-time-limit",
        ),
        (
            "run r --range 1..2 --tag -- echo",
            2,
            "marea result NAME --table csv",
        ),
        (
            "run r --range 1..2 --halt=now,fail=1 -- echo",
            2,
            "--fail-fast",
        ),
        ("run r --range 1..2 -N2 -- echo", 2, "--batch"),
        ("run echo ::: a b", 2, "--grid"),
        ("run r echo {} ::: a b", 2, "--grid"),
        ("run r -- echo :::: list", 2, "--lines"),
        (
            "run r --range 1..2 -- echo {} ::: a b",
            0,
            "`:::` is passed to the command",
        ),
    ];
    for (line, code, hint) in lines {
        let ran = user.run(line);
        assert_reports(&ran, code, &[hint]);
        assert!(
            !ran.err.contains("similar") && !ran.err.contains("--image"),
            "{}",
            ran.err
        );
    }
}
