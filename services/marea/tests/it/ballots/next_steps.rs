//! Messages of `cast` name the ballot concerned and the next step.

use std::fs;

use serde_json::{Value, json};

use super::selected_rows::{contest, read_ids};
use crate::{
    contest::fake::{Asked, Fake},
    program::{Ran, command},
};

const BALLOT: &str = r#"{"name":"A","album":"a","year":1989,"rank":1}"#;

fn accept_all(body: &str) -> (u16, Value) {
    (
        202,
        json!({ "accepted": read_ids(body).len(), "ids": ["x"] }),
    )
}

/// Casts a file to a scripted server. If the file is called `day-2`, the log has every ballot already.
fn cast(name: &str, text: &str, more: &[&str], post: fn(&str) -> (u16, Value)) -> Ran {
    let folder = tempfile::tempdir().expect("a folder");
    fs::write(folder.path().join(name), text).expect("written");
    let is_logged = name.starts_with("day-2");
    let fake = Fake::start(move |(what, body): &Asked, _| {
        let (status, answer) = match what.as_str() {
            "GET /contests/bands" => (200, contest()),
            "POST /contests/bands/ballots" => post(body),
            _ if is_logged => (200, json!({ "ballots": [{ "id": "x" }] })),
            _ => (200, json!({ "ballots": [] })),
        };
        (status, answer.to_string())
    });
    let arguments = [&["cast", name, "--contest", "bands"][..], more].concat();
    command(&fake.server)
        .current_dir(folder.path())
        .args(arguments)
        .output()
        .expect("started")
        .into()
}

#[test]
fn problems_in_a_json_array_name_the_position_of_the_ballot() {
    let ran = cast("bands.json", &format!("[{BALLOT},\n\n1]"), &[], accept_all);
    assert_eq!(
        (ran.code, ran.out.as_str()),
        (1, "accepted 1, rejected 1\n"),
        "{}",
        ran.err
    );
    assert!(
        ran.err
            .contains("bands.json, ballot 2: expected a JSON object"),
        "{}",
        ran.err
    );
}

#[test]
fn a_file_that_only_the_log_knows_needs_a_choice_of_rows_or_ids() {
    let advice = "If they are other ballots, add `--rows all`";
    let ran = cast("day-2.ndjson", BALLOT, &[], accept_all);
    assert!(
        ran.code == 2
            && ran.err.contains("day-2.ndjson was cast before")
            && ran.err.contains(advice),
        "{}",
        ran.err
    );
    let ran = cast(
        "day-2.ndjson",
        &BALLOT.replace('{', "{\"id\":\"a-1\","),
        &[],
        accept_all,
    );
    assert!(
        ran.err.contains("day-2.ndjson was cast before") && !ran.err.contains(advice),
        "{}",
        ran.err
    );
}

#[test]
fn a_token_that_may_not_cast_is_reported_with_the_missing_scope() {
    let refuse = |_: &str| {
        let detail = "the token lacks the scope \"ballots\"";
        (
            403,
            json!({ "type": "urn:marea:problem:missing-scope", "detail": detail }),
        )
    };
    let ran = cast("bands.ndjson", BALLOT, &[], refuse);
    assert!(
        ran.code == 1
            && ran
                .err
                .contains("token create --tenant NAME --scope ballots`"),
        "{}",
        ran.err
    );
    assert!(
        !ran.err.contains("run the same command again"),
        "{}",
        ran.err
    );
}

#[test]
fn the_command_for_refused_rows_repeats_the_format_and_the_ignored_columns() {
    let table = "What's new,name,album,year,rank\nx,A,a,1989,5\ny,B,b,never,5\n";
    let more = [
        "--format",
        "csv",
        "--ignore-column",
        "What's new",
        "--rejected",
        "refused.txt",
    ];
    let ran = cast("votes.txt", table, &more, accept_all);
    assert_eq!(
        (ran.code, ran.out.as_str()),
        (1, "accepted 1, rejected 1\n"),
        "{}",
        ran.err
    );
    let command = r"cast refused.txt --contest bands --format csv --ignore-column 'What'\''s new'`";
    assert!(ran.err.contains(command), "{}", ran.err);
}
