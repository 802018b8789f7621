//! Deletes a round, or removes a voter from its log.

use std::time::{Duration, Instant};

use contests::{LedgerEntry, definition::JUDGE_FIELD, forgetting::Forgetting};
use futures::{TryStreamExt as _, future::BoxFuture};
use mongodb::{
    Collection,
    bson::{Document, doc},
};
use sha2::{Digest as _, Sha256};

use super::{
    LONG_TIMEOUT, Store, apply_timeout, fields::encode_increments, invalid_field, to_binary,
};
use crate::Error;

/// Documents per delete command. MongoDB continues a command after its client has ended, so each must be short.
const CHUNK_DOCUMENTS: u32 = 5_000;

/// Has a digest of the name of each deleted round, so that no process takes its missing entries for a lost database.
fn marker_collection(store: &Store) -> Collection<Document> {
    store.collections().database.collection("deleted")
}

fn marker(contest: &str) -> Document {
    doc! { "_id": format!("{:x}", u128::from_be_bytes(*Sha256::digest(contest).first_chunk().expect("32 bytes"))) }
}

pub(super) async fn is_deleted(store: &Store, contest: &str) -> Result<bool, Error> {
    Ok(marker_collection(store)
        .find_one(marker(contest))
        .await?
        .is_some())
}

/// Matches the texts that begin with the name of a round and a slash, after which `0` sorts.
fn match_prefix(contest: &str) -> Document {
    doc! { "$gte": format!("{contest}/"), "$lt": format!("{contest}0") }
}

pub(super) fn delete_round<'a>(
    store: &'a Store,
    contest: &'a str,
    time: Duration,
) -> BoxFuture<'a, Result<bool, Error>> {
    Box::pin(async move {
        let began = Instant::now();
        marker_collection(store)
            .replace_one(marker(contest), marker(contest))
            .upsert(true)
            .await?;

        let all = store.collections();
        let by_field = doc! { "contest": contest };
        let by_id = doc! { "_id": match_prefix(contest) };
        for (collection, filter) in [
            (&all.ballots, &by_field),
            (&all.ledger, &by_field),
            (&all.producers, &by_field),
            (&all.claims, &by_id),
            (&all.keys, &by_id),
        ] {
            while apply_timeout(LONG_TIMEOUT, delete_chunk(collection, filter.clone())).await? {
                if began.elapsed() >= time {
                    return Ok(false);
                }
            }
        }

        // Last, so that sweeps find a round whose deletion was interrupted.
        all.contests.delete_one(doc! { "_id": contest }).await?;
        Ok(true)
    })
}

/// Returns false if nothing was left.
async fn delete_chunk(collection: &Collection<Document>, filter: Document) -> Result<bool, Error> {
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

    collection
        .delete_many(doc! { "_id": { "$in": ids } })
        .await?;
    Ok(true)
}

pub(super) fn forget_voter<'a>(
    store: &'a Store,
    contest: &'a str,
    voter: &'a Forgetting,
) -> BoxFuture<'a, Result<u64, Error>> {
    Box::pin(async move {
        let ballots = &store.collections().ballots;
        let names: Vec<&String> = voter.pseudonyms.keys().collect();
        let mut wanted = vec![doc! { "voter": { "$in": names } }];
        // Only this side can compare texts in all their spellings.
        wanted.extend(
            voter
                .searched_fields
                .iter()
                .map(|name| doc! { format!("fields.{name}"): { "$exists": true } }),
        );
        let mut rows = ballots
            .find(doc! { "contest": contest, "$or": wanted })
            .await?;
        let mut forgotten = 0;
        while let Some(row) = rows.try_next().await? {
            if let Some(change) = describe_change(&row, voter)? {
                forgotten += ballots
                    .update_one(doc! { "_id": row.get("_id") }, change)
                    .await?
                    .modified_count;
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
            .delete_many(doc! { "voter": match_prefix(contest), "$expr": is_own })
            .await?;
        Ok(forgotten)
    })
}

/// Returns the update of a ballot's document; `None` if it is not the voter's.
fn describe_change(row: &Document, voter: &Forgetting) -> Result<Option<Document>, Error> {
    let tenant = row.get_str("caller").map_err(|_| invalid_field("caller"))?;
    let pseudonym = row
        .get_str("voter")
        .ok()
        .and_then(|name| voter.find_pseudonym(tenant, name));
    let fields = row
        .get_document("fields")
        .map_err(|_| invalid_field("fields"))?;
    let is_named = fields.iter().any(|(name, value)| {
        value
            .as_str()
            .is_some_and(|text| voter.is_named_by(name, text))
    });
    if pseudonym.is_none() && !is_named {
        return Ok(None);
    }

    let mut fields = fields.clone();
    for name in &voter.erased_fields {
        fields.remove(name);
    }

    // The digest would confirm a guess of the name.
    let mut changes = doc! { "digest": 0_i64 };
    if let Some(pseudonym) = pseudonym {
        changes.insert("voter", pseudonym);
        if voter.renames_judge && fields.get_str(JUDGE_FIELD).is_ok() {
            fields.insert(JUDGE_FIELD, pseudonym);
        }
    }
    changes.insert("fields", fields);
    Ok(Some(doc! { "$set": changes }))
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
