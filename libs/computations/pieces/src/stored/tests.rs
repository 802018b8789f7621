use std::time::Duration;

use super::{decode_object, encode_object};
use crate::{Change, Ending, Extent, Fingerprint, OutputFile, OutputFolder, PieceId, Record, SeenPath, Step, Usage};

/// A record as the version `2d3e3171` wrote it.
const FORMAT_1: &str = "84754dffd7f0e5c46d81152329c1294f00e783dc9bab340001c202a411f49f0281b89ee0ddd9a203000a000000";
/// The record of [`create_record`] in format 2. A new field must leave it readable.
const FORMAT_2: &str = "@@";

fn create_record() -> Record {
    let state = Fingerprint { content: 1, modified: 2, bytes: 3, stamp: 4, is_recent: true };
    let seen = SeenPath {
        path: "a".into(),
        word: 5,
        usage: Usage::Write,
        is_shared: true,
        state: Some(state),
        change: Change::Written,
    };
    Record {
        id: PieceId([7; 16]),
        edition: 2,
        is_format1: true,
        stamp: 3,
        seen: vec![seen],
        began: 4,
        ended: 5,
        start: 6,
        ending: Ending::TimedOut(Duration::from_secs(9)),
        attempts: 2,
        micros: 10,
        cpu_micros: 11,
        memory_kib: 12,
        stdout: Extent { bundle: 13, offset: 14, bytes: 15 },
        files: vec![OutputFile { path: "f".into(), bytes: 16, executable: true, mode: Some(0o700) }],
        folders: vec![OutputFolder { path: "d".into(), mode: 0o755 }],
        stderr_bytes: 17,
        last_lines: vec!["x".to_owned()],
    }
}

fn decode(digits: &str) -> Record {
    decode_object(&hex::decode(digits).expect("digits")).expect("a record")
}

#[test]
fn a_record_of_format_1_is_read() {
    let record = decode(FORMAT_1);
    assert!(record.is_format1 && record.is_success());
    assert_eq!((record.start, record.attempts, record.micros), (1_798_307_250_663, 1, 322));
    assert_eq!((record.stdout.offset, record.stdout.bytes), (0, 10));
}

#[test]
fn the_names_of_format_2_are_pinned() {
    assert_eq!(hex::encode(encode_object(&create_record())), FORMAT_2);
    assert_eq!(decode(FORMAT_2), create_record());
}

#[test]
fn a_record_may_lack_fields_and_have_unknown_ones_in_any_order() {
    let fields = serde_json::json!({"of_a_later_version": [1, 2], "attempts": 3, "start": 9});
    let record: Record = decode_object(&encode_object(&fields)).expect("a record");
    assert_eq!(record, Record { start: 9, attempts: 3, ..Record::default() });
}

#[test]
fn a_later_format_is_named_as_such() {
    let error = decode_object::<Record>(&[0x80, 0x00, 3, 0x80]).expect_err("refused");
    assert!(error.to_string().contains("newer version"), "{error}");
}

#[test]
fn steps_keep_the_numbers_that_stand_for_them() {
    for (step, number) in [(Step::Piece(7), 7), (Step::Split, u32::MAX - 1), (Step::Join, u32::MAX)] {
        assert_eq!((u32::from(step), Step::from(number)), (number, step));
    }
}
