//! `--batch`: several pieces for one command.

use testkit_base::user::{User, assert_reports, ok};

use crate::PROGRAM;

#[test]
fn each_word_with_a_placeholder_is_repeated_and_values_stay_whole() {
    let user = User::new(PROGRAM);
    user.write("list", "a b\n$(touch bad)\nc'\n");
    assert_eq!(
        ok(user.run("run words --lines list --batch 2 -- printf [%s] x --in={}")),
        "[x][--in=a b][--in=$(touch bad)][x][--in=c']"
    );
    for text in [
        "printf '[%s]' {}",
        "printf '[%s]' \"{}\"",
        "printf '[%s]' '{}'",
        "for v in {}; do printf '[%s]' \"$v\"; done",
    ] {
        assert_eq!(
            ok(user.run_shell("run text --lines list --batch 3", text)),
            "[a b][$(touch bad)][c']",
            "{text}"
        );
    }
    assert_reports(
        &user.run_shell("run text --lines list --batch 3", "cat {}.txt"),
        2,
        &["a word of its own"],
    );
    assert_reports(
        &user.run_shell("run text --lines list --batch 3", "cat < {}"),
        2,
        &["a word of its own"],
    );
    assert_reports(
        &user.run("run copy --lines list --batch 3 -- cp {} {out}/{name}"),
        2,
        &["only one argument with a placeholder"],
    );
    assert_eq!(user.list("."), ["list"]);
}

#[test]
fn a_new_changed_or_deleted_file_repeats_only_its_batch() {
    let user = User::new(PROGRAM);
    (10..40).for_each(|number| user.write(format!("in/{number}"), format!("{number}\n")));
    let run = |reused: u32| {
        let ran = user.run("run files --each in --batch 5 -- cat");
        assert_reports(&ran, 0, &[&format!(" {reused} reused")]);
        assert_eq!(
            ran.out,
            user.list("in")
                .iter()
                .map(|name| user.read(format!("in/{name}")))
                .collect::<String>()
        );
    };
    run(0);
    user.write("in/11a", "new\n");
    run(25);
    user.write("in/22", "changed\n");
    run(26);
    // The first of a batch has its output, and the last ends it.
    for (name, reused) in [("30", 26), ("39", 25)] {
        std::fs::remove_file(user.locate(format!("in/{name}"))).expect("removed");
        run(reused);
    }
    run(29);
}

#[test]
fn a_failed_batch_is_halved_until_the_bad_pieces_are_known() {
    let user = User::new(PROGRAM);
    let text =
        "for n in {}; do echo $n; case $n in 3|12) ls | grep -q 'm[e]nded' || exit 4;; esac; done";
    let ran = user.run_shell("run some --range 1..16 --batch 8", text);
    assert_reports(
        &ran,
        1,
        &[
            "failed: 3: exit code 4\n    3\n",
            "failed: 12: exit code 4\n    12\n",
            "14 of 16 pieces done",
        ],
    );
    let good: String = (1..=16)
        .filter(|number| ![3, 12].contains(number))
        .map(|number| format!("{number}\n"))
        .collect();
    assert_eq!(user.run("result some --local").out, good);
    user.write("mended", "");
    let ran = user.run_shell("run some --range 1..16 --batch 8", text);
    assert_reports(&ran, 0, &["14 reused"]);
    assert_eq!(ran.out.lines().count(), 16);
}

#[test]
fn a_batch_stays_within_the_limit_of_arguments() {
    let user = User::new(PROGRAM);
    user.write(
        "list",
        (0..400)
            .map(|number| format!("{number:010000}\n"))
            .collect::<String>(),
    );
    for command in [
        &["--", "sh", "-c", "echo $#", "sh"][..],
        &["--shell", "set -- {}; echo $#"],
    ] {
        let counts = ok(user.run_with("run long --lines list --batch 400", command));
        let counts: Vec<u32> = counts
            .lines()
            .map(|count| count.parse().expect("a number"))
            .collect();
        assert_eq!((counts[0], counts.iter().sum()), (12, 400));
    }
}

#[test]
fn the_output_belongs_to_the_batch_in_tables_logs_and_later_steps() {
    let user = User::new(PROGRAM);
    assert_eq!(
        ok(user.run("run some --range 1..3 --batch 2 -- echo")),
        "1 2\n3\n"
    );
    let rows = user.read_table("some");
    let cells: Vec<String> = rows
        .iter()
        .map(|row| format!("{} {}", row["value"], row["output"]))
        .collect();
    assert_eq!(cells, [r#"["1","2"] "1 2""#, r#""3" "3""#]);
    assert!(ok(user.run("logs some --local --piece 2")).contains("1 2\n"));
    assert_eq!(
        crate::read_counts(user.run("run next --from some -- wc -w")),
        "2\n1\n"
    );
    assert_eq!(user.read_table("next")[0]["value"], "1 and 1 more");
    assert_reports(
        &user.run("run next --from some -- echo {name}"),
        2,
        &["{name} has no single value"],
    );
    assert_eq!(
        ok(user.run("run some --range 1..3 --batch 3 -- echo")),
        "1 2 3\n"
    );
}

#[test]
fn a_loop_that_hides_failures_gets_a_warning() {
    let user = User::new(PROGRAM);
    let run = |text: &str| user.run_shell("run some --range 1..3 --batch 3", text);
    assert_reports(
        &run("for n in {}; do test $n != 2; done"),
        0,
        &["only the last exit code of the loop counts"],
    );
    let careful = run("for n in {}; do test $n != 2 || exit; done");
    assert_reports(&careful, 1, &["2 of 3 pieces done"]);
    assert!(!careful.err.contains("loop"), "{}", careful.err);
}

#[test]
fn the_text_of_sh_gets_every_piece_of_a_batch() {
    let user = User::new(PROGRAM);
    let run = |options: &str, text: &str| {
        user.run_with(&format!("run r --range 1..3 {options} -- sh -c"), &[text])
    };
    assert_eq!(ok(run("--batch 3", r#"echo "$@""#)), "1 2 3\n");
    assert_eq!(ok(run("--batch 3", r#"echo "$0" "$@""#)), "1 2 3\n");
    assert_eq!(
        ok(user.run_shell(
            "run r --range 1..3 --batch 3",
            r#"sh -c 'for n; do echo $n; done' "{}""#
        )),
        "1\n2\n3\n"
    );
    assert_reports(
        &run("", r#"echo "$1""#),
        0,
        &["takes the value of the piece for $0"],
    );
}
