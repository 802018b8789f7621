//! `--grid`: combinations of values.

use testkit_base::user::{User, assert_reports, ok};

use crate::PROGRAM;

#[test]
fn each_combination_runs_and_a_new_value_runs_only_its_own() {
    let user = User::new(PROGRAM);
    let ran = user.run("run fits --grid rate=0.1,0.01 --grid depth=1..2 -- echo {depth}/{rate}");
    assert_eq!(ok(ran), "1/0.1\n2/0.1\n1/0.01\n2/0.01\n");
    let ran = user.run("run fits --grid rate=1,0.1,0.01 --grid depth=1..2 -- echo {depth}/{rate}");
    assert_reports(&ran, 0, &["6 of 6 pieces done, 4 reused"]);
}

#[test]
fn lists_and_ranges_give_the_values_that_people_mean() {
    let user = User::new(PROGRAM);
    for (values, expected) in [
        ("-1..1,5", "-1 0 1 5"),
        ("08..10", "08 09 10"),
        ("0..25..10", "0 10 20"),
        ("-0.2..0.3..0.1", "-0.2 -0.1 0 0.1 0.2 0.3"),
        ("10..30.0..10", "10 20 30"),
        ("1e-3,../a,x\\,y,1\\..2", "1e-3 ../a x,y 1..2"),
    ] {
        let printed = ok(user.run(&format!("run values --grid a={values} -- printf %s\\n")));
        assert_eq!(printed.lines().collect::<Vec<_>>().join(" "), expected);
    }
}

#[test]
fn another_source_runs_each_piece_with_each_combination() {
    let user = User::new(PROGRAM);
    user.write("in/a", "1\n2\n3\n");
    user.write("in/b", "4\n5\n6\n");
    let run = || user.run("run heads --each in --grid n=1,2 -- head -n {n}");
    assert_eq!(ok(run()), "1\n1\n2\n4\n4\n5\n");
    user.write("in/b", "7\n8\n");
    assert_reports(&run(), 0, &["2 pieces run again, because in/b has changed"]);
    assert_eq!(
        ok(user.run("run names --each in --grid n=1 -- echo {n}{name}")),
        "1a\n1b\n"
    );
    assert_eq!(
        ok(user.run("run parts --chunks in/a --grid n=1,3 -- grep {n}")),
        "1\n3\n"
    );
}

#[test]
fn a_wrong_grid_is_refused_before_anything_runs() {
    let user = User::new(PROGRAM);
    user.write("rows.csv", "Rate\n1\n");
    for (options, message) in [
        (
            "--grid a=1..100000 --grid b=1..1000",
            "100,000 × 1,000 pieces, more than 10,000,000",
        ),
        (
            "--range 1..1000 --grid b=1..100000",
            "1,000 × 100,000 pieces",
        ),
        ("--grid a=0.1..0.5", "needs a step"),
        ("--grid a=1e-4..1e-2", "is no range"),
        ("--grid a=1...3", "is no range"),
        ("--grid a=3..1", "the lower number first"),
        ("--grid a=1,,2", "a value of a is empty"),
        ("--grid a", "expected NAME=VALUES"),
        ("--grid out=1", "other than out and index"),
        ("--grid a=1 --grid a=2", "two columns named `a`"),
        ("--rows rows.csv --grid rate=1", "two columns named `rate`"),
        ("--grid rate=1 -- echo {rat}", "did you mean {rate}?"),
    ] {
        let command = if options.contains(" -- ") {
            ""
        } else {
            "-- echo"
        };
        assert_reports(
            &user.run(&format!("run bad {options} {command}")),
            2,
            &[message],
        );
    }
    assert_reports(
        &user.run("run unused --grid a=1 --grid b=2 -- echo {a}"),
        0,
        &["does not use {b}"],
    );
}
