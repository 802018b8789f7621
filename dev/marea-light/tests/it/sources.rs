//! Sources of pieces, and placeholders.

use std::fs::File;

use testkit_base::user::{Ran, User, assert_reports, ok};

use crate::PROGRAM;

#[test]
fn files_folders_and_patterns_give_each_file_once_in_sorted_order() {
    let user = User::new(PROGRAM);
    for path in [
        "in/b.txt",
        "in/a.tar.gz",
        "in/deep/c.txt",
        "in/.hidden",
        "more/d.csv",
        "more/e.txt",
        "first",
    ] {
        user.write(path, "");
    }
    let ran =
        user.run("run all --each more/*.csv in ./in/b.txt first -- echo {index} {} {name} {stem}");
    assert_reports(
        &ran,
        0,
        &[
            "left out 1 item such as `in/.hidden`",
            "5 of 5 pieces done, 0 reused",
            "CPU time",
        ],
    );
    let expected = [
        "0 first first first",
        "1 in/a.tar.gz a.tar.gz a.tar",
        "2 in/b.txt b.txt b",
        "3 in/deep/c.txt c.txt c",
        "4 more/d.csv d.csv d",
    ];
    assert_eq!(ran.out.lines().collect::<Vec<_>>(), expected);
}

#[test]
fn lines_come_from_a_file_or_from_standard_input() {
    let user = User::new(PROGRAM);
    user.write("list", "\u{feff}one two\r\n\r\nthree\nthree");
    let expected = "[one two][three][three]";
    assert_eq!(
        ok(user.run("run file --lines list -- printf [%s]")),
        expected
    );
    let mut piped = user.prepare("run piped --lines - -- printf [%s]", &[]);
    let output = piped
        .stdin(File::open(user.locate("list")).expect("opened"))
        .output()
        .expect("started");
    assert_eq!(ok(Ran::from(output)), expected);
}

#[test]
fn a_table_from_a_spreadsheet_gives_its_cells_by_column() {
    let user = User::new(PROGRAM);
    user.write(
        "trials.csv",
        "\u{feff}Rate;Max Depth\r\n1,5;\"a;b\"\r\n;\r\n3;4\r\n",
    );
    let named = user.run("run fit --rows trials.csv -- echo {max_depth} --rate={rate} {{other}}");
    assert_eq!(ok(named), "a;b --rate=1,5 {other}\n4 --rate=3 {other}\n");
    assert_eq!(
        ok(user.run("run fit --rows trials.csv -- printf [%s]")),
        "[1,5][a;b][3][4]"
    );
}

#[test]
fn a_range_includes_both_ends_and_a_split_command_gives_its_lines() {
    let user = User::new(PROGRAM);
    assert_eq!(
        ok(user.run("run signed --range -1..1 -- echo")),
        "-1\n0\n1\n"
    );
    assert_eq!(
        ok(user.run("run padded --range 08..10 -- echo")),
        "08\n09\n10\n"
    );
    let split = user.run_with(
        "run split --split",
        &["echo a; echo b c", "--", "printf", "[%s]"],
    );
    assert_eq!(ok(split), "[a][b c]");
}

#[test]
fn pieces_run_in_the_folder_and_environment_of_the_user() {
    let user = User::new(PROGRAM);
    user.write("greeting", "hello\n");
    let mut command = user.prepare(
        "run env --range 1..1 --set SIZE=5 --shell",
        &["cat greeting; echo $OWN $SIZE {}"],
    );
    assert_eq!(
        ok(command.env("OWN", "mine").output().expect("started").into()),
        "hello\nmine 5 1\n"
    );
}

#[test]
fn a_dry_run_prints_the_commands_and_runs_nothing() {
    let user = User::new(PROGRAM);
    user.write("in/a b", "");
    let printed = user.run("run copy --each in --dry-run -- cp {} {stem}.copy");
    assert_eq!(ok(printed), "cp 'in/a b' 'a b.copy'\n");
    assert_eq!(user.list("."), ["in"]);
    assert_eq!(ok(user.run("list --local")), "no runs on this computer\n");
}

#[test]
fn options_and_operators_without_effect_are_named_in_a_warning() {
    let ran = User::new(PROGRAM).run("run idle --range 1..1 --user 2 --detach -- echo {} | wc");
    assert_reports(
        &ran,
        0,
        &[
            "warning: --user, --detach have no effect on this computer",
            "`|` is passed",
            "--shell",
        ],
    );
    assert_eq!(ran.out, "1 | wc\n");
}
