//! Creates the indexes.
//!
//! The log has only the index `{contest, time, _id}`, so a search for a rare value in a long log needs `since` and
//! `until`. MongoDB also uses one that an operator adds for `fields.NAME` or `voters`.

use std::time::Duration;

use futures::TryStreamExt as _;
use mongodb::{
    Collection, IndexModel,
    bson::{Document, doc},
    error::Result,
    options::IndexOptions,
};

use super::{ConnectError, DUPLICATE_KEY, Store};

/// Error code for a collection that does not exist.
const NAMESPACE_NOT_FOUND: i32 = 26;

/// Returns the index of the log.
pub(super) fn index_log() -> IndexModel {
    plain_index(doc! { "contest": 1, "time": -1, "_id": -1 })
}

fn plain_index(keys: Document) -> IndexModel {
    IndexModel::builder().keys(keys).build()
}

fn list_ledger_indexes() -> [IndexModel; 2] {
    let by_number = doc! { "contest": 1, "producer": 1, "number": -1 };
    [doc! { "contest": 1, "_id": 1 }, by_number].map(plain_index)
}

/// Creates missing indexes; those of the ledger last, so that they show that all exist.
pub(super) async fn create_indexes(store: &Store) -> Result<()> {
    let (claims, ledger) = (&store.claims.untimed, &store.ledger.untimed);
    create_unique_index(claims, "ballot").await?;
    create_unique_index(&store.keys.untimed, "key").await?;
    store.batches.untimed.create_index(index_log()).await?;

    // MongoDB deletes rows when `ends` passes. Rows without it are not in this index.
    let expiry = IndexOptions::builder().expire_after(Duration::ZERO);
    let mut ends = plain_index(doc! { "ends": 1 });
    ends.options = Some(expiry.sparse(true).build());
    let by_voter = plain_index(doc! { "voter": 1 });
    claims.create_indexes([by_voter, ends]).await?;

    ledger.create_indexes(list_ledger_indexes()).await.map(drop)
}

/// Returns true if the ledger has at least as many indexes as it needs, besides that of `_id`.
pub(super) async fn has_ledger_indexes(store: &Store) -> Result<bool> {
    match store.ledger.untimed.list_index_names().await {
        Err(error) if ConnectError::server_code(&error) == Some(NAMESPACE_NOT_FOUND) => Ok(false),
        names => Ok(names?.len() > list_ledger_indexes().len()),
    }
}

/// Creates a unique index. While it was missing, two processes may have stored the same thing; one row of each stays.
async fn create_unique_index(collection: &Collection<Document>, field: &str) -> Result<()> {
    let mut index = plain_index(doc! { field: 1 });
    index.options = Some(IndexOptions::builder().unique(true).build());
    match collection.create_index(index.clone()).await {
        Err(error) if ConnectError::server_code(&error) == Some(DUPLICATE_KEY) => {}
        created => return created.map(drop),
    }
    let group = doc! { "$group": { "_id": format!("${field}"), "kept": { "$min": "$_id" }, "rows": { "$sum": 1 } } };
    let is_repeated = doc! { "$match": { "rows": { "$gt": 1 } } };
    let mut repeated = collection.aggregate([group, is_repeated]).await?;
    while let Some(row) = repeated.try_next().await? {
        let others = doc! { field: row.get("_id"), "_id": { "$ne": row.get("kept") } };
        collection.delete_many(others).await?;
    }
    collection.create_index(index).await.map(drop)
}
