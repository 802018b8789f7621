//! Deletes a round, or removes a voter from its log.

use std::time::{Duration, Instant};

use contests::{Batch, LedgerEntry, forgetting::Forgetting};
use futures::{TryStreamExt as _, future::BoxFuture};
use mongodb::bson::{Document, RawBsonRef, RawDocument, doc, raw::cstr, rawdoc};
use sha2::{Digest as _, Sha256};

use super::{
    LONG_TIMEOUT, Store,
    batch_document::{LoggedBatch, encode_batch},
    commands::{TimedCollection, apply_timeout},
    fields::encode_increments,
    ids::edit_buckets,
    invalid_field,
    log::BatchScan,
    to_binary,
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
    Ok(store
        .collections()
        .deleted
        .find_one(marker(contest))
        .await?
        .is_some())
}

/// Matches the texts that begin with a name and a slash, after which `0` sorts.
pub(super) fn match_prefix(name: &str) -> Document {
    doc! { "$gte": format!("{name}/"), "$lt": format!("{name}0") }
}

pub(super) fn delete_round<'a>(
    store: &'a Store,
    contest: &'a str,
    time: Duration,
) -> BoxFuture<'a, Result<bool, Error>> {
    Box::pin(async move {
        let began = Instant::now();
        store
            .collections()
            .deleted
            .upsert(marker(contest), marker(contest))
            .await?;

        let all = store.collections();
        let by_field = doc! { "contest": contest };
        let by_id = doc! { "_id": match_prefix(contest) };
        for (collection, filter) in [
            (&all.batches, &by_field),
            (&all.ids, &by_id),
            (&all.ledger, &by_field),
            (&all.claims, &by_id),
            (&all.keys, &by_id),
        ] {
            while apply_timeout(LONG_TIMEOUT, delete_chunk(collection, filter.clone())).await? {
                if began.elapsed() >= time {
                    return Ok(false);
                }
            }
        }

        all.seals.delete([doc! { "_id": contest }]).await?;
        // Last, so that sweeps find a round whose deletion was interrupted.
        all.contests.delete([doc! { "_id": contest }]).await?;
        Ok(true)
    })
}

/// Returns false if nothing was left.
async fn delete_chunk(collection: &TimedCollection, filter: Document) -> Result<bool, Error> {
    let find = collection.find(filter).projection(doc! { "_id": 1 });
    let mut rows = find
        .limit(CHUNK_DOCUMENTS.into())
        .batch_size(CHUNK_DOCUMENTS)
        .await?;
    let mut ids = Vec::new();
    while let Some(mut row) = rows.try_next().await? {
        ids.push(row.remove("_id").ok_or_else(|| invalid_field("_id"))?);
    }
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
        let names: Vec<&String> = voter.pseudonyms.keys().collect();
        let mut wanted = vec![doc! { "voters": { "$in": names } }];
        // Only this side can compare texts in all their spellings.
        wanted.extend(
            voter
                .searched_fields
                .iter()
                .map(|name| doc! { format!("fields.{name}"): { "$exists": true } }),
        );

        let mut scan = BatchScan::new(
            doc! { "contest": contest, "$or": wanted },
            LogPosition::before(None),
        );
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
        let claims = &store.collections().claims;
        let name = doc! { "$substrBytes": ["$voter", { "$add": [
            { "$indexOfBytes": ["$voter", "/", i64::try_from(contest.len() + 1).unwrap_or_default()] }, 1,
        ] }, -1] };
        let names: Vec<&String> = voter.pseudonyms.keys().collect();
        let is_own = doc! { "$in": [name, { "$literal": names }] };
        claims
            .delete([doc! { "voter": match_prefix(contest), "$expr": is_own }])
            .await?;
        Ok(forgotten)
    })
}

/// Returns the number of the voter's ballots in a batch.
async fn rewrite_batch(
    store: &Store,
    stored: &RawDocument,
    voter: &Forgetting,
) -> Result<u64, Error> {
    let LoggedBatch {
        batch,
        verdicts,
        positions,
    } = LoggedBatch::decode(stored)?;
    let named = select_named(&batch, &verdicts, voter);
    let count = named.iter().filter(|verdict| is_logged(**verdict)).count();
    if count == 0 {
        return Ok(0);
    }

    // The digests first, because only the old batch shows which they are.
    edit_buckets(
        store,
        IdEdit::ClearDigest,
        group_ids([(&batch, &named[..])]),
    )
    .await?;

    let body = voter.rewrite_batch(&batch);
    let rewritten = Batch::decode_logged(&body).map_err(|error| Error(error.to_string()))?;
    let document =
        encode_batch(&rewritten, &verdicts, &positions)?.ok_or_else(|| invalid_field("ids"))?;

    // A process that was paused must not bring back a voter whom another one has forgotten since.
    let mut unchanged = rawdoc! { "_id": to_binary(batch.header.batch) };
    for name in [cstr!("voters"), cstr!("fields"), cstr!("codes")] {
        let mut equal = rawdoc! {};
        equal.append(
            cstr!("$eq"),
            stored.get(name).ok().flatten().unwrap_or(RawBsonRef::Null),
        );
        unchanged.append(name, &*equal);
    }
    let replacement = rawdoc! { "q": unchanged, "u": document };
    if store
        .collections()
        .batches
        .update_each(&[replacement])
        .await?
        == 0
    {
        return Err(Error(
            "a batch has changed while a voter was removed from it".to_owned(),
        ));
    }
    Ok(count as u64)
}

pub(super) async fn replace_increments(store: &Store, entry: &LedgerEntry) -> Result<(), Error> {
    let change = doc! { "$set": { "increments": encode_increments(&entry.increments) } };
    store
        .collections()
        .ledger
        .update_one(doc! { "_id": to_binary(entry.batch) }, change)
        .await?;
    Ok(())
}
