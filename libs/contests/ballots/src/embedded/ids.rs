//! Stores the buckets of used ids.

use std::sync::LazyLock;

use rusqlite::{Connection, OptionalExtension as _, Transaction, params};
use uuid::Uuid;

use super::to_sql_error;
use crate::ids::{BucketRequest, IdEdit, IdSearch};

/// Number of buckets per insert. Several rows per statement take two thirds of the time of single ones.
const ROWS_PER_INSERT: usize = 16;
static INSERT_GROUP: LazyLock<String> = LazyLock::new(|| {
    let rows = (0..ROWS_PER_INSERT).map(|row| format!("(?1, ?{}, ?{})", 2 + 2 * row, 3 + 2 * row));
    let rows = Vec::from_iter(rows).join(", ");
    format!("INSERT OR IGNORE INTO id_bucket (contest, key, ids) VALUES {rows}")
});

/// Edits buckets of one contest. Returns the requests with their outcomes, and those for ids beyond a full bucket.
pub(super) fn edit_buckets(
    tx: &Transaction<'_>,
    contest: i64,
    edit: IdEdit,
    mut requests: Vec<BucketRequest>,
) -> rusqlite::Result<Vec<BucketRequest>> {
    for group in requests.chunks_mut(ROWS_PER_INSERT) {
        let may_be_new = edit == IdEdit::Claim && group.len() == ROWS_PER_INSERT;
        if may_be_new && insert_group(tx, contest, group)? {
            continue;
        }
        for request in group {
            edit_bucket(tx, contest, edit, request)?;
        }
    }

    let overflow = Vec::from_iter(requests.iter().flat_map(BucketRequest::list_overflow));
    if !overflow.is_empty() {
        requests.extend(edit_buckets(tx, contest, edit, overflow)?);
    }
    Ok(requests)
}

/// Returns true if all buckets were new.
fn insert_group(
    tx: &Transaction<'_>,
    contest: i64,
    group: &mut [BucketRequest],
) -> rusqlite::Result<bool> {
    let mut insert = tx.prepare_cached(&INSERT_GROUP)?;
    insert.raw_bind_parameter(1, contest)?;
    for (row, request) in group.iter_mut().enumerate() {
        let ids = request.edit(IdEdit::Claim, &[]).map_err(to_sql_error)?;
        insert.raw_bind_parameter(2 + 2 * row, &request.key)?;
        insert.raw_bind_parameter(3 + 2 * row, ids)?;
    }
    Ok(insert.raw_execute()? == group.len())
}

fn edit_bucket(
    tx: &Transaction<'_>,
    contest: i64,
    edit: IdEdit,
    request: &mut BucketRequest,
) -> rusqlite::Result<()> {
    let stored: Vec<u8> = tx
        .prepare_cached("SELECT ids FROM id_bucket WHERE contest = ?1 AND key = ?2")?
        .query_row(params![contest, request.key], |row| row.get(0))
        .optional()?
        .unwrap_or_default();
    let edited = request.edit(edit, &stored).map_err(to_sql_error)?;

    if edited.is_empty() {
        tx.prepare_cached("DELETE FROM id_bucket WHERE contest = ?1 AND key = ?2")?
            .execute(params![contest, request.key])?;
    } else if edited != stored {
        tx.prepare_cached("REPLACE INTO id_bucket (contest, key, ids) VALUES (?1, ?2, ?3)")?
            .execute(params![contest, request.key, edited])?;
    }
    Ok(())
}

/// Finds the batches with a ballot of this id, of any tenant.
pub(super) fn find_batches(db: &Connection, contest: i64, id: &str) -> rusqlite::Result<Vec<Uuid>> {
    let search = IdSearch::new(id);
    let sql =
        "SELECT ids FROM id_bucket WHERE contest = ?1 AND key >= ?2 || ' ' AND key < ?2 || '!'";
    let mut select = db.prepare_cached(sql)?;

    let mut batches = Vec::new();
    for name in &search.names {
        let mut rows = select.query(params![contest, name])?;
        while let Some(row) = rows.next()? {
            let found = search.find_batch(row.get_ref(0)?.as_blob()?);
            batches.extend(found.map_err(to_sql_error)?);
        }
    }
    Ok(batches)
}
