//! Sums up the ledger per producer for the audit. A producer numbers its batches without gaps, and entries are never
//! removed. So once the ledger has all entries of a range of numbers, their sums are cached.

use std::collections::HashMap;

use contests::{EntryNumbers, audit::ProducerSummary, standings::Totals};
use futures::{StreamExt, TryStreamExt, stream};
use jiff::Timestamp;
use mongodb::bson::{Bson, Document, doc};
use parking_lot::Mutex;
use uuid::Uuid;

use super::{MAX_CONCURRENT_COMMANDS, Store, fields, invalid_field, to_binary, to_date, to_i64};
use crate::{Error, LedgerSums};

/// Batch numbers summed per query, which takes a few hundredths of a second.
const MAX_RANGE_ENTRIES: u64 = 20_000;

/// Cached sums by contest.
#[derive(Debug, Default)]
pub(super) struct CachedSums(Mutex<HashMap<String, ContestSums>>);

#[derive(Debug, Default)]
struct ContestSums {
    by_producer: HashMap<Uuid, ProducerSums>,
    /// [Witness](super::replacement) for the sums: the time at which their last entry was written, and its producer.
    witness: Option<(Timestamp, Uuid)>,
}

impl CachedSums {
    fn get(&self, contest: &str, producer: Uuid) -> ProducerSums {
        self.0
            .lock()
            .get(contest)
            .and_then(|sums| sums.by_producer.get(&producer))
            .cloned()
            .unwrap_or_default()
    }

    fn store(&self, contest: &str, producer: Uuid, sums: &ProducerSums) {
        self.0
            .lock()
            .entry(contest.to_owned())
            .or_default()
            .by_producer
            .insert(producer, sums.clone());
    }

    pub(super) fn forget(&self, contest: &str) {
        self.0.lock().remove(contest);
    }

    fn find_witness(&self, contest: &str) -> Option<(Timestamp, Uuid)> {
        self.0.lock().get(contest)?.witness
    }

    fn advance_witness(&self, contest: &str) {
        let mut all = self.0.lock();
        let Some(sums) = all.get_mut(contest) else {
            return;
        };
        let summed = sums
            .by_producer
            .iter()
            .filter(|(_, sums)| sums.totals.batches > 0);
        sums.witness = summed.map(|(producer, sums)| (sums.added, *producer)).max();
    }
}

/// Sums over some entries of a producer.
#[derive(Debug, Clone, Default)]
struct ProducerSums {
    totals: Totals,
    ballots: u64,
    confirmed: u64,
    cumulative: u64,
    newest: Timestamp,
    /// Time of the last write.
    added: Timestamp,
    /// Highest batch number. The following fields describe its entry.
    highest: u64,
    last: bool,
    /// True if it has no ballots.
    beat: bool,
}

impl ProducerSums {
    /// Adds the sums of entries with higher batch numbers.
    fn add_later(&self, later: &Self) -> Self {
        let latest = if later.highest > self.highest {
            later
        } else {
            self
        };
        let mut totals = self.totals;
        totals.merge(&later.totals);
        Self {
            totals,
            ballots: self.ballots + later.ballots,
            confirmed: self.confirmed.max(later.confirmed),
            cumulative: self.cumulative.max(later.cumulative),
            newest: self.newest.max(later.newest),
            added: self.added.max(later.added),
            highest: latest.highest,
            last: latest.last,
            beat: latest.beat,
        }
    }

    /// Returns true if no number up to the highest is missing.
    fn has_no_gaps(&self) -> bool {
        self.totals.batches == self.highest
    }

    fn from_document(row: &Document) -> Result<Self, Error> {
        Ok(Self {
            totals: Totals {
                batches: fields::read_number(row, "entries")?,
                counted: fields::read_number(row, "counted")?,
                duplicate: fields::read_number(row, "duplicate")?,
                conflicting: fields::read_number(row, "conflicting")?,
                over_limit: fields::read_number(row, "over_limit")?,
                dead: fields::read_number(row, "dead")?,
                ..Totals::default()
            },
            ballots: fields::read_number(row, "ballots")?,
            confirmed: fields::read_number(row, "confirmed")?,
            cumulative: fields::read_number(row, "cumulative")?,
            newest: fields::read_time(row, "newest")?,
            added: fields::read_time(row, "added")?,
            highest: fields::read_number(row, "highest")?,
            last: row.get_bool("last").map_err(|_| invalid_field("last"))?,
            beat: fields::read_number(row, "newest_ballots")? == 0,
        })
    }
}

/// Sums of one producer, in two parts.
struct SummedProducer {
    summary: ProducerSummary,
    totals: Totals,
}

pub(super) async fn sum_ledger(store: &Store, contest: &str) -> Result<LedgerSums, Error> {
    loop {
        let memory = store.memory();
        let witness = memory.sums.find_witness(contest);
        let sums = sum_producers(store, &memory.sums, contest).await?;
        if let Some((added, producer)) = witness {
            let entry = doc! { "contest": contest, "producer": to_binary(producer), "added": to_date(added) };
            if !store
                .check_witness(&memory, contest, entry, Some(order_newest_first()))
                .await?
            {
                continue;
            }
        }
        memory.sums.advance_witness(contest);
        return Ok(sums);
    }
}

pub(super) async fn list_numbers(store: &Store, contest: &str) -> Result<EntryNumbers, Error> {
    let mut numbers = EntryNumbers::default();
    for summary in sum_ledger(store, contest).await?.producers {
        let producer = summary.producer;
        if !summary.has_gaps() {
            numbers.insert(producer, 1..=summary.highest);
            continue;
        }

        let without_gaps = store.memory().sums.get(contest, producer).highest;
        numbers.insert(producer, 1..=without_gaps);
        let later = number_range(contest, producer, without_gaps, None);
        let find = store.collections().ledger.find(later);
        let mut rows = find.projection(doc! { "_id": 0, "number": 1 }).await?;
        while let Some(row) = rows.try_next().await? {
            let number = fields::read_number(&row, "number")?;
            numbers.insert(producer, number..=number);
        }
    }
    Ok(numbers)
}

pub(super) async fn sum_ballots_up_to(
    store: &Store,
    contest: &str,
    producer: Uuid,
    number: u64,
) -> Result<u64, Error> {
    let cached =
        Some(store.memory().sums.get(contest, producer)).filter(|sums| sums.highest <= number);
    let cached = cached.unwrap_or_default();
    Ok(cached.ballots
        + sum_range(store, contest, producer, cached.highest, Some(number))
            .await?
            .ballots)
}

fn order_newest_first() -> Document {
    doc! { "contest": 1, "producer": 1, "number": -1 }
}

async fn sum_producers(
    store: &Store,
    cache: &CachedSums,
    contest: &str,
) -> Result<LedgerSums, Error> {
    let ledger = &store.collections().ledger;
    let mut producers = Vec::new();
    for producer in ledger
        .distinct("producer", doc! { "contest": contest })
        .await?
    {
        let Bson::Binary(id) = producer else {
            return Err(invalid_field("producer"));
        };
        producers.push(Uuid::from_slice(&id.bytes).map_err(|_| invalid_field("producer"))?);
    }

    let summaries = producers
        .into_iter()
        .map(|producer| sum_producer(store, cache, contest, producer));
    let found: Vec<Option<SummedProducer>> = stream::iter(summaries)
        .buffered(MAX_CONCURRENT_COMMANDS)
        .try_collect()
        .await?;
    let mut snapshot = LedgerSums::default();
    for SummedProducer { summary, totals } in found.into_iter().flatten() {
        snapshot.producers.push(summary);
        snapshot.totals.merge(&totals);
    }
    snapshot
        .producers
        .sort_unstable_by_key(|summary| summary.producer);
    Ok(snapshot)
}

/// Sums up one producer; `None` if it has no entries.
async fn sum_producer(
    store: &Store,
    cache: &CachedSums,
    contest: &str,
    producer: Uuid,
) -> Result<Option<SummedProducer>, Error> {
    let all = sum_all_entries(store, cache, contest, producer).await?;
    if all.totals.batches == 0 {
        return Ok(None);
    }
    let summary = ProducerSummary {
        producer,
        entries: all.totals.batches,
        highest: all.highest,
        confirmed: all.confirmed,
        entries_confirmed: count_confirmed_entries(store, cache, contest, producer, &all).await?,
        cumulative: all.cumulative,
        ballots: all.ballots,
        last: all.last,
        beat: all.beat,
        newest: all.newest,
    };
    Ok(Some(SummedProducer {
        summary,
        totals: all.totals,
    }))
}

/// Sums up all entries of a producer, starting from the cached sums.
async fn sum_all_entries(
    store: &Store,
    cache: &CachedSums,
    contest: &str,
    producer: Uuid,
) -> Result<ProducerSums, Error> {
    let mut sums = cache.get(contest, producer);
    // After the producer's last batch there is nothing to add.
    while !sums.last {
        let end = sums.highest + MAX_RANGE_ENTRIES;
        let range = sum_range(store, contest, producer, sums.highest, Some(end)).await?;
        if range.totals.batches == MAX_RANGE_ENTRIES {
            sums = sums.add_later(&range);
            cache.store(contest, producer, &sums);
            continue;
        }
        let rest = sum_range(store, contest, producer, end, None).await?;
        let all = sums.add_later(&range).add_later(&rest);
        if all.has_no_gaps() {
            cache.store(contest, producer, &all);
        }
        return Ok(all);
    }
    Ok(sums)
}

/// Counts the entries up to batch number `confirmed`. Without gaps, all numbers up to the highest exist. Otherwise, a
/// query counts them. It runs after the sums were read. An entry that is written in between may be missing in the sums,
/// but not in this count, so the audit does not call it lost.
async fn count_confirmed_entries(
    store: &Store,
    cache: &CachedSums,
    contest: &str,
    producer: Uuid,
    all: &ProducerSums,
) -> Result<u64, Error> {
    if all.has_no_gaps() {
        return Ok(all.confirmed.min(all.highest));
    }
    let from = cache.get(contest, producer).highest.min(all.confirmed);
    let counted = number_range(contest, producer, from, Some(all.confirmed));
    Ok(from + store.collections().ledger.count_documents(counted).await?)
}

fn number_range(contest: &str, producer: Uuid, above: u64, up_to: Option<u64>) -> Document {
    let mut number = doc! { "$gt": to_i64(above) };
    number.extend(up_to.map(|up_to| ("$lte".to_owned(), to_i64(up_to).into())));
    doc! { "contest": contest, "producer": to_binary(producer), "number": number }
}

/// Sums up the entries with batch numbers above `above`, and up to `up_to` if set. A single query computes all sums, so
/// that they cover the same entries.
async fn sum_range(
    store: &Store,
    contest: &str,
    producer: Uuid,
    above: u64,
    up_to: Option<u64>,
) -> Result<ProducerSums, Error> {
    let sum = |field: &str| doc! { "$sum": format!("${field}") };
    let max = |field: &str| doc! { "$max": format!("${field}") };
    let steps = [
        doc! { "$match": number_range(contest, producer, above, up_to) },
        doc! { "$sort": order_newest_first() },
        doc! { "$group": {
            "_id": "$producer",
            "entries": { "$sum": 1 },
            "highest": { "$first": "$number" },
            "last": { "$first": "$last" },
            "newest_ballots": { "$first": "$ballots" },
            "confirmed": max("confirmed"),
            "cumulative": max("cumulative"),
            "ballots": sum("ballots"),
            "newest": max("time"),
            "added": max("added"),
            "counted": sum("counted"),
            "duplicate": sum("duplicate"),
            "conflicting": sum("conflicting"),
            "over_limit": sum("over_limit"),
            "dead": sum("dead"),
        } },
    ];
    let mut rows = store.collections().ledger.aggregate(steps).await?;
    match rows.try_next().await? {
        Some(row) => ProducerSums::from_document(&row),
        None => Ok(ProducerSums::default()),
    }
}
