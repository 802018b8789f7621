//! `contest log` for logs that are longer than a page.

use std::{
    io::{BufRead as _, BufReader, Read as _},
    process::Stdio,
    sync::mpsc::{Receiver, channel},
    time::Duration,
};

use serde_json::{Value, json};

use super::{contest, fake::Fake, run};
use crate::program::command;

/// Number of ballots in the log. A page has at most 1000.
const BALLOTS: usize = 2_500;

fn ballot(n: usize) -> Value {
    json!({ "id": format!("b-{n}"), "time": "2026-11-23T00:00:00Z", "verdict": "counted", "fields": { "name": "Alux \"N\"", "rank": n } })
}

/// Serves the log. With `page`, every page after the first waits for a signal.
fn serve_log(page: Option<Receiver<()>>) -> Fake {
    Fake::start(move |(what, _), _| {
        let Some((_, query)) = what.split_once("/ballots?") else {
            return (200, contest("i-1").to_string());
        };
        let number = |name: &str| {
            let value = query
                .split('&')
                .find_map(|pair| pair.strip_prefix(&format!("{name}=")));
            value.map_or(0, |value| value.parse::<usize>().expect("a number"))
        };
        let first = number("cursor");
        let is_late = first > 0
            && page
                .as_ref()
                .is_some_and(|page| page.recv_timeout(Duration::from_secs(60)).is_err());
        if is_late {
            return (
                400,
                json!({ "detail": "nothing was printed of the pages before" }).to_string(),
            );
        }
        let end = (first + number("limit")).min(BALLOTS);
        let next = (end < BALLOTS).then(|| end.to_string());
        (
            200,
            json!({ "ballots": (first..end).map(ballot).collect::<Vec<_>>(), "next": next })
                .to_string(),
        )
    })
}

#[test]
fn a_long_log_has_the_same_formats_as_a_short_one() {
    let log = |limit: &str, format: &str| {
        let ran = run(
            &serve_log(None),
            &["contest", "log", "bands", "--limit", limit, "-o", format],
        );
        assert_eq!(ran.code, 0, "{}", ran.err);
        ran.out
    };
    let whole = json!({ "ballots": (0..2_200).map(ballot).collect::<Vec<_>>(), "next": "2200" });
    assert_eq!(
        log("2200", "json"),
        format!("{}\n", serde_json::to_string_pretty(&whole).expect("JSON"))
    );
    let yaml = log("9999", "yaml");
    assert!(
        yaml.starts_with("ballots:\n- fields:\n") && yaml.ends_with("\nnext: null\n"),
        "{yaml}"
    );
    assert_eq!(yaml.matches("\n- ").count(), BALLOTS);
    let ids: Vec<String> = (0..BALLOTS).map(|n| format!("b-{n}")).collect();
    assert_eq!(log("9999", "name").lines().collect::<Vec<_>>(), ids);
    let table = log("9999", "table");
    assert_eq!(
        (table.lines().count(), table.matches("NAME").count()),
        (BALLOTS + 1, 1)
    );
    let last = table.lines().last().expect("a row");
    assert!(last.contains("2499") && last.contains("b-2499"), "{last}");
}

#[test]
fn a_limit_of_0_prints_the_whole_log() {
    let ran = run(
        &serve_log(None),
        &["contest", "log", "bands", "--limit", "0", "-o", "name"],
    );
    assert_eq!(
        (ran.code, ran.out.lines().count()),
        (0, BALLOTS),
        "{}",
        ran.err
    );
}

#[test]
fn fields_named_like_a_parameter_filter_the_log() {
    let show_filters = |fields: &str| {
        let file = format!(
            "name: a\ntitle: A\nkind: votes\nfields: {fields}\ntallies: {{t: {{by: [outcome]}}}}\n"
        );
        let definition = contests::Definition::parse(&file).expect("a contest");
        let mut shown = contest("i-1");
        shown["definition"] = serde_json::from_str(definition.canonical_json()).expect("JSON");
        // Each request gets a ballot whose id is the query.
        let fake = Fake::start(move |(what, _), _| match what.split_once("/ballots?") {
            Some((_, query)) => (
                200,
                json!({ "ballots": [{ "id": query }], "next": null }).to_string(),
            ),
            None => (200, shown.to_string()),
        });
        run(
            &fake,
            &[
                "contest",
                "log",
                "a",
                "outcome=counted",
                "limit=3",
                "-o",
                "name",
            ],
        )
        .out
    };
    let free_text = "{outcome: {type: string}, limit: {type: integer}}";
    assert_eq!(
        show_filters(free_text),
        "fields.outcome=counted&fields.limit=3&limit=50\n"
    );
    // This field never has the value `counted`, so the filter is still one by verdict.
    let listed = "{outcome: {type: string, values: [winner, loser]}}";
    assert_eq!(show_filters(listed), "outcome=counted&limit=3&limit=50\n");
}

#[test]
fn an_export_contains_every_ballot_in_each_format() {
    let export = |format: &str| {
        let ran = run(
            &serve_log(None),
            &["contest", "export", "bands", "--format", format],
        );
        assert_eq!(ran.code, 0, "{format}: {}", ran.err);
        ran.out
    };
    let ballots: Vec<Value> = (0..BALLOTS).map(ballot).collect();
    assert_eq!(
        serde_json::from_str::<Vec<Value>>(&export("json")).expect("an array"),
        ballots
    );
    let lines = export("ndjson");
    let lines = lines
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
    assert_eq!(lines.collect::<Vec<_>>(), ballots);
    assert_eq!(export("csv").lines().count(), BALLOTS + 1);
    let empty = Fake::start(|_, _| (200, json!({ "ballots": [], "next": null }).to_string()));
    assert_eq!(
        run(&empty, &["contest", "export", "bands", "--format", "json"]).out,
        "[]\n"
    );
}

#[test]
fn a_log_is_printed_as_it_arrives() {
    for format in ["json", "yaml", "name", "table"] {
        let (continue_log, may_continue) = channel();
        let fake = serve_log(Some(may_continue));
        let mut log = command(&fake.server);
        log.args([
            "contest", "log", "bands", "--limit", "1000000", "-o", format,
        ])
        .stdout(Stdio::piped());
        let mut log = log.spawn().expect("started");
        let mut out = BufReader::new(log.stdout.take().expect("piped"));
        for page in 1..=2 {
            let last_id = format!("b-{}", page * 1_000 - 1);
            let mut line = String::new();
            while !line.contains(&last_id) {
                line.clear();
                assert_ne!(
                    out.read_line(&mut line).expect("text"),
                    0,
                    "{format} ended after page {page}"
                );
            }
            continue_log.send(()).expect("the server lives");
        }
        let mut rest = String::new();
        out.read_to_string(&mut rest).expect("text");
        assert!(
            rest.contains("b-2499") && log.wait().expect("it ends").success(),
            "{format}"
        );
    }
}
