//! Periodically restores states that the store lost, so that lists are complete, and republishes commands whose
//! messages were lost.

use std::time::Duration;

use axum::http::StatusCode;
use bootstrap::{ChangeWatch, HttpError, Periodic, Turn};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use jiff::SignedDuration;
use task_history::{History, compute_lowest_task_id, republish_lost};
use task_model::{Revision, TaskId, TaskKey, TenantName};
use task_records::COMMAND_CHANGES;
use task_states::ServiceLease;
use tokio_util::sync::CancellationToken;

use crate::{StatusService, rebuild::CONCURRENT_REBUILDS};

/// Number of tasks per list call.
const PAGE_SIZE: usize = 500;
/// Pause after each full page, so that the search does not slow down other work. For a million tasks, the pauses add up
/// to 400 s. There are no pauses if the store may have lost writes.
const PAGE_PAUSE: Duration = Duration::from_millis(200);
/// Age up to which every search checks a task.
const RECENT_AGE: SignedDuration = SignedDuration::from_hours(24);

/// Restores lost states immediately and then every `interval`, until `shutdown`, in one replica at a time. Does nothing
/// if `interval` is zero.
pub async fn restore_regularly(
    service: StatusService,
    interval: Duration,
    shutdown: CancellationToken,
) {
    if interval.is_zero() {
        return;
    }

    let search = tokio::sync::Mutex::new(StateSearch::new(&service));
    let turn = Turn::new(&service.context, ServiceLease::LostStates);
    Periodic::every("lost_states", interval)
        .run_in_turn(turn, &shutdown, || async {
            search.lock().await.run_if_needed(&service).await
        })
        .await;
}

/// Remembers the last search, so that an idle installation needs no lists of records.
struct StateSearch {
    commands: ChangeWatch,
    /// The oldest and the recent tasks of each tenant; `None` unless the last search was complete.
    checked: Option<Vec<TaskKey>>,
}

impl StateSearch {
    fn new(service: &StatusService) -> Self {
        Self {
            commands: service.context.watch_changes(COMMAND_CHANGES),
            checked: None,
        }
    }

    async fn run_if_needed(&mut self, service: &StatusService) -> Result<(), HttpError> {
        let read = self.commands.begin_read().await?;
        if read.is_none() && self.is_settled(service).await? {
            return Ok(());
        }

        self.checked = None;
        self.checked = Some(restore_lost_states(service).await?);
        if let Some(started) = read {
            self.commands.complete_read(started);
        }
        Ok(())
    }

    /// Returns true if the same servers have a final state for each task of the last search.
    async fn is_settled(&self, service: &StatusService) -> Result<bool, HttpError> {
        let context = &service.context;
        let Some(checked) = &self.checked else {
            return Ok(false);
        };
        for key in checked {
            if !context
                .states
                .read_status(key)
                .await?
                .is_some_and(|status| status.state.is_final())
            {
                return Ok(false);
            }
        }

        let incarnation = context.states.read_incarnation().await?;
        Ok(context.records.read_compared_incarnation().await? == Some(incarnation))
    }
}

/// Restores lost states, and returns the oldest and the recent tasks of each tenant. If a server of the state store was
/// replaced since the last complete run of any replica, recent writes may be lost, so every task is compared with its
/// records.
async fn restore_lost_states(service: &StatusService) -> Result<Vec<TaskKey>, HttpError> {
    let context = &service.context;
    let current_incarnation = context.states.read_incarnation().await?;
    let compared_incarnation = context.records.read_compared_incarnation().await?;
    let may_lack_writes = compared_incarnation.as_ref() != Some(&current_incarnation);
    if may_lack_writes && compared_incarnation.is_some() {
        tracing::warn!(
            "the state store may have lost recent data; comparing every task with its records"
        );
    }

    let mut checked = vec![];
    let mut lost_commands = vec![];
    for tenant in context.records.list_tenants_with_task_records().await? {
        checked.extend(restore_tasks(service, &tenant, may_lack_writes, &mut lost_commands).await?);
    }
    if may_lack_writes {
        context
            .records
            .put_compared_incarnation(&current_incarnation)
            .await?;
    }

    let republished = republish_lost(&*context.bus, &context.records, &lost_commands).await;
    republished.map_err(|error| {
        HttpError::unavailable(format!("could not publish lost commands: {error}"))
    })?;
    Ok(checked)
}

/// Restores the states of a tenant's tasks: of all tasks if recent writes may be lost or the oldest task had no state,
/// otherwise of those from the last day. Returns the oldest task and those of the last day.
async fn restore_tasks(
    service: &StatusService,
    tenant: &TenantName,
    may_lack_writes: bool,
    lost_commands: &mut Vec<(TaskKey, Vec<Revision>)>,
) -> Result<Vec<TaskKey>, HttpError> {
    let records = &service.context.records;
    let first_recent = compute_lowest_task_id(RECENT_AGE);
    let mut checked = vec![];
    let mut after = None;
    if !may_lack_writes && let Some(oldest) = restore_oldest_task(service, tenant).await? {
        checked.push(oldest);
        after = first_recent;
    }

    loop {
        let page = records.list_tasks(tenant, after, PAGE_SIZE).await?;
        if may_lack_writes {
            let keys: Vec<_> = page.iter().map(|id| task_key(tenant, *id)).collect();
            let rebuilds = stream::iter(keys).map(|key| async move {
                skip_invalid(&key, service.rebuild_status(&key).await).map(drop)
            });
            rebuilds
                .buffer_unordered(CONCURRENT_REBUILDS)
                .try_collect::<()>()
                .await?;
        }

        for id in &page {
            let key = task_key(tenant, *id);
            // Also restores the state if the store lost it.
            let status = skip_invalid(&key, service.read_status(&key).await)?;
            if status.is_some() && (checked.is_empty() || Some(*id) > first_recent) {
                checked.push(key.clone());
            }
            if status.is_some_and(|status| !status.state.is_final()) {
                let commands = History::read(records, &key).await?.lost_commands();
                if !commands.is_empty() {
                    lost_commands.push((key, commands));
                }
            }
        }

        // Only the last page is not full. Newer tasks are left to the next search, because this one would otherwise not
        // end while tasks arrive quickly.
        if page.len() < PAGE_SIZE {
            return Ok(checked);
        }
        if !may_lack_writes {
            tokio::time::sleep(PAGE_PAUSE).await;
        }
        after = page.last().copied();
    }
}

/// Restores the state of a tenant's oldest task. Returns the task if its state was not lost. Skips tasks with invalid
/// records, which never get a state and would cause a search of all tasks each time.
async fn restore_oldest_task(
    service: &StatusService,
    tenant: &TenantName,
) -> Result<Option<TaskKey>, HttpError> {
    let mut after = None;
    while let Some(id) = service
        .context
        .records
        .list_tasks(tenant, after, 1)
        .await?
        .first()
        .copied()
    {
        let key = task_key(tenant, id);
        if service.context.states.read_status(&key).await?.is_some() {
            return Ok(Some(key));
        }

        if skip_invalid(&key, service.rebuild_status(&key).await)?.is_some() {
            return Ok(None);
        }
        after = Some(id);
    }
    Ok(None)
}

/// Treats a task with an invalid record as missing, so that the others are restored.
fn skip_invalid<T>(
    key: &TaskKey,
    result: Result<Option<T>, HttpError>,
) -> Result<Option<T>, HttpError> {
    match result {
        Err(error) if error.status() == StatusCode::INTERNAL_SERVER_ERROR => {
            tracing::error!(task.id = %key.id, "a record of this task is invalid; its state is not restored");
            Ok(None)
        }
        result => result,
    }
}

fn task_key(tenant: &TenantName, id: TaskId) -> TaskKey {
    TaskKey {
        tenant: tenant.clone(),
        id,
    }
}

#[cfg(test)]
mod tests;
