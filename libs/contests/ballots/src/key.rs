//! Digests of tally keys, and the spellings of voters.

use contests::spelling::{normalized, other_spellings};
use sha2::{Digest, Sha256};

/// First 16 bytes of the SHA-256 of a tally's key. Keys can be long and are only compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct KeyDigest(pub(crate) [u8; 16]);

impl KeyDigest {
    /// Computes the digest of a key.
    pub fn of(key: &str) -> Self {
        let digest = Sha256::digest(key);
        Self(digest[..16].try_into().expect("SHA-256 has 32 bytes"))
    }

    /// Returns half of it, for keeping millions in memory.
    pub fn shorten(self) -> u64 {
        u128::from_le_bytes(self.0) as u64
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
