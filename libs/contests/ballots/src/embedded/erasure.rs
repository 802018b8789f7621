//! Deletes a round, or removes a voter from its log.

use std::time::{Duration, Instant};

use contests::forgetting::Forgetting;
use rusqlite::{Connection, Transaction};

use super::{EmbeddedBallots, batch_row::read_batch, find_contest, ids::edit_buckets};
use crate::{
    Error,
    ids::{BucketRequest, IdEdit, group_ids},
    page_reader::select_named,
};

/// Label of the metrics.
const OPERATION: &str = "erase";
/// Statements that each delete a part of a large table, because other writers wait meanwhile.
const DELETE_PARTS: [&str; 4] = [
    "DELETE FROM id_bucket WHERE contest = ?1 AND key IN (SELECT key FROM id_bucket WHERE contest = ?1 LIMIT 5000)",
    "DELETE FROM claim WHERE contest = ?1 AND voter IN (SELECT voter FROM claim WHERE contest = ?1 LIMIT 5000)",
    "DELETE FROM log WHERE number IN (SELECT number FROM log WHERE contest = ?1 LIMIT 100)",
    "DELETE FROM entry WHERE number IN (SELECT number FROM entry WHERE contest = ?1 LIMIT 500)",
];

pub(super) async fn delete_round(
    store: &EmbeddedBallots,
    contest: &str,
    time: Duration,
) -> Result<bool, Error> {
    let began = Instant::now();
    loop {
        let contest = contest.to_owned();
        let delete = store.write(OPERATION, move |tx| delete_part(tx, &contest));
        let is_deleted = delete.await?;
        if is_deleted || began.elapsed() >= time {
            return Ok(is_deleted);
        }
    }
}

/// Returns true if nothing is left. The round's number is freed last, because another round may get it.
fn delete_part(tx: &Transaction<'_>, contest: &str) -> rusqlite::Result<bool> {
    if tx.execute("DELETE FROM seal WHERE contest = ?1", [contest])? > 0 {
        ::embedded::note_erasure(tx)?;
    }
    let Some(contest) = find_contest(tx, contest)? else {
        return Ok(true);
    };
    ::embedded::note_erasure(tx)?;
    for statement in DELETE_PARTS {
        if tx.prepare_cached(statement)?.execute([contest])? > 0 {
            return Ok(false);
        }
    }
    tx.execute("DELETE FROM claim_period WHERE contest = ?1", [contest])?;
    tx.execute("DELETE FROM tally_key WHERE contest = ?1", [contest])?;
    tx.execute("DELETE FROM contest WHERE number = ?1", [contest])?;
    Ok(true)
}

pub(super) async fn forget_voter(
    store: &EmbeddedBallots,
    contest: &str,
    voter: &Forgetting,
) -> Result<u64, Error> {
    let wanted = voter.clone();
    let find = store.scan(OPERATION, contest, move |db, contest| {
        find_batches(db, contest, &wanted)
    });
    let mut forgotten = 0;
    for number in find.await? {
        let voter = voter.clone();
        let rewrite = store.write(OPERATION, move |tx| rewrite_batch(tx, number, &voter));
        forgotten += rewrite.await?;
    }

    let (name, voter) = (contest.to_owned(), voter.clone());
    let delete = store.write(OPERATION, move |tx| delete_places(tx, &name, &voter));
    delete.await.map(|()| forgotten)
}

/// Returns the numbers of the logged batches that name the voter.
fn find_batches(db: &Connection, contest: i64, voter: &Forgetting) -> rusqlite::Result<Vec<i64>> {
    let sql = "SELECT body, verdicts, number FROM log WHERE contest = ?1";
    let mut select = db.prepare_cached(sql)?;
    let mut rows = select.query([contest])?;
    let mut numbers = Vec::new();
    while let Some(row) = rows.next()? {
        let (batch, _) = read_batch(row)?;
        let mut ballots = batch.ballots.iter();
        if ballots.any(|one| voter.concerns(&batch, one.tenant, one.voter, batch.values(one))) {
            numbers.push(row.get(2)?);
        }
    }
    Ok(numbers)
}

/// Returns the number of changed rows of the log, which has no duplicates.
fn rewrite_batch(tx: &Transaction<'_>, number: i64, voter: &Forgetting) -> rusqlite::Result<u64> {
    let mut select =
        tx.prepare_cached("SELECT body, verdicts, contest FROM log WHERE number = ?1")?;
    let mut rows = select.query([number])?;
    let Some(row) = rows.next()? else {
        return Ok(0);
    };
    let (batch, verdicts) = read_batch(row)?;

    let named = group_ids([(&batch, &select_named(&batch, &verdicts, voter)[..])]);
    let cleared = edit_buckets(tx, row.get(2)?, IdEdit::ClearDigest, named)?;
    let body = voter.rewrite_batch(&batch);
    tx.execute("UPDATE log SET body = ?2 WHERE number = ?1", (number, body))?;
    ::embedded::note_erasure(tx)?;
    Ok(cleared.iter().map(BucketRequest::count_done).sum())
}

fn delete_places(tx: &Transaction<'_>, contest: &str, voter: &Forgetting) -> rusqlite::Result<()> {
    let Some(contest) = find_contest(tx, contest)? else {
        return Ok(());
    };
    let mut delete = tx.prepare_cached("DELETE FROM claim WHERE contest = ?1 AND voter = ?2")?;
    for name in voter.pseudonyms.keys() {
        delete.execute((contest, name))?;
    }
    ::embedded::note_erasure(tx)
}
