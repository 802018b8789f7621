use std::time::Duration;

use super::{decode_object, encode_object};
use crate::{
    BatchPlace, Change, Chunk, Ending, Extent, Fingerprint, OutputFile, OutputFolder, PieceId,
    PieceInput, Record, SeenPath, Step, Usage,
};

/// A record as the version `2d3e3171` wrote it.
const FORMAT_1: &str =
    "84754dffd7f0e5c46d81152329c1294f00e783dc9bab340001c202a411f49f0281b89ee0ddd9a203000a000000";
/// The record of [`create_record`] in format 2. A new field must leave it readable.
const FORMAT_2: &str = "\
    800002de0012a26964dc001007070707070707070707070707070707a765646974696f6e02aa69735f666f726d617431c3a57374616d7003\
    a47365656e9186a470617468c40161a4776f726405a57573616765a55772697465a969735f736861726564c3a5737461746585a7636f6e74\
    656e7401a86d6f64696669656402a5627974657303a57374616d7004a969735f726563656e74c3a66368616e6765a75772697474656ea562\
    6567616e04a5656e64656405a5737461727406a6656e64696e6781a854696d65644f757482a47365637309a56e616e6f7300a8617474656d\
    70747302a66d6963726f730aaa6370755f6d6963726f730baa6d656d6f72795f6b69620ca67374646f757483a662756e646c650da66f6666\
    7365740ea562797465730fa566696c65739184a470617468c40166a5627974657310aa65786563757461626c65c3a46d6f6465cd01c0a766\
    6f6c646572739182a470617468c40164a46d6f6465cd01edac7374646572725f627974657311aa6c6173745f6c696e657391a178";

fn create_record() -> Record {
    let state = Fingerprint {
        content: 1,
        modified: 2,
        bytes: 3,
        stamp: 4,
        is_recent: true,
    };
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
        stdout: Extent {
            bundle: 13,
            offset: 14,
            bytes: 15,
        },
        files: vec![OutputFile {
            path: "f".into(),
            bytes: 16,
            executable: true,
            mode: Some(0o700),
        }],
        folders: vec![OutputFolder {
            path: "d".into(),
            mode: 0o755,
        }],
        stderr_bytes: 17,
        last_lines: vec!["x".to_owned()],
        ..Record::default()
    }
}

fn decode(digits: &str) -> Record {
    decode_object(&hex::decode(digits).expect("digits")).expect("a record")
}

#[test]
fn a_record_of_format_1_is_read() {
    let record = decode(FORMAT_1);
    assert!(record.is_format1 && record.is_success());
    assert_eq!(
        (record.start, record.attempts, record.micros),
        (1_798_307_250_663, 1, 322)
    );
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
    assert_eq!(
        record,
        Record {
            start: 9,
            attempts: 3,
            ..Record::default()
        }
    );
}

#[test]
fn a_later_format_is_named_as_such() {
    let error = decode_object::<Record>(&[0x80, 0x00, 3, 0x80]).expect_err("refused");
    assert!(error.to_string().contains("newer version"), "{error}");
}

#[test]
fn steps_keep_the_numbers_that_stand_for_them() {
    for (step, number) in [
        (Step::Piece(7), 7),
        (Step::Split, u32::MAX - 1),
        (Step::Join, u32::MAX),
    ] {
        assert_eq!((u32::from(step), Step::from(number)), (number, step));
    }
}

#[test]
fn the_names_for_batches_and_inputs_are_pinned() {
    let chunk =
        serde_json::json!({"Chunk": {"offset": 1, "bytes": 2, "heading_bytes": 3, "hash": 4}});
    let chunk: PieceInput = decode_object(&encode_object(&chunk)).expect("an input");
    assert_eq!(
        chunk,
        PieceInput::Chunk(Chunk {
            offset: 1,
            bytes: 2,
            heading_bytes: 3,
            hash: 4
        })
    );
    let batch = serde_json::json!({"key": 4, "size": 5, "position": 6});
    let fields =
        serde_json::json!({"exit_code": 1, "heading_bytes": 2, "input_version": 3, "batch": batch});
    let batch = Some(BatchPlace {
        key: 4,
        size: 5,
        position: 6,
    });
    let expected = Record {
        exit_code: 1,
        heading_bytes: 2,
        input_version: 3,
        batch,
        ..Record::default()
    };
    assert_eq!(
        decode_object::<Record>(&encode_object(&fields)).expect("a record"),
        expected
    );
}
