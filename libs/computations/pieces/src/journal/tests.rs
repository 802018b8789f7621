use std::{fs::File, os::unix::fs::FileExt as _};

use super::{Journal, JournalIndex};
use crate::{Ending, PieceId, Record, Signature, plan::History};

fn create_record(piece: u8, edition: u32, start: u64, ending: Ending) -> Record {
    Record {
        id: PieceId([piece; 16]),
        edition,
        start,
        ending,
        ..Record::default()
    }
}

fn write_journal(records: &[Record]) -> File {
    let file = tempfile::tempfile().expect("a file");
    Journal::resume(&read_index(&file))
        .and_then(|mut journal| journal.append(records))
        .expect("written");
    file
}

fn read_index(file: &File) -> JournalIndex {
    file.try_clone().and_then(JournalIndex::read).expect("read")
}

fn list_starts(index: &JournalIndex, piece: u8) -> Vec<u64> {
    index
        .find_all(PieceId([piece; 16]))
        .expect("read")
        .iter()
        .map(|record| record.start)
        .collect()
}

#[test]
fn a_journal_that_is_cut_off_anywhere_keeps_its_whole_records_and_continues() {
    let records = [1, 2, 3].map(|piece| create_record(piece, 0, 10, Ending::Success));
    let length = write_journal(&records[..1])
        .metadata()
        .expect("exists")
        .len();
    for (cut, zeros) in (0..3 * length).flat_map(|cut| [(cut, 0), (cut, 4_096)]) {
        let file = write_journal(&records);
        // After a power loss, a file may end with zeros, which may also complete a record.
        file.set_len(cut)
            .and_then(|()| file.set_len(cut + zeros))
            .expect("cut");
        let later = create_record(9, 0, 11, Ending::Success);
        Journal::resume(&read_index(&file))
            .and_then(|mut journal| journal.append([&later]))
            .expect("continued");
        let index = read_index(&file);
        let found = (1..=3)
            .filter(|piece| list_starts(&index, *piece) == [10])
            .count() as u64;
        assert!(
            found == cut / length || (zeros > 0 && found == (cut + 1) / length),
            "{found} records at {cut}"
        );
        assert_eq!(list_starts(&index, 9), [11]);
    }
}

#[test]
fn a_damaged_record_is_never_read() {
    let file = write_journal(&[1, 2].map(|piece| create_record(piece, 0, 10, Ending::Success)));
    file.write_all_at(b"x", file.metadata().expect("exists").len() - 5)
        .expect("damaged");
    let index = read_index(&file);
    assert_eq!(
        (list_starts(&index, 1), list_starts(&index, 2)),
        (vec![10], vec![])
    );
}

#[test]
fn compaction_keeps_the_newest_record_and_the_newest_success_of_the_kept_editions() {
    let index = read_index(&write_journal(&[
        create_record(1, 0, 10, Ending::Success),
        create_record(1, 0, 11, Ending::Success),
        create_record(1, 0, 12, Ending::Exit(1)),
        create_record(1, 0, 13, Ending::Exit(1)),
        create_record(1, 5, 14, Ending::Success),
        create_record(2, 0, 12, Ending::Exit(1)),
        create_record(2, 0, 13, Ending::Success),
    ]));
    assert_eq!(list_starts(&index, 1), [14, 13, 11]);
    let history = History::from_format1(Signature::default(), 10);
    assert!(index.needs_compaction(&history));
    let kept: Vec<Record> = index
        .read_kept(&history)
        .collect::<Result<_, _>>()
        .expect("read");
    let compacted = read_index(&write_journal(&kept));
    assert_eq!(
        (list_starts(&compacted, 1), list_starts(&compacted, 2)),
        (vec![13, 11], vec![13])
    );
    assert!(!compacted.needs_compaction(&history));
}
