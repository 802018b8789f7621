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

/// Returns the keys of the log's index.
pub(super) fn order_log() -> Document {
    doc! { "contest": 1, "time": -1, "_id": -1 }
}

pub(super) fn plain_index(keys: Document) -> IndexModel {
    IndexModel::builder().keys(keys).build()
}

fn list_ledger_indexes() -> [IndexModel; 2] {
    let keys = [
        doc! { "contest": 1, "_id": 1 },
        doc! { "contest": 1, "producer": 1, "number": -1 },
    ];
    keys.map(plain_index)
}

/// Creates missing indexes; those of the ledger last, so that they show that all exist.
pub(super) async fn create_indexes(store: &Store) -> Result<()> {
    create_unique_index(&store.collections().claims.untimed, "ballot").await?;
    create_unique_index(&store.collections().keys.untimed, "key").await?;
    // MongoDB deletes rows when `ends` passes. Rows without it are not in this index.
    let expiry = IndexOptions::builder()
        .expire_after(Duration::ZERO)
        .sparse(true)
        .build();
    let ends = IndexModel::builder()
        .keys(doc! { "ends": 1 })
        .options(expiry)
        .build();
    store
        .collections()
        .batches
        .untimed
        .create_index(plain_index(order_log()))
        .await?;
    store
        .collections()
        .claims
        .untimed
        .create_indexes([plain_index(doc! { "voter": 1 }), ends])
        .await?;
    store
        .collections()
        .ledger
        .untimed
        .create_indexes(list_ledger_indexes())
        .await
        .map(drop)
}

/// Returns true if the ledger has at least as many indexes as it needs, besides that of `_id`.
pub(super) async fn has_ledger_indexes(store: &Store) -> Result<bool> {
    match store.collections().ledger.untimed.list_index_names().await {
        Err(error) if ConnectError::server_code(&error) == Some(NAMESPACE_NOT_FOUND) => Ok(false),
        names => Ok(names?.len() > list_ledger_indexes().len()),
    }
}

/// Creates a unique index. While it was missing, two processes may have stored the same thing; one row of each stays.
async fn create_unique_index(collection: &Collection<Document>, field: &str) -> Result<()> {
    let index = IndexModel::builder()
        .keys(doc! { field: 1 })
        .options(IndexOptions::builder().unique(true).build());
    let index = index.build();
    match collection.create_index(index.clone()).await {
        Err(error) if ConnectError::server_code(&error) == Some(DUPLICATE_KEY) => {}
        created => return created.map(drop),
    }
    let group =
        doc! { "_id": format!("${field}"), "kept": { "$min": "$_id" }, "rows": { "$sum": 1 } };
    let steps = [
        doc! { "$group": group },
        doc! { "$match": { "rows": { "$gt": 1 } } },
    ];
    let mut repeated = collection.aggregate(steps).await?;
    while let Some(row) = repeated.try_next().await? {
        collection
            .delete_many(doc! { field: row.get("_id"), "_id": { "$ne": row.get("kept") } })
            .await?;
    }
    collection.create_index(index).await.map(drop)
}
