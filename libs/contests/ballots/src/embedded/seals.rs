//! Seals of rounds.

use rusqlite::{Connection, OptionalExtension as _, Transaction, params};

pub(super) fn read_seal(db: &Connection, contest: &str) -> rusqlite::Result<Option<String>> {
    db.prepare_cached("SELECT body FROM seal WHERE contest = ?1")?
        .query_row([contest], |row| row.get(0))
        .optional()
}

pub(super) fn replace_seal(
    tx: &Transaction<'_>,
    contest: &str,
    old: Option<&str>,
    new: &str,
) -> rusqlite::Result<()> {
    if read_seal(tx, contest)?.as_deref() == old {
        tx.execute(
            "INSERT OR REPLACE INTO seal VALUES (?1, ?2)",
            params![contest, new],
        )?;
    }
    Ok(())
}
