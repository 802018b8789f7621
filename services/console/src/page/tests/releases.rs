use jiff::Timestamp;
use serde_json::{Value, json};

use super::EVIL;
use crate::page::{BoardPage, ServiceDetails, releases, service};

fn row(name: &str) -> Value {
    let behind = json!({
        "environment": "dev", "releases": 2, "days": 11, "since": Timestamp::UNIX_EPOCH,
        "changes": format!("https://git.example.org/compare?{EVIL}"),
    });
    json!({ "name": name, "cells": {
        "dev": { "state": "rolling_out", "text": "rolling out 1 of 3", "version": "1.4.3", "letter": "A", "by": EVIL },
        "pro": {
            "state": "failed", "text": EVIL, "version": EVIL, "letter": "B", "commit": EVIL, "by": EVIL,
            "at": Timestamp::UNIX_EPOCH, "link": "javascript:alert(1)", "behind": behind,
        },
    }})
}

/// Returns the board of this number of services.
fn board(services: usize) -> BoardPage {
    let services: Vec<_> = (0..services)
        .map(|number| row(&format!("service-{number:04}")))
        .collect();
    let environments = json!([
        { "name": "dev", "watched": true }, { "name": "pre", "watched": false },
        { "name": "pro", "watched": true, "problem": EVIL },
    ]);
    BoardPage {
        board: serde_json::from_value(
            json!({ "environments": environments, "services": services }),
        )
        .expect("a board"),
        tag: "7".to_owned(),
        selection: client::BoardSelection {
            search: EVIL.to_owned(),
            environments: EVIL.to_owned(),
            ..Default::default()
        },
        number: 0,
        now: Timestamp::UNIX_EPOCH,
    }
}

/// The pages of the version board, made of hostile text.
pub fn version_pages() -> [(&'static str, String); 2] {
    let workload = json!({
        "environment": "pro", "kind": EVIL, "namespace": EVIL, "name": EVIL, "image": EVIL, "ready": 2, "desired": 3,
        "text": EVIL,
    });
    let mut detail = row("checkout");
    detail["workloads"] = json!([workload]);
    let deployment = json!({
        "environment": "pro", "at": Timestamp::UNIX_EPOCH, "version": EVIL, "commit": EVIL, "by": EVIL, "link": EVIL,
        "source": "cluster", "rollback": true,
    });
    let details = ServiceDetails {
        environments: board(0).board.environments,
        service: serde_json::from_value(detail).expect("a service"),
        history: vec![serde_json::from_value(deployment).expect("a deployment")],
        now: Timestamp::UNIX_EPOCH,
    };
    [
        (
            "releases",
            releases(&board(1), false, Some(&crate::Account::default())).into_string(),
        ),
        (
            "service",
            service(&details, Some(&crate::Account::default())).into_string(),
        ),
    ]
}

#[test]
fn the_board_shows_letters_reasons_gaps_and_what_would_go_live() {
    let page = releases(&board(1), false, None).into_string();
    for part in [
        "rolling out 1 of 3",
        ">A</span>",
        ">B</span>",
        "–",
        "11 days behind dev",
        "pending changes",
    ] {
        assert!(page.contains(part), "{part}: {page}");
    }
    assert!(!page.contains("javascript:"), "{page}");
    assert!(
        page.contains("problems=true\"><strong>1 problem</strong></a>"),
        "{page}"
    );
}

#[test]
fn a_reported_version_without_a_workload_is_not_running() {
    let mut page = board(1);
    let mut show = |cell: Value| {
        let cell = serde_json::from_value(cell).expect("a cell");
        page.board.services[0]
            .cells
            .insert("pro".parse().expect("a name"), cell);
        releases(&page, false, None).into_string()
    };
    let mut cell = json!({
        "state": "rolling_out", "text": "waiting for 1.3.0", "version": "1.3.0", "wanted": "1.3.0", "letter": "A",
    });
    assert!(show(cell.clone()).contains("not running, waiting for 1.3.0"));
    cell["version"] = json!("1.2.0");
    assert!(!show(cell).contains("not running"));
}

#[test]
fn a_long_board_has_pages_that_keep_the_filters() {
    let page = releases(&board(101), false, None).into_string();
    assert!(page.contains("service-0099") && !page.contains("service-0100"));
    assert!(page.contains("&amp;page=1\" rel=\"next\""), "{page}");
    let second = releases(
        &BoardPage {
            number: 1,
            ..board(101)
        },
        false,
        None,
    )
    .into_string();
    assert!(
        second.contains("service-0100")
            && !second.contains("service-0099")
            && second.contains("rel=\"prev\"")
    );
}
