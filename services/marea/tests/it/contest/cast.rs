//! `cast`: requests that send the ballots of a file, and messages about refused ballots.

use std::{collections::BTreeSet, fs};

use serde_json::{Value, json};

use super::{accept_all, bands, installed, run};
use crate::program::marea;

/// Returns the ballots of a request.
pub fn ballots(body: &str) -> Vec<Value> {
    serde_json::from_str(body).expect("JSON")
}

/// Returns the ids of a request's ballots.
pub fn ids(body: &str) -> Vec<String> {
    ballots(body)
        .iter()
        .map(|ballot| ballot["id"].as_str().expect("an id").to_owned())
        .collect()
}

#[test]
fn an_interrupted_cast_continues_with_the_same_ids() {
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("bands.ndjson");
    fs::write(
        &file,
        marea(&["contest", "generate", "bands", "-n", "2500"]).out,
    )
    .expect("written");
    let path = file.display().to_string();
    let fake = bands(|body, before| {
        if before == 1 {
            (500, "{}".to_owned())
        } else {
            accept_all(body, before)
        }
    });
    let broken = run(&fake, &["cast", &path]);
    assert!(
        broken.code == 1 && broken.err.contains("run the same command again"),
        "{}",
        broken.err
    );
    let ran = run(&fake, &["cast", &path]);
    assert_eq!(
        (ran.code, ran.out.as_str()),
        (0, "accepted 2500, rejected 0 (resumed after 1000)\n"),
        "{}",
        ran.err
    );
    let ids: Vec<String> = fake.posted().iter().flat_map(|body| ids(body)).collect();
    // The 1,500 of the second request were sent twice, with the same ids.
    assert_eq!(
        (ids.len(), ids.iter().collect::<BTreeSet<_>>().len()),
        (4000, 2500)
    );
}

#[test]
fn a_cast_replaces_null_ids_and_does_not_send_huge_ballots() {
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("bands.ndjson");
    let vote = |name: &str| {
        format!("{{\"name\":\"{name}\",\"album\":\"a\",\"year\":1989,\"rank\":5,\"id\":null}}")
    };
    fs::write(
        &file,
        [vote("a"), vote(&"x".repeat(5 << 20)), vote("b")].join("\n"),
    )
    .expect("written");
    let path = file.display().to_string();
    let fake = bands(accept_all);
    let ran = run(&fake, &["cast", &path]);
    assert_eq!(
        (ran.code, ran.out.as_str()),
        (1, "accepted 2, rejected 1\n"),
        "{}",
        ran.err
    );
    assert!(
        ran.err.contains(&format!("{path}:2: a ballot of ")),
        "{}",
        ran.err
    );
    let first: Vec<String> = fake.posted().iter().flat_map(|body| ids(body)).collect();
    assert_eq!(first.len(), 2);
    run(&fake, &["cast", &path]);
    let both: Vec<String> = fake.posted().iter().flat_map(|body| ids(body)).collect();
    // Ballots that are sent again keep their ids.
    assert_eq!(both, [first.clone(), first].concat());
}

#[test]
fn a_cast_that_began_on_another_server_starts_over_with_a_note() {
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("bands.ndjson");
    fs::write(
        &file,
        marea(&["contest", "generate", "bands", "-n", "2500"]).out,
    )
    .expect("written");
    let path = file.display().to_string();
    let broken = bands(|body, before| {
        if before == 1 {
            (500, "{}".to_owned())
        } else {
            accept_all(body, before)
        }
    });
    assert_eq!(run(&broken, &["cast", &path]).code, 1);
    // Another installation answers, as after `up --reset`.
    let fresh = installed("i-2", accept_all);
    let ran = run(&fresh, &["cast", &path]);
    assert_eq!(
        (ran.code, ran.out.as_str()),
        (0, "accepted 2500, rejected 0\n"),
        "{}",
        ran.err
    );
    assert!(
        ran.err.contains("starting from the first row: 1,000 ballots of this file were cast before, on another server"),
        "{}",
        ran.err
    );
    assert_eq!(
        fresh
            .posted()
            .iter()
            .flat_map(|body| ids(body))
            .collect::<BTreeSet<_>>()
            .len(),
        2500
    );
}

#[test]
fn an_unreadable_file_is_reported_before_the_server_is_contacted() {
    for file in ["/no/such.csv", "/no/such.xml"] {
        let ran = marea(&["cast", file]);
        assert!(
            ran.code == 2 && ran.err.contains(&format!("cannot read {file}")),
            "{}",
            ran.err
        );
    }
}

#[test]
fn a_ballot_with_a_duplicate_field_is_not_cast() {
    let dir = tempfile::tempdir().expect("a folder");
    let good = r#"{"name":"A","album":"a","year":1989,"rank":1}"#;
    let twice = good.replace("\"year\"", "\"name\":\"B\",\"year\"");
    for (file, text, before_position) in [
        ("bands.ndjson", format!("{twice}\n{good}\n[1]\n"), ":"),
        ("bands.json", format!("[{twice}, {good}, 1]"), ", ballot "),
    ] {
        let file = dir.path().join(file);
        fs::write(&file, text).expect("written");
        let fake = bands(accept_all);
        let ran = run(&fake, &["cast", &file.display().to_string()]);
        assert_eq!(
            (ran.code, ran.out.as_str()),
            (1, "accepted 1, rejected 2\n"),
            "{}",
            ran.err
        );
        let first = format!("{before_position}1: name: expected the field once [duplicate_field]");
        let third = format!("{before_position}3: expected a JSON object [not_an_object]");
        assert!(
            ran.err.contains(&first) && ran.err.contains(&third),
            "{}",
            ran.err
        );
    }
}

#[test]
fn a_table_may_have_empty_columns_and_must_have_ballots() {
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("bands.csv");
    let cast = |text: &str| {
        fs::write(&file, text).expect("written");
        run(&bands(accept_all), &["cast", &file.display().to_string()])
    };
    let ran = cast("name,album,year,rank,,\nA,a,1989,5,,\n");
    assert_eq!(
        (ran.code, ran.out.as_str()),
        (0, "accepted 1, rejected 0\n"),
        "{}",
        ran.err
    );
    let ran = cast("");
    assert!(
        ran.code == 2 && ran.err.contains("holds no ballots below its header row"),
        "{}",
        ran.err
    );
}

#[test]
fn a_table_is_cast_by_its_heading_and_bad_lines_are_reported() {
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("day-1.csv");
    fs::write(
        &file,
        "name,album,year,rank\n\"A, B\",a,1989,5\nA,a,1989,5,extra\nC,c,1990,6\n",
    )
    .expect("written");
    let path = file.display().to_string();
    let fault = json!({ "position": 1, "field": "rank", "code": "out_of_range", "message": "expected 1 to 5" });
    let fake = bands(move |_, _| {
        (
            202,
            json!({ "accepted": 1, "ids": ["x"], "rejected": [fault], "rejections": 1 })
                .to_string(),
        )
    });
    let ran = run(&fake, &["cast", &path, "--contest", "bands", "-o", "json"]);
    let value: Value = serde_json::from_str(&ran.out).expect("JSON");
    assert_eq!(
        (ran.code, &value["accepted"], &value["rejected"]),
        (1, &json!(1), &json!(2)),
        "{value}"
    );
    assert!(
        ran.err.contains(&format!(
            "{path}:3: cell 5 has no name above it, found `extra`"
        )),
        "{}",
        ran.err
    );
    assert!(
        ran.err
            .contains(&format!("{path}:4: rank: expected 1 to 5")),
        "{}",
        ran.err
    );
    let sent: Vec<Value> = serde_json::from_str(&fake.posted()[0]).expect("JSON");
    assert_eq!(
        (&sent[0]["name"], &sent[0]["year"]),
        (&json!("A, B"), &json!(1989))
    );
    let ran = run(&fake, &["cast", &path]);
    assert!(
        ran.code == 1
            && ran
                .err
                .contains("taken from the file's; name it: --contest NAME"),
        "{}",
        ran.err
    );
}

#[test]
fn only_the_first_twenty_problems_are_shown() {
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("bands.csv");
    for (rows, lines_of_problems) in [(20, 20), (22, 21)] {
        fs::write(
            &file,
            format!("name,album,year,rank\n{}", "A,a,never,5\n".repeat(rows)),
        )
        .expect("written");
        let ran = run(&bands(accept_all), &["cast", &file.display().to_string()]);
        assert_eq!(ran.err.lines().count(), lines_of_problems, "{}", ran.err);
        assert_eq!(
            ran.err.contains("further problems are not shown"),
            rows > 20,
            "{}",
            ran.err
        );
    }
}

#[test]
fn different_ballots_with_one_id_are_refused_before_any_is_sent() {
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join("bands.csv");
    fs::write(
        &file,
        "id,name,album,year,rank\n7,A,a,1989,5\n8,B,b,1989,5\n7,C,c,1989,5\n8,B,b,1989,5\n",
    )
    .expect("written");
    let fake = bands(accept_all);
    let ran = run(&fake, &["cast", &file.display().to_string()]);
    assert_eq!((ran.code, fake.posted().len()), (2, 0), "{}", ran.err);
    assert!(
        ran.err
            .contains("bands.csv:4: this ballot has the id of another one")
            && ran.err.contains("bands.csv:2)"),
        "{}",
        ran.err
    );
}
