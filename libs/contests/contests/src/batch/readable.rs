//! Shows a batch as JSON for people.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::Serialize;
use uuid::Uuid;

use super::{Batch, DecodedBallot};
use crate::{
    ballot::FieldValue,
    definition::{ContestKind, ContestRevision},
};

/// Maximum number of ballots shown; a batch may have thousands.
const MAX_SHOWN_BALLOTS: usize = 100;

#[derive(Serialize)]
struct ReadableBatch<'a> {
    contest: &'a str,
    kind: ContestKind,
    revision: ContestRevision,
    batch: Uuid,
    producer: Uuid,
    number: u64,
    time: Timestamp,
    ballots: usize,
    /// The first ballots, up to [`MAX_SHOWN_BALLOTS`].
    first: Vec<ReadableBallot<'a>>,
}

#[derive(Serialize)]
struct ReadableBallot<'a> {
    id: String,
    #[serde(skip_serializing_if = "str::is_empty")]
    caller: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    voter: Option<&'a str>,
    fields: BTreeMap<&'a str, serde_json::Value>,
}

impl<'b> Batch<'b> {
    /// Returns the header, the number of ballots and the first of them as JSON.
    pub fn to_json(&self) -> String {
        let header = &self.header;
        let readable = ReadableBatch {
            contest: &header.contest,
            kind: header.kind,
            revision: header.revision,
            batch: header.batch,
            producer: header.producer,
            number: header.number,
            time: header.time,
            ballots: self.ballots.len(),
            first: self
                .ballots
                .iter()
                .take(MAX_SHOWN_BALLOTS)
                .map(|ballot| self.to_readable(ballot))
                .collect(),
        };
        serde_json::to_string(&readable).expect("a batch has text keys only")
    }

    fn to_readable<'a>(&'a self, ballot: &DecodedBallot<'b>) -> ReadableBallot<'a> {
        let pairs = self.header.fields.iter().zip(self.values(ballot));
        let fields =
            pairs.filter_map(|(field, value)| Some((field.name.as_str(), value_to_json(value)?)));
        ReadableBallot {
            id: ballot.id.to_string(),
            caller: ballot.tenant,
            voter: ballot.voter,
            fields: fields.collect(),
        }
    }
}

fn value_to_json(value: &FieldValue<'_>) -> Option<serde_json::Value> {
    match value {
        FieldValue::Missing => None,
        FieldValue::Text(text) => Some(serde_json::Value::from(text.as_ref())),
        FieldValue::Integer(number) => Some(serde_json::Value::from(*number)),
    }
}
