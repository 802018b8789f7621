//! Score sheets and exports of forms give the right winner, against `marea up`.

use super::live::Live;
use crate::program::ok;

const PIES: &str = "fields: {pie: {type: string}}\ntallies: {pies: {by: [pie]}}\n";

#[test]
fn unclear_thousands_are_refused_and_decimal_commas_are_read() {
    let live = Live::with_contest(
        "fields: {farm: {type: string}, eggs: {type: integer, min: 0, max: 99999}, \
         kilos: {type: decimal, decimals: 2, min: 0, max: 999}}\ntallies: {kilos: {by: [farm], sum: kilos}}\n",
    );
    live.write(
        "fair.csv",
        "farm;eggs;kilos\nHill;31.000;1\nMill;6;0,1\nMill;4;0.2\nPond;9;12,75\n",
    );
    let ran = live.run("cast fair.csv");
    assert_eq!((ran.code, ran.out.as_str()), (2, ""), "{}", ran.err);
    assert!(
        ran.err.contains("fair.csv:2: eggs:") && ran.err.contains("thousands separators"),
        "{}",
        ran.err
    );
    ok(live.run("cast fair.csv --decimal-mark comma"));
    assert_eq!(live.rank(4), ["1,Pond,12.75", "2,Hill,1.00", "3,Mill,0.30"]);

    // Another cell shows that the comma is the decimal mark.
    live.write(
        "fair.more.csv",
        "farm;eggs;kilos\nHill;31.000;1\nMill;6,0;1\n",
    );
    let printed = ok(live.run("cast fair.more.csv --print"));
    assert!(
        printed.contains(r#""eggs":31000,"#) && printed.contains(r#""eggs":6,"#),
        "{printed}"
    );
}

#[test]
fn the_export_of_a_second_form_loses_no_votes() {
    let live = Live::with_contest(PIES);
    live.write(
        "fair.north.csv",
        "ID,Sent,Mail,Pie\n1,9:00,a,Plum\n2,9:01,b,Plum\n",
    );
    live.write(
        "fair.south.csv",
        "ID,Sent,Mail,Pie\n1,8:00,c,Lime\n2,8:01,d,Lime\n3,8:02,e,Lime\n",
    );
    let unknown = live.run("cast fair.north.csv");
    assert!(
        unknown
            .err
            .contains("--ignore-column 'Sent' --ignore-column 'Mail'"),
        "{}",
        unknown.err
    );
    let cast = |rest: &str| {
        live.run(&format!(
            "cast --ignore-column Sent --ignore-column Mail {rest}"
        ))
    };
    ok(cast("fair.north.csv"));
    let refused = cast("fair.south.csv");
    assert!(
        refused.code == 2 && refused.err.contains("--ignore-column ID."),
        "{}",
        refused.err
    );
    ok(cast("fair.south.csv --ignore-column ID"));
    assert_eq!(live.rank(5), ["1,Lime,3", "2,Plum,2"]);
}

#[test]
fn a_later_export_of_the_same_form_counts_each_answer_once() {
    let live = Live::with_contest(PIES);
    live.write("fair.csv", "ID,pie\n1,Plum\n");
    ok(live.run("cast fair.csv"));
    live.write("fair.csv", "ID,pie\n1,Plum\n2,Lime\n");
    ok(live.run("cast fair.csv"));
    live.write("fair.csv", "ID,pie\n1,Fig\n");
    assert_eq!(
        live.run("cast fair.csv").code,
        2,
        "another form under the same name"
    );
    live.write("fair.copy.csv", "ID,pie\n1,Plum\n2,Lime\n3,Lime\n");
    ok(live.run("cast fair.copy.csv --keep-ids"));
    live.write("fair.meant.csv", "id,pie\n3,Lime\n4,Lime\n");
    ok(live.run("cast fair.meant.csv"));
    assert_eq!(live.rank(4), ["1,Lime,3", "2,Plum,1"]);
}

#[test]
fn voters_that_differ_in_letter_case_are_one_or_are_refused() {
    for ignores_case in [false, true] {
        let live = Live::with_contest(&format!(
            "{PIES}voters: {{max_ballots: 1, ignore_case: {ignores_case}}}\n"
        ));
        live.write(
            "fair.csv",
            "voter,pie\nrosa@example.org,Plum\nteo@example.org,Plum\nRosa@example.org,Plum\n",
        );
        let ran = live.run("cast fair.csv");
        if ignores_case {
            assert_eq!(ran.code, 0, "{}", ran.err);
            assert_eq!(live.rank(2), ["1,Plum,2"]);
        } else {
            assert_eq!((ran.code, ran.out.as_str()), (2, ""));
            assert!(ran.err.contains("first in lines 2 and 4"), "{}", ran.err);
        }
    }
}

#[test]
fn cast_takes_a_decimal_mark_and_one_unit_per_column() {
    let live = Live::with_contest(
        "fields: {farm: {type: string}, kilos: {type: decimal, round: true, min: 0, max: 9999}}\n\
         tallies: {kilos: {by: [farm], sum: kilos}}\n",
    );
    live.write("fair.close.csv", "farm,kilos\nHill,0.501\nMill,0.502\n");
    let tied = live.run("cast fair.close.csv");
    assert!(
        tied.code == 2 && tied.err.contains("would tie"),
        "{}",
        tied.err
    );

    live.write("fair.csv", "farm\tkilos\nHill\t1,015 kg\nMill\t4½ kg\n");
    let unclear = live.run("cast fair.csv");
    assert!(unclear.err.contains("--decimal-mark"), "{}", unclear.err);

    ok(live.run("cast fair.csv --decimal-mark point"));
    assert_eq!(live.rank(2), ["1,Hill,1015.00", "2,Mill,4.50"]);
}

#[test]
fn every_ticked_box_counts() {
    let live = Live::with_contest(
        "fields: {pie: {type: string, values: [Plum, Lime, Fig], max_choices: 3}}\ntallies: {pies: {by: [pie]}}\n",
    );
    live.write("fair.csv", "pie\nPlum;Lime\n\"Fig, Lime\"\n");
    ok(live.run("cast fair.csv"));
    ok(live.run("vote fair pie=Lime;Fig"));
    assert_eq!(live.rank(3), ["1,Lime,3", "2,Fig,2", "3,Plum,1"]);
}

#[test]
fn the_lowest_best_time_wins() {
    let live = Live::with_contest(
        "fields: {snail: {type: string}, time: {type: decimal, decimals: 1, min: 0, max: 999}}
tallies:
  fastest: {by: [snail], best: time, order: ascending}
  usual: {by: [snail], average: time}
board: fastest\n",
    );
    for ballot in [
        "snail=Bo time=41,5",
        "snail=Bo time=90",
        "snail=Cy time=60.0",
    ] {
        ok(live.run(&format!("vote fair {ballot}")));
    }
    assert_eq!(live.rank(3), ["1,Bo,41.5", "2,Cy,60.0"]);
    let table = ok(live.run("contest standings fair"));
    assert!(
        table.contains("BEST OF TIME (LOWEST WINS)") && table.contains("41.5"),
        "{table}"
    );
    let table = ok(live.run("contest standings fair --tally usual"));
    assert!(
        table.contains("AVERAGE OF TIME") && table.contains("65.75 "),
        "{table}"
    );
    live.write(
        "fair.generated.csv",
        ok(live.run("contest generate contests/fair.yaml -n 50 --format csv")),
    );
    assert_eq!(
        ok(live.run("cast fair.generated.csv")),
        "accepted 50, rejected 0\n"
    );
}
