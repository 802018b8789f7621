//! Queries of the ballot log.

use contests::{
    BallotVerdict, Batch, FieldValue, batch::DecodedBallot, definition::FieldFilter,
    spelling::is_same_text,
};
use jiff::Timestamp;
use uuid::Uuid;

use crate::Error;

/// Error text for an invalid cursor.
const INVALID_CURSOR_MESSAGE: &str = "the cursor is not from a page of this log";
/// Error text while the log of an older format is converted.
const MIGRATION_MESSAGE: &str = "it is being converted from an older format";

/// Filter for rows of the log.
#[derive(Debug, Clone, Default)]
pub struct LogQuery {
    /// Required values of fields.
    pub fields: Vec<FieldFilter>,
    /// Id of the ballot.
    pub id: Option<String>,
    /// Name of the voter.
    pub voter: Option<String>,
    /// Earliest time, inclusive.
    pub since: Option<Timestamp>,
    /// Latest time, exclusive.
    pub until: Option<Timestamp>,
    /// True for counted ballots only, false for the others only.
    pub counted: Option<bool>,
    /// Position to continue from: [`LogPage::next`] of the previous page.
    pub cursor: Option<String>,
    /// Maximum number of rows per page.
    pub limit: usize,
}

/// One page of the log.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LogPage {
    /// Rows, newest first. May be fewer than requested, even none, if the store reached its limit of scanned rows.
    pub rows: Vec<LoggedBallot>,
    /// Cursor of the next page; `None` on the last one.
    pub next: Option<String>,
}

/// One ballot in the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoggedBallot {
    /// Id of the ballot.
    pub id: String,
    /// Tenant of the sender's token; empty without one.
    pub tenant: String,
    /// Name of the voter.
    pub voter: Option<String>,
    /// Time when ingest built its batch.
    pub time: Timestamp,
    /// Id of its batch.
    pub batch: Uuid,
    /// True if the ballot counts, false if it is late or above its voter's limit.
    pub counted: bool,
    /// True if it arrived after the standings had become final.
    pub is_late: bool,
    /// Fields with a value, in the definition's order.
    pub values: Vec<(String, FieldValue<'static>)>,
}

impl LoggedBallot {
    /// Builds the row of one ballot.
    pub(crate) fn from_batch(
        batch: &Batch<'_>,
        ballot: &DecodedBallot<'_>,
        verdict: BallotVerdict,
    ) -> Self {
        let named = batch.header.fields.iter().zip(batch.values(ballot));
        let values = named.filter(|(_, value)| **value != FieldValue::Missing);
        Self {
            id: ballot.id.to_string(),
            tenant: ballot.tenant.to_owned(),
            voter: ballot.voter.map(str::to_owned),
            time: batch.header.time,
            batch: batch.header.batch,
            counted: verdict == BallotVerdict::Counted,
            is_late: verdict == BallotVerdict::Late,
            values: values
                .map(|(field, value)| (field.name.clone(), to_owned_value(value)))
                .collect(),
        }
    }
}

fn to_owned_value(value: &FieldValue<'_>) -> FieldValue<'static> {
    match value {
        FieldValue::Missing => FieldValue::Missing,
        FieldValue::Text(text) => FieldValue::Text(text.clone().into_owned().into()),
        FieldValue::Integer(number) => FieldValue::Integer(*number),
    }
}

impl LogQuery {
    /// Returns true if a ballot passes the filter, ignoring its time.
    pub(crate) fn matches(
        &self,
        batch: &Batch<'_>,
        ballot: &DecodedBallot<'_>,
        verdict: BallotVerdict,
    ) -> bool {
        let is_counted = verdict == BallotVerdict::Counted;

        self.counted.is_none_or(|wanted| wanted == is_counted)
            && self
                .voter
                .as_deref()
                .is_none_or(|voter| ballot.voter.is_some_and(|name| is_same_text(name, voter)))
            && self.id.iter().all(|id| ballot.id.to_string() == *id)
            && self.fields.iter().all(|filter| {
                let mut values = batch.header.fields.iter().zip(batch.values(ballot));
                let found = values.find(|(field, _)| field.name == filter.name());
                filter.matches(found.map_or(&FieldValue::Missing, |(_, value)| value))
            })
    }
}

impl Error {
    pub(crate) fn invalid_cursor() -> Self {
        Self(INVALID_CURSOR_MESSAGE.to_owned())
    }

    pub(crate) fn migrating() -> Self {
        Self(MIGRATION_MESSAGE.to_owned())
    }

    /// Returns true if the log only counts at present, because it is being converted.
    pub fn is_migrating(&self) -> bool {
        self.0 == MIGRATION_MESSAGE
    }

    /// Returns true if [`LogQuery::cursor`] was invalid. A retry does not help.
    pub fn is_invalid_cursor(&self) -> bool {
        self.0 == INVALID_CURSOR_MESSAGE
    }
}
