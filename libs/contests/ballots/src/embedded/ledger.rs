//! Tables of the ledger.

use std::ops::RangeInclusive;

use contests::{EntryNumbers, LedgerEntry, audit::ProducerSummary, standings::Totals};
use jiff::Timestamp;
use rusqlite::{Connection, OptionalExtension, Transaction, params, types::Type};
use uuid::Uuid;

use super::{find_contest, find_or_add_contest};
use crate::{LedgerContest, LedgerSums, StoredEntry, pages::MAX_PAGE_ENTRIES};

/// Page size at which reading stops, in bytes. One entry can have megabytes if its tallies have thousands of keys.
const PAGE_BYTES: usize = 1 << 20;

/// An entry that is ready to be written.
pub(super) struct EntryRow {
    entry: LedgerEntry,
    body: Vec<u8>,
}

impl EntryRow {
    pub(super) fn new(entry: &LedgerEntry) -> Self {
        let body = serde_json::to_vec(entry).expect("an entry has string keys only");
        Self {
            entry: entry.clone(),
            body,
        }
    }
}

pub(super) fn write_entry(tx: &Transaction<'_>, row: EntryRow) -> rusqlite::Result<StoredEntry> {
    let stored = tx
        .prepare_cached("SELECT body FROM entry WHERE batch = ?1")?
        .query_row([row.entry.batch.as_bytes()], read_entry)
        .optional()?;
    if let Some(entry) = stored {
        return Ok(StoredEntry {
            entry,
            is_new: false,
        });
    }

    let EntryRow { entry, body } = row;
    let contest = find_or_add_contest(tx, &entry.contest)?;
    tx.prepare_cached(
        "INSERT INTO entry (batch, contest, producer, place, cumulative, confirmed, last, time, ballots,
           counted, duplicate, conflicting, over_limit, dead, body, slot, added)
         VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?13, ?14, ?15, 0, 0)",
    )?
    .execute(params![
        entry.batch.as_bytes(),
        contest,
        entry.producer.as_bytes(),
        to_i64(entry.number),
        to_i64(entry.cumulative),
        to_i64(entry.confirmed),
        entry.last,
        entry.time.as_millisecond(),
        to_i64(entry.ballots),
        to_i64(entry.counted),
        to_i64(entry.duplicate),
        to_i64(entry.conflicting),
        to_i64(entry.over_limit),
        to_i64(entry.dead),
        body,
    ])?;
    Ok(StoredEntry {
        entry,
        is_new: true,
    })
}

/// Converts to SQLite's signed integers. Numbers from 2^63 on, which no valid producer reaches, are capped.
fn to_i64(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

/// Reads a count or sum, which is never negative.
pub(super) fn read_count(row: &rusqlite::Row<'_>, column: usize) -> rusqlite::Result<u64> {
    row.get(column)
        .map(|found: i64| u64::try_from(found).unwrap_or(0))
}

/// Converts a row limit for SQLite.
pub(super) fn to_limit(limit: usize) -> i64 {
    i64::try_from(limit).unwrap_or(i64::MAX)
}

/// Reads the entry whose body is in the first column.
fn read_entry(row: &rusqlite::Row<'_>) -> rusqlite::Result<LedgerEntry> {
    serde_json::from_slice(row.get_ref(0)?.as_blob()?)
        .map_err(|e| rusqlite::Error::FromSqlConversionFailure(0, Type::Blob, Box::new(e)))
}

/// Reads entries until the page is full.
fn read_page(mut rows: rusqlite::Rows<'_>) -> rusqlite::Result<Vec<LedgerEntry>> {
    let mut page = Vec::new();
    let mut bytes = 0;
    while bytes < PAGE_BYTES && page.len() < MAX_PAGE_ENTRIES {
        let Some(row) = rows.next()? else { break };
        bytes += row.get_ref(0)?.as_blob()?.len();
        page.push(read_entry(row)?);
    }
    Ok(page)
}

/// Returns the `batch` after which a page starts; empty for the first page.
fn lower_bound(after: Option<Uuid>) -> Vec<u8> {
    after.map(|id| id.as_bytes().to_vec()).unwrap_or_default()
}

pub(super) fn list_entries(
    db: &Connection,
    contest: &str,
    after: Option<Uuid>,
) -> rusqlite::Result<Vec<LedgerEntry>> {
    let sql = "SELECT body FROM entry WHERE contest = ?1 AND batch > ?2 ORDER BY batch";
    let parameters = params![find_contest(db, contest)?, lower_bound(after)];
    read_page(db.prepare_cached(sql)?.query(parameters)?)
}

pub(super) fn list_numbered(
    db: &Connection,
    contest: &str,
    producer: Uuid,
    numbers: RangeInclusive<u64>,
) -> rusqlite::Result<Vec<LedgerEntry>> {
    let sql = "SELECT body FROM entry WHERE contest = ?1 AND producer = ?2 AND place BETWEEN ?3 AND ?4 ORDER BY place";
    let [first, last] = [*numbers.start(), *numbers.end()].map(to_i64);
    let parameters = params![find_contest(db, contest)?, producer.as_bytes(), first, last];
    read_page(db.prepare_cached(sql)?.query(parameters)?)
}

pub(super) fn find_entry(
    db: &Connection,
    contest: &str,
    batch: Uuid,
) -> rusqlite::Result<Option<LedgerEntry>> {
    db.prepare_cached("SELECT body FROM entry WHERE batch = ?1 AND contest = ?2")?
        .query_row(
            params![batch.as_bytes(), find_contest(db, contest)?],
            read_entry,
        )
        .optional()
}

pub(super) fn list_numbers(db: &Connection, contest: &str) -> rusqlite::Result<EntryNumbers> {
    let contest = find_contest(db, contest)?;
    let sql =
        "SELECT producer, count(*), max(place) FROM entry WHERE contest = ?1 GROUP BY producer";
    let mut select = db.prepare_cached(sql)?;
    let mut producers = select.query([contest])?;

    let mut numbers = EntryNumbers::default();
    while let Some(row) = producers.next()? {
        let (producer, highest) = (read_uuid(row, 0)?, read_count(row, 2)?);
        if read_count(row, 1)? == highest {
            numbers.insert(producer, 1..=highest);
            continue;
        }

        let mut select =
            db.prepare_cached("SELECT place FROM entry WHERE contest = ?1 AND producer = ?2")?;
        for number in select.query_map(params![contest, producer.as_bytes()], |row| {
            read_count(row, 0)
        })? {
            let number = number?;
            numbers.insert(producer, number..=number);
        }
    }
    Ok(numbers)
}

/// Leaves out contests with logged ballots but no entry yet.
pub(super) fn list_contests(db: &Connection) -> rusqlite::Result<Vec<LedgerContest>> {
    let sql = "SELECT name, generation FROM contest
               WHERE EXISTS (SELECT 1 FROM entry WHERE entry.contest = contest.number) ORDER BY name";
    db.prepare_cached(sql)?
        .query_map([], |row| {
            Ok(LedgerContest {
                name: row.get(0)?,
                generation: row.get(1)?,
            })
        })?
        .collect()
}

pub(super) fn start_generation(
    tx: &Transaction<'_>,
    contest: &str,
    from: u32,
) -> rusqlite::Result<bool> {
    let sql = "UPDATE contest SET generation = generation + 1 WHERE name = ?1 AND generation = ?2";
    Ok(tx.prepare_cached(sql)?.execute(params![contest, from])? == 1)
}

pub(super) fn sum_ledger(db: &Connection, contest: &str) -> rusqlite::Result<LedgerSums> {
    let Some(contest) = find_contest(db, contest)? else {
        return Ok(LedgerSums::default());
    };
    let totals = "SELECT count(*), coalesce(sum(counted), 0), coalesce(sum(duplicate), 0),
                    coalesce(sum(conflicting), 0), coalesce(sum(over_limit), 0), coalesce(sum(dead), 0)
                  FROM entry WHERE contest = ?1";
    let totals = db.prepare_cached(totals)?.query_row([contest], |row| {
        Ok(Totals {
            batches: read_count(row, 0)?,
            counted: read_count(row, 1)?,
            duplicate: read_count(row, 2)?,
            conflicting: read_count(row, 3)?,
            over_limit: read_count(row, 4)?,
            dead: read_count(row, 5)?,
            ..Totals::default()
        })
    })?;
    // SQLite takes the other columns from the row with max(place).
    let newest = "SELECT producer, last, ballots, max(place) FROM entry WHERE contest = ?1 GROUP BY producer";
    let newest: Vec<(Uuid, bool, u64)> = db
        .prepare_cached(newest)?
        .query_map([contest], |row| {
            Ok((read_uuid(row, 0)?, row.get(1)?, read_count(row, 2)?))
        })?
        .collect::<rusqlite::Result<_>>()?;
    let producers = newest.into_iter().map(|(producer, last, ballots)| {
        sum_producer(db, contest, producer).map(|found| ProducerSummary {
            last,
            beat: ballots == 0,
            ..found
        })
    });
    Ok(LedgerSums {
        totals,
        producers: producers.collect::<rusqlite::Result<_>>()?,
    })
}

fn sum_producer(
    db: &Connection,
    contest: i64,
    producer: Uuid,
) -> rusqlite::Result<ProducerSummary> {
    let sql =
        "SELECT count(*), max(place), max(confirmed), max(cumulative), sum(ballots), max(time)
               FROM entry WHERE contest = ?1 AND producer = ?2";
    let found =
        db.prepare_cached(sql)?
            .query_row(params![contest, producer.as_bytes()], |row| {
                Ok(ProducerSummary {
                    producer,
                    entries: read_count(row, 0)?,
                    highest: read_count(row, 1)?,
                    confirmed: read_count(row, 2)?,
                    entries_confirmed: 0,
                    cumulative: read_count(row, 3)?,
                    ballots: read_count(row, 4)?,
                    last: false,
                    beat: false,
                    newest: to_timestamp(row.get(5)?),
                })
            })?;
    let sql = "SELECT count(*) FROM entry WHERE contest = ?1 AND producer = ?2 AND place <= ?3";
    let parameters = params![contest, producer.as_bytes(), to_i64(found.confirmed)];
    let entries_confirmed = db
        .prepare_cached(sql)?
        .query_row(parameters, |row| read_count(row, 0))?;
    Ok(ProducerSummary {
        entries_confirmed,
        ..found
    })
}

pub(super) fn sum_ballots_up_to(
    db: &Connection,
    contest: &str,
    producer: Uuid,
    number: u64,
) -> rusqlite::Result<u64> {
    let Some(contest) = find_contest(db, contest)? else {
        return Ok(0);
    };
    let sql = "SELECT coalesce(sum(ballots), 0) FROM entry WHERE contest = ?1 AND producer = ?2 AND place <= ?3";
    db.prepare_cached(sql)?.query_row(
        params![contest, producer.as_bytes(), to_i64(number)],
        |row| read_count(row, 0),
    )
}

/// Converts milliseconds since 1970.
pub(super) fn to_timestamp(milliseconds: i64) -> Timestamp {
    Timestamp::from_millisecond(milliseconds).unwrap_or(Timestamp::MIN)
}

/// Reads a UUID column.
fn read_uuid(row: &rusqlite::Row<'_>, column: usize) -> rusqlite::Result<Uuid> {
    let bytes = row.get_ref(column)?.as_blob()?;
    Uuid::from_slice(bytes)
        .map_err(|e| rusqlite::Error::FromSqlConversionFailure(column, Type::Blob, Box::new(e)))
}
