//! Reads and encodes fields that documents of several collections have.

use contests::Increment;
use jiff::Timestamp;
use mongodb::bson::{Bson, Document};
use uuid::Uuid;

use super::invalid_field;
use crate::Error;

/// Encodes increments as one JSON text. An entry can have a hundred of them, and as documents they would cost more than
/// all ballots of the batch.
pub(super) fn encode_increments(increments: &[Increment]) -> String {
    let pairs: Vec<(String, i64)> = increments
        .iter()
        .map(|i| (i.counter_name(), i.amount))
        .collect();
    serde_json::to_string(&pairs).expect("texts and numbers")
}

/// Reads a whole number.
pub(super) fn read_number(row: &Document, field: &str) -> Result<u64, Error> {
    let found = match row.get(field) {
        Some(Bson::Int64(number)) => u64::try_from(*number).ok(),
        Some(Bson::Int32(number)) => u64::try_from(*number).ok(),
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "sums of whole numbers"
        )]
        Some(Bson::Double(number)) if *number >= 0.0 => Some(*number as u64),
        _ => None,
    };
    found.ok_or_else(|| invalid_field(field))
}

/// Reads a time.
pub(super) fn read_time(row: &Document, field: &str) -> Result<Timestamp, Error> {
    let found = row.get_datetime(field).map_err(|_| invalid_field(field))?;
    Timestamp::from_millisecond(found.timestamp_millis()).map_err(|_| invalid_field(field))
}

/// Reads a UUID.
pub(super) fn read_uuid(row: &Document, field: &str) -> Result<Uuid, Error> {
    let Some(Bson::Binary(binary)) = row.get(field) else {
        return Err(invalid_field(field));
    };
    Uuid::from_slice(&binary.bytes).map_err(|_| invalid_field(field))
}
