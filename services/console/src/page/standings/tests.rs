use contests::standings::{RankingKind, StandingsStatus};

use super::*;

#[test]
fn numbers_have_thousands_separators() {
    assert_eq!(
        [0, 999, 1_000, 1_234_567, -1_000].map(format_number),
        ["0", "999", "1,000", "1,234,567", "−1,000"]
    );
}

#[test]
fn averages_are_shown_with_all_decimals_and_their_order() {
    assert_eq!(
        [123_450, -5, 0].map(|units| format_decimal(units, 2)),
        ["1,234.50", "−0.05", "0.00"]
    );
    let text = "name: a\ntitle: A\nkind: scores\nfields: {team: {type: string}, lap: {type: integer, min: 0, max: 9}}
tallies: {laps: {by: [team], average: lap, order: ascending}}";
    let definition = &Definition::parse(text).expect("a contest");
    let value = Some(RowValue {
        units: 450,
        decimals: 2,
        count: Some(2),
        text: None,
    });
    let rows = vec![
        RankingRow {
            value,
            ..create_row(&["a"], 1)
        },
        RankingRow {
            key: vec![String::new()],
            ..<_>::default()
        },
    ];
    let kind = RankingKind::Average {
        field: "lap".into(),
        drops_extremes: false,
    };
    let ranking = &Ranking {
        by: vec!["team".into()],
        kind,
        rows,
        ..Ranking::default()
    };
    let tally = TitledTally {
        definition,
        rules: &definition.tallies[0],
        ranking,
    };
    let html = render_table(tally, &ranking.rows, Some(&tally.describe())).into_string();
    for part in [
        ">Average</th>",
        ">4.50</td>",
        "Average lap per team · Lowest wins",
        ">none</th>",
        ">–</td>",
    ] {
        assert!(html.contains(part), "{part}: {html}");
    }
}

fn create_row(key: &[&str], place: u64) -> RankingRow {
    let key = key.iter().map(ToString::to_string).collect();
    RankingRow {
        key,
        place: Some(place),
        value: Some(RowValue::whole(3)),
        ..RankingRow::default()
    }
}

#[test]
fn a_shared_lead_is_reported_as_tied() {
    let rows = vec![
        create_row(&["a", ""], 1),
        create_row(&["b", ""], 1),
        create_row(&["c", ""], 3),
    ];
    assert_eq!(row_label(&[]), "all ballots");
    let status = StandingsStatus::new(ContestState::Open);
    let mut standings = Standings::rank(
        &contests::samples::olympics(),
        &<_>::default(),
        status,
        <_>::default(),
    );
    assert_eq!(leader_label(&standings), None);
    standings.totals.counted = 9;
    standings.tallies.insert(
        standings.board.clone(),
        Ranking {
            rows,
            ..Ranking::default()
        },
    );
    assert_eq!(leader_label(&standings).as_deref(), Some("a · none (tied)"));
}
