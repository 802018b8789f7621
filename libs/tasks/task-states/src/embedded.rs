//! Task states in the embedded database. It stores facts; a status is computed from them when it is read, and kept in a
//! bounded cache. The database's folder is locked, so no other process writes to it.

mod cache;
mod leases;
mod table;
mod waiters;

use std::{
    fs, io,
    os::unix::fs::MetadataExt as _,
    sync::Arc,
    time::{Duration, UNIX_EPOCH},
};

use ::embedded::Database;
use async_trait::async_trait;
use state_base::measure;
use task_model::{Fact, Revision, State, TaskId, TaskKey, TaskName, TaskStatus, TenantName};
use tokio::time::Instant;

use self::{
    cache::{CacheValue, StatusCache},
    leases::Leases,
    table::FactRow,
    waiters::Waiters,
};
use crate::{
    Error, Lease, StateStore, StatusJson, TaskStatusPage, id_suffix,
    list::{self, TaskIndex},
    recent::{RECENT_REVISIONS, is_conclusive},
};

/// Default size of the cache for statuses. 256 MiB hold some 200,000 small tasks.
pub const DEFAULT_CACHE_BYTES: usize = 256 << 20;

/// Task states of a data folder. Only one instance per database may exist, because leases and waiters are in memory.
pub struct EmbeddedStateStore {
    shared: Arc<CachedStatuses>,
    leases: Leases,
    has_separate_records: bool,
}

struct CachedStatuses {
    database: Database,
    /// Statuses in JSON for `GET /status/<id>`, by far the most frequent read.
    json_cache: StatusCache<StatusJson>,
    /// Statuses for lists and for callers that wait for a change.
    status_cache: StatusCache<Arc<TaskStatus>>,
    waiters: Waiters,
}

impl EmbeddedStateStore {
    /// Opens the store and creates its tables if absent.
    pub async fn open(database: Database) -> Result<Self, Error> {
        Self::open_with(database, DEFAULT_CACHE_BYTES).await
    }

    /// Like [`EmbeddedStateStore::open`], with a cache of at most `cache` bytes.
    pub async fn open_with(database: Database, cache: usize) -> Result<Self, Error> {
        database.create_tables(table::SCHEMA).await?;
        // Nearly all reads are for JSON, so the JSON cache gets seven eighths. A small task takes some 1,000 bytes.
        let json_cache = StatusCache::new(cache / 8 * 7);
        let status_cache = StatusCache::new(cache / 8);
        let shared = CachedStatuses {
            database,
            json_cache,
            status_cache,
            waiters: Waiters::default(),
        };
        Ok(Self {
            shared: Arc::new(shared),
            leases: Leases::default(),
            has_separate_records: false,
        })
    }

    /// Tells the store that the records of the tasks are not in the same database. An older backup then lacks states of
    /// tasks that have records, so the incarnation changes when a backup is restored.
    #[must_use]
    pub fn with_separate_records(self) -> Self {
        Self {
            has_separate_records: true,
            ..self
        }
    }

    /// Writes, then removes the changed tasks from the cache. Runs in a separate Tokio task: if the caller stopped
    /// waiting in between, the cache would otherwise keep the old state.
    async fn write_and_invalidate<T, F>(&self, write: F) -> Result<T, Error>
    where
        F: FnOnce(&rusqlite::Transaction<'_>) -> rusqlite::Result<(T, Vec<TaskKey>)>
            + Send
            + 'static,
        T: Send + 'static,
    {
        let shared = Arc::clone(&self.shared);
        let done = tokio::spawn(async move {
            let (result, changed) = shared.database.write(write).await?;
            for key in changed {
                shared.json_cache.remove(&key);
                shared.status_cache.remove(&key);
                shared.waiters.wake(&key);
            }
            Ok(result)
        });
        done.await.map_err(|e| Error(e.to_string()))?
    }

    async fn wait_until_changed(
        &self,
        key: &TaskKey,
        version: u64,
        wait: Duration,
    ) -> Result<Option<Arc<TaskStatus>>, Error> {
        let deadline = Instant::now() + wait;
        let waiter = self.shared.waiters.register(key);
        loop {
            let woken = waiter.notified();
            tokio::pin!(woken);
            // Registers before the read, so that no later change is missed.
            woken.as_mut().enable();

            let status = self.shared.read_status(key)?;
            if status.as_ref().map_or(0, |s| s.version) != version {
                return Ok(status);
            }
            if tokio::time::timeout_at(deadline, woken).await.is_err() {
                return Ok(status);
            }
        }
    }
}

impl CachedStatuses {
    fn read_status(&self, key: &TaskKey) -> Result<Option<Arc<TaskStatus>>, Error> {
        self.read_through(&self.status_cache, key, Arc::new)
    }

    fn read_recent_status(&self, key: &TaskKey) -> Result<Option<Arc<TaskStatus>>, Error> {
        if let Some(whole) = self.status_cache.get(key) {
            return Ok(Some(whole));
        }

        let last = self
            .database
            .read(|db| table::find_last_revision(db, key.id))?;
        if last > RECENT_REVISIONS
            && let Some(recent) = self.compute_status(key, last - RECENT_REVISIONS + 1)?
            && is_conclusive(&recent)
        {
            return Ok(Some(Arc::new(recent)));
        }
        self.read_status(key)
    }

    fn compute_status(&self, key: &TaskKey, first: Revision) -> Result<Option<TaskStatus>, Error> {
        Ok(self.database.read(|db| {
            table::read_status(db, key, first, || {
                self.database
                    .note_unreadable_record("the state of a task, which lists omit".to_owned())
            })
        })?)
    }

    fn read_json(&self, key: &TaskKey) -> Result<Option<StatusJson>, Error> {
        self.read_through(&self.json_cache, key, |status| StatusJson::encode(&status))
    }

    /// Returns the cached value, or reads the status, converts the status with `make` and caches the result.
    fn read_through<V: CacheValue>(
        &self,
        cache: &StatusCache<V>,
        key: &TaskKey,
        make: impl FnOnce(TaskStatus) -> V,
    ) -> Result<Option<V>, Error> {
        if let Some(value) = cache.get(key) {
            return Ok(Some(value));
        }
        let ticket = cache.start_read(key);
        let Some(status) = self.compute_status(key, 0)? else {
            return Ok(None);
        };
        let value = make(status);
        cache.insert_if_unchanged(key, &value, ticket);
        Ok(Some(value))
    }
}

#[async_trait]
impl StateStore for EmbeddedStateStore {
    async fn add_facts(&self, facts: &[Fact]) -> Result<Vec<bool>, Error> {
        let rows: Vec<FactRow> = facts.iter().map(FactRow::encode).collect();
        measure(
            "add",
            self.write_and_invalidate(move |tx| table::add_facts(tx, rows)),
        )
        .await
    }

    async fn read_status(&self, key: &TaskKey) -> Result<Option<Arc<TaskStatus>>, Error> {
        measure("get", async { self.shared.read_status(key) }).await
    }

    async fn read_recent_status(&self, key: &TaskKey) -> Result<Option<Arc<TaskStatus>>, Error> {
        measure("get", async { self.shared.read_recent_status(key) }).await
    }

    async fn read_status_json(&self, key: &TaskKey) -> Result<Option<StatusJson>, Error> {
        // Not measured, because that would take longer than the look-up.
        if let Some(json) = self.shared.json_cache.get(key) {
            return Ok(Some(json));
        }
        // The label `rendered` is older than the name of this method.
        measure("rendered", async { self.shared.read_json(key) }).await
    }

    async fn wait_for_change(
        &self,
        key: &TaskKey,
        version: u64,
        wait: Duration,
    ) -> Result<Option<Arc<TaskStatus>>, Error> {
        measure("changed", self.wait_until_changed(key, version, wait)).await
    }

    async fn find_by_name(
        &self,
        tenant: &TenantName,
        name: &TaskName,
    ) -> Result<Option<TaskId>, Error> {
        measure("by_name", async {
            let database = &self.shared.database;
            Ok(database.read(|db| table::find_by_name(db, tenant, name))?)
        })
        .await
    }

    async fn find_by_suffix(
        &self,
        tenant: &TenantName,
        suffix: &str,
    ) -> Result<Vec<TaskId>, Error> {
        if !id_suffix::is_suffix(suffix) {
            return Ok(vec![]);
        }
        measure("by_suffix", async {
            let database = &self.shared.database;
            Ok(database
                .read(|db| table::find_by_suffix(db, tenant, &id_suffix::reverse(suffix)))?)
        })
        .await
    }

    async fn list_tasks(
        &self,
        tenant: &TenantName,
        state: Option<State>,
        before: Option<TaskId>,
        limit: usize,
    ) -> Result<TaskStatusPage, Error> {
        let index = TenantIndex {
            shared: &self.shared,
            tenant,
        };
        measure("list", list::read_page(&index, state, before, limit)).await
    }

    async fn remove_task(&self, key: &TaskKey) -> Result<(), Error> {
        let key = key.clone();
        measure(
            "forget",
            self.write_and_invalidate(move |tx| {
                table::delete_task(tx, &key).map(|()| ((), vec![key]))
            }),
        )
        .await
    }

    async fn purge_task(&self, key: &TaskKey, _name: Option<&TaskName>) -> Result<(), Error> {
        let key = key.clone();
        measure(
            "forget",
            self.write_and_invalidate(move |tx| {
                table::purge_task(tx, &key).map(|()| ((), vec![key]))
            }),
        )
        .await
    }

    async fn remove_revisions(&self, key: &TaskKey, revisions: &[Revision]) -> Result<(), Error> {
        let key = key.clone();
        let revisions = revisions.to_vec();
        measure(
            "forget",
            self.write_and_invalidate(move |tx| {
                table::delete_revisions(tx, &key, &revisions).map(|()| ((), vec![key]))
            }),
        )
        .await
    }

    async fn acquire_lease(
        &self,
        key: &TaskKey,
        holder: &str,
        ttl: Duration,
    ) -> Result<Option<Lease>, Error> {
        Ok(self.leases.acquire(key, holder, ttl))
    }

    async fn renew_lease(&self, lease: &Lease, ttl: Duration) -> Result<bool, Error> {
        Ok(self.leases.renew(lease, ttl))
    }

    async fn release_lease(&self, lease: &Lease) -> Result<bool, Error> {
        Ok(self.leases.release(lease))
    }

    /// Constant if the records are in the same database, because a backup then contains both.
    async fn read_incarnation(&self) -> Result<String, Error> {
        if !self.has_separate_records {
            return Ok(String::new());
        }
        let path = self
            .shared
            .database
            .read(|db| Ok(db.path().map(str::to_owned)))?;
        // `rusqlite` returns no path if it is not UTF-8.
        let Some(path) = path else {
            return Ok(String::new());
        };
        identify_file(&path).map_err(|error| Error(format!("{path}: {error}")))
    }

    async fn check_ready(&self) -> Result<(), Error> {
        Ok(self
            .shared
            .database
            .read(|db| db.query_row("SELECT 1", [], |_| Ok(())))?)
    }
}

/// Returns the inode of a file and the time of its creation. A copy has others; changes to the file keep them.
fn identify_file(path: &str) -> io::Result<String> {
    let file = fs::metadata(path)?;
    // Some file systems do not store this time.
    let created = file
        .created()
        .ok()
        .and_then(|time| time.duration_since(UNIX_EPOCH).ok())
        .unwrap_or_default();
    Ok(format!("{} {}", file.ino(), created.as_nanos()))
}

struct TenantIndex<'a> {
    shared: &'a Arc<CachedStatuses>,
    tenant: &'a TenantName,
}

impl TaskIndex for TenantIndex<'_> {
    async fn list_ids(&self, before: Option<TaskId>, limit: usize) -> Result<Vec<TaskId>, Error> {
        Ok(self
            .shared
            .database
            .read(|db| table::list_ids(db, self.tenant, before, limit))?)
    }

    /// On a thread that may block, because reading a page of uncached tasks takes milliseconds.
    async fn read_statuses(&self, ids: &[TaskId]) -> Result<Vec<Option<Arc<TaskStatus>>>, Error> {
        let shared = Arc::clone(self.shared);
        let tenant = self.tenant.clone();
        let keys: Vec<_> = ids
            .iter()
            .map(|id| TaskKey {
                tenant: tenant.clone(),
                id: *id,
            })
            .collect();
        let read = tokio::task::spawn_blocking(move || {
            keys.iter().map(|key| shared.read_status(key)).collect()
        });
        read.await.map_err(|e| Error(e.to_string()))?
    }
}
