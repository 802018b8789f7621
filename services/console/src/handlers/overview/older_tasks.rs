//! Older tasks that need attention. The search for them reads up to 6,000 tasks, so open pages share it.

use std::{collections::HashMap, sync::Arc, time::Duration};

use client::{Client, TaskFilter};
use futures::{
    FutureExt as _,
    future::{BoxFuture, Shared},
};
use task_model::{State, TaskStatus, TenantName};
use tokio::{
    sync::Mutex,
    time::{Instant, timeout_at},
};
use tokio_util::task::AbortOnDropHandle;

/// Maximum number of tasks in each state.
const MAX_TASKS: usize = 10;
/// Time for which open pages use a search, counted from its start.
pub const MAX_AGE: Duration = Duration::from_secs(30);

/// Latest searches, by tenant and state.
#[derive(Clone, Default)]
pub struct OlderTasks(Arc<Mutex<HashMap<(TenantName, State), Search>>>);

/// A search that has ended or is running.
struct Search {
    start: Instant,
    /// Tasks that the search finds; `None` if it fails.
    tasks: Shared<BoxFuture<'static, Option<Vec<TaskStatus>>>>,
}

impl Search {
    /// Starts a search. It also continues while no page waits for it, and ends when it is dropped.
    fn start(client: Client, state: State) -> Self {
        let search = tokio::spawn(async move {
            let filter = TaskFilter { state: Some(state.as_str()), name: None };
            Some(client.list_tasks(filter, None, MAX_TASKS).await.ok()?.tasks)
        });
        let tasks = AbortOnDropHandle::new(search).map(|ended| ended.ok().flatten());
        Self { start: Instant::now(), tasks: tasks.boxed().shared() }
    }

    /// Returns true if the search began less than `max_age` ago and has not failed.
    fn is_usable(&self, max_age: Duration) -> bool {
        self.start.elapsed() < max_age && !matches!(self.tasks.peek(), Some(None))
    }
}

impl OlderTasks {
    /// Returns the newest tasks that failed, were rejected or cannot be deleted, as they were at most `max_age` ago.
    /// The token of `client` must belong to this tenant. Leaves out tasks that are not found before `deadline`; a later
    /// call can return them.
    pub async fn find(
        &self,
        client: &Client,
        tenant: &TenantName,
        max_age: Duration,
        deadline: Instant,
    ) -> Vec<TaskStatus> {
        let search = |state| timeout_at(deadline, self.find_in_state(client, tenant, state, max_age));
        let (failed, blocked, rejected) =
            tokio::join!(search(State::Failed), search(State::RollbackBlocked), search(State::Rejected));
        [failed, blocked, rejected].into_iter().filter_map(|found| found.ok()?).flatten().collect()
    }

    /// Waits for a search that is recent enough, or for a new one. Returns `None` if it fails.
    async fn find_in_state(
        &self,
        client: &Client,
        tenant: &TenantName,
        state: State,
        max_age: Duration,
    ) -> Option<Vec<TaskStatus>> {
        let key = (tenant.clone(), state);
        let mut searches = self.0.lock().await;
        searches.retain(|_, search| search.is_usable(MAX_AGE));
        let known = searches.get(&key).filter(|search| search.is_usable(max_age));
        let tasks = match known.map(|search| search.tasks.clone()) {
            Some(tasks) => tasks,
            None => {
                let search = Search::start(client.clone(), state);
                let tasks = search.tasks.clone();
                searches.insert(key, search);
                tasks
            }
        };
        drop(searches);
        tasks.await
    }
}
