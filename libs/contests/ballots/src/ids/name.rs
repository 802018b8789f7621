//! Splits an id into the name of its bucket, and a number that differs from those of the bucket's other *members*.
//!
//! Buckets are stored under these names, so a change here would let ballots count again.

use std::fmt;

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use contests::{BallotId, file_casts::CAST_ID_DIGITS};
use uuid::{Uuid, fmt::Hyphenated};

/// Consecutive positions, rows or offsets that share a bucket. Each batch with one of them rewrites the bucket.
const RUN_LENGTH: u64 = 512;

/// Name of a bucket. Each number of a run is that of its first member, divided by [`RUN_LENGTH`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum BucketName<'a> {
    /// UUIDs with this first half. Ingest gives one to the single ballots of a batch.
    Singles(u64),
    /// `REQUEST.POSITION`, from a request with several ballots.
    Request(Uuid, u64),
    /// `CAST.LINE`, from `marea cast`.
    Cast(&'a str, u64),
    /// `PARTITION.OFFSET.HASH`, from Kafka.
    Partition(u64, u64),
    /// Any other id.
    Own(&'a str),
}

impl<'a> BucketName<'a> {
    /// Returns the bucket of an id, and its number there. Different texts never get the same pair.
    pub(super) fn of(id: BallotId<'a>) -> (Self, u128) {
        match id {
            BallotId::Request(request) => {
                let (first, second) = request.as_u64_pair();
                (Self::Singles(first), second.into())
            }
            BallotId::Indexed(request, index) => {
                let (run, member) = split_run(index.into());
                (Self::Request(request, run), member)
            }
            BallotId::Client(text) => Self::parse(text).unwrap_or((Self::Own(text), 0)),
        }
    }

    fn parse(text: &'a str) -> Option<(Self, u128)> {
        let Some((start, rest)) = text.split_once('.') else {
            return Some(Self::of(BallotId::Request(parse_uuid(text)?)));
        };

        if start.len() == CAST_ID_DIGITS {
            let (run, member) = split_run(parse_number(rest)?);
            return Some((Self::Cast(start, run), member));
        }
        if let Some(request) = parse_uuid(start) {
            let (run, member) = split_run(parse_number(rest)?);
            return Some((Self::Request(request, run), member));
        }

        let (offset, hash) = rest.split_once('.')?;
        let (run, member) = split_run(parse_number(offset)?);
        let name = Self::Partition(parse_number(start)?, run);
        Some((name, member << 64 | u128::from(parse_hash(hash)?)))
    }
}

/// Names of shared buckets begin with a space, which no id contains.
impl fmt::Display for BucketName<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Singles(first) => write!(f, " s{first:016x}"),
            Self::Request(request, run) => write!(f, " r{}.{run}", request.simple()),
            Self::Cast(cast, run) => write!(f, " c{cast}.{run}"),
            Self::Partition(partition, run) => write!(f, " p{partition}.{run}"),
            Self::Own(id) => f.write_str(id),
        }
    }
}

fn split_run(number: u64) -> (u64, u128) {
    (number / RUN_LENGTH, (number % RUN_LENGTH).into())
}

/// Reads a UUID in the spelling that ingest uses.
fn parse_uuid(text: &str) -> Option<Uuid> {
    if text.len() != Hyphenated::LENGTH || text.bytes().any(|byte| byte.is_ascii_uppercase()) {
        return None;
    }
    Uuid::try_parse(text).ok()
}

/// Reads a number without a sign or leading zeros.
fn parse_number(text: &str) -> Option<u64> {
    if text.len() > 1 && text.starts_with(['0', '+']) {
        return None;
    }
    text.parse().ok()
}

fn parse_hash(text: &str) -> Option<u64> {
    let mut bytes = [0; 8];
    let length = BASE64_URL_SAFE_NO_PAD.decode_slice(text, &mut bytes).ok()?;
    (length == bytes.len()).then_some(u64::from_be_bytes(bytes))
}
