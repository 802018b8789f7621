use super::*;
use crate::{Definition, ledger::KEY_SEPARATOR, samples};

fn counts(values: &[(&str, i64)]) -> Counts {
    let counter = |name: &str| name.replace('/', &KEY_SEPARATOR.to_string());
    Counts {
        counters: values.iter().map(|(name, v)| (counter(name), *v)).collect(),
        ..Counts::default()
    }
}

const OPEN: StandingsStatus = StandingsStatus {
    settled: true,
    version: 7,
    ..StandingsStatus::new(ContestState::Open)
};

fn ranks(ranking: &Ranking) -> Vec<(u64, String, i64)> {
    ranking
        .rows
        .iter()
        .map(|r| {
            (
                r.place.unwrap(),
                r.key.join("/"),
                r.value.as_ref().unwrap().units,
            )
        })
        .collect()
}

#[test]
fn equal_values_share_a_rank_and_are_sorted_by_key() {
    let counts = counts(&[
        ("bands/C", 2),
        ("bands/A", 5),
        ("bands/D", 1),
        ("bands/B", 2),
        ("albums/Z/z", 9),
    ]);
    let standings = Standings::rank(&samples::bands(), &counts, OPEN, StandingsFilter::default());
    let expected =
        [(1, "A", 5), (2, "B", 2), (2, "C", 2), (4, "D", 1)].map(|(r, k, v)| (r, k.to_owned(), v));
    assert_eq!(ranks(&standings.tallies["bands"]), expected);
    assert_eq!(
        ranks(&standings.tallies["albums"]),
        [(1, "Z/z".to_owned(), 9)]
    );
    assert_eq!(
        standings.tallies["rank_sum"].kind,
        RankingKind::Sum("rank".into())
    );
}

#[test]
fn the_sum_of_other_keys_is_not_a_row() {
    let counts = counts(&[("bands/A", 5), ("bands/\u{1e}", 9), ("albums/Z/z", 9)]);
    let standings = Standings::rank(&samples::bands(), &counts, OPEN, StandingsFilter::default());
    let (bands, albums) = (&standings.tallies["bands"], &standings.tallies["albums"]);
    assert_eq!(
        (ranks(bands), bands.size, bands.others),
        (vec![(1, "A".to_owned(), 5)], 1, Some(9))
    );
    assert_eq!(albums.others, None);
}

#[test]
fn a_filter_selects_tally_and_rows_and_keeps_the_total_size() {
    let counts = counts(&[("bands/A", 5), ("bands/B", 2), ("albums/Z/z", 9)]);
    let view = StandingsFilter {
        tally: Some("bands"),
        top: Some(1),
        ..StandingsFilter::default()
    };
    let standings = Standings::rank(&samples::bands(), &counts, OPEN, view);
    assert_eq!(standings.tallies.keys().collect::<Vec<_>>(), ["bands"]);
    assert_eq!(
        (
            standings.tallies["bands"].rows.len(),
            standings.tallies["bands"].size
        ),
        (1, 2)
    );
}

#[test]
fn only_closed_and_settled_standings_are_final() {
    let of = |state, settled| {
        let status = StandingsStatus {
            settled,
            version: 1,
            ..StandingsStatus::new(state)
        };
        Standings::rank(
            &samples::bands(),
            &Counts::default(),
            status,
            StandingsFilter::default(),
        )
        .r#final
    };
    assert_eq!(
        [
            of(ContestState::Closed, true),
            of(ContestState::Closed, false),
            of(ContestState::Open, true)
        ],
        [true, false, false]
    );
}

/// Entries from version `d982ea0` counted each spelling separately.
#[test]
fn older_counters_in_two_spellings_are_one_row() {
    let mut sum = counts(&[("bands/Café", 2), ("bands/Luna", 3), ("albums/Café/Té", 1)]);
    sum.add("bands\u{1f}Cafe\u{301}", 2);
    sum.add("albums\u{1f}Cafe\u{301}\u{1f}Te\u{301}", 4);
    let standings = Standings::rank(&samples::bands(), &sum, OPEN, StandingsFilter::default());
    assert_eq!(
        ranks(&standings.tallies["bands"]),
        [(1, "Café".to_owned(), 4), (2, "Luna".to_owned(), 3)]
    );
    assert_eq!(
        ranks(&standings.tallies["albums"]),
        [(1, "Café/Té".to_owned(), 5)]
    );
}

#[test]
fn standings_show_listed_values_as_the_file_spells_them() {
    let file = "name: a\ntitle: A\nkind: votes\nfields: {x: {type: string, values: [\"Cafe\u{301}\", Té]}}\ntallies: {t: {by: [x]}}\n";
    let definition = crate::Definition::parse(file).expect("a contest");
    let standings = Standings::rank(
        &definition,
        &counts(&[("t/Café", 2), ("t/Té", 1)]),
        OPEN,
        StandingsFilter::default(),
    );
    let expected = [(1, "Cafe\u{301}".to_owned(), 2), (2, "Té".to_owned(), 1)];
    assert_eq!(ranks(&standings.tallies["t"]), expected);
}

#[test]
fn the_only_row_of_a_tally_without_fields_has_an_empty_key() {
    let file =
        "name: a\ntitle: A\nkind: votes\nfields: {x: {type: string}}\ntallies: {all: {by: []}}\n";
    let definition = crate::Definition::parse(file).expect("a contest");
    let standings = Standings::rank(
        &definition,
        &counts(&[("all/", 3)]),
        OPEN,
        StandingsFilter::default(),
    );
    assert_eq!(
        standings.tallies["all"].rows,
        [RankingRow {
            key: vec![],
            value: Some(RowValue::whole(3)),
            place: Some(1),
            ..RankingRow::default()
        }]
    );
}

fn define_tour(tally: &str) -> Definition {
    let fields = "{rider: {type: string}, time: {type: duration, optional: true}}";
    let text = format!(
        "{{name: tour, title: Tour, kind: scores, fields: {fields}, tallies: {{all: {{by: [rider], {tally}}}}}}}"
    );
    Definition::parse(&text).unwrap()
}

/// Ranks results such as `Ana=24:43`, and returns the place, rider and value of each row.
fn rank_tour(tally: &str, results: &str) -> String {
    let definition = define_tour(tally);
    let mut counts = Counts::default();
    for result in results.split(' ') {
        let (rider, time) = result.split_once('=').unwrap();
        let json = format!(r#"{{"rider": "{rider}", "time": "{time}"}}"#);
        let ballot = definition.parse_ballot(json.as_bytes(), None).unwrap();
        counts.add_ballot(&definition, &ballot.values);
    }

    let standings = Standings::rank(&definition, &counts, OPEN, StandingsFilter::default());
    let rows = standings.tallies["all"].rows.iter();
    let rows = rows.map(|row| {
        format!(
            "{}/{}/{}",
            row.format_place(),
            row.key[0],
            row.format_value()
        )
    });
    rows.collect::<Vec<_>>().join(" ")
}

#[test]
fn a_rider_who_gives_up_has_no_place_in_the_lowest_sum() {
    for gap in ["DNF", "0:00:00"] {
        let results = format!("Ana=5:00 Ana=6:00 Bo=4:00 Bo={gap}");
        assert_eq!(
            rank_tour("sum: time, order: ascending", &results),
            "1/Ana/11:00 /Bo/4:00"
        );
        assert_eq!(
            rank_tour("sum: time, order: descending", &results),
            "1/Ana/11:00 2/Bo/4:00"
        );
    }
}

#[test]
fn a_sum_of_too_few_values_has_no_place() {
    assert_eq!(
        rank_tour(
            "sum: time, order: ascending, min_ballots: 2",
            "Ana=5:00 Ana=6:00 Bo=4:00"
        ),
        "1/Ana/11:00 /Bo/4:00"
    );

    assert_eq!(
        rank_tour(
            "sum: time, order: ascending, min_ballots: 1",
            "Ana=5:00 Ana=6:00 Bo=4:00"
        ),
        "1/Ana/11:00 2/Bo/4:00"
    );

    let [none, two, three] = ["", ", min_ballots: 2", ", min_ballots: 3"]
        .map(|minimum| define_tour(&format!("sum: time, order: ascending{minimum}")));
    assert_eq!(two.find_redefined_tally(&none), Some("all"));
    assert_eq!(three.find_redefined_tally(&two), None);
}

#[test]
fn a_time_of_zero_is_no_result_if_the_shortest_wins() {
    let results = "Ana=5:00 Bo=0:00 Cy=0:00 Cy=6:00";
    for tally in ["best: time", "average: time, order: ascending"] {
        assert_eq!(
            rank_tour(tally, results),
            "1/Ana/5:00 2/Cy/6:00 /Bo/",
            "{tally}"
        );
    }
    assert_eq!(
        rank_tour("average: time, order: descending", results),
        "1/Ana/5:00 2/Cy/3:00 3/Bo/0.00"
    );
}
