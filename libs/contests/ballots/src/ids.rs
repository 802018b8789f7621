//! Decides, without I/O, which ballot is the first with its id.
//!
//! A store keeps used ids in *buckets*, and changes each bucket atomically. Ids that Marea generates come in runs, so
//! hundreds share a bucket. Any other id has one of its own. The bucket follows from the text of an id alone, so it does
//! not matter who sends an id, or in which order.

mod bucket;
mod name;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use contests::{BallotId, BallotVerdict, Batch, FieldValue};
use foldhash::HashMap;
use uuid::Uuid;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

pub(crate) use self::bucket::IdEdit;
use self::{
    bucket::{BallotClaim, IdBucket, IdOutcome},
    name::BucketName,
};
use crate::{Error, IncomingBatch};

/// Ends the keys of the buckets of late ballots. They have their own, so that a search finds them.
const LATE_SUFFIX: &str = " late";

/// Ballots whose ids belong to one bucket.
#[derive(Debug)]
pub(crate) struct BucketRequest {
    pub(crate) contest: String,
    /// Name of the bucket, a space, and the tenant.
    pub(crate) key: String,
    /// Length of the name in `key`.
    name_length: usize,
    claims: Vec<BallotClaim>,
    /// One per claim, from the last edit.
    outcomes: Vec<IdOutcome>,
}

/// Returns the verdicts of a batch before its ids and voters are looked at.
pub(crate) fn list_first_verdicts(incoming: &IncomingBatch<'_>) -> Vec<BallotVerdict> {
    let valid = if incoming.is_late {
        BallotVerdict::Late
    } else {
        BallotVerdict::Counted
    };
    let mut verdicts = vec![valid; incoming.batch.ballots.len()];
    for position in incoming.dead {
        verdicts[*position] = BallotVerdict::Dead;
    }
    verdicts
}

/// Returns how many ballots have a verdict, for a store.
pub(crate) fn count_verdicts(verdicts: &[BallotVerdict], wanted: BallotVerdict) -> i64 {
    verdicts.iter().filter(|one| **one == wanted).count() as i64
}

/// Returns true for the verdicts of ballots that the log shows.
pub(crate) fn is_logged(verdict: BallotVerdict) -> bool {
    matches!(
        verdict,
        BallotVerdict::Counted | BallotVerdict::OverLimit | BallotVerdict::Late
    )
}

/// Groups the ids of the [logged](is_logged) ballots by bucket.
pub(crate) fn group_ids<'a>(
    batches: impl IntoIterator<Item = (&'a Batch<'a>, &'a [BallotVerdict])>,
) -> Vec<BucketRequest> {
    let mut requests = Vec::<BucketRequest>::new();
    let mut by_bucket = HashMap::default();

    for (number, (batch, verdicts)) in batches.into_iter().enumerate() {
        let header = &batch.header;
        let names = header.fields.iter().map(|field| field.name.as_bytes());
        let seeds = Vec::from_iter(names.map(xxh3_64));
        let mut last = None;

        for (position, (ballot, verdict)) in batch.ballots.iter().zip(verdicts).enumerate() {
            if !is_logged(*verdict) {
                continue;
            }

            let (name, member) = BucketName::of(ballot.id);
            let is_late = *verdict == BallotVerdict::Late;
            let bucket = (name, ballot.tenant, is_late);
            let request = match last {
                Some((same, request)) if same == bucket => request,
                _ => *by_bucket
                    .entry((header.contest.as_str(), bucket))
                    .or_insert_with(|| {
                        let suffix = if is_late { LATE_SUFFIX } else { "" };
                        let rest = [" ", ballot.tenant, suffix].concat();
                        requests.push(BucketRequest::new(&header.contest, name.to_string(), &rest));
                        requests.len() - 1
                    }),
            };
            last = Some((bucket, request));

            requests[request].claims.push(BallotClaim {
                member,
                batch: header.batch,
                digest: hash_content(&seeds, ballot.voter, batch.values(ballot)),
                number,
                position,
            });
        }
    }
    requests
}

/// Hashes what a ballot says, with one seed per field. Never 0. Neither the order of fields nor missing ones matter.
fn hash_content(seeds: &[u64], voter: Option<&str>, values: &[FieldValue<'_>]) -> u32 {
    let mut hash = voter.map_or(0, |voter| xxh3_64(voter.as_bytes()));
    for (seed, value) in seeds.iter().zip(values) {
        hash ^= match value {
            FieldValue::Missing => 0,
            FieldValue::Text(text) => xxh3_64_with_seed(text.as_bytes(), *seed),
            FieldValue::Integer(number) => xxh3_64_with_seed(&number.to_le_bytes(), !seed),
        };
    }
    ((hash >> 32) as u32).max(1)
}

impl BucketRequest {
    fn new(contest: &str, name: String, rest_of_key: &str) -> Self {
        Self {
            contest: contest.to_owned(),
            name_length: name.len(),
            key: name + rest_of_key,
            claims: vec![],
            outcomes: vec![],
        }
    }

    /// Returns the claims that a stored bucket has granted. None of them concerns an overflow, so the key stays whole.
    pub(crate) fn from_stored(contest: &str, key: &str, stored: &[u8]) -> Result<Self, Error> {
        Ok(Self {
            claims: IdBucket::decode(stored)?.list_claims(),
            ..Self::new(contest, key.to_owned(), "")
        })
    }

    /// Returns the batch of each claim.
    pub(crate) fn list_batches(&self) -> impl Iterator<Item = Uuid> {
        self.claims.iter().map(|claim| claim.batch)
    }

    /// Keeps only the claims of these batches. Returns true if there is one.
    pub(crate) fn retain_batches(&mut self, batches: &BTreeSet<Uuid>) -> bool {
        self.claims.retain(|claim| batches.contains(&claim.batch));
        !self.claims.is_empty()
    }

    /// Returns a stored bucket after the edit. A bucket without bytes does not exist. An edit may be repeated on the
    /// result or on a newer bucket, and then the last one counts.
    pub(crate) fn edit(&mut self, edit: IdEdit, stored: &[u8]) -> Result<Vec<u8>, Error> {
        let mut bucket = IdBucket::decode(stored)?;
        self.outcomes = Vec::from_iter(self.claims.iter().map(|claim| bucket.edit(edit, claim)));
        Ok(bucket.encode())
    }

    /// Returns a request for each id that the full bucket lacks. Call it when the edit is stored.
    pub(crate) fn list_overflow(&self) -> Vec<Self> {
        let (name, rest) = self.key.split_at(self.name_length);
        let mut by_member = HashMap::<u128, Self>::default();
        for (claim, outcome) in self.claims.iter().zip(&self.outcomes) {
            if *outcome == IdOutcome::Overflow {
                let request = by_member.entry(claim.member).or_insert_with(|| {
                    Self::new(&self.contest, name_overflow(name, claim.member), rest)
                });
                request.claims.push(*claim);
            }
        }
        by_member.into_values().collect()
    }

    /// Changes the verdicts of the duplicates that a stored [`IdEdit::Claim`] has found.
    pub(crate) fn mark_duplicates(&self, verdicts: &mut [Vec<BallotVerdict>]) {
        for (claim, outcome) in self.claims.iter().zip(&self.outcomes) {
            let verdict = &mut verdicts[claim.number][claim.position];
            if let IdOutcome::Taken(duplicate) = outcome
                && *verdict != BallotVerdict::Late
            {
                *verdict = *duplicate;
            }
        }
    }

    /// Returns the number of ids for which the last edit has taken effect.
    pub(crate) fn count_done(&self) -> u64 {
        let done = self.outcomes.iter().filter(|one| **one == IdOutcome::Done);
        done.count() as u64
    }
}

fn name_overflow(name: &str, member: u128) -> String {
    format!("{name}+{member:x}")
}

/// Search for the batches that have an id.
#[derive(Debug, Clone)]
pub(crate) struct IdSearch {
    /// Names of the buckets that may have it. Their keys continue with a space, and `!` sorts directly after that.
    pub(crate) names: Vec<String>,
    member: u128,
}

impl IdSearch {
    pub(crate) fn new(id: &str) -> Self {
        let (name, member) = BucketName::of(BallotId::Client(id));
        let mut names = vec![name.to_string()];
        if !matches!(name, BucketName::Own(_)) {
            names.push(name_overflow(&names[0], member));
        }
        Self { names, member }
    }

    /// Returns the keys of its buckets for ballots without a token.
    pub(crate) fn list_public_keys(&self) -> Vec<String> {
        let mut keys = Vec::new();
        for name in &self.names {
            keys.extend([format!("{name} "), format!("{name} {LATE_SUFFIX}")]);
        }
        keys
    }

    /// Returns the batch that has claimed the id in one of those buckets.
    pub(crate) fn find_batch(&self, stored: &[u8]) -> Result<Option<Uuid>, Error> {
        Ok(IdBucket::decode(stored)?.find_batch(self.member))
    }
}
