use std::collections::BTreeMap;

use contests::{
    ContestKind,
    gate::ContestState,
    standings::{Ranking, RowValue, Totals},
};

use super::*;

fn row(key: &str, value: i64, rank: u64) -> RankingRow {
    RankingRow {
        key: vec![key.to_owned()],
        value: Some(RowValue::whole(value)),
        place: Some(rank),
        ..RankingRow::default()
    }
}

fn standings(tally: &str, rows: Vec<RankingRow>, counted: u64) -> Standings {
    let ranking = Ranking {
        by: vec!["name".to_owned()],
        size: rows.len(),
        rows,
        ..Ranking::default()
    };
    Standings {
        contest: "bands".to_owned(),
        title: String::new(),
        kind: ContestKind::Votes,
        revision: contests::samples::bands().revision(),
        state: ContestState::Open,
        r#final: false,
        settled: true,
        lost: 0,
        loss_accepted: false,
        cut: vec![],
        version: 1,
        totals: Totals {
            counted,
            ..Totals::default()
        },
        board: tally.to_owned(),
        tallies: BTreeMap::from([(tally.to_owned(), ranking)]),
        round: contests::Round::FIRST,
        hidden: false,
        reveal: None,
        withheld: vec![],
    }
}

#[test]
fn a_line_shows_the_ranking_the_total_and_the_current_rate() {
    let [mut bands, mut olympics] = boards();
    let now = Instant::now();
    bands.format_line(&standings("bands", vec![], 0), now, 120);
    let rows = || vec![row("Alux Nahual", 40, 1), row("Mal\x1bacates", 7, 2)];
    let line = bands.format_line(
        &standings("bands", rows(), 400),
        now + Duration::from_secs(4),
        120,
    );
    assert_eq!(
        line,
        format!(
            "{:<96}400 votes, 100/s",
            "bands     1 Alux Nahual 40   2 Mal\u{fffd}acates 7"
        )
    );
    let three = || {
        vec![
            row("Bohemia Suburbana", 40_149, 1),
            row("Viento en Contra", 30_069, 2),
            row("Malacates Trébol Shop", 20_051, 3),
        ]
    };
    let wide = bands.format_line(
        &standings("bands", three(), 90_269),
        now + Duration::from_secs(4),
        150,
    );
    assert!(
        wide.contains("3 Malacates Trébol Shop 20051   ") && wide.chars().count() < 150,
        "{wide}"
    );
    let [mut bands, _] = boards();
    bands.format_line(&standings("bands", vec![], 0), now, 46);
    let narrow = bands.format_line(
        &standings("bands", rows(), 400),
        now + Duration::from_secs(4),
        46,
    );
    assert_eq!(narrow, "bands     1 Alux Nahual 40   400 votes, 100/s");
    // Twenty seconds later, without one more.
    let line = bands.format_line(
        &standings("bands", rows(), 400),
        now + Duration::from_secs(24),
        120,
    );
    assert!(line.ends_with("400 votes, 0/s"), "{line}");
    let line = olympics.format_line(
        &standings("faculties", vec![row("agronomy", 3, 1)], 3),
        now,
        120,
    );
    assert!(line.starts_with("olympics  agronomy 3 medals "), "{line}");
}

#[test]
fn the_totals_stay_in_their_column_after_japanese_names() {
    let [mut bands, _] = boards();
    // A terminal shows each of these characters in two columns.
    let line = bands.format_line(
        &standings("bands", vec![row("東京事変", 40, 1)], 40),
        Instant::now(),
        120,
    );
    assert_eq!(
        line,
        format!("bands     1 東京事変 40{}40 votes, 0/s", " ".repeat(73))
    );
}

#[test]
fn a_long_text_ends_after_a_whole_word() {
    assert_eq!(
        shorten_text("held until 18:04:15", 20),
        "held until 18:04:15"
    );
    assert_eq!(shorten_text("held until 18:04:15", 19), "held until…");
    assert_eq!(
        [10, 9].map(|columns| shorten_text("東京 大阪", columns)),
        ["東京 大阪", "東京…"]
    );
}

#[test]
fn a_redraw_moves_by_the_rows_that_a_narrow_terminal_shows() {
    let text = redraw(
        &["abcdef".to_owned()],
        &["0123456789".to_owned(), "next".to_owned()],
        5,
    );
    assert_eq!(text, "\x1b[4A\rabcd\x1b[K\n\x1b[3B\r");
    let text = redraw(&["東京都".to_owned()], &["大阪市".to_owned()], 5);
    assert_eq!(text, "\x1b[3A\r東京\x1b[K\n\x1b[2B\r");
}

#[test]
fn the_scaling_of_the_task_is_explained_in_one_line() {
    assert_eq!(
        describe_scaling(None, false),
        "scaling   worker no decision yet"
    );
    let rule = serde_json::json!({
        "name": "default/worker", "mode": "active", "limits": {"min": 2, "max": 8},
        "workload": {"kind": "Deployment", "namespace": "default", "name": "worker"},
        "last_decision": {
            "at": "2026-07-01T18:04:15Z", "rule": "default/worker", "applied": true, "from": 3, "to": 5, "metrics": [],
            "workload": {"kind": "Deployment", "namespace": "default", "name": "worker"},
            "reason": {"cause": "metric", "text": "83.3 requests/s per replica, target 50"}, "limits": {"min": 2, "max": 8},
        },
    });
    let rule = serde_json::from_value(rule).expect("a rule");
    assert_eq!(
        describe_scaling(Some(&rule), false),
        "scaling   worker 3 → 5: 83.3 requests/s per replica, target 50"
    );
}
