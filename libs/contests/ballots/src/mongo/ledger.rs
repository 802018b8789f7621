//! The ledger and its list of contests.

use std::{
    collections::{BTreeSet, HashMap},
    ops::RangeInclusive,
    time::Instant,
};

use contests::{Increment, LedgerEntry, ledger::KEY_SEPARATOR};
use futures::{TryStreamExt, future::BoxFuture};
use jiff::Timestamp;
use mongodb::{
    Cursor,
    bson::{Bson, Document, doc},
};
use uuid::Uuid;

use super::{
    MAX_COMMAND_DOCUMENTS, Store,
    commands::to_raw,
    fields::{encode_increments, read_number, read_time, read_uuid},
    invalid_field,
    replacement::DatabaseMemory,
    to_binary, to_date, to_i64,
};
use crate::{Error, LedgerContest, StoredEntry, pages::MAX_PAGE_ENTRIES};

/// Builds an entry's document. `added` is the time of the write.
fn entry_document(entry: &LedgerEntry) -> Document {
    doc! {
        "_id": to_binary(entry.batch),
        "contest": &entry.contest,
        "revision": entry.revision.to_string(),
        "producer": to_binary(entry.producer),
        "number": to_i64(entry.number),
        "cumulative": to_i64(entry.cumulative),
        "confirmed": to_i64(entry.confirmed),
        "last": entry.last,
        "time": to_date(entry.time),
        "ballots": to_i64(entry.ballots),
        "counted": to_i64(entry.counted),
        "duplicate": to_i64(entry.duplicate),
        "conflicting": to_i64(entry.conflicting),
        "over_limit": to_i64(entry.over_limit),
        "dead": to_i64(entry.dead),
        "increments": encode_increments(&entry.increments),
        "added": to_date(Timestamp::now()),
    }
}

fn decode_increments(increments: &str) -> Option<Vec<Increment>> {
    let pairs: Vec<(String, i64)> = serde_json::from_str(increments).ok()?;
    let increment = |(counter, amount): (String, i64)| {
        let (tally, key) = counter.split_once(KEY_SEPARATOR)?;
        Some(Increment {
            tally: tally.to_owned(),
            key: key.to_owned(),
            amount,
        })
    };
    pairs.into_iter().map(increment).collect()
}

pub(super) fn read_entry(row: &Document) -> Result<LedgerEntry, Error> {
    let text = |field| row.get_str(field).map_err(|_| invalid_field(field));
    Ok(LedgerEntry {
        batch: read_uuid(row, "_id")?,
        contest: text("contest")?.to_owned(),
        revision: text("revision")?
            .parse()
            .map_err(|_| invalid_field("revision"))?,
        producer: read_uuid(row, "producer")?,
        number: read_number(row, "number")?,
        cumulative: read_number(row, "cumulative")?,
        confirmed: read_number(row, "confirmed")?,
        last: row.get_bool("last").map_err(|_| invalid_field("last"))?,
        time: read_time(row, "time")?,
        ballots: read_number(row, "ballots")?,
        counted: read_number(row, "counted")?,
        duplicate: read_number(row, "duplicate")?,
        conflicting: read_number(row, "conflicting")?,
        over_limit: read_number(row, "over_limit")?,
        dead: read_number(row, "dead")?,
        increments: decode_increments(text("increments")?)
            .ok_or_else(|| invalid_field("increments"))?,
    })
}

pub(super) fn write_entries<'a>(
    store: &'a Store,
    entries: &'a [LedgerEntry],
) -> BoxFuture<'a, Result<Vec<StoredEntry>, Error>> {
    Box::pin(async move {
        let memory = store.memory();
        let witness = memory.last_written.lock().clone();
        register_contests(store, &memory, entries).await?;
        let rows = entries.iter().map(|entry| to_raw(&entry_document(entry)));
        let rows: Vec<_> = rows.collect::<Result<_, _>>()?;
        let refused = store.collections().ledger.insert_new(&rows).await?;
        let is_new = |at: usize| refused.binary_search(&at).is_err();
        let is_witness = |at: usize| {
            witness
                .as_ref()
                .is_some_and(|(_, batch)| *batch == entries[at].batch)
        };
        let has_written_witness = (0..entries.len()).any(|at| is_witness(at) && is_new(at));
        if has_written_witness {
            store.note_missing_witness(&memory).await?;
        }
        if has_written_witness || !store.check_batch(&memory, witness.as_ref()).await? {
            // The batches may never be delivered again, and no sweep finds a contest that is not registered.
            register_contests(store, &store.memory(), entries).await?;
            // Their ballots may be gone, too.
            return Err(Error("the database was replaced during a write".into()));
        }
        *memory.written_at.lock() = Some(Instant::now());
        let newest = entries
            .iter()
            .enumerate()
            .rfind(|(at, _)| witness.is_none() || is_new(*at));
        remember_contests(
            &memory,
            entries,
            newest.map(|(_, entry)| (entry.contest.clone(), entry.batch)),
        );
        let ids: Vec<Bson> = refused
            .iter()
            .map(|at| to_binary(entries[*at].batch).into())
            .collect();
        let mut stored = HashMap::new();
        for chunk in ids.chunks(MAX_COMMAND_DOCUMENTS) {
            let mut found = store
                .collections()
                .ledger
                .find(doc! { "_id": { "$in": chunk } })
                .await?;
            while let Some(row) = found.try_next().await? {
                let entry = read_entry(&row)?;
                stored.insert(
                    entry.batch,
                    StoredEntry {
                        entry,
                        is_new: false,
                    },
                );
            }
        }
        let missing = || Error("an entry disappeared during the insert".into());
        let to_stored = |(index, entry): (usize, &LedgerEntry)| match refused.binary_search(&index)
        {
            Err(_) => Ok(StoredEntry {
                entry: entry.clone(),
                is_new: true,
            }),
            Ok(_) => stored.get(&entry.batch).cloned().ok_or_else(missing),
        };
        entries
            .iter()
            .enumerate()
            .map(to_stored)
            .collect::<Result<_, Error>>()
    })
}

/// Registers contests before their first entry is written, so that sweeps find them.
async fn register_contests(
    store: &Store,
    memory: &DatabaseMemory,
    entries: &[LedgerEntry],
) -> Result<(), Error> {
    let mut unknown = BTreeSet::from_iter(entries.iter().map(|entry| &entry.contest));
    unknown.retain(|contest| !memory.contests.lock().contains(*contest));

    for contest in unknown {
        let change = doc! { "$setOnInsert": { "generation": 1_i64 } };
        store
            .collections()
            .contests
            .upsert(doc! { "_id": contest }, change)
            .await?;
    }
    Ok(())
}

/// Remembers the registrations of written entries, with a new witness if there is one.
fn remember_contests(
    memory: &DatabaseMemory,
    entries: &[LedgerEntry],
    witness: Option<(String, Uuid)>,
) {
    if witness.is_some() {
        *memory.last_written.lock() = witness;
    }
    let contests = entries.iter().map(|entry| entry.contest.clone());
    memory.contests.lock().extend(contests);
}

async fn read_all<T>(
    mut rows: Cursor<Document>,
    read: impl Fn(&Document) -> Result<T, Error>,
) -> Result<Vec<T>, Error> {
    let mut found = Vec::new();
    while let Some(row) = rows.try_next().await? {
        found.push(read(&row)?);
    }
    Ok(found)
}

/// Reads as many entries as fit into one response.
async fn read_page(
    store: &Store,
    wanted: Document,
    order: Document,
) -> Result<Vec<LedgerEntry>, Error> {
    let find = store.collections().ledger.find(wanted).sort(order);
    read_all(
        find.limit(-to_i64(MAX_PAGE_ENTRIES as u64)).await?,
        read_entry,
    )
    .await
}

pub(super) async fn list_entries(
    store: &Store,
    contest: String,
    after: Option<Uuid>,
) -> Result<Vec<LedgerEntry>, Error> {
    let mut wanted = doc! { "contest": contest };
    if let Some(after) = after {
        wanted.insert("_id", doc! { "$gt": to_binary(after) });
    }
    read_page(store, wanted, doc! { "contest": 1, "_id": 1 }).await
}

pub(super) async fn list_numbered(
    store: &Store,
    contest: String,
    producer: Uuid,
    numbers: RangeInclusive<u64>,
) -> Result<Vec<LedgerEntry>, Error> {
    let numbers = doc! { "$gte": to_i64(*numbers.start()), "$lte": to_i64(*numbers.end()) };
    let wanted = doc! { "contest": contest, "producer": to_binary(producer), "number": numbers };
    read_page(store, wanted, doc! { "number": 1 }).await
}

pub(super) async fn find_entry(
    store: &Store,
    contest: &str,
    batch: Uuid,
) -> Result<Option<LedgerEntry>, Error> {
    let row = store
        .collections()
        .ledger
        .find_one(doc! { "_id": to_binary(batch), "contest": contest })
        .await?;
    let entry = row.as_ref().map(read_entry).transpose()?;
    Ok(entry.filter(|entry| !entry.is_given_up()))
}

pub(super) async fn list_contests(store: &Store) -> Result<Vec<LedgerContest>, Error> {
    let rows = store
        .collections()
        .contests
        .find(doc! {})
        .sort(doc! { "_id": 1 })
        .await?;
    read_all(rows, |row| {
        let name = row.get_str("_id").map_err(|_| invalid_field("_id"))?;
        let generation = u32::try_from(read_number(row, "generation")?);
        Ok(LedgerContest {
            name: name.to_owned(),
            generation: generation.map_err(|_| invalid_field("generation"))?,
        })
    })
    .await
}

pub(super) async fn start_generation(
    store: &Store,
    contest: &str,
    from: u32,
) -> Result<bool, Error> {
    let wanted = doc! { "_id": contest, "generation": i64::from(from) };
    let change = doc! { "$set": { "generation": i64::from(from) + 1 } };
    store
        .collections()
        .contests
        .update_one(wanted, change)
        .await
}
