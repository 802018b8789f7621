use std::fs;

use super::*;

/// Opens a file with this text, for a contest that is unknown.
fn open(text: &str, format: FileFormat, ignored: &[String]) -> Records {
    let dir = tempfile::tempdir().expect("a folder");
    let path = dir.path().join("songs");
    fs::write(&path, text).expect("written");
    let file = TextFile::examine(&path, None, "cast").expect("UTF-8");
    Records::open(
        &file,
        format,
        &ExpectedColumns {
            contest: None,
            ignored,
            decimal_mark: None,
        },
    )
    .expect("ballots")
}

#[test]
fn a_row_with_values_only_in_ignored_columns_is_skipped() {
    let mut records = open(
        "time,song\n1 May,Luna\n2 May,\n,\n",
        FileFormat::Csv,
        &["time".to_owned()],
    );
    let mut fields = Vec::new();
    while let Some(record) = records.next().expect("there") {
        fields.push(record.ballot.map(|ballot| ballot.expect("valid").len()));
    }
    assert_eq!(fields, [Some(1), None, None]);
}

#[test]
fn a_repeated_heading_of_a_single_column_is_no_ballot_unless_it_is_in_quotes() {
    let mut records = open("song\nLuna\nsong\nSol\n\"song\"\n", FileFormat::Csv, &[]);
    let mut songs = Vec::new();
    while let Some(record) = records.next().expect("there") {
        songs.extend(
            record
                .ballot
                .map(|ballot| ballot.expect("valid")["song"].clone()),
        );
    }
    assert_eq!(songs, ["Luna", "Sol", "song"]);
}

#[test]
fn the_bytes_read_of_a_json_array_grow_with_each_ballot() {
    let mut records = open("[{}, {}, {}, {}]", FileFormat::Json, &[]);
    let mut read = vec![records.bytes_read()];
    while records.next().expect("there").is_some() {
        read.push(records.bytes_read());
    }
    assert_eq!(read, [0, 4, 8, 12, 16]);
}

#[test]
fn a_syntax_error_in_json_names_its_cause() {
    for (json, cause) in [
        ("```json", "which are Markdown"),
        ("// day 1", "JSON has no comments"),
        ("{'song': 1}", "straight double quotes"),
        ("{\"stars\": NaN}", "NaN and Infinity"),
        ("{\"stars\":\u{a0}5}", "no-break space (U+00A0)"),
    ] {
        let in_line = parse_object(json.as_bytes()).expect_err(json);
        let in_array = read_array(format!("[\n{json}\n]").as_bytes())
            .expect_err(json)
            .to_string();
        assert!(
            in_line.contains(cause) && in_array.contains(cause),
            "{in_line}; {in_array}"
        );
    }
}
