use contests::standings::RowHistory;

use contests::standings::Ranking;

use super::*;

fn history() -> StandingsHistory {
    let row = |name: &str, values: &[Option<i64>]| RowHistory {
        key: vec![name.to_owned()],
        values: values.to_vec(),
    };
    StandingsHistory {
        per_second: 0.2,
        times: vec![1_000, 1_010, 1_020],
        counted: vec![0, 100, 104],
        rows: vec![
            row("a", &[Some(0), Some(50), Some(100)]),
            row("<b>", &[None, None, Some(4)]),
        ],
        ..StandingsHistory::default()
    }
}

fn draw(history: &StandingsHistory, kind: RankingKind) -> String {
    let definition = &contests::samples::bands();
    let ranking = &Ranking {
        kind,
        ..Ranking::default()
    };
    render_rows(
        TitledTally {
            definition,
            rules: &definition.tallies[0],
            ranking,
        },
        history,
        [1_000, 1_020],
    )
    .into_string()
}

#[test]
fn each_row_is_a_line_and_the_chart_reads_as_text() {
    let html = draw(&history(), RankingKind::Count);
    assert!(html.contains(r#"d="M0 500L500 250L1000 0""#), "{html}");
    assert!(
        html.contains("Votes per band over time: a 100, &lt;b&gt; 4") && !html.contains("<b>"),
        "{html}"
    );
    assert!(
        html.contains(r#"data-values="0|0|4""#),
        "a new row rises from zero: {html}"
    );
}

#[test]
fn earlier_values_are_unknown_in_a_sum_and_on_a_full_board() {
    assert!(draw(&history(), RankingKind::Sum("rank".into())).contains(r#"data-values="||4""#));
    let mut full = history();
    full.rows.resize(
        MAX_HISTORY_ROWS,
        RowHistory {
            key: vec!["c".to_owned()],
            values: vec![Some(1); 3],
        },
    );
    assert!(draw(&full, RankingKind::Count).contains(r#"data-values="||4""#));
}

#[test]
fn the_rate_is_constant_between_two_samples_and_ends_at_its_current_value() {
    assert_eq!(list_rates(&history()), [10.0, 0.4, 0.2].map(Some));
    assert_eq!(
        [0.0, 0.04, 9.96, 1_234.4].map(format_rate),
        ["0", "0.0", "10", "1,234"]
    );
}

#[test]
fn a_period_ends_at_the_last_sample_and_one_sample_is_no_chart() {
    let at = |times: &[i64]| StandingsHistory {
        times: times.to_vec(),
        ..StandingsHistory::default()
    };
    assert_eq!(
        find_range(&at(&[0, 1_000]), Some(Period::FiveMinutes)),
        Some([700, 1_000])
    );
    assert_eq!(
        find_range(&at(&[0, 1_000]), Some(Period::Hour)),
        Some([0, 1_000])
    );
    assert_eq!(find_range(&at(&[1_000]), None), None);
}
