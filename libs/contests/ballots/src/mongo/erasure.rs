//! Deletes a round, or removes a voter from its log.

use std::time::{Duration, Instant};

use contests::{Batch, forgetting::Forgetting};
use futures::future::BoxFuture;
use mongodb::bson::{Document, RawBsonRef, RawDocument, doc, raw::cstr, rawdoc};
use sha2::{Digest as _, Sha256};

use super::{
    LONG_TIMEOUT, Store,
    batch_document::{LoggedBatch, encode_batch},
    batch_scan::BatchScan,
    commands::{TimedCollection, apply_timeout, read_all},
    fields::{invalid_field, match_prefix, to_binary, to_i64},
    ids::edit_buckets,
};
use crate::{
    Error,
    ids::{IdEdit, group_ids, is_logged},
    page_reader::{LogPosition, select_named},
};

/// Documents per delete command, so that each is short.
const CHUNK_DOCUMENTS: u32 = 5_000;

fn marker(contest: &str) -> Document {
    doc! { "_id": format!("{:x}", u128::from_be_bytes(*Sha256::digest(contest).first_chunk().expect("32 bytes"))) }
}

pub(super) async fn is_deleted(store: &Store, contest: &str) -> Result<bool, Error> {
    Ok(store.deleted.find_one(marker(contest)).await?.is_some())
}

pub(super) fn delete_round<'a>(
    store: &'a Store,
    contest: &'a str,
    time: Duration,
) -> BoxFuture<'a, Result<bool, Error>> {
    Box::pin(async move {
        let began = Instant::now();
        let marker = marker(contest);
        store.deleted.upsert(marker.clone(), marker).await?;
        let by_field = doc! { "contest": contest };
        let by_id = doc! { "_id": match_prefix(contest) };
        for (collection, filter) in [
            (&store.batches, &by_field),
            (&store.ids, &by_id),
            (&store.ledger, &by_field),
            (&store.claims, &by_id),
            (&store.keys, &by_id),
        ] {
            while apply_timeout(LONG_TIMEOUT, delete_chunk(collection, filter.clone())).await? {
                if began.elapsed() >= time {
                    return Ok(false);
                }
            }
        }

        store.seals.delete([doc! { "_id": contest }]).await?;
        // Last, so that sweeps find a round whose deletion was interrupted.
        store.contests.delete([doc! { "_id": contest }]).await?;
        Ok(true)
    })
}

/// Returns false if nothing was left.
async fn delete_chunk(collection: &TimedCollection, filter: Document) -> Result<bool, Error> {
    let find = collection.find(filter).projection(doc! { "_id": 1 });
    let find = find
        .limit(CHUNK_DOCUMENTS.into())
        .batch_size(CHUNK_DOCUMENTS);
    let ids = read_all(find, |row| Ok(row.get("_id").cloned())).await?;
    if ids.is_empty() {
        return Ok(false);
    }

    collection.delete([doc! { "_id": { "$in": ids } }]).await?;
    Ok(true)
}

pub(super) fn forget_voter<'a>(
    store: &'a Store,
    contest: &'a str,
    voter: &'a Forgetting,
) -> BoxFuture<'a, Result<u64, Error>> {
    Box::pin(async move {
        let names = Vec::from_iter(voter.pseudonyms.keys());
        let mut wanted = vec![doc! { "voters": { "$in": &names } }];
        // Only this side can compare texts in all their spellings.
        for name in &voter.searched_fields {
            wanted.push(doc! { format!("fields.{name}"): { "$exists": true } });
        }

        let filter = doc! { "contest": contest, "$or": wanted };
        let mut scan = BatchScan::new(filter, LogPosition::before(None));
        let mut forgotten = 0;
        loop {
            let documents = scan.read_next(store).await?;
            for document in &documents {
                forgotten += rewrite_batch(store, document, voter).await?;
            }
            if documents.is_empty() {
                break;
            }
        }

        // The voter of a place is the round, the period and the name.
        let slash = doc! { "$indexOfBytes": ["$voter", "/", to_i64(contest.len() + 1)] };
        let name = doc! { "$substrBytes": ["$voter", { "$add": [slash, 1] }, -1] };
        let is_own = doc! { "$in": [name, { "$literal": names }] };
        let places = doc! { "voter": match_prefix(contest), "$expr": is_own };
        store.claims.delete([places]).await?;
        Ok(forgotten)
    })
}

/// Returns the number of the voter's ballots in a batch.
async fn rewrite_batch(
    store: &Store,
    stored: &RawDocument,
    voter: &Forgetting,
) -> Result<u64, Error> {
    let logged = LoggedBatch::decode(stored)?;
    let (batch, verdicts) = logged.to_pair();
    let named = select_named(batch, verdicts, voter);
    let count = named.iter().filter(|verdict| is_logged(**verdict)).count();
    if count == 0 {
        return Ok(0);
    }

    // The digests first, because only the old batch shows which they are.
    edit_buckets(store, IdEdit::ClearDigest, group_ids([(batch, &named[..])])).await?;

    let body = voter.rewrite_batch(batch);
    let rewritten = Batch::decode_logged(&body).map_err(|error| Error(error.to_string()))?;
    let document = encode_batch(&rewritten, verdicts, &logged.positions)?;
    let document = document.ok_or_else(|| invalid_field("ids"))?;

    // A process that was paused must not bring back a voter whom another one has forgotten since.
    let mut unchanged = rawdoc! { "_id": to_binary(batch.header.batch) };
    for name in [cstr!("voters"), cstr!("fields"), cstr!("codes")] {
        let mut equal = rawdoc! {};
        equal.append(cstr!("$eq"), stored.get(name)?.unwrap_or(RawBsonRef::Null));
        unchanged.append(name, &*equal);
    }
    let replacement = rawdoc! { "q": unchanged, "u": document };
    if store.batches.update_each(&[replacement]).await? == 0 {
        let reason = "a batch has changed while a voter was removed from it";
        return Err(Error(reason.to_owned()));
    }
    Ok(count as u64)
}
