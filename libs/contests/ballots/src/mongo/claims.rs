//! Limits ballots per voter: each counted ballot claims a place, one document that lasts for the whole period.
//!
//! Places are claimed under the voter's normalized name. Stored places under other spellings count, too.

use std::{
    collections::{BTreeMap, HashMap},
    iter,
};

use contests::batch::BatchHeader;
use futures::{TryStreamExt, future::BoxFuture};
use mongodb::bson::{DateTime, RawDocumentBuf, doc, raw::cstr, rawdoc};
use uuid::Uuid;

use super::{MAX_COMMAND_DOCUMENTS, Store, erasure::match_prefix, invalid_field};
use crate::{Error, key::VoterName, voter_limit::VoterLimit};

/// Position of a ballot among those that are inserted together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct BallotPosition {
    /// Index of its batch.
    pub(super) batch: usize,
    /// Index in its batch.
    pub(super) ballot: usize,
}

/// A ballot that needs one of its voter's places.
#[derive(Debug, Clone)]
pub(super) struct Claim {
    position: BallotPosition,
    /// Contest, period and normalized name of the voter.
    voter_key: String,
    /// Like `voter_key`, with other spellings of the name.
    other_keys: Vec<String>,
    limit: VoterLimit,
    /// Batch and position, which identify a redelivered ballot. Its id does not: the log may delete the ballot while
    /// its place still exists, and then a new ballot may use the same id.
    ballot: String,
}

/// Stored data of format 7 has some places under two spellings. The value of `ballot` in one of them has this suffix.
const NORMALIZED_SUFFIX: &str = "/normalized";

impl Claim {
    pub(super) fn new(
        header: &BatchHeader,
        position: BallotPosition,
        limit: VoterLimit,
        voter: &str,
    ) -> Self {
        let key = |name: &str| format!("{}/{}/{name}", header.contest, limit.period);
        let VoterName { name, others } = VoterName::new(voter);
        Self {
            position,
            voter_key: key(&name),
            other_keys: others.iter().map(|other| key(other)).collect(),
            limit,
            ballot: format!("{}/{}", header.batch.simple(), position.ballot),
        }
    }

    fn place_document(&self, place: usize) -> RawDocumentBuf {
        let Self {
            voter_key, ballot, ..
        } = self;
        let mut row = rawdoc! { "_id": format!("{voter_key}/{place}"), "voter": voter_key.as_str(), "ballot": ballot.as_str() };
        if let Some(expire) = self.limit.places_expire {
            row.append(cstr!("ends"), DateTime::from_millis(expire));
        }
        row
    }
}

/// Claims places for ballots in this order. Returns the positions of those that get none.
/// Several processes may do this for the same ballots at once: a ballot is over the limit only if all places
/// belong to other ballots, and the unique key `ballot` keeps a ballot from getting two places.
pub(super) fn claim_places(
    store: &Store,
    mut pending: Vec<Claim>,
) -> BoxFuture<'_, Result<Vec<BallotPosition>, Error>> {
    Box::pin(async move {
        let mut over_limit: Vec<Claim> = Vec::new();
        while !pending.is_empty() {
            let taken = find_taken_places(store, &pending).await?;
            let ClaimRound {
                attempts,
                deferred,
                rejected,
            } = choose_places(&taken, pending);
            over_limit.extend(rejected);
            let rows: Vec<_> = attempts
                .iter()
                .map(|attempt| attempt.claim.place_document(attempt.place))
                .collect();
            let refused = store.collections().claims.insert_new(&rows).await?;
            // Another process was faster, perhaps with the same ballots.
            pending = deferred;
            pending.extend(
                refused
                    .into_iter()
                    .map(|index| attempts[index].claim.clone()),
            );
            // Restores the order of each voter's ballots.
            pending.sort_by_key(|claim| claim.position);
        }
        Ok(over_limit.into_iter().map(|claim| claim.position).collect())
    })
}

/// Frees the places of a batch's ballots.
pub(super) async fn release_places(store: &Store, batch: Uuid) -> Result<(), Error> {
    let places = doc! { "ballot": match_prefix(&batch.simple().to_string()) };
    store.collections().claims.delete([places]).await.map(drop)
}

/// Ballots by their place.
type Places = BTreeMap<usize, String>;

/// Finds the taken places by voter.
async fn find_taken_places(
    store: &Store,
    pending: &[Claim],
) -> Result<HashMap<String, Places>, Error> {
    // Maps each spelling to the normalized name.
    let mut voters: BTreeMap<String, String> = BTreeMap::new();
    for claim in pending {
        for spelling in iter::once(&claim.voter_key).chain(&claim.other_keys) {
            voters.insert(spelling.clone(), claim.voter_key.clone());
        }
    }
    let mut taken: HashMap<String, Places> = HashMap::new();
    let mut under_other_spellings = Vec::new();
    for chunk in voters
        .keys()
        .collect::<Vec<_>>()
        .chunks(MAX_COMMAND_DOCUMENTS)
    {
        let mut rows = store
            .collections()
            .claims
            .find(doc! { "voter": { "$in": chunk } })
            .await?;
        while let Some(row) = rows.try_next().await? {
            let text = |field| row.get_str(field).map_err(|_| invalid_field(field));
            let place = text("_id")?
                .rsplit('/')
                .next()
                .and_then(|place| place.parse().ok());
            let place: usize = place.ok_or_else(|| invalid_field("_id"))?;
            let spelling = text("voter")?;
            let ballot = text("ballot")?;
            let ballot = ballot
                .strip_suffix(NORMALIZED_SUFFIX)
                .unwrap_or(ballot)
                .to_owned();
            match voters.get(spelling) {
                Some(voter) if voter != spelling => {
                    under_other_spellings.push((voter, place, ballot))
                }
                _ => drop(
                    taken
                        .entry(spelling.to_owned())
                        .or_default()
                        .insert(place, ballot),
                ),
            }
        }
    }
    // Sorted, so that all processes see the same free places.
    under_other_spellings.sort_unstable();
    for (voter, place, ballot) in under_other_spellings {
        add_place(taken.entry(voter.clone()).or_default(), place, ballot);
    }
    Ok(taken)
}

/// Adds a place claimed under another spelling. If its number is taken, uses the lowest free one.
fn add_place(places: &mut Places, place: usize, ballot: String) {
    if places.values().any(|known| *known == ballot) {
        return;
    }
    let free = iter::once(place)
        .chain(0..)
        .find(|place| !places.contains_key(place));
    places.extend(free.map(|free| (free, ballot)));
}

/// One round of claims.
#[derive(Debug, Default)]
struct ClaimRound {
    attempts: Vec<ClaimAttempt>,
    /// Claims that get a place only if one of the voter's attempts fails.
    deferred: Vec<Claim>,
    /// Claims of voters without a free place.
    rejected: Vec<Claim>,
}

/// Claim of a place that seems to be free.
#[derive(Debug)]
struct ClaimAttempt {
    claim: Claim,
    place: usize,
}

/// Chooses a free place for each claim. Skips ballots that have a place already.
fn choose_places(taken: &HashMap<String, Places>, pending: Vec<Claim>) -> ClaimRound {
    let mut last_chosen: HashMap<String, usize> = HashMap::new();
    let none = Places::new();
    let mut round = ClaimRound::default();
    for claim in pending {
        let taken = taken.get(&claim.voter_key).unwrap_or(&none);
        if taken.values().any(|ballot| *ballot == claim.ballot) {
            continue;
        }
        let next = last_chosen.get(&claim.voter_key).map_or(0, |last| last + 1);
        let max = usize::try_from(claim.limit.max).unwrap_or(usize::MAX);
        match (next..max).find(|place| !taken.contains_key(place)) {
            Some(place) => {
                last_chosen.insert(claim.voter_key.clone(), place);
                round.attempts.push(ClaimAttempt { claim, place });
            }
            None if last_chosen.contains_key(&claim.voter_key) => round.deferred.push(claim),
            None => round.rejected.push(claim),
        }
    }
    round
}
