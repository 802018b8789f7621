use contests::{
    Standings,
    gate::ContestState,
    standings::{Counts, StandingsFilter, StandingsStatus},
};

use super::*;

fn standings(definition: &contests::Definition, counters: &[(&str, i64)]) -> Standings {
    let counters = counters
        .iter()
        .map(|(name, value)| (name.replace('/', "\u{1f}"), *value))
        .collect();
    let counts = Counts {
        counters,
        ..Counts::default()
    };
    let status = StandingsStatus {
        settled: true,
        version: 1,
        ..StandingsStatus::new(ContestState::Open)
    };
    Standings::rank(definition, &counts, status, StandingsFilter::default())
}

#[test]
fn faculties_are_down_disciplines_across_and_the_highest_total_is_first() {
    let definition = contests::samples::olympics();
    let counters = [
        ("medals/agronomy/boxing", 3),
        ("medals/engineering/swimming", 2),
        ("medals/engineering/boxing", 2),
    ];
    let standings = standings(&definition, &counters);
    let tally = TitledTally {
        definition: &definition,
        rules: &definition.tallies[0],
        ranking: &standings.tallies["medals"],
    };
    let table = MedalTable::find(tally).expect("two fields");
    assert_eq!(table.columns, ["swimming", "athletics", "boxing"]);
    let rows: Vec<_> = table
        .rows
        .iter()
        .map(|row| {
            (
                row.name,
                row.values.iter().flatten().copied().collect(),
                row.total,
            )
        })
        .collect();
    assert_eq!(
        rows,
        [
            ("engineering", vec![2, 0, 2], Some(4)),
            ("agronomy", vec![0, 0, 3], Some(3))
        ]
    );
}

#[test]
fn free_texts_and_incomplete_tallies_stay_lists() {
    let definition = contests::samples::bands();
    let standings = standings(
        &definition,
        &[("albums/a/b", 3), ("rank_counts/a/5", 2), ("bands/a", 2)],
    );
    let tally = |name: &'static str| TitledTally {
        definition: &definition,
        rules: definition.find_tally(name).unwrap(),
        ranking: &standings.tallies[name],
    };
    let is_table =
        ["albums", "rank_counts", "bands"].map(|name| MedalTable::find(tally(name)).is_some());
    assert_eq!(is_table, [false, true, false]);
    let mut more = standings.tallies["rank_counts"].clone();
    more.total += 1;
    assert!(
        MedalTable::find(TitledTally {
            ranking: &more,
            ..tally("rank_counts")
        })
        .is_none()
    );
}
