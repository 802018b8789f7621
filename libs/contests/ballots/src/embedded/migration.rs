//! Converts the tables of formats up to 7.

use rusqlite::Transaction;

use super::{batch_row::read_batch, ids::edit_buckets};
use crate::ids::{IdEdit, group_ids};

/// Number of ballots whose ids are claimed in one transaction.
const BALLOTS_PER_STEP: usize = 200_000;

/// Numbers the supplements, which all had the same number, and drops what the counters needed to forget batches.
const MIGRATE_LEDGER: &str = "
UPDATE entry SET place = new.place, body = CAST(json_set(CAST(body AS TEXT), '$.number', new.place) AS BLOB)
  FROM (SELECT number, row_number() OVER (PARTITION BY contest ORDER BY batch) AS place FROM entry
        WHERE producer = x'ffffffffffffffffffffffffffffffff') AS new
  WHERE entry.number = new.number;
DROP INDEX entry_mark;
DROP INDEX entry_slot;
DROP TABLE contest_slot;
";

pub(super) fn migrate_ledger(tx: &Transaction<'_>) -> rusqlite::Result<()> {
    if tx.table_exists(None, "contest_slot")? {
        tx.execute_batch(MIGRATE_LEDGER)?;
    }
    Ok(())
}

/// Claims the ids of the next logged batches, which have a row each in the table `ballot`. Returns true if none is left.
pub(super) fn migrate_next_ids(tx: &Transaction<'_>) -> rusqlite::Result<bool> {
    if !tx.table_exists(None, "ballot")? {
        return Ok(true);
    }
    tx.execute_batch("CREATE TABLE IF NOT EXISTS migrated_log (number INTEGER PRIMARY KEY)")?;

    let sql = "SELECT body, verdicts, contest, number FROM log
               WHERE number > (SELECT coalesce(max(number), 0) FROM migrated_log) ORDER BY number";
    let mut select = tx.prepare(sql)?;
    let mut rows = select.query([])?;
    let mut ballots = 0;
    while let Some(row) = rows.next()? {
        let (batch, verdicts) = read_batch(row)?;
        let ids = group_ids([(&batch, &verdicts[..])]);
        edit_buckets(tx, row.get(2)?, IdEdit::Claim, ids)?;

        ballots += verdicts.len();
        if ballots >= BALLOTS_PER_STEP {
            let number: i64 = row.get(3)?;
            tx.execute("INSERT INTO migrated_log VALUES (?1)", [number])?;
            return Ok(false);
        }
    }

    drop(rows);
    tx.execute_batch("DROP TABLE ballot; DROP TABLE migrated_log")?;
    Ok(true)
}
