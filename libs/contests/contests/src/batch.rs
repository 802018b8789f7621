//! Batches: the compact binary message that carries ballots from ingest to tally.
//!
//! A body is a header and then segments, each with ballots of one request. Numbers are LEB128, texts are
//! length-prefixed UTF-8, UUIDs have 16 bytes. A ballot consists of its client's id, its voter, and its values in field
//! order. The id and the voter are optional; flags before them say which are present. The header names the fields and
//! their types, so a batch is readable without its definition. Decoding never panics, and its memory is proportional to
//! the body.

use jiff::Timestamp;
use uuid::Uuid;

use crate::{
    ballot::{BallotId, FieldValue},
    definition::{ContestKind, ContestRevision},
    strike::Ruling,
};

mod check;
mod decode;
mod encode;
mod readable;
#[cfg(test)]
mod tests;
mod wire;

pub use encode::{Segment, append_single_ballot};
pub use wire::DecodeError;

/// CloudEvents type of a batch.
pub const EVENT_TYPE: &str = "dev.marea.ballots.v1";
/// Start of the subject of a batch's message. The [log name](crate::round) follows.
pub const SUBJECT_PREFIX: &str = "contests/";
/// Largest body of a batch, in bytes.
pub const MAX_BYTES: usize = 256 * 1024;
/// Upper bound for the size of a header, in bytes. Ingest reserves this much in each batch.
pub const MAX_HEADER_BYTES: usize = 2 * 1024;
/// Highest number of a batch. The script of the counters keeps 14 digits.
const MAX_NUMBER: u64 = 1 << 46;

/// Header of a batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BatchHeader {
    /// Id of the batch: a UUID v7, or a v5 if it derives from another batch. So ids do not always sort by time.
    pub batch: Uuid,
    /// [Log name](crate::round) of the contest's round.
    pub contest: String,
    /// Votes or scores.
    pub kind: ContestKind,
    /// Revision of the definition that ingest checked the ballots against.
    pub revision: ContestRevision,
    /// Words of the lane's routing key.
    pub words: Vec<String>,
    /// Ingest process that made the batch.
    pub producer: Uuid,
    /// Number among the producer's batches of this contest, from 1, without gaps.
    pub number: u64,
    /// Number of ballots; 0 for a beat.
    pub ballots: u32,
    /// Number of the producer's ballots of this contest, up to and including this batch.
    pub cumulative: u64,
    /// Batch number up to which all of the producer's batches of this contest are confirmed.
    pub confirmed: u64,
    /// True for the producer's last batch of this contest.
    pub last: bool,
    /// Time when ingest built the batch to publish it, in whole milliseconds since 1970. The log shows it as the time
    /// at which the ballots were cast.
    pub time: Timestamp,
    /// Fields of the ballots.
    pub fields: Vec<FieldHeader>,
}

/// Name and type of a field.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FieldHeader {
    /// Name of the field.
    pub name: String,
    /// True for whole numbers, false for text.
    pub integer: bool,
}

/// One ballot of a decoded batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DecodedBallot<'a> {
    /// Tenant of the sender's token; empty without one.
    pub tenant: &'a str,
    /// Id of the ballot, unique per contest and tenant.
    pub id: BallotId<'a>,
    /// Name of the voter.
    pub voter: Option<&'a str>,
    /// Index of its first value; use [`Batch::values`].
    first_value: usize,
}

/// A decoded batch that borrows from the body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Batch<'a> {
    /// Header of the batch.
    pub header: BatchHeader,
    /// Ballots in the order of the body.
    pub ballots: Vec<DecodedBallot<'a>>,
    values: Vec<FieldValue<'a>>,
}

impl<'a> DecodedBallot<'a> {
    /// Returns the voter whose limit the ballot uses up. An organizer's entry only names one.
    pub fn find_limited_voter(&self) -> Option<&'a str> {
        let voter = self.voter?;
        Ruling::of_tenant(self.tenant).is_none().then_some(voter)
    }
}

impl<'a> Batch<'a> {
    /// Starts a batch from what the log keeps of its header.
    pub fn from_log(batch: Uuid, contest: &str, time: Timestamp, fields: Vec<FieldHeader>) -> Self {
        let header = BatchHeader {
            batch,
            contest: contest.to_owned(),
            kind: ContestKind::Votes,
            revision: ContestRevision(0),
            words: vec![],
            producer: batch,
            number: 1,
            ballots: 0,
            cumulative: 0,
            confirmed: 0,
            last: false,
            time,
            fields,
        };

        Self {
            header,
            ballots: vec![],
            values: vec![],
        }
    }

    /// Adds a ballot with one value per field of the header.
    pub fn push(
        &mut self,
        tenant: &'a str,
        id: BallotId<'a>,
        voter: Option<&'a str>,
        values: impl Iterator<Item = FieldValue<'a>>,
    ) {
        let first_value = self.values.len();
        self.values.extend(values);
        self.ballots.push(DecodedBallot {
            tenant,
            id,
            voter,
            first_value,
        });
        self.header.ballots += 1;
    }

    /// Returns a ballot's values in the order of the header's fields.
    pub fn values(&self, ballot: &DecodedBallot<'a>) -> &[FieldValue<'a>] {
        self.values
            .get(ballot.first_value..ballot.first_value + self.header.fields.len())
            .unwrap_or_default()
    }
}

/// Returns the id under which a batch counts if it returns after it was given up. Cheap, because each duplicate needs it.
pub fn renew_batch_id(id: Uuid) -> Uuid {
    /// Far from the steps between the ids of one process.
    const STEP: u128 = 0x1e37_79b9_7f4a_7c15;
    Uuid::from_u128(id.as_u128().wrapping_add(STEP))
}
