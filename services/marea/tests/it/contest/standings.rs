//! `contest standings` against a scripted server.

use serde_json::{Value, json};

use super::{accept_all, bands, fake::Fake, run};

/// Maximum value of the query parameter `top`. Without this parameter, the server returns all rows.
const MAX_REQUESTED_ROWS: usize = 10_000;

/// Returns standings of the contest `bands` with this ranking.
fn standings(ranking: &Value) -> Value {
    json!({
        "contest": "bands", "title": "Best band", "kind": "votes", "revision": "00000000000000ab", "state": "open",
        "final": false, "settled": true, "version": 7, "board": "bands", "tallies": { "bands": ranking },
        "totals": { "batches": 1, "counted": 15, "duplicate": 2, "conflicting": 0, "over_limit": 0, "dead": 0 },
    })
}

fn row(key: &str, value: usize, rank: usize) -> Value {
    json!({ "key": [key], "value": value, "rank": rank })
}

#[test]
fn standings_are_a_table_with_bars() {
    let rows = [row("A", 10, 1), row("B", 5, 2)];
    let standings =
        standings(&json!({ "by": ["name"], "others": 4, "size": 3, "rows": rows })).to_string();
    let single = Fake::start({
        let standings = standings.replace("\"counted\":15", "\"counted\":1");
        move |_, _| (200, standings.clone())
    });
    assert!(
        run(&single, &["contest", "standings", "bands"])
            .out
            .contains("  1 vote, 2 duplicate\n")
    );
    let fake = Fake::start(move |_, _| (200, standings.clone()));
    let ran = run(&fake, &["contest", "standings", "bands", "--top", "2"]);
    assert_eq!(ran.code, 0, "{}", ran.err);
    assert!(
        ran.out
            .starts_with("bands: Best band (open)  bands  15 votes, 2 duplicate\n"),
        "{}",
        ran.out
    );
    assert!(
        ran.out.contains(&"█".repeat(30)) && ran.out.contains("and 1 more"),
        "{}",
        ran.out
    );
    assert!(
        ran.out.contains("lacks 4 ballots in rows beyond the limit"),
        "{}",
        ran.out
    );
    assert_eq!(
        run(&fake, &["contest", "standings", "bands", "--tally", "none"]).code,
        1
    );
}

#[test]
fn every_row_of_a_long_ranking_can_be_shown() {
    const ROWS: usize = 12_000;
    let fake = Fake::start(|(what, _), _| {
        let top = what
            .split_once("top=")
            .map(|(_, top)| top.parse::<usize>().expect("a number"));
        if top.is_some_and(|top| !(1..=MAX_REQUESTED_ROWS).contains(&top)) {
            return (400, json!({ "detail": "expected 1 to 10000" }).to_string());
        }
        let rows: Vec<Value> = (1..=top.unwrap_or(ROWS))
            .map(|n| row(&format!("band {n}"), ROWS - n, n))
            .collect();
        (
            200,
            standings(&json!({ "by": ["name"], "size": ROWS, "rows": rows })).to_string(),
        )
    });
    for (top, expected) in [("0", ROWS), ("11000", 11_000), ("10000", 10_000), ("2", 2)] {
        let ran = run(
            &fake,
            &["contest", "standings", "bands", "--top", top, "-o", "name"],
        );
        assert_eq!(
            (ran.code, ran.out.lines().count()),
            (0, expected),
            "{top}: {}",
            ran.err
        );
    }
}

#[test]
fn a_missing_contest_and_a_missing_tally_have_different_hints() {
    let fake = bands(accept_all);
    for (contest, hint) in [
        ("bands", " contest show bands`"),
        ("bnads", " contest list`"),
    ] {
        for watch in [false, true] {
            let mut arguments = vec!["contest", "standings", contest, "--tally", "albums"];
            arguments.extend(watch.then_some("--watch"));
            let ran = run(&fake, &arguments);
            assert!(
                ran.code == 1 && ran.err.contains(hint),
                "{contest}: {}",
                ran.err
            );
        }
    }
}
