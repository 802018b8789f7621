//! Reads log rows from the bodies of batches.

use contests::{BallotId, BallotVerdict, Batch};
use jiff::Timestamp;
use rusqlite::{Connection, OptionalExtension, Transaction, params, types::Type};
use uuid::Uuid;

use super::{
    find_contest,
    insert::verdict_from_code,
    ledger::{read_count, to_limit},
};
use crate::{BallotCounts, Error, LogPage, LogQuery, LoggedBallot, key};

/// Maximum number of ballots scanned per page, which bounds the cost of a filter without matches.
const MAX_SCANNED_BALLOTS: usize = 100_000;
/// Maximum number of batches deleted per transaction, because other writers wait meanwhile.
const MAX_DELETED_BATCHES: usize = 8;

/// Position of a ballot in the log. The next page starts with the next older ballot.
pub(super) struct LogPosition {
    time: i64,
    number: i64,
    position: usize,
}

impl LogPosition {
    /// Returns the position from which a query reads.
    pub(super) fn from_query(query: &LogQuery) -> Result<Self, Error> {
        let before = query
            .until
            .map_or(i64::MAX, |until| until.as_millisecond() - 1);
        let newest = Self {
            time: before,
            number: i64::MAX,
            position: usize::MAX,
        };
        let Some(cursor) = &query.cursor else {
            return Ok(newest);
        };
        let position = Self::from_cursor(cursor).ok_or_else(Error::invalid_cursor)?;
        Ok(if position.time > before {
            newest
        } else {
            position
        })
    }

    fn from_cursor(cursor: &str) -> Option<Self> {
        let mut parts = cursor.split('-');
        let position = Self {
            time: parts.next()?.parse().ok()?,
            number: parts.next()?.parse().ok()?,
            position: parts.next()?.parse().ok()?,
        };
        parts.next().is_none().then_some(position)
    }
}

pub(super) fn query_log(
    db: &Connection,
    contest: &str,
    query: &LogQuery,
    start: &LogPosition,
) -> rusqlite::Result<LogPage> {
    let Some(contest) = find_contest(db, contest)? else {
        return Ok(LogPage::default());
    };
    let since = query.since.map_or(i64::MIN, |since| since.as_millisecond());
    let Some(id) = &query.id else {
        let sql = "SELECT time, number, body, verdicts FROM log
                   WHERE contest = ?1 AND (time, number) <= (?2, ?3) AND time >= ?4 ORDER BY time DESC, number DESC";
        let mut select = db.prepare_cached(sql)?;
        return read_page(
            select.query(params![contest, start.time, start.number, since])?,
            query,
            start,
        );
    };
    // The plus signs make SQLite look up rows by number instead of scanning the index of times.
    let sql = "SELECT time, number, body, verdicts FROM log
               WHERE number IN (SELECT value FROM json_each(?5)) AND +contest = ?1
               AND (time, number) <= (?2, ?3) AND +time >= ?4 ORDER BY time DESC, number DESC";
    let numbers = format!("{:?}", find_batches_with_id(db, contest, id)?);
    let mut select = db.prepare_cached(sql)?;
    read_page(
        select.query(params![contest, start.time, start.number, since, numbers])?,
        query,
        start,
    )
}

/// Reads batches, newest first, until the page is full or enough ballots were scanned.
fn read_page(
    mut batches: rusqlite::Rows<'_>,
    query: &LogQuery,
    start: &LogPosition,
) -> rusqlite::Result<LogPage> {
    let mut page = LogPage::default();
    let mut scans_left = MAX_SCANNED_BALLOTS;
    while let Some(row) = batches.next()? {
        let time: i64 = row.get(0)?;
        let number: i64 = row.get(1)?;
        let below = if number == start.number {
            start.position
        } else {
            usize::MAX
        };
        let batch = decode_batch(row.get_ref(2)?.as_blob()?)?;
        let next = add_ballots(&mut page, query, &batch, row.get_ref(3)?.as_blob()?, below);
        scans_left = scans_left.saturating_sub(batch.ballots.len().min(below));
        if let Some(position) = next.or((scans_left == 0).then_some(0)) {
            page.next = Some(format!("{time}-{number}-{position}"));
            break;
        }
    }
    Ok(page)
}

/// Adds the batch's matching ballots whose positions are lower than `below`, last first. If the page is full, returns
/// the value of `below` for the next page.
fn add_ballots(
    page: &mut LogPage,
    query: &LogQuery,
    batch: &Batch<'_>,
    verdicts: &[u8],
    below: usize,
) -> Option<usize> {
    for (position, ballot) in batch.ballots.iter().enumerate().take(below).rev() {
        let verdict = verdicts
            .get(position)
            .map_or(BallotVerdict::Dead, |code| verdict_from_code(*code));
        let is_logged = matches!(verdict, BallotVerdict::Counted | BallotVerdict::OverLimit);
        if !is_logged || !query.matches(batch, ballot, verdict) {
            continue;
        }
        if page.rows.len() == query.limit {
            return Some(position + 1);
        }
        page.rows
            .push(LoggedBallot::from_batch(batch, ballot, verdict));
    }
    None
}

pub(super) fn read_counted(
    db: &Connection,
    batches: &[Uuid],
) -> rusqlite::Result<Vec<LoggedBallot>> {
    let mut select = db.prepare_cached("SELECT body, verdicts FROM log WHERE batch = ?1")?;
    let mut counted = Vec::new();
    for id in batches {
        let mut rows = select.query([id.as_bytes()])?;
        let Some(row) = rows.next()? else { continue };
        let batch = decode_batch(row.get_ref(0)?.as_blob()?)?;
        for (ballot, code) in batch.ballots.iter().zip(row.get_ref(1)?.as_blob()?) {
            if verdict_from_code(*code) == BallotVerdict::Counted {
                let row = LoggedBallot::from_batch(&batch, ballot, BallotVerdict::Counted);
                counted.push(LoggedBallot { voter: None, ..row });
            }
        }
    }
    Ok(counted)
}

/// Finds the batches with ballots of this id, at most one per tenant. Skips through the keys from tenant to tenant.
fn find_batches_with_id(db: &Connection, contest: i64, id: &str) -> rusqlite::Result<Vec<i64>> {
    let mut next =
        db.prepare_cached("SELECT min(key) FROM ballot WHERE contest = ?1 AND key >= ?2")?;
    let mut log = db.prepare_cached("SELECT log FROM ballot WHERE contest = ?1 AND key = ?2")?;
    let mut from = Vec::new();
    let mut numbers = Vec::new();
    while let Some(key) = next.query_row(params![contest, from], |row| {
        row.get::<_, Option<Vec<u8>>>(0)
    })? {
        let tenant: Vec<u8> = key
            .into_iter()
            .take_while(|byte| *byte != key::TENANT_END)
            .collect();
        let name = String::from_utf8_lossy(&tenant);
        let key = key::encode_key(&name, &BallotId::Client(id));
        numbers.extend(
            log.query_row(params![contest, key], |row| row.get::<_, i64>(0))
                .optional()?,
        );
        from = [&tenant[..], &[key::TENANT_END + 1]].concat();
    }
    Ok(numbers)
}

pub(super) fn decode_batch(body: &[u8]) -> rusqlite::Result<Batch<'_>> {
    Batch::decode_logged(body)
        .map_err(|e| rusqlite::Error::FromSqlConversionFailure(2, Type::Blob, Box::new(e)))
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
    let sql = "SELECT number, body FROM log WHERE contest = ?1 AND time < ?2 ORDER BY time, number LIMIT ?3";
    let mut select = tx.prepare_cached(sql)?;
    let mut delete_key =
        tx.prepare_cached("DELETE FROM ballot WHERE contest = ?1 AND key = ?2 AND log = ?3")?;
    let mut delete_batch = tx.prepare_cached("DELETE FROM log WHERE number = ?1")?;
    let mut found = select.query(params![
        contest,
        before.as_millisecond(),
        to_limit(MAX_DELETED_BATCHES)
    ])?;
    let mut deleted = 0;
    while let Some(row) = found.next()? {
        let number: i64 = row.get(0)?;
        for ballot in &decode_batch(row.get_ref(1)?.as_blob()?)?.ballots {
            let key = key::encode_key(ballot.tenant, &ballot.id);
            delete_key.execute(params![contest, key, number])?;
        }
        deleted += u64::try_from(delete_batch.execute([number])?).unwrap_or(0);
    }
    drop(found);
    if deleted > 0 {
        ::embedded::note_erasure(tx)?;
    }
    Ok(deleted)
}
