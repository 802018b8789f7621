//! Files of ballots as people type them and programs save them: each is read correctly, or refused with the reason.

use std::fs;

use serde_json::{Value, json};

use super::{accept_all, bands, cast::ballots, run};
use crate::program::Ran;

const HEADING: &str = "name,album,year,rank";
const TABLE: &str = "name,album,year,rank\nMás,\"Luna; Llena\",1989,5\nÑandú,Café Olé,1990,4\n";

/// Casts bytes as a file of this name. Returns the output, and the ballots that were sent, without their ids.
fn cast_bytes(name: &str, bytes: &[u8], more: &[&str]) -> (Ran, Vec<Value>) {
    let dir = tempfile::tempdir().expect("a folder");
    let file = dir.path().join(name);
    fs::write(&file, bytes).expect("written");
    let fake = bands(accept_all);
    let ran = run(
        &fake,
        &[
            &["cast", &file.display().to_string(), "--contest", "bands"],
            more,
        ]
        .concat(),
    );
    let mut sent: Vec<Value> = fake
        .posted()
        .iter()
        .flat_map(|body| ballots(body))
        .collect();
    sent.iter_mut()
        .for_each(|ballot| drop(ballot.as_object_mut().expect("an object").remove("id")));
    (ran, sent)
}

fn expected() -> Vec<Value> {
    vec![
        json!({ "name": "Más", "album": "Luna; Llena", "year": 1989, "rank": 5 }),
        json!({ "name": "Ñandú", "album": "Café Olé", "year": 1990, "rank": 4 }),
    ]
}

fn utf16(text: &str) -> Vec<u8> {
    b"\xff\xfe"
        .iter()
        .copied()
        .chain(text.encode_utf16().flat_map(u16::to_le_bytes))
        .collect()
}

fn windows_1252(text: &str) -> Vec<u8> {
    text.chars()
        .map(|c| u8::try_from(c).expect("a letter of Western Europe"))
        .collect()
}

#[test]
fn a_table_is_read_however_a_spreadsheet_saved_it() {
    let semicolons = "name;album;year;rank\nMás;\"Luna; Llena\";1989;5\nÑandú;Café Olé;1990;4\n";
    let tabs = "name\talbum\tyear\trank\nMás\tLuna; Llena\t1989\t5\nÑandú\tCafé Olé\t1990\t4\n";
    let padded = "name,album,year,rank,,\nMás,\"Luna; Llena\",1989,5,,\n,,,,,\nÑandú,Café Olé,1990,4,,\n,,,,,\n";
    let typed = "NAME, Album, year, Rank\n Más , \"Luna; Llena\", 1989.0, 5\nÑandú, Café Olé, 1990, 4E+00\n";
    let tables: [Vec<u8>; 9] = [
        TABLE.into(),
        format!("\u{feff}{}", TABLE.replace('\n', "\r\n")).into(),
        TABLE.replace('\n', "\r").into(),
        semicolons.into(),
        format!("sep=;\r\n{semicolons}").into(),
        utf16(&tabs.replace('\n', "\r\n")),
        padded.into(),
        typed.into(),
        format!(
            "Timestamp,{}",
            TABLE
                .replace("\nM", "\n1 May,M")
                .replace("\nÑ", "\n2 May,Ñ")
        )
        .into(),
    ];
    for bytes in tables {
        let (ran, sent) = cast_bytes("export.csv", &bytes, &["--ignore-column", "timestamp"]);
        assert_eq!(
            (ran.code, ran.out.as_str()),
            (0, "accepted 2, rejected 0\n"),
            "{}",
            ran.err
        );
        assert_eq!(sent, expected(), "{}", String::from_utf8_lossy(&bytes));
    }
    let (ran, sent) = cast_bytes(
        "export.csv",
        &windows_1252(TABLE),
        &["--encoding", "windows-1252"],
    );
    assert_eq!((ran.code, sent), (0, expected()), "{}", ran.err);
}

#[test]
fn json_is_read_however_a_tool_wrote_it() {
    let one = r#"{"name":"Más","album":"Luna; Llena","year":"1989","rank":5.0}"#;
    let two = r#"{"name":"Ñandú","album":"Café Olé","year":1990,"rank":"4.0"}"#;
    let (lines, array) = (format!("{one}\n{two}\n"), format!("[{one},\n{two}]"));
    for (name, text) in [
        ("votes.ndjson", &lines),
        ("votes.json", &array),
        // Each format in a file of the other type.
        ("votes.ndjson", &array),
        ("votes.json", &lines),
    ] {
        for bytes in [
            text.clone().into_bytes(),
            format!("\u{feff}{}", text.replace('\n', "\r\n")).into_bytes(),
            utf16(text),
        ] {
            let (ran, sent) = cast_bytes(name, &bytes, &[]);
            assert_eq!((ran.code, sent), (0, expected()), "{name}: {}", ran.err);
        }
    }
}

#[test]
fn joined_files_are_read_like_one() {
    let lines: String = expected()
        .iter()
        .map(|ballot| format!("{ballot}\n"))
        .collect();
    for (name, text) in [("votes.csv", TABLE), ("votes.ndjson", lines.as_str())] {
        let marked = format!("\u{feff}{text}");
        for bytes in [
            text.repeat(2).into_bytes(),
            marked.repeat(2).into_bytes(),
            utf16(text).repeat(2),
        ] {
            let (ran, sent) = cast_bytes(name, &bytes, &[]);
            assert_eq!(
                (ran.code, ran.out.as_str()),
                (0, "accepted 4, rejected 0\n"),
                "{name}: {}",
                ran.err
            );
            assert_eq!(sent, [expected(), expected()].concat(), "{name}");
        }
    }
}

#[test]
fn ambiguous_files_are_refused_before_anything_is_sent() {
    let sorted = format!("Alux,a,1989,5\n{TABLE}");
    let files: [(&str, Vec<u8>, &[&str]); 8] = [
        (
            "export.csv",
            windows_1252(TABLE),
            &[
                "export.csv:2: this line is not UTF-8",
                "--encoding windows-1252",
                "`Más,",
            ],
        ),
        (
            "votes.ndjson",
            b"{\"name\":\"Luna\"}\n{\"name\":\"M\xe1s\"}\n".into(),
            &["votes.ndjson:2: this line is not UTF-8"],
        ),
        (
            "export.csv",
            sorted.into(),
            &[
                "export.csv:1:",
                "found `Alux,a,1989,5`",
                "the header row is in line 2",
            ],
        ),
        (
            "export.csv",
            b"Luna,a,1989,5\n".into(),
            &["found `Luna,a,1989,5`", "names its columns"],
        ),
        (
            "export.csv",
            TABLE.replace("rank", "stars").into(),
            &["column `stars`", "--ignore-column 'stars'"],
        ),
        (
            "export.csv",
            TABLE.replace("album", "Name").into(),
            &["two columns for one field: `name` and `Name`"],
        ),
        (
            "export.csv",
            format!("{TABLE}\"Sol,a,1989,5\nMar,a,1989,5\n").into(),
            &["export.csv:4: a quote opens a text here"],
        ),
        (
            "export.csv",
            b"PK\x03\x04...".into(),
            &["is a workbook", "CSV UTF-8"],
        ),
    ];
    for (name, bytes, expected) in files {
        let (ran, sent) = cast_bytes(name, &bytes, &[]);
        assert!(ran.code == 2 && sent.is_empty(), "{} {}", ran.code, ran.err);
        assert!(
            expected.iter().all(|words| ran.err.contains(words)),
            "{expected:?}: {}",
            ran.err
        );
    }
}

#[test]
fn a_row_may_lack_its_last_cells_and_a_text_may_have_several_lines() {
    let rows = "Más,\"a\r\nb\n\",1989,5\nSol,x,1990\nLuna,\"one\ntwo\",many,1\nMar,y,1991,3\n";
    let (ran, sent) = cast_bytes("export.csv", format!("{HEADING}\n{rows}").as_bytes(), &[]);
    assert_eq!(
        (ran.code, ran.out.as_str()),
        (1, "accepted 3, rejected 1\n"),
        "{}",
        ran.err
    );
    // The line number matches that of an editor.
    assert!(
        ran.err
            .contains("export.csv:6: year: expected a whole number, found `many`"),
        "{}",
        ran.err
    );
    assert_eq!(
        (&sent[0]["album"], &sent[1]),
        (
            &json!("a b"),
            &json!({ "name": "Sol", "album": "x", "year": 1990 })
        )
    );
}
