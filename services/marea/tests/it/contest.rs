//! `contest`, `vote`, `score` and `cast`, mostly without a server or against a scripted one.

mod cast;
mod cast_again;
mod changes;
mod csv;
mod dashboard;
pub mod fake;
mod forms;
mod live;
mod log;
mod lost_journal;
mod misspelled;
mod organize;
mod privacy;
mod rankings;
mod recount;
mod saved;
mod standings;
mod workbook;

use std::fs;

use serde_json::{Value, json};

use crate::program::{CONFIG, Ran, command, folder, marea};
use fake::{Asked, Fake};

fn run(fake: &Fake, arguments: &[&str]) -> Ran {
    command(&fake.server)
        .args(arguments)
        .output()
        .expect("started")
        .into()
}

/// Starts a scripted server that knows the contest `bands`; `post` answers ballots.
fn bands(post: impl Fn(&str, usize) -> (u16, String) + Send + 'static) -> Fake {
    installed("i-1", post)
}

/// Like [`bands`], with this installation id.
fn installed(
    id: &'static str,
    post: impl Fn(&str, usize) -> (u16, String) + Send + 'static,
) -> Fake {
    Fake::start(move |(what, body): &Asked, before| match what.as_str() {
        "GET /contests/bands" => (200, contest(id).to_string()),
        "POST /contests/bands/ballots" => post(body, before),
        other => (
            404,
            json!({ "detail": format!("there is no {other}") }).to_string(),
        ),
    })
}

fn contest(installation: &str) -> Value {
    json!({ "name": "bands", "title": "Best band", "kind": "votes", "state": "open", "installation": installation, "definition": { "fields": {
        "name": { "type": "string" }, "album": { "type": "string" }, "year": { "type": "integer" }, "rank": { "type": "integer" },
    }}})
}

fn accept_all(body: &str, _: usize) -> (u16, String) {
    let count = serde_json::from_str::<Value>(body)
        .expect("JSON")
        .as_array()
        .map_or(1, Vec::len);
    (202, json!({ "accepted": count, "ids": ["x"] }).to_string())
}

#[test]
fn a_new_contest_file_is_valid_and_never_overwritten() {
    let dir = tempfile::tempdir().expect("a folder");
    for (kind, name) in [
        ("votes", "my-votes"),
        ("scores", "my-scores"),
        ("votes", "2026"),
        ("scores", "true"),
    ] {
        let init = || -> Ran {
            let mut command = command("http://127.0.0.1:1");
            command
                .current_dir(dir.path())
                .args(["contest", "init", name, "--kind", kind])
                .output()
                .expect("ran")
                .into()
        };
        assert_eq!(init().code, 0);
        let again = init();
        assert!(
            again.code == 2 && again.err.contains("exists already"),
            "{}",
            again.err
        );
    }
    let folder = dir.path().display().to_string();
    let ran = marea(&["contest", "check", &folder]);
    assert_eq!(
        (ran.code, ran.out.as_str()),
        (0, "ok: 4 files\n"),
        "{}",
        ran.out
    );
    for name in ["Not A Name", "marea-signals"] {
        assert_eq!(
            marea(&["contest", "init", name, "--print"]).code,
            2,
            "{name}"
        );
    }
}

#[test]
fn a_new_contest_file_ignores_the_letter_case_of_voters() {
    for kind in ["votes", "scores"] {
        let text = marea(&["contest", "init", "fair", "--kind", kind, "--print"]).out;
        assert!(
            contests::Definition::parse(&text)
                .expect("a contest")
                .voters
                .ignores_case,
            "{text}"
        );
    }
}

#[test]
fn a_no_break_space_in_a_contest_file_is_reported_in_its_line() {
    let dir = tempfile::tempdir().expect("a folder");
    let path = dir.path().join("fair.yaml");
    fs::write(&path, "name:\u{a0}fair\ntitle: Fair\nkind: votes\n").expect("written");
    let ran = marea(&["contest", "check", &path.display().to_string()]);
    assert!(
        ran.code == 1 && ran.out.contains("fair.yaml:1:6:") && ran.out.contains("no-break space"),
        "{}",
        ran.out
    );
}

#[test]
fn problems_of_a_contest_file_name_its_line_and_field() {
    let dir = tempfile::tempdir().expect("a folder");
    let path = dir.path().join("a.yaml");
    let text =
        "name: b\ntitle: B\nkind: votes\nfields:\n  x: {type: sting}\ntallies: {t: {by: [x]}}\n";
    fs::write(&path, text).expect("written");
    let path = path.display().to_string();
    let ran = marea(&["contest", "check", &path]);
    assert_eq!(ran.code, 1);
    assert!(
        ran.out.contains(&format!("{path}:5:")) && ran.out.contains("fields.x.type:"),
        "{}",
        ran.out
    );
    fs::write(&path, text.replace("sting", "string")).expect("written");
    let ran = marea(&["contest", "check", "-o", "json", &path]);
    let value: Value = serde_json::from_str(&ran.out).expect("JSON");
    assert_eq!(
        (ran.code, &value["problems"][0]["code"]),
        (1, &"file_name".into()),
        "{value}"
    );
    assert_eq!(marea(&["contest", "check", "/no/such"]).code, 2);
}

#[test]
fn a_manifest_is_recognized_instead_of_checked_as_a_contest() {
    let (_files, path) = folder("shop", &format!("{CONFIG}---\n{CONFIG}"));
    let ran = marea(&["contest", "check", &path]);
    assert_eq!(ran.code, 1);
    assert!(
        ran.out
            .contains("error: this is a Kubernetes manifest, not a contest file"),
        "{}",
        ran.out
    );
    assert!(
        !ran.out.contains("expected one YAML document"),
        "{}",
        ran.out
    );
}

#[test]
fn generated_ballots_are_the_same_for_a_seed_in_every_format() {
    let lines = |arguments: &[&str]| {
        let ran = marea(&[&["contest", "generate", "bands", "-n", "20"], arguments].concat());
        assert_eq!(ran.code, 0, "{}", ran.err);
        ran.out
    };
    assert_eq!(lines(&["--seed", "3"]), lines(&["--seed", "3"]));
    assert_ne!(lines(&["--seed", "3"]), lines(&["--seed", "4"]));
    let array: Vec<Value> =
        serde_json::from_str(&lines(&["--format", "json", "--hostile"])).expect("JSON");
    assert_eq!(array.len(), 20);
    let table = lines(&["--format", "csv"]);
    assert!(
        table.starts_with("name,album,year,rank\n") && table.lines().count() == 21,
        "{table}"
    );
    assert_eq!(marea(&["contest", "generate", "nothing"]).code, 2);
}

#[test]
fn a_contest_file_in_utf_16_is_read_like_any_other() {
    let dir = tempfile::tempdir().expect("a folder");
    let path = dir.path().join("a.yaml");
    let text =
        "name: a\ntitle: A\nkind: votes\nfields: {x: {type: string}}\ntallies: {t: {by: [x]}}\n";
    let bytes: Vec<u8> = [0xff, 0xfe]
        .into_iter()
        .chain(text.encode_utf16().flat_map(u16::to_le_bytes))
        .collect();
    fs::write(&path, bytes).expect("written");
    for command in ["check", "generate"] {
        let ran = marea(&["contest", command, &path.display().to_string()]);
        assert_eq!(ran.code, 0, "{command}: {}{}", ran.out, ran.err);
    }
}

#[test]
fn a_vote_has_the_typed_values_and_an_id_of_its_own() {
    let fake = bands(accept_all);
    let ran = run(
        &fake,
        &[
            "vote",
            "name=1989",
            "album=a=b",
            "year=1989",
            "rank=5",
            "--voter",
            "me",
        ],
    );
    assert_eq!(ran.code, 0, "{}", ran.err);
    let sent: Value = serde_json::from_str(&fake.posted()[0]).expect("JSON");
    assert_eq!(
        (&sent["name"], &sent["album"], &sent["year"]),
        (&json!("1989"), &json!("a=b"), &json!("1989"))
    );
    let id = sent["id"].as_str().expect("an id");
    assert!(
        sent["voter"] == "me" && id.len() == 36 && ran.out.contains(id),
        "{}",
        ran.out
    );
    let wrong = run(&fake, &["score", "bands", "name=x"]);
    assert!(
        wrong.code == 2 && wrong.err.contains("takes votes"),
        "{}",
        wrong.err
    );
    assert_eq!(run(&fake, &["vote", "songs", "x=1"]).code, 1);
    assert_eq!(marea(&["vote", "bands", "name"]).code, 2);
}

#[test]
fn an_empty_variable_does_not_replace_the_default_contest() {
    let fake = bands(accept_all);
    let vote = ["vote", "name=A", "album=a", "year=1989", "rank=5"];
    let mut command = command(&fake.server);
    let ran: Ran = command
        .env("MAREA_VOTES_CONTEST", "")
        .args(vote)
        .output()
        .expect("started")
        .into();
    assert_eq!(ran.code, 0, "{}", ran.err);
}

#[test]
fn a_refused_vote_names_the_field() {
    let fault = json!({ "position": 0, "field": "rank", "code": "out_of_range", "message": "expected 1 to 5" });
    let answer = json!({ "detail": "no ballot is good", "errors": [fault] }).to_string();
    let fake = bands(move |_, _| (422, answer.clone()));
    let ran = run(&fake, &["vote", "name=A", "album=a", "year=1989", "rank=6"]);
    assert!(
        ran.code == 1 && ran.err.contains("rank: expected 1 to 5 [out_of_range]"),
        "{}",
        ran.err
    );
}

#[test]
fn a_vote_for_a_closed_contest_names_the_command_that_opens_it() {
    let closed = json!({ "type": "urn:marea:problem:contest-not-open", "detail": "the contest `bands` is closed" });
    let fake = bands(move |_, _| (409, closed.to_string()));
    let ran = run(&fake, &["vote", "name=A", "album=a", "year=1989", "rank=5"]);
    assert!(
        ran.code == 1
            && ran
                .err
                .starts_with("error: the contest `bands` is closed\n"),
        "{}",
        ran.err
    );
    assert!(ran.err.contains(" contest open bands`"), "{}", ran.err);
}

/// Returns the response to a command that opens or closes `bands`. It has no steps unless `fields` has them.
fn describe_gate(mut fields: Value) -> String {
    let gate = fields.as_object_mut().expect("an object");
    gate.insert("contest".to_owned(), json!("bands"));
    gate.entry("steps").or_insert(json!([]));
    fields.to_string()
}

#[test]
fn opening_and_closing_say_what_applies_now_in_the_chosen_format() {
    let fake = Fake::start(|(_, body): &Asked, _| {
        let state = if body.contains("2999") {
            "open"
        } else {
            "closed"
        };
        (200, describe_gate(json!({ "state": state })))
    });
    let close = |more: &[&str]| run(&fake, &[&["contest", "close", "bands"], more].concat()).out;
    assert_eq!(
        close(&["--at", "2999-01-01T00:00:00Z"]),
        "bands will be closed from 2999-01-01T00:00:00Z\n"
    );
    for at in [vec![], vec!["--at", "2020-01-01T00:00:00Z"]] {
        assert_eq!(close(&at), "bands is closed\n");
    }
    assert_eq!(close(&["-o", "name"]), "bands\n");
    let closed: Value = serde_json::from_str(&close(&["-o", "json"])).expect("JSON");
    assert_eq!(
        closed,
        json!({ "contest": "bands", "open": false, "at": null, "state": "closed" })
    );
}

#[test]
fn closing_a_contest_before_its_start_explains_how_to_keep_it_closed() {
    let answer = describe_gate(json!({ "state": "upcoming", "opens_at": "2999-01-01T00:00:00Z" }));
    let fake = Fake::start(move |_, _| (200, answer.clone()));
    let out = run(&fake, &["contest", "close", "bands"]).out;
    assert!(
        out.starts_with("bands is closed until 2999-01-01T00:00:00Z, when its file opens it\n"),
        "{out}"
    );
    assert!(
        out.ends_with(" contest close bands --at 2999-01-01T00:00:00Z`\n"),
        "{out}"
    );
}

#[test]
fn closing_a_closed_contest_later_says_that_no_plan_was_stored() {
    let answer = |closed_at: &str| {
        describe_gate(json!({ "state": "closed", "steps": [{ "open": false, "at": closed_at }] }))
    };
    let close = |answer: String| {
        let fake = Fake::start(move |_, _| (200, answer.clone()));
        run(
            &fake,
            &["contest", "close", "bands", "--at", "2999-01-01T00:00:00Z"],
        )
        .out
    };
    let refused = close(answer("2020-01-01T00:00:00Z"));
    assert!(
        refused.contains("no plan to close it at 2999-01-01T00:00:00Z was stored"),
        "{refused}"
    );
    assert_eq!(
        close(answer("2999-01-01T00:00:00Z")),
        "bands is closed\n",
        "only its file had closed it"
    );
}

#[test]
fn opening_a_contest_later_warns_if_it_takes_ballots_before() {
    let open = |answer: Value| {
        let fake = Fake::start(move |_, _| (200, describe_gate(answer.clone())));
        run(
            &fake,
            &["contest", "open", "bands", "--at", "2999-01-01T00:00:00Z"],
        )
        .out
    };
    let will_open = "bands will be open from 2999-01-01T00:00:00Z\n";
    assert_eq!(
        open(json!({ "state": "upcoming", "opens_at": "2999-01-01T00:00:00Z" })),
        will_open
    );
    let already = open(json!({ "state": "open" }));
    assert!(
        already.starts_with(&format!("{will_open}it is open already; ")),
        "{already}"
    );
    assert!(already.contains(" contest close bands`"), "{already}");
    let earlier = open(json!({ "state": "upcoming", "opens_at": "2998-01-01T00:00:00Z" }));
    assert!(
        earlier.contains(" contest close bands --at 2998-01-01T00:00:00Z`"),
        "{earlier}"
    );
}

#[test]
fn opening_a_contest_names_the_planned_close_that_it_removes() {
    let planned = json!({ "open": false, "at": "2999-01-01T00:00:00Z" });
    let answer = describe_gate(json!({ "state": "open", "removed_steps": [planned] }));
    let fake = Fake::start(move |_, _| (200, answer.clone()));
    let out = run(&fake, &["contest", "open", "bands"]).out;
    assert_eq!(
        out,
        "bands is open\nremoved the plan to close it at 2999-01-01T00:00:00Z\n"
    );
}

#[test]
fn a_comparison_of_ledger_and_counters_is_a_table() {
    let comparison = json!({
        "agrees": false, "moving": false, "logged": 15, "logged_over_limit": 2, "expires": false,
        "ledger": { "batches": 3, "counted": 15, "duplicate": 1, "conflicting": 0, "over_limit": 2, "dead": 0 },
        "counters": { "batches": 2, "counted": 5, "duplicate": 1, "conflicting": 0, "over_limit": 2, "dead": 0 },
        "differences": [{ "counter": ["bands", "A"], "ledger": 12, "counters": 2 }],
    });
    let answer = comparison.to_string();
    let fake = Fake::start(move |_, _| (200, answer.clone()));
    let ran = run(&fake, &["contest", "verify", "bands"]);
    let expected = "\
bands: ledger, log and counters do not agree
TOTAL        LEDGER  COUNTERS
batches      3       2
conflicting  0       0
counted      15      5
dead         0       0
duplicate    1       1
over limit   2       2
bands A      12      2
log: 15 counted, 2 over limit
";
    assert_eq!((ran.code, ran.out.as_str()), (1, expected), "{}", ran.err);
    let json = run(&fake, &["contest", "verify", "bands", "-o", "json"]);
    assert_eq!(
        json.out,
        format!(
            "{}\n",
            serde_json::to_string_pretty(&comparison).expect("JSON")
        )
    );
}
