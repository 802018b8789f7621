use crate::{
    Definition, Standings,
    export::CsvWriter,
    gate::ContestState,
    standings::{Counts, StandingsFilter, StandingsStatus},
};

/// Returns the CSV of a runoff among A to D, for orders with their numbers of ballots.
fn count(field_keys: &str, orders: &[(&str, usize)]) -> String {
    let define = |keys: &str| {
        let field = format!("{{type: string, ranked: true, {keys}}}");
        Definition::parse(&format!("name: c\ntitle: C\nkind: votes\nfields: {{x: {field}}}\ntallies: {{t: {{by: [x], runoff: true}}}}")).unwrap()
    };
    let first = define("values: [A, B, C, D]");
    let mut counts = Counts::default();
    for (order, ballots) in orders {
        let json = format!(r#"{{"x": "{order}"}}"#);
        let ballot = first.parse_ballot(json.as_bytes(), None).unwrap();
        (0..*ballots).for_each(|_| counts.add_ballot(&first, &ballot.values));
    }

    let status = StandingsStatus::new(ContestState::Open);
    let standings = Standings::rank(
        &define(field_keys),
        &counts,
        status,
        StandingsFilter::default(),
    );
    CsvWriter::new(true).format_ranking(&standings.tallies["t"])
}

const ALL: &str = "values: [A, B, C, D]";

#[test]
fn later_choices_can_overturn_the_first_round() {
    let table = count(ALL, &[("A", 4), ("B;C", 3), ("C;;B", 2)]);
    assert_eq!(
        table,
        "place,x,votes,round_1,round_2\n1,B,5,3,5\n2,A,4,4,4\n3,C,2,2,\n4,D,0,,\n"
    );
}

#[test]
fn of_two_last_choices_the_one_that_was_behind_is_out() {
    let table = count(ALL, &[("A", 5), ("B;C", 2), ("C;A", 3), ("D;B", 1)]);
    // A and C are equal in the third round, and C was behind in the second.
    let expected = "place,x,votes,round_1,round_2,round_3,round_4\n1,A,8,5,5,5,8\n2,C,5,3,3,5,\n3,B,3,2,3,,\n4,D,1,1,,,\n";
    assert_eq!(table, expected);
}

#[test]
fn of_choices_that_were_always_equal_the_last_listed_is_out_unless_all_are() {
    let table = count(ALL, &[("A", 3), ("B;C", 2), ("C;B", 2)]);
    assert!(
        table.contains("\n1,B,4,2,4\n2,A,3,3,3\n3,C,2,2,\n"),
        "{table}"
    );

    assert_eq!(
        count(ALL, &[("A;B", 2), ("B;A", 2)]),
        "place,x,votes,round_1\n1,A,2,2\n1,B,2,2\n3,C,0,\n3,D,0,\n"
    );
}

#[test]
fn a_removed_choice_passes_its_ballots_on_and_a_renamed_one_keeps_them() {
    let table = count(
        "values: [A, Bee, D], renamed: {B: Bee}, removed: [C]",
        &[("A", 4), ("B", 3), ("C;B", 2)],
    );
    assert_eq!(table, "place,x,votes,round_1\n1,Bee,5,5\n2,A,4,4\n3,D,0,\n");
}
