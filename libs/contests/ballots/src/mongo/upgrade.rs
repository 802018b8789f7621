//! Prepares a database of any format for counting. Several processes may do so at the same time.

use std::sync::atomic::Ordering;

use futures::TryStreamExt as _;
use mongodb::{
    bson::{Document, doc, rawdoc},
    error::Result,
};
use uuid::Uuid;

use super::{
    ConnectError, MAX_COMMAND_DOCUMENTS, Store,
    fields::read_uuid,
    indexes,
    migration::{self, has_collection},
    to_binary, view,
};
use crate::Error;

/// The view of the log. In formats up to 7, a collection with a document per ballot.
const BALLOTS: &str = "ballots";
/// Error code for a collection or view that exists already.
const NAMESPACE_EXISTS: i32 = 48;

/// Creates indexes and the view, and leaves the log of an older format to [`migration`].
pub(super) async fn prepare_database(store: &Store) -> std::result::Result<(), ConnectError> {
    // In this order, because no batch is logged before the old log has another name.
    let has_batches = store
        .collections()
        .batches
        .find_one(doc! {})
        .await
        .map_err(ConnectError::from_driver)?
        .is_some();
    if has_collection(store, BALLOTS)
        .await
        .map_err(ConnectError::from_driver)?
    {
        if has_batches {
            return Err(ConnectError::MixedFormats);
        }
        rename_old_log(store)
            .await
            .map_err(ConnectError::from_driver)?;
    }

    number_supplements(store)
        .await
        .map_err(|error| ConnectError::Unreachable(error.0))?;
    create_collections(store)
        .await
        .map_err(ConnectError::from_driver)?;
    indexes::create_indexes(store)
        .await
        .map_err(ConnectError::from_driver)?;
    migration::migrate_if_small(store)
        .await
        .map_err(|error| ConnectError::Unreachable(error.0))
}

async fn rename_old_log(store: &Store) -> Result<()> {
    let all = store.collections();
    let command = doc! {
        "renameCollection": format!("{}.{BALLOTS}", all.database.name()),
        "to": all.old_ballots.untimed.namespace().to_string(),
        "writeConcern": { "w": "majority" },
    };
    let renamed = all
        .database
        .client()
        .database("admin")
        .run_command(command)
        .await;

    // Another process may have been faster.
    if has_collection(store, BALLOTS).await? {
        renamed?;
    }
    Ok(())
}

async fn create_collections(store: &Store) -> Result<()> {
    let all = store.collections();
    let has_old_log = has_collection(store, all.old_ballots.untimed.name()).await?;
    store.has_old_log.store(has_old_log, Ordering::Relaxed);
    if has_old_log {
        // This index deletes ballots by the `retention` under which they were cast, and not by the current one.
        let _if_it_exists = all.old_ballots.untimed.drop_index("ends_1").await;
        all.old_ballots
            .untimed
            .create_index(indexes::plain_index(indexes::order_log()))
            .await?;
    }

    // A dump lacks a collection that does not exist yet, so its restore would leave the later one.
    for collection in [&all.ids, &all.seals] {
        accept_existing(
            all.database
                .create_collection(collection.untimed.name())
                .await,
        )?;
    }

    let view = all
        .database
        .create_collection(BALLOTS)
        .view_on(all.batches.untimed.name().to_owned());
    accept_existing(view.pipeline(view::build_pipeline()).await)
}

fn accept_existing(created: Result<()>) -> Result<()> {
    match created {
        Err(error) if ConnectError::server_code(&error) == Some(NAMESPACE_EXISTS) => Ok(()),
        created => created,
    }
}

/// Numbers the supplements of formats up to 7, which all have the same number. Every process gives them the same ones.
async fn number_supplements(store: &Store) -> std::result::Result<(), Error> {
    let all = store.collections();
    let old = all
        .contests
        .find(doc! { "slots": { "$exists": true } })
        .await?;
    let contests: Vec<Document> = old.try_collect().await?;
    if !contests.is_empty() {
        all.database
            .collection::<Document>("producers")
            .drop()
            .await?;
        let _if_it_exists = all
            .ledger
            .untimed
            .drop_index("contest_1_mark_1_added_1")
            .await;
    }

    for contest in contests {
        let supplements =
            doc! { "contest": contest.get("_id"), "producer": to_binary(Uuid::max()) };
        let find = all.ledger.find(supplements).projection(doc! { "_id": 1 });
        let mut chunks = find
            .sort(doc! { "_id": 1 })
            .await?
            .try_chunks(MAX_COMMAND_DOCUMENTS);
        let mut number = 0_i64;
        while let Some(chunk) = chunks.try_next().await.map_err(|failed| failed.1)? {
            let mut changes = Vec::new();
            for row in chunk {
                number += 1;
                changes.push(rawdoc! { "q": { "_id": to_binary(read_uuid(&row, "_id")?) }, "u": { "$set": { "number": number } } });
            }
            all.ledger.update_each(&changes).await?;
        }

        let change = doc! { "$unset": { "slots": "", "swept": "" } };
        all.contests
            .update_one(doc! { "_id": contest.get("_id") }, change)
            .await?;
    }
    Ok(())
}
