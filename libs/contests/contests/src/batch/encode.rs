//! Encodes batches. If a request has several ballots, ingest encodes them before it locks the lane, so that the lock
//! covers only copying bytes.

use jiff::Timestamp;
use uuid::Uuid;

use super::{
    BallotId, Batch, BatchHeader, DecodedBallot,
    wire::{put_integer, put_number, put_text},
};
use crate::{
    ballot::{Ballot, FieldValue},
    definition::ContestKind,
};

/// First byte of a body.
pub(super) const VERSION: u8 = 1;
/// First number of a header. Stored batches have any value there.
const UNUSED_NUMBER: u64 = 0;
/// Flags of a header.
pub(super) const SCORES: u8 = 1;
pub(super) const LAST: u8 = 2;
/// Flags of a segment. Ballots use [`OWN_ID`] and [`VOTER`] as well.
pub(super) const OWN_ID: u64 = 1;
pub(super) const VOTER: u64 = 2;
pub(super) const SINGLE: u64 = 4;

impl BatchHeader {
    /// Encodes a body from this header and the segments, which must hold `ballots` ballots.
    pub fn encode(&self, segments: &[u8]) -> Vec<u8> {
        let mut out = Vec::with_capacity(segments.len() + 512);
        let scores = if self.kind == ContestKind::Scores {
            SCORES
        } else {
            0
        };
        out.extend_from_slice(&[VERSION, scores | if self.last { LAST } else { 0 }]);

        out.extend_from_slice(self.batch.as_bytes());
        out.extend_from_slice(self.producer.as_bytes());
        out.extend_from_slice(&self.revision.0.to_be_bytes());

        for number in [
            UNUSED_NUMBER,
            self.number,
            self.ballots.into(),
            self.cumulative,
            self.confirmed,
        ] {
            put_number(&mut out, number);
        }

        put_number(&mut out, to_milliseconds(self.time));
        put_text(&mut out, &self.contest);
        put_number(&mut out, self.words.len() as u64);
        self.words.iter().for_each(|word| put_text(&mut out, word));

        put_number(&mut out, self.fields.len() as u64);
        for field in &self.fields {
            out.push(field.integer.into());
            put_text(&mut out, &field.name);
        }

        out.extend_from_slice(segments);
        out
    }
}

fn to_milliseconds(time: Timestamp) -> u64 {
    u64::try_from(time.as_millisecond()).unwrap_or_default()
}

/// Appends the segment of a request with one ballot. `tenant` is that of the sender's token, empty without one.
/// Without an id of its own, the ballot takes the request's.
pub fn append_single_ballot(out: &mut Vec<u8>, tenant: &str, request: Uuid, ballot: &Ballot<'_>) {
    put_number(out, SINGLE | ballot_flags(ballot));
    put_text(out, tenant);
    if ballot.id.is_none() {
        out.extend_from_slice(request.as_bytes());
    }
    put_ballot(out, ballot);
}

fn ballot_flags(ballot: &Ballot<'_>) -> u64 {
    (if ballot.id.is_some() { OWN_ID } else { 0 }) | if ballot.voter.is_some() { VOTER } else { 0 }
}

fn put_ballot(out: &mut Vec<u8>, ballot: &Ballot<'_>) {
    [&ballot.id, &ballot.voter]
        .into_iter()
        .flatten()
        .for_each(|text| put_text(out, text));
    for value in &ballot.values {
        match value {
            FieldValue::Missing => put_number(out, 0),
            FieldValue::Text(text) => put_text(out, text),
            FieldValue::Integer(number) => put_integer(out, *number),
        }
    }
}

/// Segment of a request with several ballots. Reusable after [`Segment::finish`].
#[derive(Debug, Clone, Default)]
pub struct Segment {
    encoded: Vec<u8>,
    ballots: u32,
    /// Expected index of the next ballot.
    next: u32,
}

impl Segment {
    /// Adds a ballot. `index` is its position in the request and must increase.
    pub fn push(&mut self, index: u32, ballot: &Ballot<'_>) {
        let skipped = u64::from(index.saturating_sub(self.next));
        put_number(&mut self.encoded, skipped << 2 | ballot_flags(ballot));
        put_ballot(&mut self.encoded, ballot);
        self.next = index.saturating_add(1);
        self.ballots += 1;
    }

    /// Returns the number of ballots.
    pub fn ballot_count(&self) -> u32 {
        self.ballots
    }

    /// Returns the size in bytes, without the segment's short head (tenant, request, count).
    pub fn byte_count(&self) -> usize {
        self.encoded.len()
    }

    /// Appends the segment to `out` if it has ballots, and resets it. `tenant` is that of the sender's token,
    /// empty without one.
    pub fn finish(&mut self, out: &mut Vec<u8>, tenant: &str, request: Uuid) {
        if self.ballots > 0 {
            put_number(out, 0);
            put_text(out, tenant);
            out.extend_from_slice(request.as_bytes());
            put_number(out, self.ballots.into());
            out.extend_from_slice(&self.encoded);
        }
        self.encoded.clear();
        (self.ballots, self.next) = (0, 0);
    }
}

impl<'a> Batch<'a> {
    /// Extracts ballots for the dead letters, as batches of at most `bytes` bytes each unless a single ballot is
    /// larger. Ids derived from a request are written out, so the result can be larger than the original batch.
    pub fn extract_within(&self, positions: &[usize], bytes: usize) -> Vec<Vec<u8>> {
        let batch = self.extract(positions);
        match positions.split_at_checked(positions.len() / 2) {
            Some((first, second)) if batch.len() > bytes && !first.is_empty() => {
                let mut parts = self.extract_within(first, bytes);
                parts.extend(self.extract_within(second, bytes));
                parts
            }
            _ => vec![batch],
        }
    }

    /// Extracts ballots as one batch. Its id derives from the original batch and the first position, so a redelivery
    /// creates the same batch. The new batch gets a producer of its own, so that the audit finds no gap in the numbers
    /// after an administrator has sent the dead letter again.
    fn extract(&self, positions: &[usize]) -> Vec<u8> {
        let chosen: Vec<_> = positions
            .iter()
            .filter_map(|p| self.ballots.get(*p))
            .collect();
        let ballots = u32::try_from(chosen.len()).expect("a body has fewer bytes than that");

        let first = positions.first().copied().unwrap_or_default();
        let batch = Uuid::new_v5(&self.header.batch, format!("dead {first}").as_bytes());
        let segments = self.encode_singly(chosen, |_, _| {});

        let cumulative = ballots.into();
        let header = BatchHeader {
            batch,
            producer: batch,
            number: 1,
            ballots,
            cumulative,
            confirmed: 0,
            last: true,
            ..self.header.clone()
        };
        header.encode(&segments)
    }

    /// Encodes the batch again, after `edit` has got the tenant and the content of each ballot.
    pub(crate) fn encode_edited(&self, edit: impl Fn(&str, &mut Ballot<'_>)) -> Vec<u8> {
        self.header.encode(&self.encode_singly(&self.ballots, edit))
    }

    /// Encodes ballots of this batch, each as a segment of its own.
    fn encode_singly<'b>(
        &self,
        ballots: impl IntoIterator<Item = &'b DecodedBallot<'a>>,
        edit: impl Fn(&str, &mut Ballot<'_>),
    ) -> Vec<u8>
    where
        'a: 'b,
    {
        let mut segments = Vec::new();
        for decoded in ballots {
            let (request, id) = match decoded.id {
                BallotId::Request(request) => (request, None),
                BallotId::Client(_) | BallotId::Indexed(..) => {
                    (Uuid::nil(), Some(decoded.id.to_string().into()))
                }
            };

            let mut ballot = Ballot {
                id,
                voter: decoded.voter.map(Into::into),
                values: self.values(decoded).to_vec(),
            };
            edit(decoded.tenant, &mut ballot);
            append_single_ballot(&mut segments, decoded.tenant, request, &ballot);
        }
        segments
    }
}
