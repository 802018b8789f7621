//! Tables of task states, and their queries.

use rusqlite::{Connection, OptionalExtension, Transaction, params};
use task_model::{Fact, Revision, TaskId, TaskKey, TaskName, TaskStatus, TenantName, status};

use crate::{PURGE_MEMORY, fact_json, id_suffix};

/// The key order stores the facts of a task together, so that a single look-up reads all.
pub(super) const SCHEMA: &str = "
    CREATE TABLE IF NOT EXISTS state_tasks (
        tenant TEXT NOT NULL,
        task BLOB NOT NULL,
        name TEXT NOT NULL,
        backwards TEXT NOT NULL,
        version INTEGER NOT NULL,
        PRIMARY KEY (tenant, task)
    ) WITHOUT ROWID;
    CREATE INDEX IF NOT EXISTS state_names ON state_tasks (tenant, name, task);
    CREATE INDEX IF NOT EXISTS state_suffixes ON state_tasks (tenant, backwards);
    CREATE TABLE IF NOT EXISTS state_facts (
        task BLOB NOT NULL,
        member TEXT NOT NULL,
        precedence INTEGER NOT NULL,
        body TEXT NOT NULL,
        PRIMARY KEY (task, member)
    ) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS state_purged (task BLOB NOT NULL PRIMARY KEY, until INTEGER NOT NULL) WITHOUT ROWID;
    CREATE INDEX IF NOT EXISTS state_purged_until ON state_purged (until);";

const INSERT_FACT: &str = "INSERT INTO state_facts (task, member, precedence, body)
    SELECT ?1, ?2, ?3, ?4 WHERE NOT EXISTS (SELECT 1 FROM state_purged WHERE task = ?1)
    ON CONFLICT DO UPDATE SET precedence = excluded.precedence, body = excluded.body
    WHERE excluded.precedence > precedence";
const INCREASE_VERSION: &str =
    "INSERT INTO state_tasks (tenant, task, name, backwards, version) VALUES (?1, ?2, ?3, ?4, 1)
    ON CONFLICT DO UPDATE SET version = version + 1";
const SELECT_FACTS: &str = "SELECT version, body FROM state_tasks JOIN state_facts USING (task)
    WHERE tenant = ?1 AND state_tasks.task = ?2 AND member >= printf('%06d', ?3)";
const SELECT_LAST_REVISION: &str =
    "SELECT CAST(max(member) AS INTEGER) FROM state_facts WHERE task = ?1";
const SELECT_BY_NAME: &str =
    "SELECT task FROM state_tasks WHERE tenant = ?1 AND name = ?2 ORDER BY task DESC LIMIT 1";
const SELECT_BY_SUFFIX: &str = "SELECT task FROM state_tasks
    WHERE tenant = ?1 AND backwards >= ?2 AND backwards < ?2 || 'g' LIMIT 2";
const SELECT_IDS: &str =
    "SELECT task FROM state_tasks WHERE tenant = ?1 AND task < ?2 ORDER BY task DESC LIMIT ?3";
const DELETE_TASK: &str = "DELETE FROM state_tasks WHERE tenant = ?1 AND task = ?2";
const DELETE_FACTS: &str = "DELETE FROM state_facts WHERE task = ?1";

/// Sorts after all ids.
const AFTER_IDS: [u8; 17] = [0xFF; 17];

/// A fact prepared for writing. Encoded on the caller's thread, because all writes share one thread.
pub(super) struct FactRow {
    key: TaskKey,
    name: TaskName,
    reversed_id: String,
    member: String,
    precedence: i64,
    body: String,
}

impl FactRow {
    pub(super) fn encode(fact: &Fact) -> Self {
        Self {
            key: fact.key(),
            name: fact.name.clone(),
            reversed_id: id_suffix::reverse_id(fact.task),
            member: fact.set_member(),
            precedence: i64::try_from(fact.precedence()).unwrap_or(i64::MAX),
            body: fact_json::encode(fact),
        }
    }

    fn insert(&self, tx: &Transaction<'_>) -> rusqlite::Result<bool> {
        let task = self.key.id.uuid();
        let fact = params![task.as_bytes(), self.member, self.precedence, self.body];
        if tx.prepare_cached(INSERT_FACT)?.execute(fact)? == 0 {
            return Ok(false);
        }
        let task = params![
            self.key.tenant.as_str(),
            task.as_bytes(),
            self.name.as_str(),
            self.reversed_id
        ];
        tx.prepare_cached(INCREASE_VERSION)?.execute(task)?;
        Ok(true)
    }
}

/// Adds facts. Returns for each whether it was stored, and the tasks that changed.
pub(super) fn add_facts(
    tx: &Transaction<'_>,
    rows: Vec<FactRow>,
) -> rusqlite::Result<(Vec<bool>, Vec<TaskKey>)> {
    let mut are_new = Vec::with_capacity(rows.len());
    let mut changed = Vec::with_capacity(rows.len());
    for row in rows {
        let is_new = row.insert(tx)?;
        are_new.push(is_new);
        if is_new {
            changed.push(row.key);
        }
    }
    Ok((are_new, changed))
}

/// Returns the highest revision that has a fact, or 0.
pub(super) fn find_last_revision(db: &Connection, id: TaskId) -> rusqlite::Result<Revision> {
    let mut statement = db.prepare_cached(SELECT_LAST_REVISION)?;
    let last: Option<Revision> = statement.query_row([id.uuid().as_bytes()], |row| row.get(0))?;
    Ok(last.unwrap_or_default())
}

/// Computes a status from the facts about revision `first` and later ones. Calls `on_damage` for each fact that is not
/// even JSON, which no later version would have written.
pub(super) fn read_status(
    db: &Connection,
    key: &TaskKey,
    first: Revision,
    on_damage: impl Fn(),
) -> rusqlite::Result<Option<TaskStatus>> {
    let mut statement = db.prepare_cached(SELECT_FACTS)?;
    let mut rows = statement.query(params![
        key.tenant.as_str(),
        key.id.uuid().as_bytes(),
        first
    ])?;

    let mut facts = Vec::<Fact>::new();
    let mut version = 0;
    while let Some(row) = rows.next()? {
        version = row.get::<_, i64>(0)?.unsigned_abs();
        let body = row.get_ref(1)?.as_str()?;
        match fact_json::decode(key, body) {
            Some(fact) => facts.push(fact),
            None if serde_json::from_str::<serde_json::Value>(body).is_err() => on_damage(),
            None => {}
        }
    }

    Ok(status::compute_status(&facts).map(|status| TaskStatus { version, ..status }))
}

fn read_id(row: &rusqlite::Row<'_>) -> rusqlite::Result<TaskId> {
    row.get(0).map(id_suffix::id_from_bytes)
}

pub(super) fn find_by_name(
    db: &Connection,
    tenant: &TenantName,
    name: &TaskName,
) -> rusqlite::Result<Option<TaskId>> {
    db.prepare_cached(SELECT_BY_NAME)?
        .query_row([tenant.as_str(), name.as_str()], read_id)
        .optional()
}

pub(super) fn find_by_suffix(
    db: &Connection,
    tenant: &TenantName,
    reversed_id: &str,
) -> rusqlite::Result<Vec<TaskId>> {
    db.prepare_cached(SELECT_BY_SUFFIX)?
        .query_map([tenant.as_str(), reversed_id], read_id)?
        .collect()
}

pub(super) fn list_ids(
    db: &Connection,
    tenant: &TenantName,
    before: Option<TaskId>,
    limit: usize,
) -> rusqlite::Result<Vec<TaskId>> {
    let before = before.map_or_else(|| AFTER_IDS.to_vec(), |id| id.uuid().as_bytes().to_vec());
    let limit = i64::try_from(limit).unwrap_or(i64::MAX);
    db.prepare_cached(SELECT_IDS)?
        .query_map(params![tenant.as_str(), before, limit], read_id)?
        .collect()
}

pub(super) fn purge_task(tx: &Transaction<'_>, key: &TaskKey) -> rusqlite::Result<()> {
    tx.prepare_cached("DELETE FROM state_purged WHERE until < unixepoch()")?
        .execute([])?;
    let remember =
        "INSERT OR REPLACE INTO state_purged (task, until) VALUES (?1, unixepoch() + ?2)";
    tx.prepare_cached(remember)?.execute(params![
        key.id.uuid().as_bytes(),
        PURGE_MEMORY.as_secs_f64()
    ])?;
    ::embedded::note_erasure(tx)?;
    delete_task(tx, key)
}

pub(super) fn delete_revisions(
    tx: &Transaction<'_>,
    key: &TaskKey,
    revisions: &[Revision],
) -> rusqlite::Result<()> {
    let task = key.id.uuid();
    // `0` follows the slash after the revision.
    let mut delete = tx.prepare_cached(
        "DELETE FROM state_facts WHERE task = ?1 AND member > ?2 AND member < ?2 || '0'",
    )?;
    let mut deleted = 0;
    for revision in revisions {
        deleted += delete.execute(params![task.as_bytes(), format!("{revision:06}")])?;
    }
    if deleted > 0 {
        let sql = "UPDATE state_tasks SET version = version + 1 WHERE tenant = ?1 AND task = ?2";
        tx.execute(sql, params![key.tenant.as_str(), task.as_bytes()])?;
    }
    Ok(())
}

pub(super) fn delete_task(tx: &Transaction<'_>, key: &TaskKey) -> rusqlite::Result<()> {
    let task = key.id.uuid();
    let known = tx
        .prepare_cached(DELETE_TASK)?
        .execute(params![key.tenant.as_str(), task.as_bytes()])?;
    if known == 1 {
        tx.prepare_cached(DELETE_FACTS)?
            .execute([task.as_bytes()])?;
    }
    Ok(())
}
