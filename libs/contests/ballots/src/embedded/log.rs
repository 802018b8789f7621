//! Reads log rows from the bodies of batches.

use contests::{BallotVerdict, Batch};
use jiff::Timestamp;
use rusqlite::{Connection, Row, Transaction, params, types::Type};
use uuid::Uuid;

use super::{
    find_contest,
    ids::{edit_buckets, find_batches},
    insert::decode_verdicts,
    ledger::{read_count, to_limit},
};
use crate::{
    BallotCounts, LogPage, LoggedBallot, UnfinishedBatch,
    ids::{IdEdit, group_ids},
    page_reader::{LogPosition, PageReader, list_counted},
};

/// Maximum number of batches deleted per transaction, because other writers wait meanwhile.
const MAX_DELETED_BATCHES: usize = 8;

/// Decodes a row that begins with the columns `body` and `verdicts`.
pub(super) fn read_batch<'r>(
    row: &'r Row<'_>,
) -> rusqlite::Result<(Batch<'r>, Vec<BallotVerdict>)> {
    let batch = Batch::decode_logged(row.get_ref(0)?.as_blob()?)
        .map_err(|e| rusqlite::Error::FromSqlConversionFailure(0, Type::Blob, Box::new(e)))?;
    Ok((batch, decode_verdicts(row.get_ref(1)?.as_blob()?)))
}

pub(super) fn query_log(
    db: &Connection,
    contest: &str,
    mut reader: PageReader,
) -> rusqlite::Result<LogPage> {
    let Some(contest) = find_contest(db, contest)? else {
        return Ok(LogPage::default());
    };
    let since = reader
        .query
        .since
        .map_or(i64::MIN, |since| since.as_millisecond());
    let LogPosition { time, order, .. } = reader.start;
    let number = i64::try_from(order).unwrap_or(i64::MAX);

    let mut select;
    let mut rows = if let Some(id) = &reader.query.id {
        // The plus signs make SQLite look up rows by batch instead of scanning the index of times.
        let sql = "SELECT body, verdicts, number FROM log
                   WHERE batch IN (SELECT unhex(value, '-') FROM json_each(?5)) AND +contest = ?1
                   AND (time, number) <= (?2, ?3) AND +time >= ?4 ORDER BY time DESC, number DESC";
        let batches =
            serde_json::to_string(&find_batches(db, contest, id)?).expect("a list of ids");
        select = db.prepare_cached(sql)?;
        select.query(params![contest, time, number, since, batches])?
    } else {
        let sql = "SELECT body, verdicts, number FROM log
                   WHERE contest = ?1 AND (time, number) <= (?2, ?3) AND time >= ?4 ORDER BY time DESC, number DESC";
        select = db.prepare_cached(sql)?;
        select.query(params![contest, time, number, since])?
    };

    while let Some(row) = rows.next()? {
        let (batch, verdicts) = read_batch(row)?;
        if !reader.add_batch(read_count(row, 2)?.into(), &batch, &verdicts) {
            break;
        }
    }
    Ok(reader.page)
}

pub(super) fn read_counted(
    db: &Connection,
    batches: &[Uuid],
) -> rusqlite::Result<Vec<LoggedBallot>> {
    let mut select = db.prepare_cached("SELECT body, verdicts FROM log WHERE batch = ?1")?;
    let mut counted = Vec::new();
    for id in batches {
        if let Some(row) = select.query([id.as_bytes()])?.next()? {
            let (batch, verdicts) = read_batch(row)?;
            counted.extend(list_counted(&batch, &verdicts));
        }
    }
    Ok(counted)
}

pub(super) fn list_unfinished(
    db: &Connection,
    contest: &str,
) -> rusqlite::Result<Vec<UnfinishedBatch>> {
    let sql = "SELECT body FROM log WHERE contest = (SELECT number FROM contest WHERE name = ?1)
               AND NOT EXISTS (SELECT 1 FROM entry WHERE entry.batch = log.batch)";
    let mut select = db.prepare_cached(sql)?;
    let bodies = select.query_map([contest], |row| row.get::<_, Vec<u8>>(0))?;
    bodies
        .map(|body| Ok(UnfinishedBatch::Whole(body?.into())))
        .collect()
}

pub(super) fn count_ballots(db: &Connection, contest: &str) -> rusqlite::Result<BallotCounts> {
    let Some(contest) = find_contest(db, contest)? else {
        return Ok(BallotCounts::default());
    };
    let sql = "SELECT coalesce(sum(counted), 0), coalesce(sum(over_limit), 0) FROM log WHERE contest = ?1";
    db.prepare_cached(sql)?.query_row([contest], |row| {
        Ok(BallotCounts {
            counted: read_count(row, 0)?,
            over_limit: read_count(row, 1)?,
        })
    })
}

pub(super) fn delete_expired(
    tx: &Transaction<'_>,
    contest: &str,
    before: Timestamp,
) -> rusqlite::Result<u64> {
    let Some(contest) = find_contest(tx, contest)? else {
        return Ok(0);
    };
    let sql = "SELECT body, verdicts, number FROM log WHERE contest = ?1 AND time < ?2 ORDER BY time, number LIMIT ?3";
    let mut select = tx.prepare_cached(sql)?;
    let mut delete_batch = tx.prepare_cached("DELETE FROM log WHERE number = ?1")?;
    let mut found = select.query(params![
        contest,
        before.as_millisecond(),
        to_limit(MAX_DELETED_BATCHES)
    ])?;
    let mut deleted = 0;
    while let Some(row) = found.next()? {
        let (batch, verdicts) = read_batch(row)?;
        edit_buckets(
            tx,
            contest,
            IdEdit::Release,
            group_ids([(&batch, &verdicts[..])]),
        )?;
        let number: i64 = row.get(2)?;
        deleted += u64::try_from(delete_batch.execute([number])?).unwrap_or(0);
    }
    drop(found);
    if deleted > 0 {
        ::embedded::note_erasure(tx)?;
    }
    Ok(deleted)
}
