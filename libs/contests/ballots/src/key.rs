//! Compact keys and digests of ballots, voters and tally keys.

use contests::{
    BallotId, Batch, FieldValue,
    batch::DecodedBallot,
    spelling::{normalized, other_spellings},
};
use sha2::{Digest, Sha256};
use uuid::Uuid;

/// First 16 bytes of the SHA-256 of a tally's key. Keys can be long and are only compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct KeyDigest(pub(crate) [u8; 16]);

impl KeyDigest {
    /// Computes the digest of a key.
    pub fn of(key: &str) -> Self {
        let digest = Sha256::digest(key);
        Self(digest[..16].try_into().expect("SHA-256 has 32 bytes"))
    }
}

/// Spellings of a voter's name, for claiming places.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct VoterName {
    /// Normalized spelling, under which places are claimed.
    pub(crate) name: String,
    /// Other spellings under which earlier versions claimed places. Empty for most names.
    pub(crate) others: Vec<String>,
}

impl VoterName {
    /// Returns the spellings of the name on a ballot.
    pub(crate) fn new(voter: &str) -> Self {
        let name = normalized(voter).into_owned();
        let mut others = other_spellings(&name);
        if voter != name && !others.iter().any(|other| other == voter) {
            others.push(voter.to_owned());
        }
        Self { name, others }
    }
}

/// Ends the tenant's name in a key. No name contains it.
pub(crate) const TENANT_END: u8 = 0;

/// Encodes the tenant of the sender's token and the id in few bytes, unique among a contest's ballots. Ids that Marea
/// generated sort by time, so that new rows are stored next to each other. If a client sends such an id back as text,
/// it gets the same key.
pub(crate) fn encode_key(tenant: &str, id: &BallotId<'_>) -> Vec<u8> {
    let id = parse_generated_id(id);
    let mut key = Vec::with_capacity(2 + tenant.len() + 20);
    key.extend_from_slice(tenant.as_bytes());
    key.push(TENANT_END);
    match id {
        BallotId::Request(request) => {
            key.push(b'u');
            key.extend_from_slice(request.as_bytes());
        }
        BallotId::Indexed(request, index) => {
            key.push(b'u');
            key.extend_from_slice(request.as_bytes());
            key.extend_from_slice(&index.to_be_bytes());
        }
        BallotId::Client(own) => {
            key.push(b'c');
            key.extend_from_slice(own.as_bytes());
        }
    }
    key
}

fn parse_generated_id<'a>(id: &BallotId<'a>) -> BallotId<'a> {
    let BallotId::Client(own) = *id else {
        return *id;
    };
    let (request, index) = own
        .split_once('.')
        .map_or((own, None), |(request, index)| (request, Some(index)));
    let Some(request) = Uuid::try_parse(request).ok() else {
        return *id;
    };
    let parsed = match index.map(str::parse) {
        None => BallotId::Request(request),
        Some(Ok(index)) => BallotId::Indexed(request, index),
        Some(Err(_)) => return *id,
    };
    // A UUID in another spelling is a different id.
    if parsed.to_string() == own {
        parsed
    } else {
        *id
    }
}

/// Hashes a ballot's content. Ballots with the same id but different digests conflict.
pub(crate) fn hash_content(batch: &Batch<'_>, ballot: &DecodedBallot<'_>) -> i64 {
    let mut hash = Sha256::new();
    let mut add_part = |tag: u8, bytes: &[u8]| {
        hash.update([tag]);
        hash.update(u64::try_from(bytes.len()).unwrap_or(u64::MAX).to_be_bytes());
        hash.update(bytes);
    };
    if let Some(voter) = ballot.voter {
        add_part(b'v', voter.as_bytes());
    }
    for (field, value) in batch.header.fields.iter().zip(batch.values(ballot)) {
        match value {
            // Skipped, so that adding an optional field does not change the digest.
            FieldValue::Missing => {}
            FieldValue::Text(text) => {
                add_part(b'n', field.name.as_bytes());
                add_part(b't', text.as_bytes());
            }
            FieldValue::Integer(number) => {
                add_part(b'n', field.name.as_bytes());
                add_part(b'i', &number.to_be_bytes());
            }
        }
    }
    let digest = hash.finalize();
    i64::from_be_bytes(digest[..8].try_into().expect("SHA-256 has 32 bytes"))
}
