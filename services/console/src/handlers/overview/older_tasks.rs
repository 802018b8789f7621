//! Older tasks that need attention. The search for them reads thousands of tasks, so open pages share it.

use std::{collections::HashMap, sync::Arc, time::Duration};

use client::{Client, TaskFilter};
use futures::{
    FutureExt as _,
    future::{BoxFuture, Shared, join_all},
};
use task_model::{State, TaskStatus, TenantName};
use tokio::{
    sync::Mutex,
    time::{Instant, timeout_at},
};
use tokio_util::task::AbortOnDropHandle;

use crate::page::{TaskCoverage, needs_attention};

/// States in which a task may need attention.
const STATES: [State; 5] = [
    State::Failed,
    State::RollbackBlocked,
    State::Rejected,
    State::ApplyingInCluster,
    State::Done,
];
/// Number of tasks per request. The API has no filter for health.
const PAGE_SIZE: usize = 100;
/// Maximum number of requests per state.
const MAX_PAGES: usize = 10;
/// Time for which open pages use a search, counted from its start.
pub const MAX_AGE: Duration = Duration::from_secs(30);

/// Latest searches, by tenant and state.
#[derive(Clone, Default)]
pub struct OlderTasks(Arc<Mutex<HashMap<(TenantName, State), Search>>>);

/// Result of a search.
#[derive(Clone)]
pub struct FoundTasks {
    pub tasks: Vec<TaskStatus>,
    pub coverage: TaskCoverage,
}

/// A search that has ended or is running.
struct Search {
    start: Instant,
    /// Tasks that the search finds; `None` if it fails.
    tasks: Shared<BoxFuture<'static, Option<FoundTasks>>>,
}

impl Search {
    /// Starts a search. It also continues while no page waits for it, and ends when it is dropped.
    fn start(client: Client, state: State) -> Self {
        let search = tokio::spawn(search_state(client, state));
        let tasks = AbortOnDropHandle::new(search).map(|ended| ended.ok().flatten());
        Self {
            start: Instant::now(),
            tasks: tasks.boxed().shared(),
        }
    }

    /// Returns true if the search began less than `max_age` ago and has not failed.
    fn is_usable(&self, max_age: Duration) -> bool {
        self.start.elapsed() < max_age && !matches!(self.tasks.peek(), Some(None))
    }
}

/// Reads the newest tasks that need attention in one state. Returns `None` if a request fails.
async fn search_state(client: Client, state: State) -> Option<FoundTasks> {
    let mut tasks = vec![];
    let mut cursor = None;

    for _ in 0..MAX_PAGES {
        let filter = TaskFilter {
            state: Some(state.as_str()),
            name: None,
        };
        let page = client
            .list_tasks(filter, cursor.as_deref(), PAGE_SIZE)
            .await
            .ok()?;

        tasks.extend(page.tasks.into_iter().filter(needs_attention));
        cursor = page.next;
        if cursor.is_none() {
            return Some(FoundTasks {
                tasks,
                coverage: TaskCoverage::All,
            });
        }
    }

    Some(FoundTasks {
        tasks,
        coverage: TaskCoverage::Newest,
    })
}

impl OlderTasks {
    /// Returns the newest tasks that need attention, as they were at most `max_age` ago.
    /// The token of `client` must belong to this tenant. Leaves out tasks that are not found before `deadline`; a later
    /// call can return them.
    pub async fn find(
        &self,
        client: &Client,
        tenant: &TenantName,
        max_age: Duration,
        deadline: Instant,
    ) -> FoundTasks {
        let searches = STATES
            .map(|state| timeout_at(deadline, self.find_in_state(client, tenant, state, max_age)));
        let mut all = FoundTasks {
            tasks: vec![],
            coverage: TaskCoverage::All,
        };

        for outcome in join_all(searches).await {
            if let Ok(Some(found)) = outcome {
                all.tasks.extend(found.tasks);
                all.coverage = all.coverage.max(found.coverage);
            } else {
                all.coverage = TaskCoverage::Failed;
            }
        }

        all
    }

    /// Waits for a search that is recent enough, or for a new one. Returns `None` if it fails.
    async fn find_in_state(
        &self,
        client: &Client,
        tenant: &TenantName,
        state: State,
        max_age: Duration,
    ) -> Option<FoundTasks> {
        let key = (tenant.clone(), state);
        let mut searches = self.0.lock().await;
        searches.retain(|_, search| search.is_usable(MAX_AGE));

        let known = searches
            .get(&key)
            .filter(|search| search.is_usable(max_age));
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
