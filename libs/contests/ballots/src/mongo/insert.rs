//! Logs batches: claims the ids, then the places of voters, and then inserts each batch with its verdicts. Every step
//! gives the same result when it is repeated.

use contests::BallotVerdict;
use futures::future::BoxFuture;
use mongodb::bson::{RawDocumentBuf, doc, rawdoc};

use super::{
    Store,
    batch_document::{LATE, encode_batch},
    claims::{Claim, claim_places, release_places},
    fields::to_binary,
    ids::edit_buckets,
    migration,
};
use crate::{
    Error, IncomingBatch,
    ids::{IdEdit, group_ids, list_first_verdicts},
    voter_limit::VoterLimit,
};

pub(super) fn log_batches<'a>(
    store: &'a Store,
    batches: &'a [IncomingBatch<'_>],
) -> BoxFuture<'a, Result<Vec<Vec<BallotVerdict>>, Error>> {
    Box::pin(async move {
        migration::migrate_rivals(store, batches).await?;
        for late in batches.iter().filter(|incoming| incoming.is_late) {
            release_earlier_attempt(store, late).await?;
        }

        let mut verdicts = Vec::from_iter(batches.iter().map(list_first_verdicts));
        let decoded = batches.iter().map(|incoming| incoming.batch);
        let ids = group_ids(decoded.zip(verdicts.iter().map(Vec::as_slice)));
        for request in edit_buckets(store, IdEdit::Claim, ids).await? {
            request.mark_duplicates(&mut verdicts);
        }

        for (batch, ballot) in claim_places(store, list_claims(batches, &verdicts)).await? {
            verdicts[batch][ballot] = BallotVerdict::OverLimit;
        }

        insert_batches(store, batches, &verdicts).await?;
        Ok(verdicts)
    })
}

/// Frees the ids and places that a late batch has taken in an attempt that crashed before the standings became final.
async fn release_earlier_attempt(store: &Store, late: &IncomingBatch<'_>) -> Result<(), Error> {
    let verdicts = list_first_verdicts(&IncomingBatch {
        is_late: false,
        ..late.clone()
    });
    let ids = group_ids([(late.batch, &verdicts[..])]);
    edit_buckets(store, IdEdit::Release, ids).await?;

    release_places(store, late.batch.header.batch).await
}

/// Lists the ballots that need one of their voter's places.
fn list_claims(batches: &[IncomingBatch<'_>], verdicts: &[Vec<BallotVerdict>]) -> Vec<Claim> {
    let mut claims = Vec::new();
    for (number, incoming) in batches.iter().enumerate() {
        let header = &incoming.batch.header;
        let Some(limit) = VoterLimit::for_batch(incoming.definition, header.time) else {
            continue;
        };

        for (position, ballot) in incoming.batch.ballots.iter().enumerate() {
            if verdicts[number][position] == BallotVerdict::Counted
                && let Some(voter) = ballot.find_limited_voter()
            {
                claims.push(Claim::new(header, (number, position), limit, voter));
            }
        }
    }
    claims
}

/// A stored batch stays as it is, because a voter may have been forgotten. It is replaced only if it was migrated, and so
/// may lack ballots, or if exactly one of the two is late.
async fn insert_batches(
    store: &Store,
    batches: &[IncomingBatch<'_>],
    verdicts: &[Vec<BallotVerdict>],
) -> Result<(), Error> {
    let (mut sources, mut documents) = (Vec::new(), Vec::new());
    for (incoming, verdicts) in batches.iter().zip(verdicts) {
        if let Some(document) = encode_batch(incoming.batch, verdicts, &[])? {
            sources.push(incoming);
            documents.push(document);
        }
    }

    let log = &store.batches;
    let mut replacements = Vec::new();
    for position in log.insert_new(&documents).await? {
        let source = sources[position];
        let differs = if source.is_late { "$ne" } else { "$eq" };
        let outdated = doc! { "_id": to_binary(source.batch.header.batch), "$or": [{ "migrated": true }, { "verdicts": { differs: LATE } }] };
        let outdated = RawDocumentBuf::try_from(outdated)?;
        replacements.push(rawdoc! { "q": outdated, "u": documents[position].clone() });
    }
    log.update_each(&replacements).await.map(drop)
}
