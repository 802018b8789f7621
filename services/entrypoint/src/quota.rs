//! Limits the number of tasks per tenant.

use std::{
    collections::{BTreeSet, HashMap},
    time::{Duration, Instant},
};

use axum::http::StatusCode;
use bootstrap::HttpError;
use domain::{TaskId, TaskKey, Tenant, TenantName};
use futures::future::try_join_all;
use jiff::SignedDuration;
use parking_lot::Mutex;
use tasks::{History, compute_lowest_task_id};

use crate::EntrypointService;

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
    /// Deleted tasks that the next lists may contain. They never change again, so each is looked up only once.
    deleted: BTreeSet<TaskId>,
    /// The next list starts after this task, because all tasks up to it are known.
    listed_to: Option<TaskId>,
    /// Last call of [`TenantTasks::relist_repeated`].
    relisted: Option<Instant>,
}

impl TenantTasks {
    /// Lets the next list start early enough for the tasks of repeated requests.
    fn relist_repeated(&mut self) {
        self.listed_to = self.listed_to.min(compute_lowest_task_id(REPEATED_TASK_AGE));
        if let Some(listed_to) = &self.listed_to {
            self.deleted = self.deleted.split_off(listed_to);
        }
        self.relisted = Some(Instant::now());
    }

    /// Adds the tasks of a list that started after `after`. Tasks above `settled` may still be followed by others with
    /// lower ids.
    fn add_page(&mut self, after: Option<TaskId>, page: &[TaskId], settled: Option<TaskId>) {
        self.existing.extend(page.iter().filter(|id| !self.deleted.contains(*id)));
        // Otherwise, another request has called `relist_repeated` since this list started.
        if self.listed_to >= after {
            self.listed_to = self.listed_to.max(page.last().copied().min(settled));
        }
    }
}

impl KnownTasks {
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
        self.by_tenant.lock().entry(key.tenant.clone()).or_default().existing.insert(key.id);
    }

    /// Returns the task after which the next list has to start.
    fn start_list(&self, tenant: &TenantName) -> Option<TaskId> {
        let mut by_tenant = self.by_tenant.lock();
        let tasks = by_tenant.entry(tenant.clone()).or_default();
        if tasks.relisted.is_none_or(|at| at.elapsed() >= RELIST_INTERVAL) {
            tasks.relist_repeated();
        }
        tasks.listed_to
    }

    fn add_page(&self, tenant: &TenantName, after: Option<TaskId>, page: &[TaskId], settled: Option<TaskId>) {
        self.by_tenant.lock().entry(tenant.clone()).or_default().add_page(after, page, settled);
    }

    /// Returns the tasks that may still exist, newest first.
    fn existing(&self, tenant: &TenantName) -> Vec<TaskId> {
        let by_tenant = self.by_tenant.lock();
        by_tenant.get(tenant).map(|tasks| tasks.existing.iter().rev().copied().collect()).unwrap_or_default()
    }

    fn add_deleted(&self, key: &TaskKey) {
        let mut by_tenant = self.by_tenant.lock();
        let tasks = by_tenant.entry(key.tenant.clone()).or_default();
        tasks.existing.remove(&key.id);
        tasks.deleted.insert(key.id);
    }
}

impl EntrypointService {
    /// Returns 403 if the tenant has reached its limit or its budget. Two concurrent requests may both succeed.
    pub async fn check_quota(&self, tenant: &Tenant) -> Result<(), HttpError> {
        let limit = tenant.max_tasks as usize;
        if limit > 0 && self.has_tasks(&tenant.name, limit).await? {
            return Err(quota_exceeded(limit));
        }
        self.check_budget(tenant).await
    }

    /// Returns true if the tenant has at least `minimum` tasks that are not deleted.
    async fn has_tasks(&self, tenant: &TenantName, minimum: usize) -> Result<bool, HttpError> {
        self.list_new_tasks(tenant).await?;
        // If the tenant has created fewer tasks than the limit, or this process knows enough deleted ones, no task has
        // to be looked up.
        Ok(self.known_tasks.existing(tenant).len() >= minimum
            && self.find_existing_tasks(tenant, minimum).await?.len() >= minimum)
    }

    /// Returns the number of the tenant's tasks that are not deleted.
    pub async fn count_tasks(&self, tenant: &TenantName) -> Result<usize, HttpError> {
        self.list_new_tasks(tenant).await?;
        Ok(self.find_existing_tasks(tenant, usize::MAX).await?.len())
    }

    /// Returns the names of the tenant's newest tasks that are not deleted, at most `limit`.
    pub async fn list_task_names(&self, tenant: &TenantName, limit: usize) -> Result<Vec<String>, HttpError> {
        self.list_new_tasks(tenant).await?;
        let reads = self.find_existing_tasks(tenant, limit).await?.into_iter().take(limit).map(async |id| {
            let key = TaskKey { tenant: tenant.clone(), id };
            let last = History::read(&self.context.records, &key).await?.last_command().await?;
            Ok(last.map_or_else(|| id.to_string(), |command| command.name.to_string()))
        });
        try_join_all(reads).await
    }

    /// Returns the listed tasks that are not deleted, and stops when it has found `enough`.
    async fn find_existing_tasks(&self, tenant: &TenantName, enough: usize) -> Result<Vec<TaskId>, HttpError> {
        let candidates = self.known_tasks.existing(tenant);
        let mut existing = vec![];
        for ids in candidates.chunks(CONCURRENT_READS) {
            let reads = ids.iter().map(|id| self.is_task_deleted(TaskKey { tenant: tenant.clone(), id: *id }));
            let states = ids.iter().zip(try_join_all(reads).await?);
            existing.extend(states.filter(|(_, is_deleted)| !is_deleted).map(|(id, _)| *id));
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
        loop {
            let page = self.context.records.list_tasks(tenant, after, PAGE_SIZE).await?;
            self.known_tasks.add_page(tenant, after, &page, settled);
            if page.len() < PAGE_SIZE {
                return Ok(());
            }
            after = page.last().copied();
        }
    }

    /// Looks up whether a task is deleted, and remembers it if so.
    async fn is_task_deleted(&self, key: TaskKey) -> Result<bool, HttpError> {
        let history = History::read(&self.context.records, &key).await?;
        // The sweep deletes all records of a task that no service has processed.
        let is_deleted = history.last_revision().is_none() || history.is_deleted().await?;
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
