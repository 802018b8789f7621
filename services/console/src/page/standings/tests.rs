use super::*;

#[test]
fn bars_are_scaled_to_the_longest_and_never_overflow() {
    assert_eq!(percentage(0, 0), "0.00%");
    assert_eq!(percentage(1, 3), "33.33%");
    assert_eq!(percentage(u64::MAX, u64::MAX), "100.00%");
}

#[test]
fn numbers_have_thousands_separators() {
    assert_eq!([0, 999, 1_000, 1_234_567, -1_000].map(format_number), ["0", "999", "1,000", "1,234,567", "−1,000"]);
}

#[test]
fn averages_are_shown_with_all_decimals_and_their_order() {
    assert_eq!([123_450, -5, 0].map(|units| format_decimal(units, 2)), ["1,234.50", "−0.05", "0.00"]);
    let rows = vec![RankingRow { key: vec!["a".into()], value: 450, decimals: 2, rank: 1, count: None, text: None }];
    let (average, order) = (Some("rank".to_owned()), contests::definition::Order::Ascending);
    let ranking = Ranking { by: vec!["name".into()], average, order, size: 1, rows, ..Ranking::default() };
    let definition = contests::samples::bands();
    let tally = TitledTally { definition: &definition, name: "bands", ranking: &ranking };
    let html = render_table(tally, "x", TablePage::new(0, 20, 1)).into_string();
    for part in [">Average</th>", ">4.50</td>", "by Band, lowest first"] {
        assert!(html.contains(part), "{part}: {html}");
    }
}

#[test]
fn a_shared_lead_is_reported_as_tied() {
    let row = |name: &str, rank| RankingRow {
        key: vec![name.to_owned(), String::new()],
        value: 3,
        decimals: 0,
        rank,
        count: None,
        text: None,
    };
    let rows = vec![row("a", 1), row("b", 1), row("c", 3)];
    let ranking = Ranking { by: vec!["x".into(), "y".into()], size: 3, rows, ..Ranking::default() };
    assert_eq!(row_label(&ranking.rows[0].key), "a · none");
    assert_eq!(row_label(&[]), "all ballots");
    let definition = contests::samples::bands();
    let tally = TitledTally { definition: &definition, name: "bands", ranking: &ranking };
    assert!(render_chart(tally).into_string().contains("<rect width=\"100.00%\""));
    let situation = contests::standings::StandingsStatus {
        settled: true,
        lost: 0,
        loss_accepted: false,
        version: 1,
        ..contests::standings::StandingsStatus::new(ContestState::Open)
    };
    let mut standings = Standings::rank(
        &definition,
        &contests::standings::Counts::default(),
        situation,
        contests::standings::StandingsFilter::default(),
    );
    assert_eq!(leader_label(&standings), None);
    standings.tallies.insert(standings.board.clone(), ranking);
    assert_eq!(leader_label(&standings).as_deref(), Some("a · none (tied)"));
}

#[test]
fn tables_name_missing_values_like_charts() {
    let row = RankingRow { key: vec![String::new()], value: 3, decimals: 0, rank: 1, count: None, text: None };
    let ranking = Ranking { by: vec!["comment".into()], size: 1, rows: vec![row], ..Ranking::default() };
    let definition = contests::samples::bands();
    let tally = TitledTally { definition: &definition, name: "comments", ranking: &ranking };
    let html = render_table(tally, "x", TablePage::new(0, 20, 1)).into_string();
    assert!(html.contains(">none</th>") && render_chart(tally).into_string().contains(">none</span>"), "{html}");
}
