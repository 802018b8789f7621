//! Converts the fields that documents of several collections have.

use jiff::Timestamp;
use mongodb::bson::{self, Binary, Bson, DateTime, Document, spec::BinarySubtype};
use uuid::Uuid;

use crate::Error;

/// Reports a document with a missing or invalid field.
pub(super) fn invalid_field(field: &str) -> Error {
    Error(format!("a document has no valid `{field}`"))
}

impl From<bson::error::Error> for Error {
    /// Leaves out the library's text, which may quote a ballot.
    fn from(error: bson::error::Error) -> Self {
        invalid_field(error.key.as_deref().unwrap_or("BSON"))
    }
}

pub(super) fn to_binary(id: Uuid) -> Binary {
    bson::Uuid::from_bytes(id.into_bytes()).into()
}

/// Returns the condition that a field has one of these UUIDs.
pub(super) fn match_ids(ids: impl IntoIterator<Item = Uuid>) -> Document {
    bson::doc! { "$in": Vec::from_iter(ids.into_iter().map(to_binary)) }
}

/// Matches the texts that begin with a name and a slash, after which `0` sorts.
pub(super) fn match_prefix(name: &str) -> Document {
    bson::doc! { "$gte": format!("{name}/"), "$lt": format!("{name}0") }
}

pub(super) fn to_bytes(bytes: Vec<u8>) -> Binary {
    let subtype = BinarySubtype::Generic;
    Binary { subtype, bytes }
}

/// Converts a number, which stays below 2^63 for every valid producer.
pub(super) fn to_i64(number: impl TryInto<i64>) -> i64 {
    number.try_into().unwrap_or(i64::MAX)
}

/// Converts a time, in whole milliseconds.
pub(super) fn to_date(time: Timestamp) -> DateTime {
    DateTime::from_millis(time.as_millisecond())
}

/// Reads a whole number.
pub(super) fn read_number(row: &Document, field: &str) -> Result<u64, Error> {
    let found = match row.get(field) {
        Some(Bson::Int64(number)) => u64::try_from(*number).ok(),
        Some(Bson::Int32(number)) => u64::try_from(*number).ok(),
        Some(Bson::Double(number)) if *number >= 0.0 => Some(*number as u64),
        _ => None,
    };
    found.ok_or_else(|| invalid_field(field))
}

pub(super) fn read_time(row: &Document, field: &str) -> Result<Timestamp, Error> {
    let milliseconds = row.get_datetime(field)?.timestamp_millis();
    Timestamp::from_millisecond(milliseconds).map_err(|_| invalid_field(field))
}

pub(super) fn read_uuid(row: &Document, field: &str) -> Result<Uuid, Error> {
    row.get(field)
        .and_then(to_uuid)
        .ok_or_else(|| invalid_field(field))
}

pub(super) fn to_uuid(value: &Bson) -> Option<Uuid> {
    match value {
        Bson::Binary(binary) => Uuid::from_slice(&binary.bytes).ok(),
        _ => None,
    }
}
