//! Task states in Redis Cluster or on a single Redis server.
//!
//! The facts of a task are a hash, `marea:{<task id>}`, which a script changes atomically. The tenant's indexes are
//! written before the first fact about a command, so that they may list too many tasks, but never too few. A fail-over
//! may lose the last acknowledged writes; status-worker then adds all facts again, and with them the entries in the
//! indexes.

mod change_notifiers;
mod index;
mod lease;
mod scripts;
mod task;

use std::{
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use back_off::Backoff;
use futures::future::{BoxFuture, try_join_all};
use redis::cmd;
use redis_client::Client;
pub use state_base::ConnectError;
use state_base::measure;
use task_model::{Fact, Revision, State, TaskId, TaskKey, TaskName, TaskStatus, TenantName};
use tokio::time::Instant;

use self::change_notifiers::ChangeNotifiers;
use crate::{
    Error, Lease, StateStore, TaskStatusPage, id_suffix,
    list::{self, TaskIndex},
};

/// Time limit for an operation: twice the limit of a command, because most operations have at most two in sequence.
/// Less than `OUTAGE_DURATION` in `messaging` (10 s): when a message handler has failed for that long, its consumer
/// pauses.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(5);
/// Pauses between checks of a task that a caller waits for, because another replica may change it. Short at first, as
/// most changes follow closely; then long, so that thousands of waiting readers do not load Redis. Subscriptions would
/// not be better: they can be lost unnoticed, and a check reads only a single field.
const POLL_BACKOFF: Backoff =
    Backoff::new(Duration::from_millis(10), Duration::from_millis(500)).with_growth(1.5);

/// Task states in Redis.
pub struct RedisStateStore {
    client: Client,
    /// Callers in this process that wait for a change.
    changes: ChangeNotifiers,
    /// True if the last operation failed. Limits the log to one message per outage.
    down: AtomicBool,
}

impl RedisStateStore {
    /// Connects to `redis-cluster://user:password@host:port?node=host:port&…` (`rediss-cluster://` for TLS), or to a
    /// single server at `redis://…`. Fails if a master has another `maxmemory-policy` than `noeviction`.
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        Ok(Self::new(state_base::open_client(url).await?))
    }

    fn new(client: Client) -> Self {
        Self {
            client,
            changes: ChangeNotifiers::default(),
            down: AtomicBool::new(false),
        }
    }

    /// Applies the time limit, measures the operation, and logs the start and end of an outage.
    fn run_operation<'a, T: 'a>(
        &'a self,
        operation: &'static str,
        work: impl Future<Output = Result<T, Error>> + Send + 'a,
    ) -> BoxFuture<'a, Result<T, Error>> {
        Box::pin(async move {
            let within = async {
                tokio::time::timeout(OPERATION_TIMEOUT, work)
                    .await
                    .map_err(|_| {
                        Error(format!(
                            "no answer within {} s",
                            OPERATION_TIMEOUT.as_secs()
                        ))
                    })?
            };

            let result = measure(operation, within).await;
            self.log_outage(operation, result.as_ref().err());
            result
        })
    }

    fn log_outage(&self, operation: &str, error: Option<&Error>) {
        match error {
            None if self.down.swap(false, Ordering::Relaxed) => {
                tracing::info!("redis answers again")
            }
            Some(error) if !self.down.swap(true, Ordering::Relaxed) => {
                tracing::warn!(%error, operation, "redis does not answer, or refuses; trying again");
            }
            _ => {}
        }
    }

    async fn add_with_indexes(&self, facts: &[Fact]) -> Result<Vec<bool>, Error> {
        let first_facts: Vec<&Fact> = facts
            .iter()
            .filter(|fact| fact.body.begins_command())
            .collect();
        index::add_tasks(&self.client, &first_facts).await?;
        let added = task::add_facts(&self.client, facts).await;
        self.changes.wake(facts.iter().map(|fact| fact.task));
        let (are_new, lone) = added?;

        let (ignored, unlisted): (Vec<_>, Vec<_>) =
            lone.into_iter().partition(|lone| lone.is_purged);
        for task::LoneFact { fact, .. } in ignored {
            let key = TaskKey {
                tenant: fact.tenant.clone(),
                id: fact.task,
            };
            index::remove_task(&self.client, &key, Some(&fact.name)).await?;
        }
        // These facts overtook the first one of their task, or Redis has lost that one.
        let mut unlisted: Vec<&Fact> = unlisted.into_iter().map(|lone| lone.fact).collect();
        unlisted.retain(|fact| first_facts.iter().all(|first| first.task != fact.task));
        index::add_tasks(&self.client, &unlisted).await?;
        Ok(are_new)
    }

    async fn remove_with_indexes(&self, key: &TaskKey) -> Result<(), Error> {
        let name = task::read_status(&self.client, key)
            .await?
            .map(|status| status.name.clone());
        task::delete_facts(&self.client, key).await?;
        index::remove_task(&self.client, key, name.as_ref()).await
    }

    async fn purge_with_indexes(
        &self,
        key: &TaskKey,
        name: Option<&TaskName>,
    ) -> Result<(), Error> {
        let status = task::read_status(&self.client, key).await?;
        task::mark_purged(&self.client, key.id).await?;
        index::remove_task(
            &self.client,
            key,
            name.or(status.as_ref().map(|status| &status.name)),
        )
        .await
    }

    async fn ping_all(&self) -> Result<(), Error> {
        let masters = self.client.list_masters().await?;
        let ping = cmd("PING");
        try_join_all(
            masters
                .iter()
                .map(|master| self.client.run_on::<()>(master, &ping)),
        )
        .await?;
        Ok(())
    }
}

#[async_trait]
impl StateStore for RedisStateStore {
    async fn add_facts(&self, facts: &[Fact]) -> Result<Vec<bool>, Error> {
        self.run_operation("add", self.add_with_indexes(facts))
            .await
    }

    async fn read_status(&self, key: &TaskKey) -> Result<Option<Arc<TaskStatus>>, Error> {
        self.run_operation("get", task::read_status(&self.client, key))
            .await
    }

    async fn read_recent_status(&self, key: &TaskKey) -> Result<Option<Arc<TaskStatus>>, Error> {
        self.run_operation("get", task::read_recent_status(&self.client, key))
            .await
    }

    /// Checks when this process adds a fact to the task, and also after 10 ms, then less often, down to twice per
    /// second.
    async fn wait_for_change(
        &self,
        key: &TaskKey,
        version: u64,
        wait: Duration,
    ) -> Result<Option<Arc<TaskStatus>>, Error> {
        let deadline = Instant::now() + wait;
        let mut backoff = POLL_BACKOFF;
        loop {
            let change = self.changes.notifier(key.id);
            let mut changed = pin!(change.notified());
            // Registers before the check, so that no later change is missed.
            changed.as_mut().enable();

            let now = self
                .run_operation("version", task::read_version(&self.client, key))
                .await?;
            if now != version || Instant::now() >= deadline {
                return self.read_status(key).await;
            }

            let pause = backoff.next_pause();
            // Continues with whichever comes first.
            let notified = tokio::time::timeout_at(deadline.min(Instant::now() + pause), changed)
                .await
                .is_ok();
            // After a notification, the version has nearly always changed, so it is not read separately.
            if notified
                && let Some(status) = self
                    .read_status(key)
                    .await?
                    .filter(|status| status.version != version)
            {
                return Ok(Some(status));
            }
        }
    }

    async fn find_by_name(
        &self,
        tenant: &TenantName,
        name: &TaskName,
    ) -> Result<Option<TaskId>, Error> {
        self.run_operation("by_name", index::find_by_name(&self.client, tenant, name))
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
        self.run_operation(
            "by_suffix",
            index::find_by_suffix(&self.client, tenant, suffix),
        )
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
            client: &self.client,
            tenant,
        };
        self.run_operation("list", list::read_page(&index, state, before, limit))
            .await
    }

    async fn remove_task(&self, key: &TaskKey) -> Result<(), Error> {
        self.run_operation("forget", self.remove_with_indexes(key))
            .await
    }

    async fn purge_task(&self, key: &TaskKey, name: Option<&TaskName>) -> Result<(), Error> {
        self.run_operation("forget", self.purge_with_indexes(key, name))
            .await
    }

    async fn remove_revisions(&self, key: &TaskKey, revisions: &[Revision]) -> Result<(), Error> {
        self.run_operation(
            "forget",
            task::delete_revisions(&self.client, key.id, revisions),
        )
        .await
    }

    async fn acquire_lease(
        &self,
        key: &TaskKey,
        holder: &str,
        ttl: Duration,
    ) -> Result<Option<Lease>, Error> {
        self.run_operation("acquire", lease::acquire(&self.client, key, holder, ttl))
            .await
    }

    async fn renew_lease(&self, lease: &Lease, ttl: Duration) -> Result<bool, Error> {
        self.run_operation("renew", lease::renew(&self.client, lease, ttl))
            .await
    }

    async fn release_lease(&self, lease: &Lease) -> Result<bool, Error> {
        self.run_operation("release", lease::release(&self.client, lease))
            .await
    }

    async fn read_incarnation(&self) -> Result<String, Error> {
        self.run_operation("incarnation", state_base::read_incarnation(&self.client))
            .await
    }

    async fn find_write_refusal(&self) -> Option<String> {
        state_base::find_write_refusal(&self.client).await
    }

    async fn check_ready(&self) -> Result<(), Error> {
        self.run_operation("ready", self.ping_all()).await
    }
}

struct TenantIndex<'a> {
    client: &'a Client,
    tenant: &'a TenantName,
}

impl TaskIndex for TenantIndex<'_> {
    async fn list_ids(&self, before: Option<TaskId>, limit: usize) -> Result<Vec<TaskId>, Error> {
        index::list_ids(self.client, self.tenant, before, limit).await
    }

    async fn read_statuses(&self, ids: &[TaskId]) -> Result<Vec<Option<Arc<TaskStatus>>>, Error> {
        try_join_all(ids.iter().map(|id: &TaskId| {
            let key = TaskKey {
                tenant: self.tenant.clone(),
                id: *id,
            };
            async move { task::read_status(self.client, &key).await }
        }))
        .await
    }
}
