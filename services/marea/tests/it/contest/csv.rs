//! Rankings and ballots as CSV, against `marea up`.

use super::live::Live;
use crate::program::{marea, ok};

const NOTES: &str = "fields: {pie: {type: string}, mood: {type: integer, min: -5, max: 5}}
tallies: {pies: {by: [pie]}, moods: {by: [pie], sum: mood}}\nboard: pies\n";

#[test]
fn a_formula_is_text_in_every_table_and_is_cast_back_unchanged() {
    let live = Live::with_contest(NOTES);
    ok(live.run("vote fair pie==1+1 mood=-2"));
    ok(live.run("vote fair pie='@home;-x mood=1"));
    let ranking = live.rank(2);

    for command in [
        "standings fair --tally moods -o csv",
        "log fair -o csv",
        "export fair --format csv",
    ] {
        let table = ok(live.run(&format!("contest {command}")));
        assert!(
            table.contains("'=1+1,-2") && table.contains("''@home;'-x,1"),
            "{table}"
        );
        assert_eq!(
            ok(live.run(&format!("contest {command} --escape-formulas"))),
            table
        );

        let raw = ok(live.run(&format!("contest {command} --escape-formulas=false")));
        assert!(raw.contains("=1+1,-2") && !raw.contains("'=1"), "{raw}");
    }

    for (copy, command) in [
        ("one", "log fair -o csv"),
        ("two", "export fair --format csv"),
    ] {
        live.write("all.csv", ok(live.run(&format!("contest {command}"))));
        ok(live.run(&format!("contest copy fair {copy}")));
        ok(live.run(&format!("cast all.csv --contest {copy}")));
        live.wait_for(&format!("contest standings {copy} -o csv"), |ran| {
            ran.out.lines().skip(1).eq(&ranking)
        });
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
