//! The ledger and the seals of rounds.

use async_trait::async_trait;
use contests::{EntryNumbers, LedgerEntry, audit::ProducerSummary, seal::Seal, standings::Totals};
use jiff::Timestamp;
use rusqlite::{Connection, OptionalExtension, Row, Rows, Transaction, params};
use uuid::Uuid;

use super::{EmbeddedBallots, find_or_add_contest, read_count, to_i64, to_sql_error};
use crate::{
    EntryRange, Error, Ledger, LedgerContest, LedgerSums, StoredEntry, measure::measure_operation,
    pages::MAX_PAGE_ENTRIES,
};

/// Page size at which reading stops, in bytes. One entry can have megabytes if its tallies have thousands of keys.
const PAGE_BYTES: usize = 1 << 20;

#[async_trait]
impl Ledger for EmbeddedBallots {
    async fn write_entries(&self, entries: &[LedgerEntry]) -> Result<Vec<StoredEntry>, Error> {
        let mut rows = Vec::new();
        for entry in entries {
            rows.push((entry.clone(), serde_json::to_vec(entry)?));
        }

        self.write("freeze", move |tx| {
            let rows = rows.into_iter();
            rows.map(|(entry, body)| write_entry(tx, entry, &body))
                .collect()
        })
        .await
    }

    async fn read_entries(
        &self,
        contest: &str,
        range: &EntryRange,
    ) -> Result<Vec<LedgerEntry>, Error> {
        let range = range.clone();
        self.scan("entries", contest, move |db, contest| match range {
            EntryRange::After(after) => {
                let sql = "SELECT body FROM entry WHERE contest = ?1 AND batch > coalesce(?2, x'') ORDER BY batch";
                let after = after.map(Uuid::into_bytes);
                read_page(db.prepare_cached(sql)?.query((contest, after))?)
            }
            EntryRange::Numbered(producer, numbers) => {
                let sql = "SELECT body FROM entry WHERE contest = ?1 AND producer = ?2 AND place BETWEEN ?3 AND ?4 ORDER BY place";
                let [first, last] = [*numbers.start(), *numbers.end()].map(to_i64);
                let parameters = (contest, producer.into_bytes(), first, last);
                read_page(db.prepare_cached(sql)?.query(parameters)?)
            }
        })
        .await
    }

    async fn find_entry(&self, contest: &str, batch: Uuid) -> Result<Option<LedgerEntry>, Error> {
        let found = self.scan("entry", contest, move |db, _| find_entry(db, batch));
        Ok(found.await?.filter(|entry| entry.contest == contest))
    }

    async fn list_numbers(&self, contest: &str) -> Result<EntryNumbers, Error> {
        self.scan("numbers", contest, list_numbers).await
    }

    async fn sum_ledger(&self, contest: &str) -> Result<LedgerSums, Error> {
        self.scan("snapshot", contest, sum_ledger).await
    }

    async fn sum_ballots_up_to(
        &self,
        contest: &str,
        producer: Uuid,
        number: u64,
    ) -> Result<u64, Error> {
        let sum = self.scan("snapshot", contest, move |db, contest| {
            sum_up_to(db, contest, producer, number)
        });
        Ok(sum.await?.1)
    }

    async fn replace_increments(&self, entry: &LedgerEntry) -> Result<(), Error> {
        let sql = "UPDATE entry SET body = ?2 WHERE batch = ?1";
        let parameters = (entry.batch.into_bytes(), serde_json::to_vec(entry)?);
        let updated = self.write("erase", move |tx| tx.execute(sql, parameters));
        updated.await.map(drop)
    }

    /// Leaves out contests with logged ballots but no entry yet.
    async fn list_contests(&self) -> Result<Vec<LedgerContest>, Error> {
        let sql = "SELECT name, generation FROM contest
            WHERE EXISTS (SELECT 1 FROM entry WHERE entry.contest = contest.number) ORDER BY name";
        let scan = self.database.scan(move |db| {
            let mut select = db.prepare_cached(sql)?;
            let rows = select.query_map([], |row| {
                let (name, generation) = row.try_into()?;
                Ok(LedgerContest { name, generation })
            });
            rows?.collect()
        });
        measure_operation("contests", async { Ok(scan.await?) }).await
    }

    async fn start_generation(&self, contest: &str, from: u32) -> Result<bool, Error> {
        let sql =
            "UPDATE contest SET generation = generation + 1 WHERE name = ?1 AND generation = ?2";
        let parameters = (contest.to_owned(), from);
        let updated = self.write("advance", move |tx| tx.execute(sql, parameters));
        Ok(updated.await? == 1)
    }

    async fn read_seal(&self, contest: &str) -> Result<Option<Seal>, Error> {
        let sql = "SELECT (SELECT body FROM seal WHERE contest = ?1)";
        let text: Option<String> = self.database.read(|db| {
            db.prepare_cached(sql)?
                .query_row([contest], |row| row.get(0))
        })?;
        Ok(text.as_deref().map(serde_json::from_str).transpose()?)
    }

    async fn replace_seal(
        &self,
        contest: &str,
        old: Option<&Seal>,
        new: &Seal,
    ) -> Result<(), Error> {
        let sql = "REPLACE INTO seal SELECT ?1, ?3 WHERE (SELECT body FROM seal WHERE contest = ?1) IS ?2";
        let old = old.map(serde_json::to_string).transpose()?;
        let parameters = (contest.to_owned(), old, serde_json::to_string(new)?);
        let replaced = self.write("seal", move |tx| tx.execute(sql, parameters));
        replaced.await.map(drop)
    }
}

fn write_entry(
    tx: &Transaction<'_>,
    entry: LedgerEntry,
    body: &[u8],
) -> rusqlite::Result<StoredEntry> {
    let stored = find_entry(tx, entry.batch)?;
    let is_new = stored.is_none();
    if is_new {
        let sql = "INSERT INTO entry (batch, contest, producer, place, cumulative, confirmed, last, time, ballots,
                counted, duplicate, conflicting, over_limit, dead, body, slot, added)
            VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?13, ?14, ?15, 0, 0)";
        tx.prepare_cached(sql)?.execute(params![
            entry.batch.as_bytes(),
            find_or_add_contest(tx, &entry.contest)?,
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
    }

    let entry = stored.unwrap_or(entry);
    Ok(StoredEntry { entry, is_new })
}

/// Reads the entry whose body is in the first column.
fn read_entry(row: &Row<'_>) -> rusqlite::Result<LedgerEntry> {
    serde_json::from_slice(row.get_ref(0)?.as_blob()?).map_err(to_sql_error)
}

/// Reads entries until the page is full.
fn read_page(mut rows: Rows<'_>) -> rusqlite::Result<Vec<LedgerEntry>> {
    let mut page = Vec::new();
    let mut bytes = 0;
    while bytes < PAGE_BYTES && page.len() < MAX_PAGE_ENTRIES {
        let Some(row) = rows.next()? else { break };
        bytes += row.get_ref(0)?.as_blob()?.len();
        page.push(read_entry(row)?);
    }
    Ok(page)
}

fn find_entry(db: &Connection, batch: Uuid) -> rusqlite::Result<Option<LedgerEntry>> {
    let mut select = db.prepare_cached("SELECT body FROM entry WHERE batch = ?1")?;
    select.query_row([batch.as_bytes()], read_entry).optional()
}

fn list_numbers(db: &Connection, contest: i64) -> rusqlite::Result<EntryNumbers> {
    let sql =
        "SELECT producer, count(*), max(place) FROM entry WHERE contest = ?1 GROUP BY producer";
    let mut select = db.prepare_cached(sql)?;
    let mut producers = select.query([contest])?;

    let mut numbers = EntryNumbers::default();
    while let Some(row) = producers.next()? {
        let (producer, highest) = (Uuid::from_bytes(row.get(0)?), read_count(row, 2)?);
        if read_count(row, 1)? == highest {
            numbers.insert(producer, 1..=highest);
            continue;
        }

        let sql = "SELECT place FROM entry WHERE contest = ?1 AND producer = ?2";
        let mut select = db.prepare_cached(sql)?;
        for number in select.query_map((contest, producer.as_bytes()), |row| read_count(row, 0))? {
            let number = number?;
            numbers.insert(producer, number..=number);
        }
    }
    Ok(numbers)
}

fn sum_ledger(db: &Connection, contest: i64) -> rusqlite::Result<LedgerSums> {
    let sql = "SELECT producer, count(*), max(place), max(confirmed), max(cumulative), sum(ballots), max(time),
            sum(counted), sum(duplicate), sum(conflicting), sum(over_limit), sum(dead)
        FROM entry WHERE contest = ?1 GROUP BY producer ORDER BY producer";
    let newest = "SELECT last, ballots = 0 FROM entry WHERE contest = ?1 AND producer = ?2 ORDER BY place DESC LIMIT 1";
    let (mut select, mut newest) = (db.prepare_cached(sql)?, db.prepare_cached(newest)?);
    let mut producers = select.query([contest])?;

    let mut sums = LedgerSums::default();
    while let Some(row) = producers.next()? {
        let (id, confirmed) = (row.get(0)?, read_count(row, 3)?);
        let producer = Uuid::from_bytes(id);
        let (last, beat) = newest.query_row((contest, id), |row| row.try_into())?;
        sums.producers.push(ProducerSummary {
            producer,
            entries: read_count(row, 1)?,
            highest: read_count(row, 2)?,
            confirmed,
            entries_confirmed: sum_up_to(db, contest, producer, confirmed)?.0,
            cumulative: read_count(row, 4)?,
            ballots: read_count(row, 5)?,
            last,
            beat,
            newest: Timestamp::from_millisecond(row.get(6)?).map_err(to_sql_error)?,
        });

        sums.totals.merge(&Totals {
            batches: read_count(row, 1)?,
            counted: read_count(row, 7)?,
            duplicate: read_count(row, 8)?,
            conflicting: read_count(row, 9)?,
            over_limit: read_count(row, 10)?,
            dead: read_count(row, 11)?,
            ..Totals::default()
        });
    }
    Ok(sums)
}

/// Returns how many entries and ballots a producer has up to a batch number.
fn sum_up_to(
    db: &Connection,
    contest: i64,
    producer: Uuid,
    number: u64,
) -> rusqlite::Result<(u64, u64)> {
    let sql = "SELECT count(*), sum(ballots) FROM entry WHERE contest = ?1 AND producer = ?2 AND place <= ?3";
    let parameters = (contest, producer.as_bytes(), to_i64(number));
    db.prepare_cached(sql)?.query_row(parameters, |row| {
        Ok((read_count(row, 0)?, read_count(row, 1)?))
    })
}
