//! Bytes of a block: a mark, the version, the length of a JSON header, the header, and the series of each query.
//!
//! The header holds queries and decisions, which are few. Old versions stay readable.

use std::{collections::BTreeMap, sync::Arc};

use prost::encoding::{decode_varint, encode_varint};
use serde::{Deserialize, Serialize};

use super::{InvalidRecording, RecordedDecision, Recording, series::Series};
use crate::Query;

const MARK: &[u8; 3] = b"MSR";
const VERSION: u8 = 1;

#[derive(Serialize)]
struct Header<'r> {
    queries: Vec<&'r Query>,
    decisions: &'r [RecordedDecision],
}

#[derive(Deserialize)]
struct OwnedHeader {
    queries: Vec<Query>,
    decisions: Vec<RecordedDecision>,
}

pub(super) fn encode(recording: &Recording) -> Vec<u8> {
    let queries = recording.series.keys().map(|query| &**query).collect();
    let header = Header {
        queries,
        decisions: &recording.decisions,
    };
    let header = serde_json::to_vec(&header).expect("a header has text keys only");
    let mut bytes = [&MARK[..], &[VERSION]].concat();
    let parts = [&header[..]]
        .into_iter()
        .chain(recording.series.values().map(Series::as_bytes));
    for part in parts {
        encode_varint(part.len() as u64, &mut bytes);
        bytes.extend(part);
    }
    bytes
}

pub(super) fn decode(bytes: &[u8]) -> Result<Recording, InvalidRecording> {
    let content = bytes.strip_prefix(MARK).ok_or(InvalidRecording::Damaged)?;
    match content.split_first() {
        Some((&VERSION, content)) => read_parts(content).ok_or(InvalidRecording::Damaged),
        Some((&version, _)) => Err(InvalidRecording::UnknownFormat(version)),
        None => Err(InvalidRecording::Damaged),
    }
}

fn read_parts(mut bytes: &[u8]) -> Option<Recording> {
    let header: OwnedHeader = serde_json::from_slice(read_part(&mut bytes)?).ok()?;
    let mut series = BTreeMap::new();
    for query in header.queries {
        series.insert(
            Arc::new(query),
            Series::from_bytes(read_part(&mut bytes)?.to_vec())?,
        );
    }
    let mut recording = Recording {
        series,
        ..Recording::default()
    };
    header
        .decisions
        .into_iter()
        .for_each(|decision| recording.add_decision(decision));
    Some(recording)
}

fn read_part<'b>(bytes: &mut &'b [u8]) -> Option<&'b [u8]> {
    let length = usize::try_from(decode_varint(bytes).ok()?).ok()?;
    let (part, rest) = bytes.split_at_checked(length)?;
    *bytes = rest;
    Some(part)
}
