//! Receipts, with which a phone asks whether its ballot counts.

use contests::Round;
use sha2::{Digest as _, Sha256};

/// Bytes of a receipt, and of the ballot id that follows from it.
const BYTES: usize = 16;

/// Secret of one sent form. The ballot's id is its hash, so the log does not show receipts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Receipt([u8; BYTES]);

fn hash(bytes: &[u8]) -> [u8; BYTES] {
    let hash: [u8; 32] = Sha256::digest(bytes).into();
    *hash.first_chunk().expect("a hash has 32 bytes")
}

impl Receipt {
    /// Returns the receipt of a sent form, which contains a random value. So the same form sent twice is one ballot,
    /// and a changed one is another.
    pub fn of_form(body: &[u8], device: &str) -> Self {
        Self(hash(&[device.as_bytes(), b"\0", body].concat()))
    }

    /// Parses the last part of [`ReceiptLink::path`].
    pub fn parse(text: &str) -> Option<Self> {
        let mut bytes = [0; BYTES];
        hex::decode_to_slice(text, &mut bytes)
            .ok()
            .map(|()| Self(bytes))
    }

    /// Returns the id of its ballot.
    pub fn ballot_id(&self) -> String {
        hex::encode(hash(&self.0))
    }
}

/// Everything that `tally` needs to find the ballots of a sent form.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReceiptLink {
    /// Secret of the form.
    pub receipt: Receipt,
    /// Round that has accepted it.
    pub round: Round,
    /// Number of ballots from a score sheet; 0 for any other form.
    pub scores: u16,
}

impl ReceiptLink {
    /// Returns the ids of the ballots.
    pub fn list_ids(&self) -> Vec<String> {
        let id = self.receipt.ballot_id();
        if self.scores == 0 {
            vec![id]
        } else {
            (0..self.scores)
                .map(|number| format!("{id}-{number}"))
                .collect()
        }
    }

    /// Returns the path of the page that shows whether the ballots count.
    pub fn path(&self, contest: &str) -> String {
        let query = match (self.scores, self.round) {
            (0, Round::FIRST) => String::new(),
            (0, round) => format!("?round={round}"),
            (scores, round) => format!("?round={round}&scores={scores}"),
        };
        format!(
            "{}/{}{query}",
            crate::sheet_path(contest),
            hex::encode(self.receipt.0)
        )
    }
}
