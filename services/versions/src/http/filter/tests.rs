use std::sync::Arc;

use version_board::CellState;

use super::BoardQuery;
use crate::http::test_board::create_board;

fn select(query: BoardQuery) -> Vec<String> {
    let board = query.filter().unwrap().apply(&create_board());
    let rows = board.services.iter();
    rows.map(|row| {
        format!(
            "{} {}",
            row.name,
            row.cells
                .keys()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join("+")
        )
    })
    .collect()
}

#[test]
fn environments_select_columns_and_their_services() {
    assert_eq!(
        select(BoardQuery::default()),
        ["checkout dev+pro", "payments dev"]
    );
    assert_eq!(
        select(BoardQuery {
            environment: Some("PRO".to_owned()),
            ..BoardQuery::default()
        }),
        ["checkout pro"]
    );
}

#[test]
fn the_search_covers_every_field() {
    let search = |text: &str| {
        select(BoardQuery {
            search: Some(text.to_owned()),
            ..BoardQuery::default()
        })
    };
    assert_eq!(search("ZOË"), ["checkout dev+pro"]);
    assert_eq!(search("payments"), ["payments dev"]);
    assert_eq!(search("instead"), ["checkout dev+pro"]);
    for text in [
        "ghcr.io/shop",
        "2026-12-01 09:30",
        "2026-12-01T09",
        "3 days behind",
        "person unknown",
    ] {
        assert_eq!(search(text), ["checkout dev+pro"], "{text}");
    }
    assert!(search("nothing").is_empty());
}

#[test]
fn the_search_finds_versions_that_are_not_running() {
    let mut board = create_board();
    let cell = Arc::make_mut(&mut board).services[1]
        .cells
        .values_mut()
        .next()
        .unwrap();
    (cell.state, cell.text, cell.wanted) = (
        CellState::RollingOut,
        "waiting for 7".to_owned(),
        Some("7".to_owned()),
    );
    let query = BoardQuery {
        search: Some("not running".to_owned()),
        ..BoardQuery::default()
    };
    assert_eq!(
        query.filter().unwrap().apply(&board).services,
        board.services[1..]
    );
}

#[test]
fn problems_and_drift_select_services() {
    assert_eq!(
        select(BoardQuery {
            problems: true,
            ..BoardQuery::default()
        }),
        ["checkout dev+pro"]
    );
    let drift = BoardQuery {
        drift: true,
        environment: Some("dev".to_owned()),
        ..BoardQuery::default()
    };
    assert!(select(drift).is_empty());
}

#[test]
fn invalid_values_are_refused() {
    let query = |environment: &str| BoardQuery {
        environment: Some(environment.to_owned()),
        ..BoardQuery::default()
    };
    assert!(query("<b>").filter().is_err());
    assert!(
        BoardQuery {
            wait: Some("2h".to_owned()),
            ..BoardQuery::default()
        }
        .wait()
        .is_err()
    );
    assert!(
        BoardQuery {
            search: Some("a".repeat(201)),
            ..BoardQuery::default()
        }
        .filter()
        .is_err()
    );
}
