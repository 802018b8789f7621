//! Rankings and ballots as CSV, against `marea up`.

use super::live::Live;
use crate::program::{marea, ok};

const NOTES: &str = "fields: {pie: {type: string}, mood: {type: integer, min: -5, max: 5}}
tallies: {pies: {by: [pie]}, moods: {by: [pie], sum: mood}}\nboard: pies\n";

#[test]
fn a_formula_is_escaped_on_request_and_otherwise_gets_a_warning() {
    let live = Live::with_contest(NOTES);
    ok(live.run("vote fair pie==1+1 mood=-2"));
    live.rank(1);
    live.wait_for("contest log fair", |ran| ran.out.contains("=1+1"));
    for command in [
        "standings fair --tally moods -o csv",
        "log fair -o csv",
        "export fair --format csv",
    ] {
        let plain = live.run(&format!("contest {command}"));
        assert!(
            plain.out.contains("=1+1,-2") && !plain.out.contains('\''),
            "{command}: {}",
            plain.out
        );
        assert!(
            plain.err.contains("--escape-formulas"),
            "{command}: {}",
            plain.err
        );
        let escaped = live.run(&format!("contest {command} --escape-formulas"));
        assert!(
            escaped.out.contains("'=1+1,-2") && escaped.err.is_empty(),
            "{}{}",
            escaped.out,
            escaped.err
        );
    }
}

#[test]
fn csv_has_every_row_unless_a_limit_is_given() {
    let live = Live::with_contest(NOTES);
    live.write(
        "fair.csv",
        (0..60).fold("pie,mood\n".to_owned(), |table, n| {
            format!("{table}pie-{n:02},1\n")
        }),
    );
    ok(live.run("cast fair.csv"));
    assert_eq!(live.rank(60).len(), 60);
    assert_eq!(
        ok(live.run("contest standings fair -o csv --top 1")),
        "place,pie,count\n1,pie-00,1\n"
    );
    live.wait_for("contest log fair -o csv", |ran| {
        ran.out.lines().count() == 61
    });
}

#[test]
fn csv_is_refused_where_it_means_nothing() {
    for line in [
        "contest standings fair -o csv --watch",
        "contest log fair --escape-formulas",
        "contest list -o csv",
    ] {
        assert_eq!(
            marea(&line.split(' ').collect::<Vec<_>>()).code,
            2,
            "{line}"
        );
    }
}
