//! Limits the number of tasks per tenant.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
    time::{Duration, Instant},
};

use axum::http::StatusCode;
use bootstrap::HttpError;
use futures::future::try_join_all;
use jiff::{SignedDuration, Timestamp};
use parking_lot::Mutex;
use task_history::{History, compute_lowest_task_id};
use task_model::{TaskId, TaskKey, Tenant, TenantName};
use task_records::{ListedTask, Records};

#[cfg(test)]
mod tests;

/// Number of tasks that are looked up at the same time. After a start, thousands of deleted tasks may be unknown.
const CONCURRENT_READS: usize = 32;
/// Number of tasks per list. If a client gives up during a long search, the next request continues after the last list.
const PAGE_SIZE: usize = 5_000;
/// Age up to which a task may be missing in earlier lists, because its request was still running, or because the clock
/// of another process is behind.
const NEW_TASK_AGE: SignedDuration = SignedDuration::from_mins(1);
/// Age up to which a task may be missing in earlier lists because its request was repeated: it then has the id of the
/// first request. Longer than idempotency keys are valid.
const REPEATED_TASK_AGE: SignedDuration = SignedDuration::from_hours(25);
/// Time after which tasks up to [`REPEATED_TASK_AGE`] are listed again.
const RELIST_INTERVAL: Duration = Duration::from_mins(10);
/// Longest time from an entry in the index of deletions to its command, including the difference between clocks.
const DELETION_LAG: Duration = Duration::from_mins(5);

/// Shortest mean time between two new tasks of a tenant, in all replicas together. Disk syncs make it twice as long.
const MIN_TASK_INTERVAL: Duration = Duration::from_micros(200);
/// Age from which a list is not used, however far its tenant is from the limit.
const MAX_LIST_AGE: Duration = Duration::from_secs(1);
/// Number of tasks that a list may lack because they were being stored.
const CONCURRENT_TASKS: usize = 32;

/// Tasks that this process has listed, so that a request need not list all tasks that its tenant ever had.
#[derive(Default)]
pub struct KnownTasks {
    by_tenant: Mutex<HashMap<TenantName, TenantTasks>>,
}

/// Known tasks of a tenant.
#[derive(Default)]
struct TenantTasks {
    /// Tasks that may still exist.
    existing: BTreeSet<TaskId>,
    /// Those of them that may be deleted. Each has the time from which a look-up can prove that it is not.
    doubtful: BTreeMap<TaskId, Instant>,
    /// Further tasks, which a list has shown as deleted. That suffices for the limit, but not for deleting their tenant.
    listed_as_deleted: BTreeSet<TaskId>,
    /// All deletions that began before this time are known.
    deletions_read: Option<Timestamp>,
    /// Deleted tasks that the next lists may contain. They never change again, so each is looked up only once.
    deleted: BTreeSet<TaskId>,
    /// The next list starts after this task, because all tasks up to it are known.
    listed_to: Option<TaskId>,
    /// Last call of [`TenantTasks::relist_repeated`].
    relisted: Option<Instant>,
    /// Start of the last complete list.
    listed_at: Option<Instant>,
    /// Lets concurrent requests share a list.
    listing: Arc<tokio::sync::Mutex<()>>,
}

impl TenantTasks {
    /// Returns true if other replicas cannot have stored enough tasks since the last list to reach the limit.
    fn is_far_below(&self, limit: usize, now: Instant) -> bool {
        let room = limit.saturating_sub(self.existing.len() + CONCURRENT_TASKS);
        let time_to_fill =
            MIN_TASK_INTERVAL.saturating_mul(u32::try_from(room).unwrap_or(u32::MAX));
        self.listed_at
            .is_some_and(|at| now.duration_since(at) < time_to_fill.min(MAX_LIST_AGE))
    }

    /// Lets the next list start early enough for the tasks of repeated requests.
    fn relist_repeated(&mut self) {
        self.listed_to = self
            .listed_to
            .min(compute_lowest_task_id(REPEATED_TASK_AGE));
        if let Some(listed_to) = &self.listed_to {
            self.deleted = self.deleted.split_off(listed_to);
        }
        self.relisted = Some(Instant::now());
        self.listed_at = None;
    }

    /// Adds the tasks of a list that started after `after`. Tasks above `settled` may still be followed by others with
    /// lower ids.
    fn add_page(&mut self, after: Option<TaskId>, page: &[ListedTask], settled: Option<TaskId>) {
        for task in page.iter().filter(|task| !self.deleted.contains(&task.id)) {
            if task.has_ended_deletion && !self.existing.contains(&task.id) {
                self.listed_as_deleted.insert(task.id);
            } else if self.existing.insert(task.id) && task.may_be_deleted {
                self.doubtful.insert(task.id, Instant::now());
            }
        }

        // Otherwise, another request has called `relist_repeated` since this list started.
        if self.listed_to >= after {
            self.listed_to = self
                .listed_to
                .max(page.last().map(|task| task.id).min(settled));
        }
    }

    /// Adds a list from the index of deletions. Without a list, any task may be deleted.
    fn add_deletions(&mut self, deletions: Option<Vec<TaskId>>, now: Instant) {
        let Some(deletions) = deletions else {
            for id in &self.existing {
                self.doubtful.entry(*id).or_insert(now);
            }
            return;
        };

        for id in deletions
            .into_iter()
            .filter(|id| self.existing.contains(id))
        {
            self.doubtful.insert(id, now + DELETION_LAG);
        }
    }
}

impl KnownTasks {
    fn with_tenant<T>(&self, tenant: &TenantName, act: impl FnOnce(&mut TenantTasks) -> T) -> T {
        act(self.by_tenant.lock().entry(tenant.clone()).or_default())
    }

    /// Lets the next list of a tenant's tasks contain all that were stored by repeated requests. Other lists may lack
    /// these tasks for up to 10 minutes.
    pub fn relist_repeated(&self, tenant: &TenantName) {
        if let Some(tasks) = self.by_tenant.lock().get_mut(tenant) {
            tasks.relist_repeated();
        }
    }

    /// Adds a task that this process has stored. The next list may lack it, because the task of a repeated request has
    /// the id of the first request.
    pub fn add_stored(&self, key: &TaskKey) {
        self.by_tenant
            .lock()
            .entry(key.tenant.clone())
            .or_default()
            .existing
            .insert(key.id);
    }

    /// Returns the task after which the next list has to start.
    fn start_list(&self, tenant: &TenantName) -> Option<TaskId> {
        let mut by_tenant = self.by_tenant.lock();
        let tasks = by_tenant.entry(tenant.clone()).or_default();

        if tasks.existing.is_empty() {
            tasks.deletions_read = Some(Timestamp::now());
        }
        if tasks
            .relisted
            .is_none_or(|at| at.elapsed() >= RELIST_INTERVAL)
        {
            tasks.relist_repeated();
        }

        tasks.listed_to
    }

    fn add_page(
        &self,
        tenant: &TenantName,
        after: Option<TaskId>,
        page: &[ListedTask],
        settled: Option<TaskId>,
    ) {
        self.by_tenant
            .lock()
            .entry(tenant.clone())
            .or_default()
            .add_page(after, page, settled);
    }

    fn note_complete_list(&self, tenant: &TenantName, started: Instant) {
        if let Some(tasks) = self.by_tenant.lock().get_mut(tenant)
            && tasks.relisted.is_none_or(|at| at <= started)
        {
            tasks.listed_at = tasks.listed_at.max(Some(started));
        }
    }

    fn is_far_below(&self, tenant: &TenantName, limit: usize) -> bool {
        self.by_tenant
            .lock()
            .get(tenant)
            .is_some_and(|tasks| tasks.is_far_below(limit, Instant::now()))
    }

    /// Returns the lock that a request holds while it lists a tenant's tasks for the limit.
    fn find_list_lock(&self, tenant: &TenantName) -> Arc<tokio::sync::Mutex<()>> {
        self.by_tenant
            .lock()
            .entry(tenant.clone())
            .or_default()
            .listing
            .clone()
    }

    /// Returns true if a complete list has started since then.
    fn has_listed_since(&self, tenant: &TenantName, since: Instant) -> bool {
        self.by_tenant
            .lock()
            .get(tenant)
            .is_some_and(|tasks| tasks.listed_at >= Some(since))
    }

    /// Returns the number of tasks that may still exist.
    fn count_existing(&self, tenant: &TenantName) -> usize {
        self.by_tenant
            .lock()
            .get(tenant)
            .map_or(0, |tasks| tasks.existing.len())
    }

    /// Returns the tasks that may still exist, newest first.
    fn existing(&self, tenant: &TenantName) -> Vec<TaskId> {
        let mut ids: Vec<_> = self.with_tenant(tenant, |tasks| {
            tasks
                .existing
                .union(&tasks.listed_as_deleted)
                .copied()
                .collect()
        });
        ids.reverse();
        ids
    }

    fn add_deleted(&self, key: &TaskKey) {
        let mut by_tenant = self.by_tenant.lock();
        let tasks = by_tenant.entry(key.tenant.clone()).or_default();
        tasks.existing.remove(&key.id);
        tasks.doubtful.remove(&key.id);
        tasks.listed_as_deleted.remove(&key.id);
        tasks.deleted.insert(key.id);
    }

    /// Notes that a task had no deletion when a look-up began.
    fn end_doubt(&self, key: &TaskKey, looked_up: Instant) {
        self.with_tenant(&key.tenant, |tasks| {
            if tasks
                .doubtful
                .get(&key.id)
                .is_some_and(|from| *from <= looked_up)
            {
                tasks.doubtful.remove(&key.id);
            }
        });
    }
}

/// Counts the tasks of tenants, and enforces their limits.
pub struct TaskQuotas {
    records: Records,
    known_tasks: KnownTasks,
}

impl TaskQuotas {
    /// Creates quotas that know no tasks yet.
    pub fn new(records: Records) -> Self {
        Self {
            records,
            known_tasks: KnownTasks::default(),
        }
    }

    /// Returns the tasks that this process has listed.
    pub fn known_tasks(&self) -> &KnownTasks {
        &self.known_tasks
    }

    /// Returns 403 if the tenant has reached its limit. Two concurrent requests may both succeed.
    pub async fn check_task_limit(&self, tenant: &Tenant) -> Result<(), HttpError> {
        let limit = tenant.max_tasks as usize;
        if limit > 0 && self.has_tasks(&tenant.name, limit).await? {
            return Err(quota_exceeded(limit));
        }
        Ok(())
    }

    /// Returns true if the tenant has at least `minimum` tasks that are not deleted.
    async fn has_tasks(&self, tenant: &TenantName, minimum: usize) -> Result<bool, HttpError> {
        let known = &self.known_tasks;
        if known.is_far_below(tenant, minimum) {
            return Ok(false);
        }

        let asked = Instant::now();
        let listing = known.find_list_lock(tenant).lock_owned().await;
        if !known.has_listed_since(tenant, asked) && !known.is_far_below(tenant, minimum) {
            self.list_new_tasks(tenant).await?;
        }
        drop(listing);

        // If the tenant has created fewer tasks than the limit, or this process knows enough deleted ones, no task has
        // to be looked up.
        if known.count_existing(tenant) < minimum {
            return Ok(false);
        }

        self.read_deletions(tenant).await?;
        let (mut certain, doubtful) = known.with_tenant(tenant, |tasks| {
            let doubtful: Vec<_> = tasks.doubtful.keys().rev().copied().collect();
            (tasks.existing.len() - doubtful.len(), doubtful)
        });

        if certain < minimum {
            certain += self
                .select_existing(tenant, &doubtful, minimum - certain)
                .await?
                .len();
        }
        Ok(certain >= minimum)
    }

    /// Finds out which of the known tasks may have been deleted since the last call.
    async fn read_deletions(&self, tenant: &TenantName) -> Result<(), HttpError> {
        let started = Timestamp::now();
        let deletions = match self
            .known_tasks
            .with_tenant(tenant, |tasks| tasks.deletions_read)
        {
            Some(read) => {
                self.records
                    .deletions()
                    .list_deletions(read - DELETION_LAG)
                    .await?
            }
            None => None,
        };

        self.known_tasks.with_tenant(tenant, |tasks| {
            tasks.add_deletions(deletions, Instant::now());
            tasks.deletions_read = Some(started);
        });
        Ok(())
    }

    /// Returns the number of the tenant's tasks that are not deleted.
    pub async fn count_tasks(&self, tenant: &TenantName) -> Result<usize, HttpError> {
        self.list_new_tasks(tenant).await?;
        Ok(self.find_existing_tasks(tenant, usize::MAX).await?.len())
    }

    /// Returns the names of the tenant's newest tasks that are not deleted, at most `limit`.
    pub async fn list_task_names(
        &self,
        tenant: &TenantName,
        limit: usize,
    ) -> Result<Vec<String>, HttpError> {
        self.list_new_tasks(tenant).await?;

        let reads = self
            .find_existing_tasks(tenant, limit)
            .await?
            .into_iter()
            .take(limit)
            .map(async |id| {
                let key = TaskKey {
                    tenant: tenant.clone(),
                    id,
                };
                let last = History::read(&self.records, &key)
                    .await?
                    .last_command()
                    .await?;
                Ok(last.map_or_else(|| id.to_string(), |command| command.name.to_string()))
            });

        try_join_all(reads).await
    }

    /// Returns the listed tasks that are not deleted, and stops when it has found `enough`.
    async fn find_existing_tasks(
        &self,
        tenant: &TenantName,
        enough: usize,
    ) -> Result<Vec<TaskId>, HttpError> {
        self.select_existing(tenant, &self.known_tasks.existing(tenant), enough)
            .await
    }

    async fn select_existing(
        &self,
        tenant: &TenantName,
        candidates: &[TaskId],
        enough: usize,
    ) -> Result<Vec<TaskId>, HttpError> {
        let mut existing = vec![];
        for ids in candidates.chunks(CONCURRENT_READS) {
            let reads = ids.iter().map(|id| {
                self.is_task_deleted(TaskKey {
                    tenant: tenant.clone(),
                    id: *id,
                })
            });
            let states = ids.iter().zip(try_join_all(reads).await?);
            existing.extend(
                states
                    .filter(|(_, is_deleted)| !is_deleted)
                    .map(|(id, _)| *id),
            );
            if existing.len() >= enough {
                break;
            }
        }

        Ok(existing)
    }

    /// Lists the tasks that this process does not know yet.
    async fn list_new_tasks(&self, tenant: &TenantName) -> Result<(), HttpError> {
        let settled = compute_lowest_task_id(NEW_TASK_AGE);
        let mut after = self.known_tasks.start_list(tenant);
        let started = Instant::now();

        loop {
            let page = self
                .records
                .list_task_entries(tenant, after, PAGE_SIZE)
                .await?;
            self.known_tasks.add_page(tenant, after, &page, settled);
            if page.len() < PAGE_SIZE {
                self.known_tasks.note_complete_list(tenant, started);
                return Ok(());
            }
            after = page.last().map(|task| task.id);
        }
    }

    /// Looks up whether a task is deleted, and remembers it if so.
    async fn is_task_deleted(&self, key: TaskKey) -> Result<bool, HttpError> {
        let started = Instant::now();
        let history = History::read(&self.records, &key).await?;

        let is_deleted = match history.last_revision() {
            // The sweep deletes all records of a task that no service has processed.
            None => true,
            Some(last) if history.existing_records(last).may_be_deletion(last) => {
                history.is_deleted().await?
            }
            Some(_) => {
                self.known_tasks.end_doubt(&key, started);
                false
            }
        };
        if is_deleted {
            self.known_tasks.add_deleted(&key);
        }
        Ok(is_deleted)
    }
}

fn quota_exceeded(limit: usize) -> HttpError {
    let detail = format!(
        "the tenant has reached its limit of {limit} tasks; delete one, or ask the administrator for a higher limit"
    );
    HttpError::new(StatusCode::FORBIDDEN, "quota-exceeded", detail)
}
