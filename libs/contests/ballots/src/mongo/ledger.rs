//! The ledger, its list of contests, and the seals of rounds.

use std::{
    collections::{BTreeSet, HashMap},
    time::Instant,
};

use async_trait::async_trait;
use contests::{EntryNumbers, Increment, LedgerEntry, ledger::KEY_SEPARATOR, seal::Seal};
use futures::future::BoxFuture;
use jiff::Timestamp;
use mongodb::bson::{Document, RawDocumentBuf, doc, rawdoc};
use uuid::Uuid;

use super::{
    MAX_COMMAND_DOCUMENTS, MongoBallots, OPERATION_TIMEOUT, Store,
    commands::read_all,
    fields::{
        invalid_field, match_ids, read_number, read_time, read_uuid, to_binary, to_date, to_i64,
    },
    replacement::DatabaseMemory,
    sums,
};
use crate::{
    EntryRange, Error, Ledger, LedgerContest, LedgerSums, StoredEntry, pages::MAX_PAGE_ENTRIES,
};

#[async_trait]
impl Ledger for MongoBallots {
    async fn write_entries(&self, entries: &[LedgerEntry]) -> Result<Vec<StoredEntry>, Error> {
        let work = write_entries(&self.0, entries);
        self.run_operation("freeze", work).await
    }

    async fn read_entries(
        &self,
        contest: &str,
        range: &EntryRange,
    ) -> Result<Vec<LedgerEntry>, Error> {
        let mut wanted = doc! { "contest": contest };
        let mut order = doc! { "contest": 1, "_id": 1 };
        match range {
            EntryRange::After(None) => {}
            EntryRange::After(Some(after)) => {
                wanted.extend(doc! { "_id": { "$gt": to_binary(*after) } })
            }
            EntryRange::Numbered(producer, all) => {
                let numbers = doc! { "$gte": to_i64(*all.start()), "$lte": to_i64(*all.end()) };
                wanted.extend(doc! { "producer": to_binary(*producer), "number": numbers });
                order = doc! { "number": 1 };
            }
        }

        // A negative limit asks for a single response.
        let work = async {
            let find = self.0.ledger.find(wanted).sort(order);
            read_all(find.limit(-to_i64(MAX_PAGE_ENTRIES)), read_entry).await
        };
        self.run_operation("entries", work).await
    }

    async fn find_entry(&self, contest: &str, batch: Uuid) -> Result<Option<LedgerEntry>, Error> {
        let wanted = doc! { "_id": to_binary(batch), "contest": contest };
        let work = async { Ok(self.0.ledger.find_one(wanted).await?) };
        let row = self.run_operation("entry", work).await?;
        let entry = row.as_ref().map(read_entry).transpose()?;
        Ok(entry.filter(|entry| !entry.is_given_up()))
    }

    async fn list_numbers(&self, contest: &str) -> Result<EntryNumbers, Error> {
        let _permit = self.0.audits.acquire(OPERATION_TIMEOUT).await?;
        let work = sums::list_numbers(&self.0, contest);
        self.run_operation("numbers", work).await
    }

    async fn sum_ledger(&self, contest: &str) -> Result<LedgerSums, Error> {
        let _permit = self.0.audits.acquire(OPERATION_TIMEOUT).await?;
        let work = sums::sum_ledger(&self.0, contest);
        self.run_operation("snapshot", work).await
    }

    async fn sum_ballots_up_to(
        &self,
        contest: &str,
        producer: Uuid,
        number: u64,
    ) -> Result<u64, Error> {
        let _permit = self.0.audits.acquire(OPERATION_TIMEOUT).await?;
        let work = sums::sum_ballots_up_to(&self.0, contest, producer, number);
        self.run_operation("snapshot", work).await
    }

    async fn replace_increments(&self, entry: &LedgerEntry) -> Result<(), Error> {
        let wanted = doc! { "_id": to_binary(entry.batch) };
        let change = doc! { "$set": { "increments": encode_increments(&entry.increments) } };
        let work = self.0.ledger.update_one(wanted, change);
        self.run_operation("erase", work).await.map(drop)
    }

    async fn list_contests(&self) -> Result<Vec<LedgerContest>, Error> {
        let work = async {
            let find = self.0.contests.find(doc! {}).sort(doc! { "_id": 1 });
            read_all(find, read_contest).await
        };
        self.run_operation("contests", work).await
    }

    async fn start_generation(&self, contest: &str, from: u32) -> Result<bool, Error> {
        let wanted = doc! { "_id": contest, "generation": i64::from(from) };
        let change = doc! { "$set": { "generation": i64::from(from) + 1 } };
        let work = self.0.contests.update_one(wanted, change);
        self.run_operation("advance", work).await
    }

    async fn read_seal(&self, contest: &str) -> Result<Option<Seal>, Error> {
        let work = async { Ok(self.0.seals.find_one(doc! { "_id": contest }).await?) };
        match self.run_operation("seal", work).await? {
            Some(row) => Ok(Some(serde_json::from_str(row.get_str("seal")?)?)),
            None => Ok(None),
        }
    }

    async fn replace_seal(
        &self,
        contest: &str,
        old: Option<&Seal>,
        new: &Seal,
    ) -> Result<(), Error> {
        let new = doc! { "seal": serde_json::to_string(new)? };
        let statement = match old {
            Some(old) => {
                doc! { "q": { "_id": contest, "seal": serde_json::to_string(old)? }, "u": { "$set": new } }
            }
            None => doc! { "q": { "_id": contest }, "u": { "$setOnInsert": new }, "upsert": true },
        };
        let work = async { self.0.seals.update_each(&[statement.try_into()?]).await };
        self.run_operation("seal", work).await.map(drop)
    }
}

fn read_contest(row: &Document) -> Result<LedgerContest, Error> {
    let name = row.get_str("_id")?.to_owned();
    let generation = u32::try_from(read_number(row, "generation")?);
    let generation = generation.map_err(|_| invalid_field("generation"))?;
    Ok(LedgerContest { name, generation })
}

/// Builds an entry's document. `added` is the time of the write.
fn encode_entry(entry: &LedgerEntry) -> RawDocumentBuf {
    rawdoc! {
        "_id": to_binary(entry.batch),
        "contest": entry.contest.as_str(),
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

fn read_entry(row: &Document) -> Result<LedgerEntry, Error> {
    let revision = row.get_str("revision")?.parse();
    Ok(LedgerEntry {
        batch: read_uuid(row, "_id")?,
        contest: row.get_str("contest")?.to_owned(),
        revision: revision.map_err(|_| invalid_field("revision"))?,
        producer: read_uuid(row, "producer")?,
        number: read_number(row, "number")?,
        cumulative: read_number(row, "cumulative")?,
        confirmed: read_number(row, "confirmed")?,
        last: row.get_bool("last")?,
        time: read_time(row, "time")?,
        ballots: read_number(row, "ballots")?,
        counted: read_number(row, "counted")?,
        duplicate: read_number(row, "duplicate")?,
        conflicting: read_number(row, "conflicting")?,
        over_limit: read_number(row, "over_limit")?,
        dead: read_number(row, "dead")?,
        increments: decode_increments(row.get_str("increments")?)?,
    })
}

/// Encodes increments as one JSON text. An entry can have a hundred of them, and as documents they would cost more than
/// all ballots of the batch.
fn encode_increments(increments: &[Increment]) -> String {
    let pairs = Vec::from_iter(increments.iter().map(|i| (i.counter_name(), i.amount)));
    serde_json::to_string(&pairs).expect("texts and numbers")
}

fn decode_increments(text: &str) -> Result<Vec<Increment>, Error> {
    let mut increments = Vec::new();
    for (counter, amount) in serde_json::from_str::<Vec<(String, i64)>>(text)? {
        let parts = counter.split_once(KEY_SEPARATOR);
        let (tally, key) = parts.ok_or_else(|| invalid_field("increments"))?;
        let (tally, key) = (tally.to_owned(), key.to_owned());
        increments.push(Increment { tally, key, amount });
    }
    Ok(increments)
}

fn write_entries<'a>(
    store: &'a Store,
    entries: &'a [LedgerEntry],
) -> BoxFuture<'a, Result<Vec<StoredEntry>, Error>> {
    Box::pin(async move {
        let memory = store.memory();
        let witness = memory.last_written.lock().clone();
        register_contests(store, &memory, entries).await?;

        let rows = Vec::from_iter(entries.iter().map(encode_entry));
        let refused = store.ledger.insert_new(&rows).await?;
        let is_new = |at: &usize| refused.binary_search(at).is_err();
        let new = Vec::from_iter((0..entries.len()).filter(is_new).map(|at| &entries[at]));

        let witness_batch = witness.as_ref().map(|(_, batch)| *batch);
        let has_written_witness = new.iter().any(|entry| Some(entry.batch) == witness_batch);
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
        let newest = if witness.is_some() {
            new.last().copied()
        } else {
            entries.last()
        };
        if let Some(entry) = newest {
            *memory.last_written.lock() = Some((entry.contest.clone(), entry.batch));
        }
        let contests = entries.iter().map(|entry| entry.contest.clone());
        memory.contests.lock().extend(contests);

        let mut earlier = HashMap::new();
        for chunk in refused.chunks(MAX_COMMAND_DOCUMENTS) {
            let ids = match_ids(chunk.iter().map(|at| entries[*at].batch));
            let found = read_all(store.ledger.find(doc! { "_id": ids }), read_entry).await?;
            earlier.extend(found.into_iter().map(|entry| (entry.batch, entry)));
        }

        let mut stored = Vec::new();
        for (at, own) in entries.iter().enumerate() {
            let is_new = is_new(&at);
            let entry = if is_new {
                Some(own)
            } else {
                earlier.get(&own.batch)
            };
            let entry = entry
                .cloned()
                .ok_or_else(|| Error("an entry has disappeared".into()))?;
            stored.push(StoredEntry { entry, is_new });
        }
        Ok(stored)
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
        let (wanted, first) = (
            doc! { "_id": contest },
            doc! { "$setOnInsert": { "generation": 1_i64 } },
        );
        store.contests.upsert(wanted, first).await?;
    }
    Ok(())
}
