//! Rebuilds states from records, for tasks that are missing in the state store, and for unfinished tasks that have not
//! changed for a minute.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use bootstrap::HttpError;
use jiff::{SignedDuration, Timestamp};
use parking_lot::Mutex;
use task_history::{History, read_facts};
use task_model::{Fact, Revision, State, TaskKey, TaskStatus, status};
use task_states::StatusJson;

use crate::StatusService;

/// Time without a change after which an unfinished task is rebuilt. Also the shortest time between two rebuilds.
const REBUILD_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum number of tasks that a list, or the search for lost states, rebuilds at the same time.
pub const CONCURRENT_REBUILDS: usize = 8;
/// Number of tasks whose last rebuild is remembered.
const MAX_REMEMBERED: usize = 100_000;

/// Times of the last rebuilds.
#[derive(Default)]
pub struct RebuildTimes(Mutex<HashMap<TaskKey, Instant>>);

impl RebuildTimes {
    /// Returns true if the task was not rebuilt recently, and remembers that it is rebuilt now.
    fn begin_rebuild(&self, key: &TaskKey) -> bool {
        let mut times = self.0.lock();
        if times
            .get(key)
            .is_some_and(|at| at.elapsed() < REBUILD_INTERVAL)
        {
            return false;
        }

        if times.len() >= MAX_REMEMBERED {
            times.clear();
        }
        times.insert(key.clone(), Instant::now());
        true
    }
}

impl StatusService {
    /// Returns a task's status from the state store, or from its records if necessary. Returns `None` if the task does
    /// not exist.
    pub async fn read_status(&self, key: &TaskKey) -> Result<Option<Arc<TaskStatus>>, HttpError> {
        match self.context.states.read_status(key).await? {
            Some(status) if !self.begin_rebuild_if_outdated(key, status.state, status.updated) => {
                Ok(Some(status))
            }
            _ => self.rebuild_status(key).await,
        }
    }

    /// Returns the same as [`StatusService::read_status`], encoded as JSON.
    pub async fn read_status_json(&self, key: &TaskKey) -> Result<Option<StatusJson>, HttpError> {
        match self.context.states.read_status_json(key).await? {
            Some(status) if !self.begin_rebuild_if_outdated(key, status.state, status.updated) => {
                Ok(Some(status))
            }
            _ => Ok(self
                .rebuild_status(key)
                .await?
                .map(|status| StatusJson::encode(&status))),
        }
    }

    /// Rebuilds a status from the state store if it is outdated and was not rebuilt recently. Returns the status
    /// unchanged if the records cannot be read, and `None` if the task does not exist.
    pub async fn rebuild_if_outdated(&self, status: Arc<TaskStatus>) -> Option<Arc<TaskStatus>> {
        let key = TaskKey {
            tenant: status.tenant.clone(),
            id: status.id,
        };
        if !self.begin_rebuild_if_outdated(&key, status.state, status.updated) {
            return Some(status);
        }
        self.rebuild_status(&key).await.unwrap_or(Some(status))
    }

    /// Returns true if a status is outdated and was not rebuilt recently. The caller must rebuild it then.
    fn begin_rebuild_if_outdated(&self, key: &TaskKey, state: State, updated: Timestamp) -> bool {
        is_outdated(state, updated) && self.rebuild_times.begin_rebuild(key)
    }

    /// Rebuilds a task's status and its entries in lists from its records.
    pub async fn rebuild_status(
        &self,
        key: &TaskKey,
    ) -> Result<Option<Arc<TaskStatus>>, HttpError> {
        let states = &self.context.states;
        let mut facts = self.restore_facts(key).await?;
        let mut status = states.read_status(key).await?;

        if let Some(stored) = &status
            && facts
                .last()
                .is_none_or(|last| last.revision < stored.desired_revision)
            && !self.has_record(key, stored.desired_revision).await?
        {
            // The store has the state of a command whose record is gone. entrypoint deletes commands that no service
            // processes within 7 days, and then their states. It was interrupted in between.
            states.remove_task(key).await?;
            // Immediately, because lists lack the task until then.
            self.store_facts(&facts).await?;
            // Another command may have been stored meanwhile.
            facts = self.restore_facts(key).await?;
            status = states.read_status(key).await?;
        }

        if status.is_some() {
            return Ok(status);
        }
        Ok(status::compute_status(&facts).map(|computed| {
            Arc::new(TaskStatus {
                version: 0,
                ..computed
            })
        }))
    }

    /// Adds the facts that follow from a task's records to the state store, and returns them in the order of their
    /// revisions.
    async fn restore_facts(&self, key: &TaskKey) -> Result<Vec<Fact>, HttpError> {
        let facts = read_facts(&self.context.records, key).await?;
        self.store_facts(&facts).await?;
        Ok(facts)
    }

    /// Adds facts that follow from a task's records to the state store.
    async fn store_facts(&self, facts: &[Fact]) -> Result<(), HttpError> {
        // A single fact means that no service has processed the command yet. This fact is stored when its message
        // arrives. If it were stored here, lists would show a task whose message the broker may not have.
        if facts.len() > 1 {
            self.context.states.add_facts(facts).await?;
        }
        Ok(())
    }

    /// Returns true if the records contain this command or a later one.
    async fn has_record(&self, key: &TaskKey, revision: Revision) -> Result<bool, HttpError> {
        Ok(History::read(&self.context.records, key)
            .await?
            .last_revision()
            >= Some(revision))
    }
}

fn is_outdated(state: State, updated: Timestamp) -> bool {
    // Checked first, so that most calls do not read the clock.
    if state.is_final() {
        return false;
    }

    let age = Timestamp::now().duration_since(updated);
    age > SignedDuration::try_from(REBUILD_INTERVAL).unwrap_or(SignedDuration::MAX)
}
