//! Refuses sharded collections in which a ballot could count twice.
//!
//! MongoDB keeps `_id` unique only per shard unless it is the shard key. Exact counting relies on unique `_id`s, and
//! for two collections on a second unique key, which collections with a hashed shard key cannot have.

use futures::TryStreamExt;
use mongodb::{
    Database,
    bson::{Bson, Document, doc},
};

use super::ConnectError;

/// Collections that may be sharded by hashed `_id`.
const SHARDABLE: [&str; 5] = ["batches", "ids", "ledger", "contests", "hands"];
/// Collections with a second unique key.
const UNSHARDABLE: [&str; 2] = ["claims", "keys"];
/// Error code for missing permissions.
const UNAUTHORIZED: i32 = 13;

/// Checks the collections of a sharded cluster; other deployments pass.
pub(super) async fn check_sharding(database: &Database) -> Result<(), ConnectError> {
    let hello = database.run_command(doc! { "hello": 1 }).await?;
    if hello.get_str("msg").ok() != Some("isdbgrid") {
        return Ok(());
    }

    let names = SHARDABLE.iter().chain(&UNSHARDABLE);
    let names = Vec::from_iter(names.map(|name| format!("{}.{name}", database.name())));
    let config = database
        .client()
        .database("config")
        .collection("collections");

    let found = async {
        let rows = config.find(doc! { "_id": { "$in": names } }).await?;
        rows.try_collect::<Vec<Document>>().await
    };
    let found = found
        .await
        .map_err(|error| match ConnectError::server_code(&error) {
            Some(UNAUTHORIZED) => ConnectError::Sharding(format!(
                "this user may not read which shard keys the collections have; grant it the role \
             {{ role: \"read\", db: \"config\" }} ({error})"
            )),
            _ => error.into(),
        })?;

    check_collections(database.name(), &found).map_err(ConnectError::Sharding)
}

/// Checks documents of `config.collections` as `mongos` returns them.
fn check_collections(database: &str, collections: &[Document]) -> Result<(), String> {
    for collection in collections {
        // MongoDB 8 also lists unsharded collections, and versions before 5 list dropped ones.
        let is_set = |field| collection.get_bool(field).unwrap_or(false);
        if is_set("unsplittable") || is_set("dropped") {
            continue;
        }

        let namespace = collection.get_str("_id").unwrap_or_default();
        let name = namespace
            .strip_prefix(&format!("{database}."))
            .unwrap_or(namespace);
        let key = collection.get_document("key").cloned().unwrap_or_default();

        if UNSHARDABLE.contains(&name) {
            return Err(format!(
                "`{namespace}` is sharded and must not be, because it has a second unique key; stop tally and run \
                 db.adminCommand({{ unshardCollection: \"{namespace}\" }})"
            ));
        }
        if key.len() != 1 || key.get("_id") != Some(&Bson::from("hashed")) {
            return Err(format!(
                "`{namespace}` is sharded by {key}, so ballots could count twice; stop tally and run \
                 db.adminCommand({{ reshardCollection: \"{namespace}\", key: {{ _id: \"hashed\" }} }}); if MongoDB \
                 reports too little cardinality, the collection is small, so add `numInitialChunks: 1`"
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
