//! Limits ballots per voter: each counted ballot claims a place, one document that lasts for the whole period.
//!
//! Places are claimed under the voter's normalized name. Stored places under other spellings count, too.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    iter,
};

use contests::batch::{BatchHeader, renew_batch_id};
use futures::{TryStreamExt, future::BoxFuture};
use mongodb::bson::{DateTime, RawDocumentBuf, doc, raw::cstr, rawdoc};
use uuid::Uuid;

use super::{
    MAX_COMMAND_DOCUMENTS, Store,
    fields::{invalid_field, match_prefix},
};
use crate::{Error, key::VoterName, voter_limit::VoterLimit};

/// Index of a batch among those that are inserted together, and of a ballot in it.
pub(super) type BallotPosition = (usize, usize);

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
            ballot: format!("{}/{}", header.batch.simple(), position.1),
        }
    }

    fn place_document(&self, place: usize) -> RawDocumentBuf {
        let (voter, ballot) = (self.voter_key.as_str(), self.ballot.as_str());
        let mut row =
            rawdoc! { "_id": format!("{voter}/{place}"), "voter": voter, "ballot": ballot };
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
        let mut over_limit = Vec::new();
        while !pending.is_empty() {
            let taken = find_taken_places(store, &pending).await?;
            if let Some(earlier) = find_renewed_batch(&taken, &pending) {
                release_places(store, earlier).await?;
                continue;
            }

            let round = choose_places(&taken, pending);
            over_limit.extend(round.rejected);
            let attempts = round.attempts.iter();
            let rows = Vec::from_iter(attempts.map(|(claim, place)| claim.place_document(*place)));

            // Another process was faster, perhaps with the same ballots.
            pending = round.deferred;
            for refused in store.claims.insert_new(&rows).await? {
                pending.push(round.attempts[refused].0.clone());
            }
            // Restores the order of each voter's ballots.
            pending.sort_by_key(|claim| claim.position);
        }
        Ok(over_limit)
    })
}

/// Finds a batch that has taken places, and now claims them under its [renewed](renew_batch_id) id.
fn find_renewed_batch(taken: &HashMap<String, Places>, pending: &[Claim]) -> Option<Uuid> {
    let read_batch = |ballot: &String| ballot.split('/').next()?.parse::<Uuid>().ok();
    let claiming = BTreeSet::from_iter(pending.iter().filter_map(|one| read_batch(&one.ballot)));
    let mut owners = taken
        .values()
        .flat_map(Places::values)
        .filter_map(read_batch);
    owners.find(|owner| claiming.contains(&renew_batch_id(*owner)))
}

/// Frees the places of a batch's ballots.
pub(super) async fn release_places(store: &Store, batch: Uuid) -> Result<(), Error> {
    let places = doc! { "ballot": match_prefix(&batch.simple().to_string()) };
    store.claims.delete([places]).await.map(drop)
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
    for chunk in Vec::from_iter(voters.keys()).chunks(MAX_COMMAND_DOCUMENTS) {
        let mut rows = store
            .claims
            .find(doc! { "voter": { "$in": chunk } })
            .await?;
        while let Some(row) = rows.try_next().await? {
            let place = row.get_str("_id")?.rsplit('/').next().unwrap_or_default();
            let place: usize = place.parse().map_err(|_| invalid_field("_id"))?;
            let ballot = row.get_str("ballot")?.trim_end_matches(NORMALIZED_SUFFIX);

            let spelling = row.get_str("voter")?;
            if let Some(voter) = voters.get(spelling).filter(|voter| *voter != spelling) {
                under_other_spellings.push((voter, place, ballot.to_owned()));
            } else {
                let places = taken.entry(spelling.to_owned()).or_default();
                places.insert(place, ballot.to_owned());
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
    let mut numbers = iter::once(place).chain(0..);
    let free = numbers.find(|place| !places.contains_key(place));
    places.extend(free.map(|free| (free, ballot)));
}

/// One round of claims.
#[derive(Debug, Default)]
struct ClaimRound {
    /// Claims with a place that seems to be free.
    attempts: Vec<(Claim, usize)>,
    /// Claims that get a place only if one of the voter's attempts fails.
    deferred: Vec<Claim>,
    /// Claims of voters without a free place.
    rejected: Vec<BallotPosition>,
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
                round.attempts.push((claim, place));
            }
            None if last_chosen.contains_key(&claim.voter_key) => round.deferred.push(claim),
            None => round.rejected.push(claim.position),
        }
    }
    round
}
