//! The log, whose rows are read from the bodies of batches.

use async_trait::async_trait;
use contests::{BallotVerdict, LedgerEntry, forgetting::Forgetting};
use jiff::Timestamp;
use rusqlite::{Connection, Transaction, params};

use super::{
    EmbeddedBallots,
    batch_row::read_batch,
    claims, erasure, find_contest,
    ids::{edit_buckets, find_batches},
    insert::{PreparedBatch, log_batch},
    read_count, to_i64,
};
use crate::{
    BallotCounts, BallotLog, Error, IncomingBatch, LogPage, LogQuery, LoggedBallot,
    UnfinishedBatch,
    ids::{IdEdit, group_ids},
    page_reader::{LogPosition, PageReader, list_counted},
    read_permits::{PERMIT_TIMEOUT, ReadPermits},
};

/// Maximum number of batches deleted per transaction, because other writers wait meanwhile.
const MAX_DELETED_BATCHES: u8 = 8;

#[async_trait]
impl BallotLog for EmbeddedBallots {
    async fn log_batches(
        &self,
        batches: &[IncomingBatch<'_>],
    ) -> Result<Vec<Vec<BallotVerdict>>, Error> {
        let prepared = Vec::from_iter(batches.iter().map(PreparedBatch::new)).into_iter();
        self.write("insert", move |tx| {
            prepared.map(|batch| log_batch(tx, batch)).collect()
        })
        .await
    }

    async fn query_log(&self, contest: &str, query: &LogQuery) -> Result<LogPage, Error> {
        self.search(&self.searches, contest, query).await
    }

    async fn read_counted(
        &self,
        contest: &str,
        entries: &[&LedgerEntry],
    ) -> Result<Vec<LoggedBallot>, Error> {
        let batches = Vec::from_iter(entries.iter().map(|entry| entry.batch));
        self.scan("batches", contest, move |db, _| {
            let mut select =
                db.prepare_cached("SELECT body, verdicts FROM log WHERE batch = ?1")?;
            let mut counted = Vec::new();
            for id in batches {
                if let Some(row) = select.query([id.as_bytes()])?.next()? {
                    let (batch, verdicts) = read_batch(row)?;
                    counted.extend(list_counted(&batch, &verdicts));
                }
            }
            Ok(counted)
        })
        .await
    }

    async fn find_decided(&self, contest: &str, id: &str) -> Result<Option<LoggedBallot>, Error> {
        // One transaction logs a ballot and decides on it. An id has one row per tenant.
        let query = LogQuery {
            id: Some(id.to_owned()),
            limit: usize::MAX,
            ..LogQuery::default()
        };
        let page = self.search(&self.receipts, contest, &query).await?;
        let public = page.rows.into_iter().filter(|row| row.tenant.is_empty());
        Ok(public.min_by_key(|row| row.is_late))
    }

    async fn count_ballots(&self, contest: &str) -> Result<BallotCounts, Error> {
        let sql = "SELECT sum(counted), sum(over_limit) FROM log WHERE contest = ?1";
        self.scan("logged", contest, move |db, contest| {
            db.prepare_cached(sql)?.query_row([contest], |row| {
                Ok(BallotCounts {
                    counted: read_count(row, 0)?,
                    over_limit: read_count(row, 1)?,
                })
            })
        })
        .await
    }

    async fn delete_expired(&self, contest: &str, before: Timestamp) -> Result<u64, Error> {
        let contest = contest.to_owned();
        let deleted = self.write("expire", move |tx| delete_expired(tx, &contest, before));
        deleted.await
    }

    async fn delete_expired_places(&self, contest: &str) -> Result<(), Error> {
        claims::delete_expired_places(self, contest).await
    }

    async fn list_unfinished(&self, contest: &str) -> Result<Vec<UnfinishedBatch>, Error> {
        let sql = "SELECT body FROM log WHERE contest = ?1 AND NOT EXISTS (SELECT 1 FROM entry WHERE entry.batch = log.batch)";
        self.scan("batches", contest, move |db, contest| {
            db.prepare_cached(sql)?
                .query_map([contest], |row| {
                    Ok(UnfinishedBatch::Whole(row.get::<_, Vec<u8>>(0)?.into()))
                })?
                .collect()
        })
        .await
    }

    async fn forget_voter(&self, contest: &str, voter: &Forgetting) -> Result<u64, Error> {
        erasure::forget_voter(self, contest, voter).await
    }
}

impl EmbeddedBallots {
    async fn search(
        &self,
        permits: &ReadPermits,
        contest: &str,
        query: &LogQuery,
    ) -> Result<LogPage, Error> {
        let reader = PageReader::new(query)?;
        let _permit = permits.acquire(PERMIT_TIMEOUT).await?;
        self.scan("query", contest, move |db, contest| {
            read_page(db, contest, reader)
        })
        .await
    }
}

fn read_page(db: &Connection, contest: i64, mut reader: PageReader) -> rusqlite::Result<LogPage> {
    let since = reader
        .query
        .since
        .map_or(i64::MIN, Timestamp::as_millisecond);
    let LogPosition { time, order, .. } = reader.start;

    let mut select;
    let mut rows = if let Some(id) = &reader.query.id {
        // The plus signs make SQLite look up rows by batch instead of scanning the index of times.
        let sql = "SELECT body, verdicts, number FROM log
            WHERE batch IN (SELECT unhex(value, '-') FROM json_each(?5)) AND +contest = ?1
            AND (time, number) <= (?2, ?3) AND +time >= ?4 ORDER BY time DESC, number DESC";
        let batches = serde_json::json!(find_batches(db, contest, id)?).to_string();
        select = db.prepare_cached(sql)?;
        select.query(params![contest, time, to_i64(order), since, batches])?
    } else {
        let sql = "SELECT body, verdicts, number FROM log
            WHERE contest = ?1 AND (time, number) <= (?2, ?3) AND time >= ?4 ORDER BY time DESC, number DESC";
        select = db.prepare_cached(sql)?;
        select.query([contest, time, to_i64(order), since])?
    };

    while let Some(row) = rows.next()? {
        let (batch, verdicts) = read_batch(row)?;
        if !reader.add_batch(read_count(row, 2)?.into(), &batch, &verdicts) {
            break;
        }
    }
    Ok(reader.page)
}

fn delete_expired(tx: &Transaction<'_>, contest: &str, before: Timestamp) -> rusqlite::Result<u64> {
    let Some(contest) = find_contest(tx, contest)? else {
        return Ok(0);
    };
    let sql = "DELETE FROM log WHERE number IN (
            SELECT number FROM log WHERE contest = ?1 AND time < ?2 ORDER BY time, number LIMIT ?3)
        RETURNING body, verdicts";
    let mut delete = tx.prepare_cached(sql)?;
    let mut rows = delete.query((contest, before.as_millisecond(), MAX_DELETED_BATCHES))?;

    let mut deleted = 0;
    while let Some(row) = rows.next()? {
        let (batch, verdicts) = read_batch(row)?;
        let ids = group_ids([(&batch, &verdicts[..])]);
        edit_buckets(tx, contest, IdEdit::Release, ids)?;
        deleted += 1;
    }
    if deleted > 0 {
        ::embedded::note_erasure(tx)?;
    }
    Ok(deleted)
}
