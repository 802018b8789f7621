//! Task states and leases, with implementations for Redis Cluster and the embedded database.
//!
//! A store may lose its data: states are computed again from records. The `version` of a status is then counted again,
//! so compare versions for equality, not for order.

pub mod embedded;
mod fact_json;
mod id_suffix;
mod list;
mod recent;
pub mod redis;
mod service_lease;
mod status_json;

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
pub use service_lease::ServiceLease;
pub use state_base::Error;
pub use status_json::StatusJson;
use task_model::{Fact, Revision, State, TaskId, TaskKey, TaskName, TaskStatus, TenantName};

/// Time for which a store ignores the facts of a purged task. Callers must compare older facts with the records.
pub const PURGE_MEMORY: Duration = Duration::from_hours(1);

/// Right to work on a task for a while.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lease {
    /// The task.
    pub key: TaskKey,
    /// Increases with each new holder.
    pub epoch: u64,
    /// Name of the holder.
    pub holder: String,
    /// True if the store knows an earlier lease that was not released. Its holder has crashed, or is paused and may
    /// resume.
    pub taken_over: bool,
}

/// A page of a list of tasks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskStatusPage {
    /// Tasks, newest first. May be fewer than requested, or empty, if few of the examined tasks have the wanted state.
    pub tasks: Vec<Arc<TaskStatus>>,
    /// Value of `before` for the next page. `None` on the last page.
    pub next: Option<TaskId>,
}

/// Store of task states and leases.
#[async_trait]
pub trait StateStore: Send + Sync + 'static {
    /// Adds facts, atomically for up to 500 facts of a task, and updates the indexes by tenant, name and id suffix. Of
    /// two facts with the same `Fact::set_member`, the fact with the higher `Fact::precedence` is kept; if equal, the
    /// stored fact. Adding a fact twice changes nothing. Returns for each fact whether it has changed the store.
    async fn add_facts(&self, facts: &[Fact]) -> Result<Vec<bool>, Error>;

    /// Returns a task's status. Its `version` grows with every new fact, including progress.
    async fn read_status(&self, key: &TaskKey) -> Result<Option<Arc<TaskStatus>>, Error>;

    /// Like [`StateStore::read_status`], but may read only the last 16 revisions, if one of them is done or has deleted
    /// the task. `revisions`, `created` and `updated` then ignore earlier ones.
    async fn read_recent_status(&self, key: &TaskKey) -> Result<Option<Arc<TaskStatus>>, Error>;

    /// Returns the same status as [`StateStore::read_status`], in JSON.
    async fn read_status_json(&self, key: &TaskKey) -> Result<Option<StatusJson>, Error> {
        Ok(self
            .read_status(key)
            .await?
            .map(|status| StatusJson::encode(&status)))
    }

    /// Waits up to `wait` for the task's version to differ from `version`, then returns the status. A missing task has
    /// version 0.
    async fn wait_for_change(
        &self,
        key: &TaskKey,
        version: u64,
        wait: Duration,
    ) -> Result<Option<Arc<TaskStatus>>, Error>;

    /// Returns the newest task with a name.
    async fn find_by_name(
        &self,
        tenant: &TenantName,
        name: &TaskName,
    ) -> Result<Option<TaskId>, Error>;

    /// Returns up to two tasks whose id ends with `suffix`: 4 to 32 lower-case hexadecimal digits without hyphens.
    async fn find_by_suffix(&self, tenant: &TenantName, suffix: &str)
    -> Result<Vec<TaskId>, Error>;

    /// Lists a tenant's tasks, newest first, older than `before`, and optionally only tasks in `state`.
    async fn list_tasks(
        &self,
        tenant: &TenantName,
        state: Option<State>,
        before: Option<TaskId>,
        limit: usize,
    ) -> Result<TaskStatusPage, Error>;

    /// Removes a task from the store.
    async fn remove_task(&self, key: &TaskKey) -> Result<(), Error>;

    /// Removes a task, and ignores its facts for [`PURGE_MEMORY`]. `name` is needed to find all its entries.
    async fn purge_task(&self, key: &TaskKey, name: Option<&TaskName>) -> Result<(), Error>;

    /// Removes the facts about some revisions of a task, but not its last one.
    async fn remove_revisions(&self, key: &TaskKey, revisions: &[Revision]) -> Result<(), Error>;

    /// Acquires the lease of a task for `ttl`. Returns `None` if the lease is taken, even by a holder with the same
    /// name.
    async fn acquire_lease(
        &self,
        key: &TaskKey,
        holder: &str,
        ttl: Duration,
    ) -> Result<Option<Lease>, Error>;

    /// Extends a lease to `ttl` from now. Returns `false` if the lease was lost.
    async fn renew_lease(&self, lease: &Lease, ttl: Duration) -> Result<bool, Error>;

    /// Releases a lease. Returns `false` if the lease was lost.
    async fn release_lease(&self, lease: &Lease) -> Result<bool, Error>;

    /// Returns an identifier of the store's servers and their starts. If it changes, acknowledged writes may have been
    /// lost.
    async fn read_incarnation(&self) -> Result<String, Error>;

    /// Checks that the store answers, for `/readyz`.
    async fn check_ready(&self) -> Result<(), Error>;

    /// Returns the reason if the store answers, but refuses writes.
    async fn find_write_refusal(&self) -> Option<String> {
        None
    }
}
