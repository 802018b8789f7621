//! Files that are cast again: unchanged, saved in another way, corrected, or after an interruption.

use std::{collections::BTreeMap, fs, path::PathBuf};

use serde_json::{Value, json};

use super::{
    accept_all, bands,
    cast::{ballots, ids},
    fake::Fake,
    installed, run,
};
use crate::program::Ran;

/// File of ballots in a folder of its own, and a server that counts every ballot once.
struct FileAndServer {
    _folder: tempfile::TempDir,
    file: PathBuf,
    fake: Fake,
}

impl FileAndServer {
    fn new(text: &str) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("bands.csv");
        fs::write(&file, text).expect("written");
        Self {
            _folder: folder,
            file,
            fake: bands(refuse_high_ranks),
        }
    }

    fn cast(&self, more: &[&str]) -> Ran {
        run(
            &self.fake,
            &[&["cast", &self.file.display().to_string()], more].concat(),
        )
    }

    fn write(&self, text: &str) {
        fs::write(&self.file, text).expect("written");
    }

    /// Returns the number of counted ballots per name. Each id counts once.
    fn counted(&self) -> BTreeMap<String, usize> {
        let all = self
            .fake
            .posted()
            .iter()
            .flat_map(|body| ballots(body))
            .filter(is_good)
            .collect::<Vec<_>>();
        let by_id: BTreeMap<String, String> = all
            .iter()
            .map(|ballot| (text(&ballot["id"]), text(&ballot["name"])))
            .collect();
        by_id
            .into_values()
            .fold(BTreeMap::new(), |mut counted, name| {
                *counted.entry(name).or_default() += 1;
                counted
            })
    }
}

fn text(value: &Value) -> String {
    value.as_str().expect("a text").to_owned()
}

fn is_good(ballot: &Value) -> bool {
    ballot["rank"].as_i64().is_some_and(|rank| rank <= 5)
}

fn refuse_high_ranks(body: &str, _: usize) -> (u16, String) {
    let all = ballots(body);
    let fault = |position| json!({ "position": position, "field": "rank", "code": "out_of_range", "message": "expected 1 to 5" });
    let bad: Vec<Value> = (0..all.len())
        .filter(|position| !is_good(&all[*position]))
        .map(fault)
        .collect();
    let accepted = all.len() - bad.len();
    if accepted == 0 {
        return (
            422,
            json!({ "detail": "no ballot is good", "errors": bad }).to_string(),
        );
    }
    // Like the real server, names only the first hundred problems.
    let (rejections, shown) = (bad.len(), &bad[..bad.len().min(100)]);
    (
        202,
        json!({ "accepted": accepted, "ids": ["x"], "rejected": shown, "rejections": rejections })
            .to_string(),
    )
}

fn expected_counts(expected: &[(&str, usize)]) -> BTreeMap<String, usize> {
    expected
        .iter()
        .map(|(name, count)| ((*name).to_owned(), *count))
        .collect()
}

/// Returns the output of a cast that had nothing to send.
fn cast_before(ballots: usize) -> String {
    format!("nothing was sent: this file was cast before (ballots accepted then: {ballots})\n")
}

const HEADING: &str = "name,album,year,rank\n";

fn table(rows: &[&str]) -> String {
    HEADING.to_owned()
        + &rows
            .iter()
            .map(|row| format!("{row}\n"))
            .collect::<String>()
}

#[test]
fn a_corrected_file_needs_a_choice_of_new_or_all_rows() {
    let scene = FileAndServer::new(&table(&[
        "Luna,a,1989,5",
        "Sol,a,1989,4",
        "Luna,a,1989,11",
        "Luna,a,1989,5",
    ]));
    let first = scene.cast(&[]);
    assert_eq!(
        (first.code, first.out.as_str()),
        (1, "accepted 3, rejected 1\n"),
        "{}",
        first.err
    );
    assert!(first.err.contains("`--rows new`"), "{}", first.err);
    scene.write(&table(&[
        "Luna,a,1989,5",
        "Sol,a,1989,4",
        "Luna,a,1989,1",
        "Luna,a,1989,5",
    ]));
    let sent = scene.fake.posted().len();
    let stopped = scene.cast(&[]);
    assert_eq!(
        (stopped.code, scene.fake.posted().len()),
        (2, sent),
        "{}",
        stopped.err
    );
    assert!(
        stopped
            .err
            .contains("the file changed since: 3 of its 4 ballots were accepted then"),
        "{}",
        stopped.err
    );
    assert!(
        stopped.err.contains("--rows new") && stopped.err.contains("--rows all"),
        "{}",
        stopped.err
    );
    let corrected = scene.cast(&["--rows", "new"]);
    let said = "accepted 1, rejected 0 (3 were cast before)\n";
    assert_eq!(
        (corrected.code, corrected.out.as_str()),
        (0, said),
        "{}",
        corrected.err
    );
    assert_eq!(scene.counted(), expected_counts(&[("Luna", 3), ("Sol", 1)]));
    // Casting again changes nothing.
    let again = scene.cast(&[]);
    assert_eq!(
        (again.code, again.out),
        (0, cast_before(4)),
        "{}",
        again.err
    );
    scene.write(&table(&["Luna,a,1989,5", "Sol,a,1989,4"]));
    let all = scene.cast(&["--rows", "all"]);
    assert_eq!(
        (all.code, all.out.as_str()),
        (0, "accepted 2, rejected 0\n"),
        "{}",
        all.err
    );
    assert_eq!(scene.counted(), expected_counts(&[("Luna", 4), ("Sol", 2)]));
}

#[test]
fn equal_rows_are_separate_ballots_in_any_order() {
    let scene = FileAndServer::new(&table(&["Luna,a,1989,5", "Luna,a,1989,5", "Sol,a,1989,4"]));
    assert_eq!(scene.cast(&[]).code, 0);
    // The rows in another order, and one more of each.
    let rows = [
        "Sol,a,1989,4",
        "Sol,a,1989,4",
        "Luna,a,1989,5",
        "Luna,a,1989,5",
        "Luna,a,1989,5",
    ];
    scene.write(&table(&rows));
    let ran = scene.cast(&["--rows", "new"]);
    assert_eq!(
        ran.out, "accepted 2, rejected 0 (3 were cast before)\n",
        "{}",
        ran.err
    );
    assert_eq!(scene.counted(), expected_counts(&[("Luna", 3), ("Sol", 2)]));
    // Rows that were removed from the file and added again have been counted already.
    scene.write(&table(&rows[..2]));
    assert_eq!(scene.cast(&["--rows", "new"]).out, cast_before(2));
    scene.write(&table(&[&rows[..], &["Mar,a,1989,1"]].concat()));
    assert_eq!(
        scene.cast(&["--rows", "new"]).out,
        "accepted 1, rejected 0 (5 were cast before)\n"
    );
    assert_eq!(
        scene.counted(),
        expected_counts(&[("Luna", 3), ("Mar", 1), ("Sol", 2)])
    );
}

#[test]
fn a_file_that_was_only_saved_again_counts_nothing() {
    let text = table(&["Más,a,1989,5", "Ñandú,a,1990,4"]);
    let scene = FileAndServer::new(&text);
    assert_eq!(scene.cast(&[]).out, "accepted 2, rejected 0\n");
    let windows = text.replace('\n', "\r\n");
    let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let saved = [
        windows.clone().into_bytes(),
        format!("\u{feff}{windows}").into_bytes(),
        [&b"\xff\xfe"[..], &utf16].concat(),
    ];
    for bytes in saved {
        fs::write(&scene.file, bytes).expect("written");
        let ran = scene.cast(&[]);
        assert_eq!((ran.code, ran.out), (0, cast_before(2)), "{}", ran.err);
    }
    assert_eq!(
        scene.counted(),
        expected_counts(&[("Más", 1), ("Ñandú", 1)])
    );
}

#[test]
fn a_complete_cast_is_sent_again_only_on_request_and_counts_once() {
    let scene = FileAndServer::new(&table(&["Luna,a,1989,5", "Sol,a,1989,4"]));
    assert_eq!(scene.cast(&[]).out, "accepted 2, rejected 0\n");
    let sent = scene.fake.posted().len();
    let again = scene.cast(&["-o", "json"]);
    let value: Value = serde_json::from_str(&again.out).expect("JSON");
    assert_eq!(
        (&value["accepted"], &value["cast_before"]),
        (&json!(0), &json!(2)),
        "{value}"
    );
    assert_eq!(
        (again.code, scene.fake.posted().len()),
        (0, sent),
        "{}",
        again.err
    );
    // For a server that has lost its queues.
    assert_eq!(
        scene.cast(&["--rows", "all"]).out,
        "accepted 2, rejected 0\n"
    );
    assert!(scene.fake.posted().len() > sent);
    assert_eq!(scene.counted(), expected_counts(&[("Luna", 1), ("Sol", 1)]));
}

#[test]
fn rows_of_an_interrupted_cast_count_once_even_if_the_file_was_corrected() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("bands.csv");
    let rows: Vec<String> = (0..3_500)
        .map(|n| format!("Luna {},a,1989,{}", n % 600, n % 5 + 1))
        .collect();
    let write = |rows: &[String]| {
        fs::write(&file, format!("{HEADING}{}\n", rows.join("\n"))).expect("written")
    };
    write(&rows);
    let path = file.display().to_string();
    // The answer to the second request is lost, so that its ballots may or may not have been accepted.
    let fake = bands(|body, before| {
        if before == 1 {
            (500, "{}".to_owned())
        } else {
            accept_all(body, before)
        }
    });
    assert_eq!(run(&fake, &["cast", &path]).code, 1);
    let mut corrected = rows.clone();
    corrected.reverse();
    corrected[0] = "Sol,a,1989,1".to_owned();
    write(&corrected);
    let stopped = run(&fake, &["cast", &path]);
    assert!(
        stopped.code == 2 && stopped.err.contains("the file changed since"),
        "{}",
        stopped.err
    );
    let ran = run(&fake, &["cast", &path, "--rows", "new"]);
    assert_eq!(
        ran.out, "accepted 2500, rejected 0 (1000 were cast before)\n",
        "{}",
        ran.err
    );
    let sent: Vec<Value> = fake
        .posted()
        .iter()
        .flat_map(|body| ballots(body))
        .collect();
    let by_id: BTreeMap<String, String> = sent
        .iter()
        .map(|b| (text(&b["id"]), text(&b["name"])))
        .collect();
    // Each row counts once, however many of the second request the server had accepted. The replaced row was never
    // sent.
    assert_eq!((sent.len(), by_id.len()), (5_500, 3_500));
    assert_eq!(by_id.values().filter(|name| *name == "Sol").count(), 1);
}

#[test]
fn ballots_without_an_answer_keep_their_ids_if_the_contest_closes_before_the_retry() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("bands.csv");
    let path = file.display().to_string();
    let fake = bands(|body, before| match before {
        0 => (503, "{}".to_owned()),
        1 => (409, "{}".to_owned()),
        _ => accept_all(body, before),
    });
    fs::write(&file, table(&["Luna,a,1989,5", "Sol,a,1989,4"])).expect("written");
    assert_eq!(run(&fake, &["cast", &path]).code, 1);
    fs::write(
        &file,
        table(&["Luna,a,1989,5", "Sol,a,1989,4", "Mar,a,1989,3"]),
    )
    .expect("written");
    let stopped = run(&fake, &["cast", &path]);
    assert!(
        stopped.code == 2 && stopped.err.contains("the file changed since"),
        "{}",
        stopped.err
    );
    assert_eq!(
        run(&fake, &["cast", &path, "--rows", "new"]).out,
        "accepted 3, rejected 0\n"
    );
    let posted = fake.posted();
    assert_eq!(ids(&posted[2])[..2], ids(&posted[0])[..]);
}

#[test]
fn an_interrupted_cast_of_new_rows_continues_with_them() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("bands.csv");
    let rows = |from: usize, to: usize| {
        (from..to)
            .map(|n| format!("Luna {n},a,1989,1\n"))
            .collect::<String>()
    };
    let path = file.display().to_string();
    fs::write(&file, HEADING.to_owned() + &rows(0, 10)).expect("written");
    let fake = bands(|body, before| {
        if before == 2 {
            (500, "{}".to_owned())
        } else {
            accept_all(body, before)
        }
    });
    assert_eq!(run(&fake, &["cast", &path]).code, 0);
    fs::write(&file, HEADING.to_owned() + &rows(0, 2_510)).expect("written");
    assert_eq!(run(&fake, &["cast", &path, "--rows", "new"]).code, 1);
    let ran = run(&fake, &["cast", &path]);
    assert_eq!(
        ran.out, "accepted 2500, rejected 0 (10 were cast before)\n",
        "{}",
        ran.err
    );
    let all: Vec<String> = fake.posted().iter().flat_map(|body| ids(body)).collect();
    assert_eq!(
        (
            all.len(),
            all.iter().collect::<std::collections::BTreeSet<_>>().len()
        ),
        (4_010, 2_510)
    );
}

#[test]
fn ballots_with_ids_need_no_choice_of_rows() {
    let text =
        |rank: u8| format!("id,name,album,year,rank\na-1,Luna,a,1989,5\na-2,Sol,a,1989,{rank}\n");
    let scene = FileAndServer::new(&text(6));
    assert_eq!(scene.cast(&[]).out, "accepted 1, rejected 1\n");
    scene.write(&text(4));
    let ran = scene.cast(&[]);
    assert_eq!(
        (ran.code, ran.out.as_str()),
        (0, "accepted 2, rejected 0\n"),
        "{}",
        ran.err
    );
    assert_eq!(scene.counted(), expected_counts(&[("Luna", 1), ("Sol", 1)]));
}

#[test]
fn refused_rows_are_written_to_a_file_that_can_be_corrected_and_cast() {
    // More refused rows than the server names in one answer.
    let rows: Vec<String> = (0..600)
        .map(|n| format!("\"Luna; {n}\",a,1989,{}", if n % 2 == 0 { 9 } else { 5 }))
        .collect();
    let scene = FileAndServer::new(&format!(
        "Name,Album,Year,Rank\n{}\nSol,a,never,5\n",
        rows.join("\n")
    ));
    let rejected = scene
        .file
        .with_file_name("refused.csv")
        .display()
        .to_string();
    let ran = scene.cast(&["--rejected", &rejected]);
    assert_eq!(
        (ran.code, ran.out.as_str()),
        (1, "accepted 300, rejected 301\n"),
        "{}",
        ran.err
    );
    assert!(
        ran.err
            .contains(&format!("cast {rejected} --contest bands")),
        "{}",
        ran.err
    );
    let text = fs::read_to_string(&rejected).expect("written");
    assert!(
        text.starts_with("Name,Album,Year,Rank\n") && text.lines().count() == 302,
        "{text}"
    );
    assert!(
        text.contains("\"Luna; 2\",a,1989,9\n") && text.ends_with("Sol,a,never,5\n"),
        "{text}"
    );
    let ran = scene.cast(&["--rejected", &rejected]);
    assert!(
        ran.code == 2 && ran.err.contains("exists already"),
        "{}",
        ran.err
    );
    fs::write(
        &rejected,
        text.replace(",9\n", ",1\n").replace("never", "1990"),
    )
    .expect("written");
    let ran = run(&scene.fake, &["cast", &rejected, "--contest", "bands"]);
    assert_eq!(
        (ran.code, ran.out.as_str()),
        (0, "accepted 301, rejected 0\n"),
        "{}",
        ran.err
    );
    assert_eq!(scene.counted().values().sum::<usize>(), 601);
}

/// Writes the journal of an interrupted cast as the previous version did. `next` is the number of processed rows.
fn write_old_journal(scene: &FileAndServer, next: u64, accepted: u64) {
    use sha2::Digest as _;
    let digest = hex::encode(sha2::Sha256::digest(fs::read(&scene.file).expect("there")));
    let journal = json!({ "digest": digest, "contest": "bands", "installation": "i-1", "next": next, "accepted": accepted, "rejected": 0 });
    fs::write(
        scene.file.with_file_name("bands.csv.marea-cast"),
        journal.to_string(),
    )
    .expect("written");
}

#[test]
fn a_cast_that_an_older_version_began_is_finished_and_its_rows_are_listed() {
    let rows: Vec<String> = (0..1_200).map(|n| format!("Luna {n},a,1989,5")).collect();
    let rows: Vec<&str> = rows.iter().map(String::as_str).collect();
    let scene = FileAndServer::new(&table(&rows));
    write_old_journal(&scene, 1_000, 1_000);
    let ran = scene.cast(&[]);
    assert_eq!(
        (ran.code, ran.out.as_str()),
        (0, "accepted 1200, rejected 0 (resumed after 1000)\n"),
        "{}",
        ran.err
    );
    assert_eq!(
        scene
            .fake
            .posted()
            .iter()
            .flat_map(|body| ids(body))
            .count(),
        200
    );
    scene.write(&table(&[&rows[..], &["Sol,a,1989,5"]].concat()));
    let ran = scene.cast(&["--rows", "new"]);
    assert_eq!(
        ran.out, "accepted 1, rejected 0 (1200 were cast before)\n",
        "{}",
        ran.err
    );
}

#[test]
fn rows_that_an_older_version_cast_before_an_empty_row_count_once() {
    let rows = ["Luna,a,1989,5", "Sol,a,1989,5", ",,,", "Mar,a,1989,5"];
    let scene = FileAndServer::new(&table(&rows));
    write_old_journal(&scene, 3, 2);
    assert_eq!(
        scene.cast(&[]).out,
        "accepted 3, rejected 0 (resumed after 3)\n"
    );
    scene.write(&table(&[&rows[..], &["Luna,a,1989,1"]].concat()));
    let ran = scene.cast(&["--rows", "new"]);
    assert_eq!(
        ran.out, "accepted 1, rejected 0 (3 were cast before)\n",
        "{}",
        ran.err
    );
}

#[test]
fn rows_that_an_older_version_cast_are_not_guessed() {
    let scene = FileAndServer::new(&table(&["Luna,a,1989,5", "Sol,a,1989,5"]));
    write_old_journal(&scene, 1, 1);
    scene.write(&table(&["Luna,a,1989,5", "Sol,a,1989,4"]));
    for more in [&[][..], &["--rows", "new"]] {
        let ran = scene.cast(more);
        assert!(
            ran.code == 2 && ran.err.contains("the file changed since"),
            "{}",
            ran.err
        );
        assert!(
            ran.err.contains("put the file back as it was"),
            "{}",
            ran.err
        );
    }
    assert_eq!(
        scene.cast(&["--rows", "all"]).out,
        "accepted 2, rejected 0\n"
    );
}

#[test]
fn casts_to_several_servers_are_kept_apart() {
    let scene = FileAndServer::new(&table(&["Luna,a,1989,5"]));
    assert_eq!(scene.cast(&[]).code, 0);
    let path = scene.file.display().to_string();
    let other = installed("i-2", accept_all);
    // The same file for another server, as after a trial.
    assert_eq!(
        run(&other, &["cast", &path]).out,
        "accepted 1, rejected 0\n"
    );
    scene.write(&table(&["Luna,a,1989,5", "Sol,a,1989,5"]));
    assert_eq!(
        run(&other, &["cast", &path, "--rows", "new"]).out,
        "accepted 1, rejected 0 (1 was cast before)\n"
    );
    let stopped = scene.cast(&[]);
    assert!(
        stopped.code == 2 && stopped.err.contains("1 of its 2 ballots"),
        "{}",
        stopped.err
    );
}
