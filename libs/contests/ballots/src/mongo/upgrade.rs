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
    commands::read_all,
    fields::{read_uuid, to_binary},
    indexes,
    migration::{self, has_collection},
    view,
};
use crate::Error;

/// The view of the log. In formats up to 7, a collection with a document per ballot.
const BALLOTS: &str = "ballots";
/// Error code for a collection or view that exists already.
const NAMESPACE_EXISTS: i32 = 48;

/// Creates indexes and the view, and leaves the log of an older format to [`migration`].
pub(super) async fn prepare_database(store: &Store) -> std::result::Result<(), ConnectError> {
    // In this order, because no batch is logged before the old log has another name.
    let has_batches = store.batches.find_one(doc! {}).await?.is_some();
    if has_collection(store, BALLOTS).await? {
        if has_batches {
            return Err(ConnectError::MixedFormats);
        }
        rename_old_log(store).await?;
    }

    number_supplements(store).await?;
    create_collections(store).await?;
    indexes::create_indexes(store).await?;
    Ok(migration::migrate_if_small(store).await?)
}

async fn rename_old_log(store: &Store) -> Result<()> {
    let command = doc! {
        "renameCollection": format!("{}.{BALLOTS}", store.database.name()),
        "to": store.old_ballots.untimed.namespace().to_string(),
        "writeConcern": { "w": "majority" },
    };
    let admin = store.database.client().database("admin");
    let renamed = admin.run_command(command).await;

    // Another process may have been faster.
    if has_collection(store, BALLOTS).await? {
        renamed?;
    }
    Ok(())
}

async fn create_collections(store: &Store) -> Result<()> {
    let (database, old) = (&store.database, &store.old_ballots.untimed);
    let has_old_log = has_collection(store, old.name()).await?;
    store.has_old_log.store(has_old_log, Ordering::Relaxed);
    if has_old_log {
        // This index deletes ballots by the `retention` under which they were cast, and not by the current one.
        let _if_it_exists = old.drop_index("ends_1").await;
        old.create_index(indexes::index_log()).await?;
    }

    // A dump lacks a collection that does not exist yet, so its restore would leave the later one.
    for collection in [&store.ids, &store.seals] {
        accept_existing(database.create_collection(collection.untimed.name()).await)?;
    }

    let batches = store.batches.untimed.name().to_owned();
    let view = database.create_collection(BALLOTS).view_on(batches);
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
    let old = store.contests.find(doc! { "slots": { "$exists": true } });
    let contests = read_all(old, |row| Ok(row.get_str("_id")?.to_owned())).await?;
    if !contests.is_empty() {
        let producers = store.database.collection::<Document>("producers");
        producers.drop().await?;
        let ledger = &store.ledger.untimed;
        let _if_it_exists = ledger.drop_index("contest_1_mark_1_added_1").await;
    }

    for contest in contests {
        let supplements = doc! { "contest": &contest, "producer": to_binary(Uuid::max()) };
        let find = store.ledger.find(supplements).projection(doc! { "_id": 1 });
        let rows = find.sort(doc! { "_id": 1 }).await?;
        let mut chunks = rows.try_chunks(MAX_COMMAND_DOCUMENTS);
        let mut number = 0_i64;
        while let Some(chunk) = chunks.try_next().await.map_err(|failed| failed.1)? {
            let mut changes = Vec::new();
            for row in chunk {
                number += 1;
                changes.push(rawdoc! { "q": { "_id": to_binary(read_uuid(&row, "_id")?) }, "u": { "$set": { "number": number } } });
            }
            store.ledger.update_each(&changes).await?;
        }

        let change = doc! { "$unset": { "slots": "", "swept": "" } };
        let filter = doc! { "_id": contest };
        store.contests.update_one(filter, change).await?;
    }
    Ok(())
}
