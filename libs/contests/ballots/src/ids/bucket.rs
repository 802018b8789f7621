//! One bucket of used ids, and its stored form.

use std::collections::BTreeMap;

use contests::{BallotVerdict, batch::renew_batch_id};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::Error;

/// Number of ids at which a bucket is full for good. Each further one gets a bucket of its own, so that no choice of ids
/// makes a bucket large.
pub(super) const MAX_MEMBERS: usize = 4_096;

/// Change that a ballot makes to the bucket of its id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IdEdit {
    /// Takes the id if it is free, or if the ballot's batch had it before it was [renewed](renew_batch_id).
    Claim,
    /// Frees the id if the ballot's batch has it.
    Release,
    /// Erases the digest of the ballot, which would confirm a guess of a forgotten name.
    ClearDigest,
}

/// Result of an [`IdEdit`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum IdOutcome {
    /// The edit has taken effect. A claim also has if an earlier attempt with the same batch made it.
    Done,
    /// There was nothing to release or clear.
    Needless,
    /// Another ballot has the id, so this one gets that verdict.
    Taken(BallotVerdict),
    /// The bucket is full, and lacks the id.
    Overflow,
}

/// A ballot as its bucket sees it.
#[derive(Debug, Clone, Copy)]
pub(super) struct BallotClaim {
    pub(super) member: u128,
    pub(super) batch: Uuid,
    pub(super) digest: u32,
    /// Index of its batch in this call, which may have several copies of one.
    pub(super) number: usize,
    /// Index in its batch.
    pub(super) position: usize,
}

/// The first ballot with an id.
#[derive(Debug, Clone, Copy)]
struct IdOwner {
    batch: Uuid,
    digest: u32,
    /// [`BallotClaim::number`] of the last claim that was this ballot. A further one with that number repeats the id
    /// within its batch.
    met_in: Option<usize>,
}

#[derive(Debug, Default)]
pub(super) struct IdBucket {
    is_full: bool,
    members: BTreeMap<u128, IdOwner>,
}

/// Has one list per property, because these compress best.
#[derive(Default, Serialize, Deserialize)]
struct StoredBucket {
    is_full: bool,
    batches: Vec<[u8; 16]>,
    /// Difference of each member from the one before.
    steps: Vec<u128>,
    /// Positions in `batches`.
    owners: Vec<usize>,
    digests: Vec<[u8; 4]>,
}

impl IdBucket {
    pub(super) fn decode(bytes: &[u8]) -> Result<Self, Error> {
        if bytes.is_empty() {
            return Ok(Self::default());
        }
        let damaged = || Error("a bucket of ballot ids is damaged".to_owned());
        let stored: StoredBucket = postcard::from_bytes(bytes).map_err(|_| damaged())?;

        let mut members = Vec::with_capacity(stored.steps.len());
        let mut member = 0_u128;
        let owners = stored.owners.into_iter().zip(stored.digests);
        for (step, (owner, digest)) in stored.steps.into_iter().zip(owners) {
            member = member.wrapping_add(step);
            let owner = IdOwner {
                batch: Uuid::from_bytes(*stored.batches.get(owner).ok_or_else(damaged)?),
                digest: u32::from_le_bytes(digest),
                met_in: None,
            };
            members.push((member, owner));
        }
        Ok(Self {
            is_full: stored.is_full,
            members: BTreeMap::from_iter(members),
        })
    }

    /// Returns no bytes if the bucket need not be stored.
    pub(super) fn encode(&self) -> Vec<u8> {
        if self.members.is_empty() && !self.is_full {
            return vec![];
        }

        let mut stored = StoredBucket {
            is_full: self.is_full,
            ..StoredBucket::default()
        };
        let mut positions = BTreeMap::new();
        let mut previous = 0;
        for (member, owner) in &self.members {
            let position = positions.entry(owner.batch.as_u128()).or_insert_with(|| {
                stored.batches.push(owner.batch.into_bytes());
                stored.batches.len() - 1
            });
            stored.owners.push(*position);
            stored.steps.push(member - previous);
            stored.digests.push(owner.digest.to_le_bytes());
            previous = *member;
        }
        postcard::to_vec(&stored).expect("lists of numbers")
    }

    pub(super) fn find_batch(&self, member: u128) -> Option<Uuid> {
        Some(self.members.get(&member)?.batch)
    }

    /// Returns a claim per member. Their positions are unknown.
    pub(super) fn list_claims(&self) -> Vec<BallotClaim> {
        Vec::from_iter(self.members.iter().map(|(member, owner)| BallotClaim {
            member: *member,
            batch: owner.batch,
            digest: owner.digest,
            number: 0,
            position: 0,
        }))
    }

    pub(super) fn edit(&mut self, edit: IdEdit, claim: &BallotClaim) -> IdOutcome {
        let Some(owner) = self.members.get_mut(&claim.member) else {
            return self.edit_unused(edit, claim);
        };

        if edit == IdEdit::Claim && renew_batch_id(owner.batch) == claim.batch {
            (owner.batch, owner.met_in) = (claim.batch, None);
        }

        let is_own = owner.batch == claim.batch;
        match edit {
            IdEdit::Claim if is_own && owner.met_in != Some(claim.number) => {
                owner.met_in = Some(claim.number)
            }
            IdEdit::Claim if owner.digest == claim.digest => {
                return IdOutcome::Taken(BallotVerdict::Duplicate);
            }
            IdEdit::Claim => return IdOutcome::Taken(BallotVerdict::Conflicting),
            IdEdit::Release if is_own => drop(self.members.remove(&claim.member)),
            IdEdit::ClearDigest if is_own && owner.digest != 0 => owner.digest = 0,
            IdEdit::Release | IdEdit::ClearDigest => return IdOutcome::Needless,
        }
        IdOutcome::Done
    }

    fn edit_unused(&mut self, edit: IdEdit, claim: &BallotClaim) -> IdOutcome {
        if self.is_full {
            return IdOutcome::Overflow;
        }
        if edit != IdEdit::Claim {
            return IdOutcome::Needless;
        }

        let owner = IdOwner {
            batch: claim.batch,
            digest: claim.digest,
            met_in: Some(claim.number),
        };
        self.members.insert(claim.member, owner);
        self.is_full = self.members.len() >= MAX_MEMBERS;
        IdOutcome::Done
    }
}
