//! Reads pages of tasks, newest first, from any index of ids.

use std::sync::Arc;

use task_model::{State, TaskId, TaskStatus};

use crate::{Error, TaskStatusPage};

/// Limit of tasks examined per filtered page, which bounds the cost of searching for a rare state.
const MAX_EXAMINED_TASKS: usize = 2_000;
/// Tasks fetched at a time when a filter may drop some.
const FILTERED_BATCH_SIZE: usize = 200;

pub(crate) trait TaskIndex {
    /// Returns a tenant's ids, newest first, older than `before`.
    async fn list_ids(&self, before: Option<TaskId>, limit: usize) -> Result<Vec<TaskId>, Error>;
    /// Returns the statuses of these ids, in order. `None` for a task that was removed meanwhile.
    async fn read_statuses(&self, ids: &[TaskId]) -> Result<Vec<Option<Arc<TaskStatus>>>, Error>;
}

pub(crate) async fn read_page(
    index: &impl TaskIndex,
    state: Option<State>,
    before: Option<TaskId>,
    limit: usize,
) -> Result<TaskStatusPage, Error> {
    let mut tasks = Vec::new();
    let mut next = before;
    let mut examined = 0;
    let batch = if state.is_some() {
        FILTERED_BATCH_SIZE.max(limit)
    } else {
        limit
    };

    while examined < MAX_EXAMINED_TASKS.max(limit) {
        // The additional id reveals whether there is another page.
        let ids = index.list_ids(next, batch + 1).await?;
        let taken = &ids[..ids.len().min(batch)];
        for (id, status) in taken.iter().zip(index.read_statuses(taken).await?) {
            if tasks.len() == limit {
                return Ok(TaskStatusPage { tasks, next });
            }
            next = Some(*id);
            tasks.extend(status.filter(|s| state.is_none_or(|wanted| s.state == wanted)));
        }

        if ids.len() <= batch {
            return Ok(TaskStatusPage { tasks, next: None });
        }
        if tasks.len() == limit {
            break;
        }
        examined += taken.len();
    }
    Ok(TaskStatusPage { tasks, next })
}
