//! Sums up the ledger per producer for the audit. A producer numbers its batches without gaps, and entries are never
//! removed. So once the ledger has all entries of a range of numbers, their sums are cached.

use std::collections::HashMap;

use contests::{EntryNumbers, audit::ProducerSummary, standings::Totals};
use futures::{StreamExt, TryStreamExt, stream};
use jiff::Timestamp;
use mongodb::bson::{Document, doc};
use parking_lot::Mutex;
use uuid::Uuid;

use super::{
    MAX_CONCURRENT_COMMANDS, Store,
    fields::{read_number, read_time, to_binary, to_date, to_i64},
};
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
        let all = self.0.lock();
        let found = all
            .get(contest)
            .and_then(|of| of.by_producer.get(&producer));
        found.cloned().unwrap_or_default()
    }

    fn store(&self, contest: &str, producer: Uuid, sums: &ProducerSums) {
        let mut all = self.0.lock();
        let of_contest = all.entry(contest.to_owned()).or_default();
        of_contest.by_producer.insert(producer, sums.clone());
    }

    pub(super) fn forget(&self, contest: &str) {
        self.0.lock().remove(contest);
    }

    fn find_witness(&self, contest: &str) -> Option<(Timestamp, Uuid)> {
        self.0.lock().get(contest)?.witness
    }

    fn advance_witness(&self, contest: &str) {
        if let Some(sums) = self.0.lock().get_mut(contest) {
            let all = sums.by_producer.iter();
            let summed = all.filter(|(_, sums)| sums.totals.batches > 0);
            sums.witness = summed.map(|(producer, sums)| (sums.added, *producer)).max();
        }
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
        let latest = std::cmp::max_by_key(later, self, |sums| sums.highest);
        let mut totals = self.totals;
        totals.merge(&later.totals);
        Self {
            totals,
            ballots: self.ballots + later.ballots,
            confirmed: self.confirmed.max(later.confirmed),
            cumulative: self.cumulative.max(later.cumulative),
            newest: self.newest.max(later.newest),
            added: self.added.max(later.added),
            ..*latest
        }
    }

    /// Returns true if no number up to the highest is missing.
    fn has_no_gaps(&self) -> bool {
        self.totals.batches == self.highest
    }

    fn from_document(row: &Document) -> Result<Self, Error> {
        Ok(Self {
            totals: Totals {
                batches: read_number(row, "entries")?,
                counted: read_number(row, "counted")?,
                duplicate: read_number(row, "duplicate")?,
                conflicting: read_number(row, "conflicting")?,
                over_limit: read_number(row, "over_limit")?,
                dead: read_number(row, "dead")?,
                ..Totals::default()
            },
            ballots: read_number(row, "ballots")?,
            confirmed: read_number(row, "confirmed")?,
            cumulative: read_number(row, "cumulative")?,
            newest: read_time(row, "newest")?,
            added: read_time(row, "added")?,
            highest: read_number(row, "highest")?,
            last: row.get_bool("last")?,
            beat: read_number(row, "newest_ballots")? == 0,
        })
    }
}

pub(super) async fn sum_ledger(store: &Store, contest: &str) -> Result<LedgerSums, Error> {
    loop {
        let memory = store.memory();
        let witness = memory.sums.find_witness(contest);
        let sums = sum_producers(store, &memory.sums, contest).await?;
        if let Some((added, producer)) = witness {
            let entry = doc! { "contest": contest, "producer": to_binary(producer), "added": to_date(added) };
            let order = Some(order_newest_first());
            if !store.check_witness(&memory, contest, entry, order).await? {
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
        let find = store.ledger.find(later);
        let mut rows = find.projection(doc! { "_id": 0, "number": 1 }).await?;
        while let Some(row) = rows.try_next().await? {
            let number = read_number(&row, "number")?;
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
    let mut cached = store.memory().sums.get(contest, producer);
    if cached.highest > number {
        cached = ProducerSums::default();
    }
    let rest = sum_range(store, contest, producer, cached.highest, Some(number)).await?;
    Ok(cached.ballots + rest.ballots)
}

fn order_newest_first() -> Document {
    doc! { "contest": 1, "producer": 1, "number": -1 }
}

async fn sum_producers(
    store: &Store,
    cache: &CachedSums,
    contest: &str,
) -> Result<LedgerSums, Error> {
    let of_contest = doc! { "contest": contest };
    let producers = store.ledger.list_ids("producer", of_contest).await?;
    let mut summed = stream::iter(producers)
        .map(|producer| sum_producer(store, cache, contest, producer))
        .buffered(MAX_CONCURRENT_COMMANDS);

    let mut sums = LedgerSums::default();
    while let Some((summary, totals)) = summed.try_next().await? {
        if summary.entries > 0 {
            sums.producers.push(summary);
            sums.totals.merge(&totals);
        }
    }
    Ok(sums)
}

/// Sums up one producer.
async fn sum_producer(
    store: &Store,
    cache: &CachedSums,
    contest: &str,
    producer: Uuid,
) -> Result<(ProducerSummary, Totals), Error> {
    let all = sum_all_entries(store, cache, contest, producer).await?;

    // With gaps, the entries are counted after the sums were read. An entry that is written in between may be missing in
    // the sums, but not in this count, so the audit does not call it lost.
    let entries_confirmed = if all.has_no_gaps() {
        all.confirmed.min(all.highest)
    } else {
        let from = cache.get(contest, producer).highest.min(all.confirmed);
        let later = number_range(contest, producer, from, Some(all.confirmed));
        from + store.ledger.count_documents(later).await?
    };

    let summary = ProducerSummary {
        producer,
        entries: all.totals.batches,
        highest: all.highest,
        confirmed: all.confirmed,
        entries_confirmed,
        cumulative: all.cumulative,
        ballots: all.ballots,
        last: all.last,
        beat: all.beat,
        newest: all.newest,
    };
    Ok((summary, all.totals))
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

    let mut rows = store.ledger.aggregate(steps).await?;
    match rows.try_next().await? {
        Some(row) => ProducerSums::from_document(&row),
        None => Ok(ProducerSums::default()),
    }
}
