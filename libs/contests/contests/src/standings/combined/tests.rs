use crate::{
    Definition,
    catch_up::Coverage,
    export::CsvWriter,
    gate::ContestState,
    standings::{Counts, Ranking, RankingInputs, Rankings, StandingsFilter, StandingsStatus},
};

const FIELDS: &str = "{band: {type: string, values: [A, B, C]}, score: {type: decimal, min: 0, max: 10, optional: true}, \
    time: {type: duration, decimals: 1, optional: true}, stage: {type: integer, min: 1, max: 2, optional: true}}";

fn define(name: &str, fields: &str, tallies: &str) -> Definition {
    Definition::parse(&format!(
        "name: {name}\ntitle: C\nkind: votes\nfields: {fields}\ntallies: {{{tallies}}}"
    ))
    .unwrap()
}

fn count(definition: &Definition, ballots: &[&str]) -> Counts {
    let mut counts = Counts::default();
    for ballot in ballots {
        let json = format!("{{{ballot}}}").replace('\'', "\"");
        counts.add_ballot(
            definition,
            &definition
                .parse_ballot(json.as_bytes(), None)
                .unwrap()
                .values,
        );
    }
    counts
}

fn rank(definition: &Definition, counts: &Counts, inputs: &RankingInputs<'_>) -> Ranking {
    let status = StandingsStatus::new(ContestState::Open);
    let mut standings =
        Rankings::new(definition, counts).select_with(status, StandingsFilter::default(), inputs);
    standings.tallies.remove("all").unwrap()
}

fn tabulate(tallies: &str, ballots: &[&str]) -> String {
    let definition = define("c", FIELDS, tallies);
    CsvWriter::new(true).format_ranking(&rank(
        &definition,
        &count(&definition, ballots),
        &RankingInputs::default(),
    ))
}

#[test]
fn equal_sums_of_fractions_share_a_place() {
    // 1/3 + 2/3 for A and for B. In floating point, such sums may differ.
    let tallies = "one: {by: [band], where: {stage: 1}}, two: {by: [band], where: {stage: 2}}, all: {combine: {one: {by: share}, two: {by: share}}}";
    let [a1, a2, b1, b2] = [
        "'band':'A','stage':1",
        "'band':'A','stage':2",
        "'band':'B','stage':1",
        "'band':'B','stage':2",
    ];
    let table = tabulate(tallies, &[a1, b1, b1, a2, a2, b2]);
    assert_eq!(
        table,
        "place,band,total,one,two\n1,A,100.00,33.33,66.67\n1,B,100.00,66.67,33.33\n3,C,0.00,0.00,0.00\n"
    );
}

#[test]
fn totals_that_floating_point_cannot_tell_apart_get_different_places() {
    let fields = "{band: {type: string, values: [A, B]}, big: {type: integer, min: 0, max: 1000000000}, small: {type: integer, min: 0, max: 9}}";
    let tallies = "big: {by: [band], sum: big}, small: {by: [band], sum: small}, \
        all: {combine: {big: {weight: 10000}, small: {weight: 0.0001}}}";
    let definition = define("c", fields, tallies);
    let ballots = [
        "'band':'A','big':1000000000,'small':1",
        "'band':'B','big':1000000000,'small':2",
    ];

    let ranking = rank(
        &definition,
        &count(&definition, &ballots),
        &RankingInputs::default(),
    );
    let places = Vec::from_iter(
        ranking
            .rows
            .iter()
            .map(|row| (row.place, row.key[0].as_str())),
    );
    assert_eq!(places, [(Some(1), "B"), (Some(2), "A")]);
}

#[test]
fn a_choice_without_votes_has_zero_once_its_part_has_any() {
    let tallies = "one: {by: [band], where: {stage: 1}}, two: {by: [band], where: {stage: 2}}, \
        all: {combine: {one: {points: [12, 10]}, two: {points: [12, 10]}}}";
    assert!(tabulate(tallies, &[]).ends_with("\n,A,,,\n,B,,,\n,C,,,\n"));

    let table = tabulate(tallies, &["'band':'B','stage':1"]);
    assert!(
        table.ends_with("\n1,B,12,12,\n2,A,0,0,\n2,C,0,0,\n"),
        "{table}"
    );
}

#[test]
fn different_totals_never_look_equal() {
    let tallies = "sum: {by: [band], sum: score}, all: {combine: {sum: {weight: 0.01}}}";
    let table = tabulate(
        tallies,
        &["'band':'A','score':5.01", "'band':'B','score':5.02"],
    );
    assert!(
        table.contains("\n1,B,0.0502,0.0502\n2,A,0.0501,0.0501\n"),
        "{table}"
    );
}

#[test]
fn a_row_that_lacks_a_time_does_not_win_with_the_shortest_total() {
    let tallies = "one: {by: [band], best: time, where: {stage: 1}}, two: {by: [band], best: time, where: {stage: 2}}, \
        all: {combine: {one: {}, two: {}}, order: ascending}";
    let table = tabulate(
        tallies,
        &[
            "'band':'A','stage':1,'time':50",
            "'band':'A','stage':2,'time':40.5",
            "'band':'B','stage':1,'time':45",
        ],
    );
    assert!(
        table.contains("\n1,A,1:30.5,50.0,40.5\n,B,,45.0,\n"),
        "{table}"
    );
}

#[test]
fn rows_of_another_contest_are_found_under_the_names_of_either() {
    let own = "{act: {type: string, values: [Alpha, B, Cee], renamed: {A: Alpha}, removed: [D]}}";
    let own = define(
        "show",
        own,
        "all: {by: [act], combine: {votes: {contest: phone}, places: {contest: phone, tally: votes, points: [10, 5]}}}",
    );
    let other = "{band: {type: string, values: [A, Bee, cee, D, E], renamed: {B: Bee}}}";
    let other = define("phone", other, "votes: {by: [band]}");
    let ballots = ["A", "A", "A", "Bee", "Bee", "cee", "D", "D", "D", "D", "E"]
        .map(|band| format!("'band':'{band}'"));
    let counts = count(&other, &ballots.each_ref().map(String::as_str));

    let (rankings, coverage) = (Rankings::new(&other, &counts), Coverage::default());
    let mut inputs = RankingInputs::default();
    let missing = rank(&own, &Counts::default(), &inputs);
    assert!(
        missing.rows.is_empty() && missing.list_warnings()[0].contains("no contest `phone`"),
        "{missing:?}"
    );

    inputs
        .others
        .insert("phone", (rankings.to_source(&[]), &coverage));
    let table = CsvWriter::new(true).format_ranking(&rank(&own, &Counts::default(), &inputs));
    assert_eq!(
        table,
        "place,act,total,votes,places\n1,Alpha,13,3,10\n2,B,7,2,5\n3,Cee,1,1,0\n3,E,1,1,0\n"
    );
}
