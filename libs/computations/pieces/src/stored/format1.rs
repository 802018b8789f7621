//! The types of format 1. The order of their fields and variants is the format, so nothing here may change.

use std::{io, time::Duration};

use serde::Deserialize;

use super::{Stored, take_positional};
use crate::{
    Ending, Extent, ListedPiece, OutputFile, Piece, PieceId, RawText, Record, results::PieceState,
};

#[derive(Deserialize)]
enum OldEnding {
    Success,
    Exit(i32),
    Signal(i32),
    TimedOut(Duration),
    Other(String),
}

#[derive(Deserialize)]
struct OldFile {
    path: RawText,
    bytes: u64,
    executable: bool,
}

#[derive(Deserialize)]
struct OldRecord {
    id: [u8; 16],
    stamp: u64,
    start: u64,
    ending: OldEnding,
    attempts: u32,
    micros: u64,
    cpu_micros: u64,
    memory_kib: u64,
    stdout_bundle: u64,
    stdout_offset: u64,
    stdout_bytes: u64,
    files: Vec<OldFile>,
    stderr_bytes: u64,
    last_lines: Vec<String>,
}

#[derive(Deserialize)]
struct OldPiece {
    index: u32,
    id: [u8; 16],
    values: Vec<RawText>,
}

impl From<OldRecord> for Record {
    fn from(old: OldRecord) -> Self {
        Self {
            id: PieceId(old.id),
            stamp: old.stamp,
            start: old.start,
            ending: match old.ending {
                OldEnding::Success => Ending::Success,
                OldEnding::Exit(code) => Ending::Exit(code),
                OldEnding::Signal(number) => Ending::Signal(number),
                OldEnding::TimedOut(limit) => Ending::TimedOut(limit),
                OldEnding::Other(reason) => Ending::Other(reason),
            },
            attempts: old.attempts,
            micros: old.micros,
            cpu_micros: old.cpu_micros,
            memory_kib: old.memory_kib,
            stdout: Extent {
                bundle: old.stdout_bundle,
                offset: old.stdout_offset,
                bytes: old.stdout_bytes,
            },
            files: old
                .files
                .into_iter()
                .map(|file| OutputFile {
                    path: file.path,
                    bytes: file.bytes,
                    executable: file.executable,
                    mode: None,
                })
                .collect(),
            stderr_bytes: old.stderr_bytes,
            last_lines: old.last_lines,
            is_format1: true,
            ..Self::default()
        }
    }
}

impl Stored for Record {
    fn take_format1(bytes: &[u8]) -> io::Result<(Self, &[u8])> {
        take_positional::<OldRecord>(bytes).map(|(old, rest)| (old.into(), rest))
    }
}

impl Stored for ListedPiece {
    fn take_format1(bytes: &[u8]) -> io::Result<(Self, &[u8])> {
        let (OldPiece { index, id, values }, rest) = take_positional(bytes)?;
        Ok((
            Self {
                index,
                id: PieceId(id),
                piece: Piece(values),
                input: None,
            },
            rest,
        ))
    }
}

impl Stored for PieceState {
    fn take_format1(bytes: &[u8]) -> io::Result<(Self, &[u8])> {
        let (listed, rest) = ListedPiece::take_format1(bytes)?;
        let (record, rest) = take_positional::<Option<OldRecord>>(rest)?;
        Ok((
            Self {
                listed,
                record: record.map(Record::from),
            },
            rest,
        ))
    }
}

impl Stored for Piece {
    fn take_format1(bytes: &[u8]) -> io::Result<(Self, &[u8])> {
        take_positional(bytes).map(|(values, rest)| (Self(values), rest))
    }
}
