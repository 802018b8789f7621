//! Files of ballots cast in `marea up`, and the resulting standings.

use std::fs;

use serde_json::{Value, json};

use super::{counted, run_json, write};
use crate::{
    deadlines::assert_no_late_ballots,
    program::{Up, marea, ok},
};

const STARS: &str = "
name: feria
title: Feria
kind: votes
fields:
  song: {type: string, max_length: 80}
  stars: {type: integer, min: 1, max: 5}
  why: {type: string, optional: true}
tallies:
  songs: {by: [song]}
";

const JURY: &str = "
name: jury
title: Points of the jury
kind: scores
fields:
  band: {type: string, max_length: 80}
  points: {type: integer, min: -10, max: 12}
tallies:
  points: {by: [band], sum: points}
";

fn rows(standings: &Value) -> Vec<(String, u64)> {
    let rows = standings["tallies"]["songs"]["rows"]
        .as_array()
        .expect("rows");
    rows.iter()
        .map(|row| {
            (
                row["key"][0].as_str().expect("a song").to_owned(),
                row["value"].as_u64().expect("a count"),
            )
        })
        .collect()
}

#[tokio::test]
async fn a_corrected_table_that_is_cast_again_counts_each_row_once() {
    let dir = tempfile::tempdir().expect("a folder");
    let contests = dir.path().join("contests");
    fs::create_dir(&contests).expect("made");
    write(&contests, "feria.yaml", STARS);
    let up = Up::start(
        &dir.path().join("unused"),
        &["--ephemeral", "--contests", &contests.display().to_string()],
    );
    let file = dir.path().join("feria.csv");
    let path = file.display().to_string();
    // As Excel saves it in countries where semicolons separate cells, with an answer of two lines.
    let sheet = "\u{feff}Song;Stars;Why\r\nLuna;5;\"la letra\ny el coro\"\r\nMás;4;\r\nLuna;11;\r\nSiempre;3;\r\nMás;5;\r\n";
    fs::write(&file, sheet).expect("written");
    let first = up.run(&["cast", &path]);
    assert_eq!(
        (first.code, first.out.as_str()),
        (1, "accepted 4, rejected 1\n"),
        "{}",
        first.err
    );
    assert!(
        first
            .err
            .contains(":5: stars: expected a whole number from 1 to 5"),
        "{}",
        first.err
    );
    counted(&up, "feria", 4);
    fs::write(&file, sheet.replace("Luna;11", "Luna;1")).expect("written");
    let stopped = up.run(&["cast", &path]);
    assert!(
        stopped.code == 2
            && stopped
                .err
                .contains("4 of its 5 ballots were accepted then"),
        "{}",
        stopped.err
    );
    let ran = up.run(&["cast", &path, "--rows", "new"]);
    assert_eq!(
        (ran.code, ran.out.as_str()),
        (0, "accepted 1, rejected 0 (4 were cast before)\n"),
        "{}",
        ran.err
    );
    let standings = counted(&up, "feria", 5);
    assert_eq!(
        rows(&standings),
        [
            ("Luna".to_owned(), 2),
            ("Más".to_owned(), 2),
            ("Siempre".to_owned(), 1)
        ]
    );
    assert_no_late_ballots(&up.server).await;
    assert_eq!(standings["totals"]["duplicate"], json!(0));
    let log = run_json(&up, &["contest", "log", "feria", "stars=5", "song=Luna"]);
    assert!(log.to_string().contains("la letra y el coro"), "{log}");
    assert_eq!(up.interrupt(), 0);
}

#[test]
fn an_exported_table_counts_the_same_in_another_contest() {
    let dir = tempfile::tempdir().expect("a folder");
    let contests = dir.path().join("contests");
    fs::create_dir(&contests).expect("created");
    write(&contests, "jury.yaml", JURY);
    write(
        &contests,
        "copy.yaml",
        &JURY.replace("name: jury", "name: copy"),
    );
    let up = Up::start(
        &dir.path().join("unused"),
        &["--ephemeral", "--contests", &contests.display().to_string()],
    );
    // Spreadsheets take some of these names for formulas, numbers or times.
    let bands = [
        "-M-",
        "+44",
        "=LOVE",
        "'N Sync",
        "10,000 Maniacs",
        "\"Weird Al\" Yankovic",
        "311",
        "007",
        "2:54",
        "فيروز",
    ];
    let lines = (-2..)
        .zip(bands)
        .map(|(points, band)| format!("{}\n", json!({ "band": band, "points": points })));
    let file = dir.path().join("jury.ndjson");
    fs::write(&file, lines.collect::<String>()).expect("written");
    assert_eq!(
        ok(up.run(&["cast", &file.display().to_string()])),
        "accepted 10, rejected 0\n"
    );
    let standings = counted(&up, "jury", 10);

    let table = dir.path().join("export.csv");
    fs::write(
        &table,
        ok(up.run(&["contest", "export", "jury", "--format", "csv"])),
    )
    .expect("written");
    let path = table.display().to_string();
    // Earlier versions needed these options.
    let ignored = ["--ignore-column", "time", "--ignore-column", "verdict"];
    let cast = up.run(&[&["cast", &path, "--contest", "copy"][..], &ignored].concat());
    assert_eq!(
        (cast.code, cast.out.as_str()),
        (0, "accepted 10, rejected 0\n"),
        "{}",
        cast.err
    );
    assert_eq!(counted(&up, "copy", 10)["tallies"], standings["tallies"]);
    assert_eq!(up.interrupt(), 0);
}

#[test]
fn a_folder_without_a_valid_contest_is_refused_at_the_start() {
    let dir = tempfile::tempdir().expect("a folder");
    write(
        dir.path(),
        "feria.yaml",
        &STARS.replace("tallies:", "talies:"),
    );
    let folder = dir.path().display().to_string();
    let ran = marea(&[
        "up",
        "--ephemeral",
        "--listen",
        "127.0.0.1:0",
        "--contests",
        &folder,
    ]);
    assert!(
        ran.code == 1 && ran.err.contains("no contest is valid: feria.yaml: "),
        "{} {}",
        ran.code,
        ran.err
    );
}
