//! `GET /status`: a tenant's tasks, newest first.

use std::{borrow::Cow, sync::Arc};

use axum::{Json, extract::State};
use bootstrap::{
    Caller, HttpError,
    http::{
        Query,
        error_responses::{Denied, Invalid},
    },
};
use futures::stream::{self, StreamExt as _};
use jiff::Timestamp;
use task_model::{TaskId, TaskStatus, TenantName, access::Scope, api::TaskPage};
use task_records::ABANDONED_AFTER;
use task_states::TaskStatusPage;

use crate::{StatusService, parameters::TaskListQuery, rebuild::CONCURRENT_REBUILDS};

/// Number of tasks that a search by name reads at a time.
const SEARCH_READ_SIZE: usize = 200;
/// Maximum number of reads per response. Limits the cost of a rare name among many tasks.
const MAX_SEARCH_READS: usize = 10;

/// List tasks
#[utoipa::path(
    get, path = "/status", tag = "status", operation_id = "list",
    params(TaskListQuery),
    responses(
        (status = 200, description = "One page of tasks, newest first.", body = TaskPage),
        Invalid,
        Denied,
    ),
)]
pub async fn list_tasks(
    State(service): State<StatusService>,
    caller: Caller,
    Query(query): Query<TaskListQuery>,
) -> Result<Json<TaskPage<Arc<TaskStatus>>>, HttpError> {
    caller.require_scope(Scope::Read)?;
    let tenant = &caller.tenant.name;
    let limit = query.page_size()?;

    let page = match query.search_text()? {
        None => {
            service
                .read_page(tenant, query.state, query.cursor, limit)
                .await?
        }
        Some(name) => service.search_by_name(tenant, &name, &query, limit).await?,
    };

    let mut tasks = page.tasks;
    for task in &mut tasks {
        if let Cow::Owned(short) = task.shorten() {
            *task = Arc::new(short);
        }
    }
    Ok(Json(TaskPage {
        tasks,
        next: page.next.map(|id| id.to_string()),
    }))
}

impl StatusService {
    /// Reads a page of tasks from the state store. If a task's last command may have been deleted, checks the records.
    async fn read_page(
        &self,
        tenant: &TenantName,
        state: Option<task_model::State>,
        before: Option<TaskId>,
        limit: usize,
    ) -> Result<TaskStatusPage, HttpError> {
        let page = self
            .context
            .states
            .list_tasks(tenant, state, before, limit)
            .await?;
        let now = Timestamp::now();
        let checks = stream::iter(page.tasks).map(|task| async move {
            if is_abandoned(&task, now) {
                self.rebuild_if_outdated(task).await
            } else {
                Some(task)
            }
        });

        let current: Vec<_> = checks.buffered(CONCURRENT_REBUILDS).collect().await;
        let tasks = current
            .into_iter()
            .flatten()
            .filter(|task| state.is_none_or(|wanted| task.state == wanted))
            .collect();
        Ok(TaskStatusPage {
            tasks,
            next: page.next,
        })
    }

    /// Returns a page of tasks whose names contain `part`.
    async fn search_by_name(
        &self,
        tenant: &TenantName,
        part: &str,
        query: &TaskListQuery,
        limit: usize,
    ) -> Result<TaskStatusPage, HttpError> {
        let mut found = TaskStatusPage {
            tasks: Vec::new(),
            next: query.cursor,
        };
        for _ in 0..MAX_SEARCH_READS {
            let page = self
                .read_page(tenant, query.state, found.next, SEARCH_READ_SIZE)
                .await?;
            for task in page
                .tasks
                .into_iter()
                .filter(|task| task.name.as_str().contains(part))
            {
                // The response is full, and there is another match. The next response continues after the last task of
                // this one.
                if found.tasks.len() == limit {
                    found.next = found.tasks.last().map(|last| last.id);
                    return Ok(found);
                }
                found.tasks.push(task);
            }

            found.next = page.next;
            if found.next.is_none() {
                break;
            }
        }

        Ok(found)
    }
}

/// Returns true if the last command has waited for so long that entrypoint's sweep may have deleted its record.
fn is_abandoned(task: &TaskStatus, now: Timestamp) -> bool {
    let is_waiting = matches!(
        task.state,
        task_model::State::Pending | task_model::State::RollingBack
    );
    let last_step = task
        .revisions
        .first()
        .and_then(|revision| revision.transitions.last());
    is_waiting && last_step.is_some_and(|step| now.duration_since(step.time) > ABANDONED_AFTER)
}
