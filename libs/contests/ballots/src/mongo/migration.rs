//! Converts the log of formats up to 7, which has a document per ballot, to batches, while new ballots count.
//!
//! The old collection stays whole until all of it is converted, so any step may be repeated. Meanwhile, a new ballot looks
//! for its id there, and converts the batch that has it first. Everything else that needs the log must wait.

use std::{collections::BTreeMap, sync::atomic::Ordering, time::Duration};

use contests::{BallotId, BallotVerdict, batch::FieldHeader};
use futures::TryStreamExt as _;
use mongodb::bson::{DateTime, Document, RawDocumentBuf, doc, raw::cstr};
use uuid::Uuid;

use super::{
    LONG_TIMEOUT, MAX_COMMAND_DOCUMENTS, MongoBallots, Store,
    batch_document::{LoggedBatch, decode_value, describe_field, encode_batch, start_batch},
    commands::{apply_timeout, read_all},
    fields::{invalid_field, match_ids, read_uuid},
    ids::edit_buckets,
    indexes::index_log,
};
use crate::{
    Coordination as _, Error, IncomingBatch,
    ids::{IdEdit, group_ids},
};

/// Size of the old documents at which a step ends. About 16,000 usual ballots.
const STEP_BYTES: usize = 4 << 20;
/// Number of ballots that are converted at the start, in a second or two.
const MAX_SMALL_LOG: u64 = 20_000;
/// `_id` of the document in the old collection that says how far it is converted. It has no `contest`.
const PROGRESS: &str = "progress";
/// Time after which another process continues the work of one that has crashed.
const LEASE_TIME: Duration = Duration::from_secs(5);
/// Pause of the processes that wait for the one with the lease.
const WAIT_PAUSE: Duration = Duration::from_millis(500);

/// Returns false for a view.
pub(super) async fn has_collection(store: &Store, name: &str) -> mongodb::error::Result<bool> {
    let wanted = doc! { "name": name, "type": "collection" };
    let names = store.database.list_collection_names().filter(wanted);
    Ok(!names.await?.is_empty())
}

impl Store {
    /// Fails until the old log is converted.
    pub(super) fn require_migrated(&self) -> Result<(), Error> {
        if self.has_old_log.load(Ordering::Relaxed) {
            return Err(Error::migrating());
        }
        Ok(())
    }
}

pub(super) async fn migrate_if_small(store: &Store) -> Result<(), Error> {
    let count = store.old_ballots.untimed.estimated_document_count();
    if store.has_old_log.load(Ordering::Relaxed) && count.await? <= MAX_SMALL_LOG {
        while store.has_old_log.load(Ordering::Relaxed) {
            migrate_next(store).await?;
        }
    }
    Ok(())
}

/// Converts the old log, or waits for the process that does.
pub(super) async fn migrate(log: &MongoBallots) -> Result<(), Error> {
    let store = &*log.0;
    if !store.has_old_log.load(Ordering::Relaxed) {
        return Ok(());
    }
    let old = &store.old_ballots.untimed;
    let ballots = old.estimated_document_count().await?;
    tracing::info!(
        ballots,
        "converting the ballot log; votes count meanwhile, and searches fail"
    );

    let holder = Uuid::now_v7();
    while has_collection(store, old.name()).await? {
        if log.set_lease("migration", holder, LEASE_TIME).await? {
            apply_timeout(LONG_TIMEOUT, migrate_next(store)).await?;
        } else {
            tokio::time::sleep(WAIT_PAUSE).await;
        }
    }

    store.has_old_log.store(false, Ordering::Relaxed);
    tracing::info!("ballot log converted");
    Ok(())
}

/// Converts the next batches, or drops the old collection after the last one.
async fn migrate_next(store: &Store) -> Result<(), Error> {
    let old = &store.old_ballots;
    let remaining = match old.find_one(doc! { "_id": PROGRESS }).await? {
        Some(last) => doc! { "$or": [
            { "contest": last.get("last_contest"), "time": { "$lt": last.get("last_time") } },
            { "contest": { "$gt": last.get("last_contest") } },
        ] },
        None => doc! { "contest": { "$gt": "" } },
    };

    let Some((contest, time)) = convert_some(store, remaining).await? else {
        old.untimed.drop().await?;
        store.has_old_log.store(false, Ordering::Relaxed);
        return Ok(());
    };
    let progress = doc! { "last_contest": contest, "last_time": time };
    old.upsert(doc! { "_id": PROGRESS }, progress).await?;
    Ok(())
}

/// Converts the old batches that have the id of one of these ballots.
pub(super) async fn migrate_rivals(
    store: &Store,
    batches: &[IncomingBatch<'_>],
) -> Result<(), Error> {
    if !store.has_old_log.load(Ordering::Relaxed) {
        return Ok(());
    }

    let mut ids = Vec::new();
    for IncomingBatch { batch, .. } in batches {
        let contest = &batch.header.contest;
        for ballot in &batch.ballots {
            ids.push(format!("{contest}/{}/{}", ballot.tenant, ballot.id));
        }
    }

    for chunk in ids.chunks(MAX_COMMAND_DOCUMENTS) {
        let find = store.old_ballots.find(doc! { "_id": { "$in": chunk } });
        let find = find.projection(doc! { "contest": 1, "time": 1, "batch": 1 });
        let rivals = read_all(find, |row| Ok((read_uuid(row, "batch")?, row.clone()))).await?;
        let mut rivals = BTreeMap::from_iter(rivals);

        // Each step converts some, so a call that runs out of time is continued by the next.
        while !rivals.is_empty() {
            let wanted = doc! { "_id": match_ids(rivals.keys().copied()) };
            let converted = store.batches.list_ids("_id", wanted).await?;
            rivals.retain(|batch, _| !converted.contains(batch));

            let contest = rivals.values().next().map(|row| row.get("contest"));
            let times = Vec::from_iter(rivals.values().map(|row| row.get("time")));
            let batches = match_ids(rivals.keys().copied());
            let filter = doc! { "contest": contest, "time": { "$in": times }, "batch": batches };
            if rivals.is_empty() || convert_some(store, filter).await?.is_none() {
                break;
            }
        }
    }
    Ok(())
}

/// Converts the first batches that pass a filter. Returns the contest and time of the last; `None` if there is none.
async fn convert_some(
    store: &Store,
    filter: Document,
) -> Result<Option<(String, DateTime)>, Error> {
    let find = store.old_ballots.find(filter).sort(index_log().keys);
    let rows = find.batch_size(2 * MAX_COMMAND_DOCUMENTS as u32).await?;
    let mut rows = rows.with_type::<RawDocumentBuf>();

    let mut by_batch = BTreeMap::<Vec<u8>, Vec<RawDocumentBuf>>::new();
    let (mut last, mut bytes) = (None, 0);
    while let Some(row) = rows.try_next().await? {
        // All ballots of a batch have the same contest and time.
        let moment = Some((
            row.get_str("contest")?.to_owned(),
            row.get_datetime("time")?,
        ));
        if bytes >= STEP_BYTES && moment != last {
            break;
        }
        last = moment;
        bytes += row.as_bytes().len();
        let batch = row.get_binary("batch")?.bytes.to_vec();
        by_batch.entry(batch).or_default().push(row);
    }

    let (mut batches, mut documents) = (Vec::new(), Vec::new());
    for rows in by_batch.values() {
        let logged = join_rows(rows).ok_or_else(|| invalid_field("fields"))?;
        let document = encode_batch(&logged.batch, &logged.verdicts, &logged.positions)?;
        if let Some(mut document) = document {
            // A redelivery may complete the batch, but must not bring back a forgotten voter, whose digest is 0.
            let has_forgotten = rows.iter().any(|row| row.get_i64("digest").ok() == Some(0));
            document.append(cstr!("migrated"), !has_forgotten);
            documents.push(document);
        }
        batches.push(logged);
    }

    let ids = group_ids(batches.iter().map(LoggedBatch::to_pair));
    edit_buckets(store, IdEdit::Claim, ids).await?;
    store.batches.insert_new(&documents).await?;
    Ok(last)
}

/// Makes a batch of old documents, which come in the order in which the log showed them.
fn join_rows(rows: &[RawDocumentBuf]) -> Option<LoggedBatch<'_>> {
    // A ballot lacks the fields without a value, so each new one is placed after that ballot's previous field.
    let mut headers = Vec::<FieldHeader>::new();
    for row in rows {
        let mut next = 0;
        for field in row.get_document("fields").ok()? {
            let (name, value) = field.ok()?;
            let known = headers.iter().position(|one| one.name == name.as_str());
            if known.is_none() {
                headers.insert(next, describe_field(name.as_str(), value));
            }
            next = known.unwrap_or(next) + 1;
        }
    }

    let mut logged = LoggedBatch {
        batch: start_batch(rows.first()?, "batch", headers.clone())?,
        verdicts: vec![],
        positions: vec![],
    };
    for row in rows.iter().rev() {
        let fields = row.get_document("fields").ok()?;
        let values = headers.iter().map(|header| fields.get(&header.name).ok()?);
        let id = BallotId::Client(row.get_str("id").ok()?);
        let (tenant, voter) = (row.get_str("caller").ok()?, row.get_str("voter").ok());
        logged
            .batch
            .push(tenant, id, voter, values.map(decode_value));

        let is_over_limit = row.get("over_limit").ok()?.is_some();
        logged.verdicts.push(if is_over_limit {
            BallotVerdict::OverLimit
        } else {
            BallotVerdict::Counted
        });
        logged.positions.push(row.get_i64("position").ok()?);
    }
    Some(logged)
}
