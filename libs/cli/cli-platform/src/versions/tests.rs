use std::time::Duration;

use jiff::Timestamp;
use serde_json::json;
use version_board::VersionBoard;

use super::{board::format_version, check::find_problems, refuse_unknown_environments};

const DAY: u64 = 86_400;

fn now() -> Timestamp {
    "2026-12-15T00:00:00Z".parse().expect("a time")
}

/// Returns a board on which `checkout` has drifted in `pro`, and has lacked a release there for 13 days.
fn board() -> VersionBoard {
    let behind =
        json!({"environment": "dev", "releases": 1, "days": 13, "since": "2026-12-02T00:00:00Z"});
    let board = json!({
        "environments": [{"name": "dev", "watched": true}, {"name": "pro", "watched": true}],
        "services": [{"name": "checkout", "cells": {
            "dev": {"state": "ready", "version": "1.4.2", "letter": "A", "by": "Ada", "at": "2026-12-14T00:00:00Z"},
            "pro": {"state": "drifted", "text": "runs 1.4.0 instead of 1.4.1", "version": "1.4.0", "wanted": "1.4.1",
                    "letter": "B", "behind": behind},
        }}],
    });
    serde_json::from_value(board).expect("a board")
}

#[test]
fn a_check_reports_drift_and_too_old_versions() {
    let drift = "checkout in pro: runs 1.4.0 instead of 1.4.1";
    assert_eq!(find_problems(&board(), None, now()), [drift]);
    assert_eq!(
        find_problems(&board(), Some(Duration::from_secs(14 * DAY)), now()),
        [drift]
    );
    let lag = "checkout in pro: 1 release and 13 days behind dev";
    assert_eq!(
        find_problems(&board(), Some(Duration::from_secs(12 * DAY)), now()),
        [drift, lag]
    );
}

#[test]
fn a_check_fails_while_a_cluster_does_not_answer() {
    let mut board = board();
    board.services.clear();
    assert!(find_problems(&board, None, now()).is_empty());
    board.environments[1].problem = Some("the cluster does not answer".to_owned());
    assert_eq!(
        find_problems(&board, None, now()),
        ["pro: the cluster does not answer"]
    );
}

#[test]
fn a_misspelled_environment_is_refused() {
    assert!(refuse_unknown_environments(&["PRO".to_owned()], &board()).is_ok());
    assert!(refuse_unknown_environments(&["prd".to_owned()], &board()).is_err());
}

#[test]
fn a_wide_table_names_person_age_and_lag() {
    let board = board();
    let cells = &board.services[0].cells;
    assert_eq!(format_version(&cells["dev"], false, now()), "A 1.4.2");
    assert_eq!(
        format_version(&cells["dev"], true, now()),
        "A 1.4.2, Ada, 24h ago"
    );
    assert_eq!(
        format_version(&cells["pro"], true, now()),
        "B 1.4.0, runs 1.4.0 instead of 1.4.1, 1 release and 13 days behind dev"
    );
}

#[test]
fn a_reported_version_without_a_workload_is_not_running() {
    let cell = json!({
        "state": "rolling_out", "text": "waiting for 1.3.0", "version": "1.3.0", "wanted": "1.3.0", "letter": "A",
    });
    let cell = serde_json::from_value(cell).expect("a cell");
    assert_eq!(
        format_version(&cell, false, now()),
        "A 1.3.0, not running, waiting for 1.3.0"
    );
}
