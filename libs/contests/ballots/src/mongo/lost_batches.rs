//! Takes back what a batch has written if it was lost before its ledger entry, so that its ballots count when they are
//! sent again. Each step may be repeated.

use std::collections::BTreeSet;

use futures::future::BoxFuture;
use mongodb::bson::{Document, doc};
use uuid::Uuid;

use super::{
    MAX_COMMAND_DOCUMENTS, Store,
    batch_document::LATE,
    claims::release_places,
    commands::read_all,
    fields::{match_ids, to_binary},
    ids::{edit_buckets, name_document, read_bucket},
};
use crate::{
    Error, UnfinishedBatch,
    ids::{BucketRequest, IdEdit},
};

/// Buckets per read. Full ones take 50 MB when decoded.
const PAGE_BUCKETS: i64 = 200;

/// Reads all buckets of a contest, because only they name such a batch.
pub(super) fn list_unfinished<'a>(
    store: &'a Store,
    contest: &'a str,
) -> BoxFuture<'a, Result<Vec<UnfinishedBatch>, Error>> {
    Box::pin(async move {
        let mut unfinished = BTreeSet::new();
        let mut after = name_document(contest, "");

        while let Some(page) = read_page(store, contest, &mut after).await? {
            let owners = list_owners(&page);
            let finished = find_entries(store, &owners, doc! { "$gt": 0 }).await?;
            unfinished.extend(owners.difference(&finished));
        }
        Ok(unfinished
            .into_iter()
            .map(UnfinishedBatch::Claims)
            .collect())
    })
}

pub(super) fn release_given_up<'a>(
    store: &'a Store,
    contest: &'a str,
) -> BoxFuture<'a, Result<(), Error>> {
    Box::pin(async move {
        let mut after = name_document(contest, "");

        while let Some(mut page) = read_page(store, contest, &mut after).await? {
            let given_up = find_given_up(store, &list_owners(&page)).await?;
            for batch in &given_up {
                mark_late(store, *batch).await?;
                release_places(store, *batch).await?;
            }

            // The ids last, because a further attempt finds the batches by them.
            page.retain_mut(|request| request.retain_batches(&given_up));
            edit_buckets(store, IdEdit::Release, page).await?;
        }
        Ok(())
    })
}

/// Returns the next buckets, each with the claims that it has granted, and moves `after` behind them.
async fn read_page(
    store: &Store,
    contest: &str,
    after: &mut String,
) -> Result<Option<Vec<BucketRequest>>, Error> {
    // `0` sorts directly after the slash. A negative limit asks for a single response.
    let remaining = doc! { "_id": { "$gt": &*after, "$lt": format!("{contest}0") } };
    let find = store.ids.find(remaining);
    let find = find.sort(doc! { "_id": 1 }).limit(-PAGE_BUCKETS);
    let mut page = Vec::new();
    for (name, bytes) in read_all(find, read_bucket).await? {
        let key = &name[contest.len() + 1..];
        page.push(BucketRequest::from_stored(contest, key, &bytes)?);
        *after = name;
    }
    Ok((!page.is_empty()).then_some(page))
}

fn list_owners(page: &[BucketRequest]) -> BTreeSet<Uuid> {
    page.iter().flat_map(BucketRequest::list_batches).collect()
}

/// A batch with ballots was given up if its entry has none.
pub(super) async fn find_given_up(
    store: &Store,
    batches: &BTreeSet<Uuid>,
) -> Result<BTreeSet<Uuid>, Error> {
    find_entries(store, batches, doc! { "$eq": 0 }).await
}

/// Returns those of the batches whose ledger entry has a matching number of `ballots`.
async fn find_entries(
    store: &Store,
    batches: &BTreeSet<Uuid>,
    ballots: Document,
) -> Result<BTreeSet<Uuid>, Error> {
    let mut found = BTreeSet::new();
    for chunk in Vec::from_iter(batches.iter().copied()).chunks(MAX_COMMAND_DOCUMENTS) {
        let filter = doc! { "_id": match_ids(chunk.iter().copied()), "ballots": &ballots };
        found.extend(store.ledger.list_ids("_id", filter).await?);
    }
    Ok(found)
}

/// Keeps the ballots of a batch in the log, if it got that far, as ones that do not count.
async fn mark_late(store: &Store, batch: Uuid) -> Result<(), Error> {
    let late =
        doc! { "counted": 0_i64, "over_limit": 0_i64, "verdicts": [LATE], "codes.verdicts": null };
    let (wanted, change) = (doc! { "_id": to_binary(batch) }, doc! { "$set": late });
    store.batches.update_one(wanted, change).await.map(drop)
}
