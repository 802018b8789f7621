//! Rows of a file that is cast again, also after a failure: none counts twice unless the user chose that.

use std::{collections::BTreeSet, fs, path::PathBuf};

use serde_json::{Value, json};

use crate::{
    contest::fake::{Asked, Fake},
    program::{Ran, command},
};

/// File of ballots, and a scripted server that refuses some requests as a whole.
struct FileAndServer {
    _folder: tempfile::TempDir,
    file: PathBuf,
    fake: Fake,
    /// Positions of the refused requests among all that send ballots.
    refused: &'static [usize],
}

impl FileAndServer {
    fn new(refused: &'static [usize]) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("bands.csv");
        let fake = Fake::start(move |(what, body): &Asked, before| match what.as_str() {
            "GET /contests/bands" => (200, contest().to_string()),
            "POST /contests/bands/ballots" if refused.contains(&before) => (
                409,
                json!({ "detail": "the contest `bands` is closed" }).to_string(),
            ),
            "POST /contests/bands/ballots" => (
                202,
                json!({ "accepted": read_ids(body).len(), "ids": ["x"] }).to_string(),
            ),
            other => (
                404,
                json!({ "detail": format!("there is no {other}") }).to_string(),
            ),
        });
        Self {
            _folder: folder,
            file,
            fake,
            refused,
        }
    }

    fn cast(&self, more: &[&str]) -> Ran {
        let file = self.file.display().to_string();
        command(&self.fake.server)
            .args([&["cast", &file], more].concat())
            .output()
            .expect("started")
            .into()
    }

    fn write(&self, text: &str) {
        fs::write(&self.file, text).expect("written");
    }

    /// Writes a table with this number of different rows.
    fn write_rows(&self, rows: usize) {
        let rows: String = (0..rows).map(|n| format!("Luna {n},a,1989,5\n")).collect();
        self.write(&format!("name,album,year,rank\n{rows}"));
    }

    /// Returns the number of accepted ballots that count. Each id counts once.
    fn counted(&self) -> usize {
        let posted = self.fake.posted();
        let accepted = posted
            .iter()
            .enumerate()
            .filter(|(position, _)| !self.refused.contains(position));
        accepted
            .flat_map(|(_, body)| read_ids(body))
            .collect::<BTreeSet<String>>()
            .len()
    }
}

/// Returns the contest `bands` as the server describes it.
pub fn contest() -> Value {
    json!({ "name": "bands", "title": "Best band", "kind": "votes", "state": "open", "installation": "i-1", "definition": { "fields": {
        "name": { "type": "string" }, "album": { "type": "string" }, "year": { "type": "integer" }, "rank": { "type": "integer" },
    }}})
}

/// Returns the ids of a request's ballots.
pub fn read_ids(body: &str) -> Vec<String> {
    let ballots: Vec<Value> = serde_json::from_str(body).expect("JSON");
    ballots
        .iter()
        .map(|ballot| ballot["id"].as_str().expect("an id").to_owned())
        .collect()
}

#[test]
fn only_the_new_row_is_cast_after_a_cast_of_all_rows_failed() {
    // The contest closes before the first request of the second cast, or before its second request.
    let cases: [(&'static [usize], usize); 2] = [(&[2], 1_501), (&[3], 2_501)];
    for (refused, counted) in cases {
        let scene = FileAndServer::new(refused);
        scene.write_rows(1_500);
        assert_eq!(scene.cast(&[]).out, "accepted 1500, rejected 0\n");
        scene.write_rows(1_501);
        let failed = scene.cast(&["--rows", "all"]);
        assert!(
            failed.code == 1 && failed.err.contains("is closed"),
            "{}",
            failed.err
        );
        let ran = scene.cast(&["--rows", "new"]);
        assert_eq!(
            ran.out, "accepted 1, rejected 0 (1500 were cast before)\n",
            "{}",
            ran.err
        );
        assert_eq!(scene.counted(), counted);
    }
}

#[test]
fn a_file_that_a_closed_contest_refused_can_be_corrected_and_cast_without_a_choice_of_rows() {
    let scene = FileAndServer::new(&[0]);
    scene.write_rows(2);
    assert_eq!(scene.cast(&[]).code, 1);
    scene.write_rows(3);
    let ran = scene.cast(&[]);
    assert_eq!(
        (ran.out.as_str(), scene.counted()),
        ("accepted 3, rejected 0\n", 3),
        "{}",
        ran.err
    );
}

#[test]
fn all_rows_can_be_chosen_after_a_cast_of_new_rows_failed() {
    let scene = FileAndServer::new(&[1]);
    scene.write_rows(2);
    assert_eq!(scene.cast(&[]).out, "accepted 2, rejected 0\n");
    scene.write_rows(3);
    assert_eq!(scene.cast(&["--rows", "new"]).code, 1);
    let ran = scene.cast(&["--rows", "all"]);
    assert_eq!(
        (ran.out.as_str(), scene.counted()),
        ("accepted 3, rejected 0\n", 5),
        "{}",
        ran.err
    );
}

#[test]
fn a_file_that_was_cast_in_two_parts_is_sent_again_under_the_same_ids() {
    let scene = FileAndServer::new(&[2]);
    scene.write_rows(2);
    assert_eq!(scene.cast(&[]).out, "accepted 2, rejected 0\n");
    scene.write_rows(3);
    assert_eq!(
        scene.cast(&["--rows", "new"]).out,
        "accepted 1, rejected 0 (2 were cast before)\n"
    );
    // The first attempt fails, which must not turn the rows into new ballots.
    assert_eq!(scene.cast(&["--rows", "all"]).code, 1);
    let ran = scene.cast(&["--rows", "all"]);
    assert_eq!(
        (ran.out.as_str(), scene.counted()),
        ("accepted 3, rejected 0\n", 3),
        "{}",
        ran.err
    );
    let ran = scene.cast(&[]);
    assert_eq!(
        ran.out, "nothing was sent: this file was cast before (ballots accepted then: 3)\n",
        "{}",
        ran.err
    );
}

#[test]
fn rows_that_were_cast_without_an_id_need_a_choice_after_they_got_one() {
    let scene = FileAndServer::new(&[]);
    let write = |rows: &str| scene.write(&format!("id,name,album,year,rank\n{rows}"));
    write(",Luna,a,1989,5\n");
    assert_eq!(scene.cast(&[]).out, "accepted 1, rejected 0\n");
    write(",Luna,a,1989,5\nb-2,Sol,a,1989,5\n");
    assert_eq!(
        scene.cast(&["--rows", "new"]).out,
        "accepted 1, rejected 0 (1 was cast before)\n"
    );
    write("a-1,Luna,a,1989,5\nb-2,Sol,a,1989,5\n");
    let stopped = scene.cast(&[]);
    assert!(
        stopped.code == 2 && stopped.err.contains("--rows new"),
        "{}",
        stopped.err
    );
    assert_eq!(scene.counted(), 2);
}

#[test]
fn a_corrected_row_that_had_been_accepted_is_not_sent_while_its_first_version_counts() {
    let scene = FileAndServer::new(&[]);
    let write = |rank: u8| {
        scene.write(&format!(
            "name,album,year,rank\nLuna,a,1989,{rank}\nSol,a,1989,5\n"
        ))
    };
    write(5);
    assert_eq!(scene.cast(&[]).out, "accepted 2, rejected 0\n");
    write(4);
    let stopped = scene.cast(&[]);
    assert!(
        stopped.code == 2 && stopped.err.contains("unless they are struck: 1\n"),
        "{}",
        stopped.err
    );
    let ran = scene.cast(&["--rows", "new"]);
    assert_eq!((ran.code, scene.counted()), (2, 2));
    assert!(
        ran.err.contains("contest strike bands --ballot"),
        "{}",
        ran.err
    );
}
