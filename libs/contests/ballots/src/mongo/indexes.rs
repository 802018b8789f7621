//! Creates the indexes.
//!
//! Inserts limit the counting rate, and each index slows them down. So searches of the log have only the key and
//! `{contest, time, _id}`, and a search for a rare value in a long log needs `since` and `until`. MongoDB also uses an
//! index that an operator adds: `db.ballots.createIndex({contest: 1, "fields.name": 1, time: -1, _id: -1})`.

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
/// Error code for an index that does not exist.
const INDEX_NOT_FOUND: i32 = 27;

fn plain_index(keys: Document) -> IndexModel {
    IndexModel::builder().keys(keys).build()
}

fn list_ledger_indexes() -> [IndexModel; 3] {
    let keys = [
        doc! { "contest": 1, "_id": 1 },
        doc! { "contest": 1, "mark": 1, "added": 1 },
        doc! { "contest": 1, "producer": 1, "number": -1 },
    ];
    keys.map(plain_index)
}

/// Creates missing indexes; those of the ledger last, so that they show that all exist.
pub(super) async fn create_indexes(store: &Store) -> Result<()> {
    create_unique_index(&store.collections().claims, "ballot").await?;
    create_unique_index(&store.collections().keys, "key").await?;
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
        .ballots
        .create_index(plain_index(doc! { "contest": 1, "time": -1, "_id": -1 }))
        .await?;
    drop_ballot_expiry(store).await?;
    store
        .collections()
        .claims
        .create_indexes([plain_index(doc! { "voter": 1 }), ends])
        .await?;
    store
        .collections()
        .producers
        .create_index(plain_index(doc! { "contest": 1 }))
        .await?;
    store
        .collections()
        .ledger
        .create_indexes(list_ledger_indexes())
        .await
        .map(drop)
}

/// Drops the index by which MongoDB deletes the ballots of older formats. Their `ends` follows the `retention` under
/// which they were cast, and not the current one.
async fn drop_ballot_expiry(store: &Store) -> Result<()> {
    match store.collections().ballots.drop_index("ends_1").await {
        Err(error) if ConnectError::server_code(&error) == Some(INDEX_NOT_FOUND) => Ok(()),
        dropped => dropped,
    }
}

/// Returns true if the ledger has at least as many indexes as it needs, besides that of `_id`.
pub(super) async fn has_ledger_indexes(store: &Store) -> Result<bool> {
    match store.collections().ledger.list_index_names().await {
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
