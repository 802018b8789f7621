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
    LONG_TIMEOUT, MAX_COMMAND_DOCUMENTS, Store,
    batch_document::{LoggedBatch, decode_value, encode_batch, start_batch},
    commands::apply_timeout,
    ids::edit_buckets,
    indexes::order_log,
    invalid_field,
    leases::set_lease,
};
use crate::{
    Error, IncomingBatch,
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
    let names = store.collections().database.list_collection_names();
    Ok(!names
        .filter(doc! { "name": name, "type": "collection" })
        .await?
        .is_empty())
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
    let old = &store.collections().old_ballots.untimed;
    if store.has_old_log.load(Ordering::Relaxed)
        && old.estimated_document_count().await? <= MAX_SMALL_LOG
    {
        while store.has_old_log.load(Ordering::Relaxed) {
            migrate_next(store).await?;
        }
    }
    Ok(())
}

/// Converts the old log, or waits for the process that does.
pub(super) async fn migrate(store: &Store) -> Result<(), Error> {
    if !store.has_old_log.load(Ordering::Relaxed) {
        return Ok(());
    }
    let old = &store.collections().old_ballots.untimed;
    let ballots = old.estimated_document_count().await?;
    tracing::info!(
        ballots,
        "converting the ballot log; votes count meanwhile, and searches fail"
    );

    let holder = Uuid::now_v7();
    while has_collection(store, old.name()).await? {
        if set_lease(store, "migration", holder, LEASE_TIME).await? {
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
    let old = &store.collections().old_ballots;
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
    old.upsert(doc! { "_id": PROGRESS }, progress)
        .await
        .map(drop)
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
        ids.extend(
            batch
                .ballots
                .iter()
                .map(|ballot| format!("{contest}/{}/{}", ballot.tenant, ballot.id)),
        );
    }

    let all = store.collections();
    for chunk in ids.chunks(MAX_COMMAND_DOCUMENTS) {
        let find = all.old_ballots.find(doc! { "_id": { "$in": chunk } });
        let rows = find
            .projection(doc! { "contest": 1, "time": 1, "batch": 1 })
            .await?;
        let mut rivals: Vec<Document> = rows.try_collect().await?;

        // Each step converts some, so a call that runs out of time is continued by the next.
        while !rivals.is_empty() {
            let batches = Vec::from_iter(rivals.iter().map(|row| row.get("batch")));
            let converted = all
                .batches
                .distinct("_id", doc! { "_id": { "$in": batches } })
                .await?;
            rivals.retain(|row| {
                row.get("batch")
                    .is_some_and(|batch| !converted.contains(batch))
            });

            let contest = rivals.first().map(|row| row.get("contest"));
            let times = Vec::from_iter(rivals.iter().map(|row| row.get("time")));
            let batches = Vec::from_iter(rivals.iter().map(|row| row.get("batch")));
            let filter =
                doc! { "contest": contest, "time": { "$in": times }, "batch": { "$in": batches } };
            if rivals.is_empty() || convert_some(store, filter).await?.is_none() {
                break;
            }
        }
    }
    Ok(())
}

/// Returns contest and time of an old ballot, which all of its batch share.
fn read_moment(row: &RawDocumentBuf) -> Result<(String, DateTime), Error> {
    let contest = row
        .get_str("contest")
        .map_err(|_| invalid_field("contest"))?;
    Ok((
        contest.to_owned(),
        row.get_datetime("time")
            .map_err(|_| invalid_field("time"))?,
    ))
}

/// Converts the first batches that pass a filter. Returns the contest and time of the last; `None` if there is none.
async fn convert_some(
    store: &Store,
    filter: Document,
) -> Result<Option<(String, DateTime)>, Error> {
    let find = store
        .collections()
        .old_ballots
        .find(filter)
        .sort(order_log());
    let mut rows = find
        .batch_size(2 * MAX_COMMAND_DOCUMENTS as u32)
        .await?
        .with_type::<RawDocumentBuf>();

    let mut by_batch = BTreeMap::<Vec<u8>, Vec<RawDocumentBuf>>::new();
    let (mut last, mut bytes) = (None, 0);
    while let Some(row) = rows.try_next().await? {
        let moment = Some(read_moment(&row)?);
        if bytes >= STEP_BYTES && moment != last {
            break;
        }
        last = moment;
        bytes += row.as_bytes().len();
        let batch = row
            .get_binary("batch")
            .map_err(|_| invalid_field("batch"))?;
        by_batch.entry(batch.bytes.to_vec()).or_default().push(row);
    }

    let (mut batches, mut documents) = (Vec::new(), Vec::new());
    for rows in by_batch.values() {
        let logged = join_rows(rows).ok_or_else(|| invalid_field("fields"))?;
        if let Some(mut document) =
            encode_batch(&logged.batch, &logged.verdicts, &logged.positions)?
        {
            // A redelivery may complete the batch, but must not bring back a forgotten voter, whose digest is 0.
            let has_forgotten = rows
                .iter()
                .any(|row| row.get_i64("digest").is_ok_and(|digest| digest == 0));
            document.append(cstr!("migrated"), !has_forgotten);
            documents.push(document);
        }
        batches.push(logged);
    }

    let ids = group_ids(
        batches
            .iter()
            .map(|logged| (&logged.batch, &logged.verdicts[..])),
    );
    edit_buckets(store, IdEdit::Claim, ids).await?;
    store.collections().batches.insert_new(&documents).await?;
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
            let known = headers
                .iter()
                .position(|header| header.name == name.as_str());
            if known.is_none() {
                headers.insert(
                    next,
                    FieldHeader {
                        name: name.as_str().to_owned(),
                        integer: value.as_str().is_none(),
                    },
                );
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
        let values = headers
            .iter()
            .map(|header| decode_value(fields.get(&header.name).ok().flatten()));
        let id = BallotId::Client(row.get_str("id").ok()?);
        logged.batch.push(
            row.get_str("caller").ok()?,
            id,
            row.get_str("voter").ok(),
            values,
        );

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
