//! Registers the keys of a tally. The column `place` contains a key's number.

use rusqlite::{Connection, Transaction, params};

use super::{find_contest, find_or_add_contest, ledger::to_limit};
use crate::KeyDigest;

pub(super) fn has_keys(db: &Connection, contest: &str, tally: &str) -> rusqlite::Result<bool> {
    let Some(contest) = find_contest(db, contest)? else {
        return Ok(false);
    };
    db.prepare_cached("SELECT 1 FROM tally_key WHERE contest = ?1 AND tally = ?2")?
        .exists(params![contest, tally])
}

pub(super) fn register_keys(
    tx: &Transaction<'_>,
    contest: &str,
    tally: &str,
    from: usize,
    keys: &[KeyDigest],
) -> rusqlite::Result<Vec<KeyDigest>> {
    let contest = find_or_add_contest(tx, contest)?;
    let insert = "INSERT INTO tally_key (contest, tally, place, key) VALUES (?1, ?2, ?3, ?4) ON CONFLICT DO NOTHING";
    let mut insert = tx.prepare_cached(insert)?;
    for (number, key) in (from..).zip(keys) {
        if insert.execute(params![contest, tally, to_limit(number), key.0])? == 0 {
            break;
        }
    }
    let select = "SELECT key FROM tally_key WHERE contest = ?1 AND tally = ?2 AND place >= ?3 ORDER BY place";
    let mut select = tx.prepare_cached(select)?;
    let rows = select.query_map(params![contest, tally, to_limit(from)], |row| {
        row.get(0).map(KeyDigest)
    })?;
    rows.collect()
}
