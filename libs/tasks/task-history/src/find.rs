//! Finds a task by its id, its name, or the end of its id (the suffix).

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use task_model::{Revision, State, TaskId, TaskKey, TaskName, TenantName, id::is_distinct_suffix};
use task_records::Records;
use task_states::StateStore;
use uuid::{NoContext, Uuid};

/// Age up to which a task may still lack a state. If no state matches, the search continues in the records of tasks up
/// to this age.
const NEW_TASK_AGE: SignedDuration = SignedDuration::from_mins(2);
/// Maximum number of new tasks to search.
const MAX_NEW_TASKS: usize = 1_000;
/// Maximum length of the text that an error repeats, in characters.
const MAX_REPEATED_TEXT: usize = 64;
/// Time limit for asking the state store for the last revision. Commands and usage must not depend on that store.
const GUESS_TIMEOUT: Duration = Duration::from_millis(100);

/// Reason why no task was found.
#[derive(Debug, thiserror::Error)]
pub enum FindError {
    /// There is no such task.
    #[error("there is no task `{0}`; GET /status lists yours")]
    Missing(String),
    /// The ids of several tasks end with this text.
    #[error("several tasks' ids end with `{0}`; give more digits")]
    Ambiguous(String),
    /// Blob storage does not answer.
    #[error(transparent)]
    Records(#[from] blobs::Error),
    /// The state store does not answer.
    #[error(transparent)]
    States(#[from] task_states::Error),
}

impl FindError {
    /// Creates the error for a missing task. Repeats only the beginning of a long text.
    pub fn missing(text: &str) -> Self {
        Self::Missing(text.chars().take(MAX_REPEATED_TEXT).collect())
    }
}

/// Finds tasks of a tenant.
pub struct TaskFinder<'a> {
    /// Records of all tasks.
    pub records: &'a Records,
    /// States of all tasks.
    pub states: &'a dyn StateStore,
    /// Tenant that owns the tasks.
    pub tenant: &'a TenantName,
}

impl TaskFinder<'_> {
    /// Returns the task with this id, name, or end of an id. Does not check that an id exists.
    pub async fn find(&self, text: &str) -> Result<TaskKey, FindError> {
        if let Ok(id) = text.parse() {
            return Ok(self.key(id));
        }
        let named = match text.parse::<TaskName>() {
            Ok(name) => self.find_by_name(&name).await?,
            Err(_) => None,
        };
        let found = match (named, parse_id_suffix(text)) {
            (Some(id), _) => Some(id),
            (None, Some(suffix)) => self.find_by_id_suffix(&suffix).await?,
            (None, None) => None,
        };
        found
            .map(|id| self.key(id))
            .ok_or_else(|| FindError::missing(text))
    }

    /// Finds a task to change or delete. Like [`TaskFinder::find`], but does not take text such as `cafe` for the end
    /// of an id. It may be the name of a task that does not exist, and another task would be changed instead.
    pub async fn find_to_change(&self, text: &str) -> Result<TaskKey, FindError> {
        match text.parse::<TaskName>() {
            Ok(name) if !is_distinct_suffix(text) => {
                let id = self
                    .find_by_name(&name)
                    .await?
                    .ok_or_else(|| FindError::missing(text))?;
                Ok(self.key(id))
            }
            _ => self.find(text).await,
        }
    }

    /// Returns the task with exactly this name, if there is one.
    pub async fn find_named(&self, name: &TaskName) -> Result<Option<TaskKey>, FindError> {
        Ok(self.find_by_name(name).await?.map(|id| self.key(id)))
    }

    fn key(&self, id: TaskId) -> TaskKey {
        TaskKey {
            tenant: self.tenant.clone(),
            id,
        }
    }

    async fn find_by_name(&self, name: &TaskName) -> Result<Option<TaskId>, FindError> {
        let with_state = self.states.find_by_name(self.tenant, name).await?;
        if let Some(id) = with_state {
            let status = self.states.read_recent_status(&self.key(id)).await?;
            if status.is_some_and(|s| s.state != State::RolledBack) {
                return Ok(Some(id));
            }
        }
        // A newer task without a state may have taken the name of a deleted task.
        Ok(self
            .records
            .names()
            .find_name_holder(self.tenant, name)
            .await?
            .or(with_state))
    }

    async fn find_by_id_suffix(&self, suffix: &str) -> Result<Option<TaskId>, FindError> {
        let mut found = self.states.find_by_suffix(self.tenant, suffix).await?;
        if found.is_empty() {
            let new_tasks = self
                .records
                .list_tasks(
                    self.tenant,
                    compute_lowest_task_id(NEW_TASK_AGE),
                    MAX_NEW_TASKS,
                )
                .await?;
            found = new_tasks
                .into_iter()
                .filter(|id| format_digits(*id).ends_with(suffix))
                .collect();
        }

        match found.as_slice() {
            [] => Ok(None),
            [id] => Ok(Some(*id)),
            _ => Err(FindError::Ambiguous(suffix.to_owned())),
        }
    }
}

/// Returns a task's last revision according to its state, which may be outdated. `None` without a quick answer.
pub async fn guess_last_revision(states: &dyn StateStore, key: &TaskKey) -> Option<Revision> {
    match tokio::time::timeout(GUESS_TIMEOUT, states.read_recent_status(key)).await {
        Ok(Ok(Some(status))) => Some(status.desired_revision),
        _ => None,
    }
}

/// Returns the digits of an id's suffix. In a generated name, the digits follow `task-`.
fn parse_id_suffix(text: &str) -> Option<String> {
    let digits = text.strip_prefix("task-").unwrap_or(text).replace('-', "");
    let valid = (4..=32).contains(&digits.len())
        && digits
            .bytes()
            .all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'));
    valid.then_some(digits)
}

fn format_digits(id: TaskId) -> String {
    id.uuid().as_simple().to_string()
}

/// Returns an id lower than that of any task younger than `max_age`. Ids are UUIDs of version 7, which are ordered by
/// time.
pub fn compute_lowest_task_id(max_age: SignedDuration) -> Option<TaskId> {
    let earliest = Timestamp::now().checked_sub(max_age).ok()?;
    let seconds = u64::try_from(earliest.as_second()).ok()?;
    Some(TaskId::from(Uuid::new_v7(uuid::Timestamp::from_unix(
        NoContext, seconds, 0,
    ))))
}
