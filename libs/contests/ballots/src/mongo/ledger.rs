//! The ledger and its list of contests.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    time::{Duration, Instant},
};

use contests::{Increment, LedgerEntry, ledger::KEY_SEPARATOR};
use futures::{TryStreamExt, future::BoxFuture};
use jiff::Timestamp;
use mongodb::{
    Cursor,
    action::Find,
    bson::{Bson, Document, doc},
};
use uuid::Uuid;

use super::{
    MAX_COMMAND_DOCUMENTS, Store,
    fields::{encode_increments, read_number, read_time, read_uuid},
    invalid_field,
    replacement::DatabaseMemory,
    to_binary, to_date, to_i64,
    unique::insert_new,
};
use crate::{Error, LedgerContest, StoredEntry};

/// Maximum number of entries that one command marks as durable. Some servers that are compatible with MongoDB use no
/// index for a list of ids: they compare every entry of the ledger with the whole list.
const MAX_MARKED_ENTRIES: usize = 100;

/// Builds an entry's document. `added` is the time of the write, and `mark` the [`StoredEntry::durable_generation`].
fn entry_document(entry: &LedgerEntry) -> Document {
    doc! {
        "_id": to_binary(entry.batch),
        "contest": &entry.contest,
        "revision": entry.revision.to_string(),
        "slot": i64::from(entry.slot),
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
        "mark": 0_i64,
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
        slot: u16::try_from(read_number(row, "slot")?).map_err(|_| invalid_field("slot"))?,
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

pub(super) fn read_stored_entry(row: &Document, is_new: bool) -> Result<StoredEntry, Error> {
    let durable_generation =
        u32::try_from(read_number(row, "mark")?).map_err(|_| invalid_field("mark"))?;
    Ok(StoredEntry {
        entry: read_entry(row)?,
        durable_generation,
        is_new,
    })
}

pub(super) fn write_entries<'a>(
    store: &'a Store,
    entries: &'a [LedgerEntry],
) -> BoxFuture<'a, Result<Vec<StoredEntry>, Error>> {
    Box::pin(async move {
        let memory = store.memory();
        let witness = memory.last_written.lock().clone();
        register_sources(store, &memory, entries).await?;
        let rows: Vec<Document> = entries.iter().map(entry_document).collect();
        let refused = insert_new(&store.collections().ledger, rows.iter().collect()).await?;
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
            // The batches may never be delivered again, and then only a sweep would register them.
            register_sources(store, &store.memory(), entries).await?;
            // Their ballots may be gone, too.
            return Err(Error("the database was replaced during a write".into()));
        }
        *memory.written_at.lock() = Some(Instant::now());
        let newest = entries
            .iter()
            .enumerate()
            .rfind(|(at, _)| witness.is_none() || is_new(*at));
        remember_sources(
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
                let earlier = read_stored_entry(&row, false)?;
                stored.insert(earlier.entry.batch, earlier);
            }
        }
        let missing = || Error("an entry disappeared during the insert".into());
        let to_stored = |(index, entry): (usize, &LedgerEntry)| match refused.binary_search(&index)
        {
            Err(_) => Ok(StoredEntry {
                entry: entry.clone(),
                durable_generation: 0,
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

/// Registers contests, slots and producers before their first entry is written, because sums over a contest include
/// only registered ones.
pub(super) async fn register_sources(
    store: &Store,
    memory: &DatabaseMemory,
    entries: &[LedgerEntry],
) -> Result<(), Error> {
    register_producers(store, memory, entries).await?;
    let mut unknown: BTreeMap<&str, Vec<u16>> = BTreeMap::new();
    {
        let known = memory.slots.lock();
        for entry in entries
            .iter()
            .filter(|e| !known.contains(&(e.contest.clone(), e.slot)))
        {
            unknown.entry(&entry.contest).or_default().push(entry.slot);
        }
    }
    for (contest, slots) in unknown {
        let each: Vec<i64> = slots.iter().copied().map(i64::from).collect();
        let new = doc! { "generation": 1_i64, "swept": to_date(Timestamp::UNIX_EPOCH) };
        let change = doc! { "$setOnInsert": new, "$addToSet": { "slots": { "$each": each } } };
        store
            .collections()
            .contests
            .update_one(doc! { "_id": contest }, change)
            .upsert(true)
            .await?;
    }
    Ok(())
}

/// Remembers the registrations of written entries, with a new witness if there is one.
fn remember_sources(
    memory: &DatabaseMemory,
    entries: &[LedgerEntry],
    witness: Option<(String, Uuid)>,
) {
    if witness.is_some() {
        *memory.last_written.lock() = witness;
    }
    memory.slots.lock().extend(
        entries
            .iter()
            .map(|entry| (entry.contest.clone(), entry.slot)),
    );
    memory.producers.lock().extend(
        entries
            .iter()
            .map(|entry| (entry.contest.clone(), entry.producer)),
    );
}

async fn register_producers(
    store: &Store,
    memory: &DatabaseMemory,
    entries: &[LedgerEntry],
) -> Result<(), Error> {
    let unknown: BTreeSet<(&str, Uuid)> = {
        let known = memory.producers.lock();
        let key = |entry: &LedgerEntry| (entry.contest.clone(), entry.producer);
        let unknown = entries.iter().filter(|entry| !known.contains(&key(entry)));
        unknown
            .map(|entry| (entry.contest.as_str(), entry.producer))
            .collect()
    };
    for (contest, producer) in unknown {
        let new = doc! { "$setOnInsert": { "contest": contest, "producer": to_binary(producer) } };
        let id = doc! { "_id": format!("{contest}/{producer}") };
        store
            .collections()
            .producers
            .update_one(id, new)
            .upsert(true)
            .await?;
    }
    Ok(())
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

pub(super) fn find_entries<'a>(
    store: &'a Store,
    contest: &str,
    after: Option<Uuid>,
) -> Find<'a, Document> {
    let mut wanted = doc! { "contest": contest };
    wanted.extend(after.map(|id| ("_id".to_owned(), doc! { "$gt": to_binary(id) }.into())));
    store
        .collections()
        .ledger
        .find(wanted)
        .sort(doc! { "contest": 1, "_id": 1 })
}

pub(super) async fn find_entry(
    store: &Store,
    contest: &str,
    batch: Uuid,
) -> Result<Option<StoredEntry>, Error> {
    let row = store
        .collections()
        .ledger
        .find_one(doc! { "_id": to_binary(batch), "contest": contest })
        .await?;
    row.map(|row| read_stored_entry(&row, false)).transpose()
}

/// Unsorted: some servers would sort all entries instead of using the index.
pub(super) fn find_entries_by_durable_generation<'a>(
    store: &'a Store,
    contest: &str,
    generation: u32,
    before: Timestamp,
) -> Find<'a, Document> {
    store
        .collections()
        .ledger
        .find(doc! { "contest": contest, "mark": i64::from(generation), "added": { "$lt": to_date(before) } })
}

fn to_ids(batches: &[Uuid]) -> Vec<Bson> {
    batches.iter().map(|id| to_binary(*id).into()).collect()
}

pub(super) async fn mark_durable(
    store: &Store,
    contest: &str,
    generation: u32,
    batches: &[Uuid],
) -> Result<(), Error> {
    let generation = i64::from(generation);
    for chunk in to_ids(batches).chunks(MAX_MARKED_ENTRIES) {
        let wanted =
            doc! { "_id": { "$in": chunk }, "contest": contest, "mark": { "$lt": generation } };
        let change = doc! { "$set": { "mark": generation } };
        store
            .collections()
            .ledger
            .update_many(wanted, change)
            .await?;
    }
    Ok(())
}

pub(super) async fn claim_sweep(
    store: &Store,
    contest: &str,
    every: Duration,
) -> Result<bool, Error> {
    let now = Timestamp::now();
    // `swept` contains the end of the last claim. A claim ends before the next sweep is due. Otherwise, a claim that
    // was made slightly late would prevent that sweep.
    let until = now + every.mul_f64(0.8);
    let wanted = doc! { "_id": contest, "swept": { "$not": { "$gte": to_date(now) } } };
    let taken = store
        .collections()
        .contests
        .update_one(wanted, doc! { "$set": { "swept": to_date(until) } })
        .await?;
    Ok(taken.matched_count == 1)
}

pub(super) async fn count_durable_entries(
    store: &Store,
    contest: &str,
    generation: u32,
) -> Result<BTreeMap<u16, u64>, Error> {
    let mut slots: BTreeMap<u16, u64> = BTreeMap::new();
    if let Some(known) = list_contests(store)
        .await?
        .into_iter()
        .find(|known| known.name == contest)
    {
        slots.extend(known.slots.into_iter().map(|slot| (slot, 0)));
    }
    let steps = [
        doc! { "$match": { "contest": contest, "mark": { "$gte": i64::from(generation) } } },
        doc! { "$group": { "_id": "$slot", "entries": { "$sum": 1 } } },
    ];
    let rows = store.collections().ledger.aggregate(steps).await?;
    let read_count = |row: &Document| {
        let slot = u16::try_from(read_number(row, "_id")?).map_err(|_| invalid_field("slot"))?;
        Ok((slot, read_number(row, "entries")?))
    };
    slots.extend(read_all(rows, read_count).await?);
    Ok(slots)
}

pub(super) async fn list_contests(store: &Store) -> Result<Vec<LedgerContest>, Error> {
    let rows = store
        .collections()
        .contests
        .find(doc! {})
        .sort(doc! { "_id": 1 })
        .await?;
    read_all(rows, |row| {
        let read_slot = |slot: &Bson| match slot {
            Bson::Int64(slot) => u16::try_from(*slot).ok(),
            Bson::Int32(slot) => u16::try_from(*slot).ok(),
            _ => None,
        };
        let slots = row.get_array("slots").map_err(|_| invalid_field("slots"))?;
        let mut slots: Vec<u16> = slots.iter().filter_map(read_slot).collect();
        slots.sort_unstable();
        let generation = u32::try_from(read_number(row, "generation")?)
            .map_err(|_| invalid_field("generation"))?;
        Ok(LedgerContest {
            name: row
                .get_str("_id")
                .map_err(|_| invalid_field("_id"))?
                .to_owned(),
            generation,
            slots,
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
    Ok(store
        .collections()
        .contests
        .update_one(wanted, change)
        .await?
        .matched_count
        == 1)
}
