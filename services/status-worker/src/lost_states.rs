//! Periodically restores states that the store lost, so that lists are complete, and republishes commands whose
//! messages were lost.

use std::time::Duration;

use axum::http::StatusCode;
use bootstrap::HttpError;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use jiff::SignedDuration;
use task_history::{History, compute_lowest_task_id, republish_lost};
use task_model::{TaskId, TaskKey, TenantName};
use task_states::ServiceLease;
use tokio_util::sync::CancellationToken;

use crate::{StatusService, rebuild::CONCURRENT_REBUILDS};

/// Number of tasks per list call.
const PAGE_SIZE: usize = 500;
/// Pause after each full page, so that the search does not slow down other work. For a million tasks, the pauses add up
/// to 400 s, less than the duration of the lease. There are no pauses if the store may have lost writes.
const PAGE_PAUSE: Duration = Duration::from_millis(200);
/// Time after which another replica may start a search if the current one has not ended.
const LEASE_DURATION: Duration = Duration::from_secs(600);

/// Restores lost states immediately and then every `interval`, until `shutdown`. Does nothing if `interval` is zero.
pub async fn restore_regularly(service: StatusService, interval: Duration, shutdown: CancellationToken) {
    while !interval.is_zero() && !shutdown.is_cancelled() {
        tokio::select! {
            () = shutdown.cancelled() => return,
            restored = restore_lost_states(&service) => {
                if restored.is_err() {
                    tracing::warn!("could not restore lost states; trying again later");
                }
            }
        }
        tokio::select! {
            () = shutdown.cancelled() => return,
            () = tokio::time::sleep(interval) => {}
        }
    }
}

/// Restores lost states. If a server of the state store was replaced since the last complete run of any replica, recent
/// writes may be lost, so every task is compared with its records.
async fn restore_lost_states(service: &StatusService) -> Result<(), HttpError> {
    let context = &service.context;
    let key = ServiceLease::LostStates.key();
    let Some(lease) = context.states.acquire_lease(&key, context.service, LEASE_DURATION).await? else {
        return Ok(());
    };
    let restored = restore_all_tenants(service).await;
    // If this fails, the lease expires by itself.
    let _ = context.states.release_lease(&lease).await;
    restored
}

async fn restore_all_tenants(service: &StatusService) -> Result<(), HttpError> {
    let context = &service.context;
    let current_incarnation = context.states.read_incarnation().await?;
    let compared_incarnation = context.records.read_compared_incarnation().await?;
    let may_lack_writes = compared_incarnation.as_ref() != Some(&current_incarnation);
    if may_lack_writes && compared_incarnation.is_some() {
        tracing::warn!("the state store may have lost recent data; comparing every task with its records");
    }
    for tenant in context.records.list_tenants_with_task_records().await? {
        restore_tasks(service, &tenant, may_lack_writes).await?;
    }
    if may_lack_writes {
        context.records.put_compared_incarnation(&current_incarnation).await?;
    }
    Ok(())
}

/// Restores the states of a tenant's tasks: of all tasks if recent writes may be lost or the oldest task had no state,
/// otherwise of those from the last day.
async fn restore_tasks(service: &StatusService, tenant: &TenantName, may_lack_writes: bool) -> Result<(), HttpError> {
    let records = &service.context.records;
    let mut after = match may_lack_writes || restore_oldest_task(service, tenant).await? {
        true => None,
        false => compute_lowest_task_id(SignedDuration::from_hours(24)),
    };
    loop {
        let page = records.list_tasks(tenant, after, PAGE_SIZE).await?;
        if may_lack_writes {
            let keys: Vec<_> = page.iter().map(|id| task_key(tenant, *id)).collect();
            let rebuilds = stream::iter(keys)
                .map(|key| async move { skip_invalid(&key, service.rebuild_status(&key).await).map(drop) });
            rebuilds.buffer_unordered(CONCURRENT_REBUILDS).try_collect::<()>().await?;
        }
        let mut lost_commands = Vec::new();
        for id in &page {
            let key = task_key(tenant, *id);
            // Also restores the state if the store lost it.
            let status = skip_invalid(&key, service.read_status(&key).await)?;
            if status.is_some_and(|status| !status.state.is_final()) {
                let commands = History::read(records, &key).await?.lost_commands();
                if !commands.is_empty() {
                    lost_commands.push((key, commands));
                }
            }
        }
        if let Err(error) = republish_lost(&*service.context.bus, records, &lost_commands).await {
            tracing::warn!(error = %error, "could not publish lost commands; trying again later");
        }
        // Only the last page is not full. Newer tasks are left to the next search, because this one would otherwise not
        // end while tasks arrive quickly.
        if page.len() < PAGE_SIZE {
            return Ok(());
        }
        if !may_lack_writes {
            tokio::time::sleep(PAGE_PAUSE).await;
        }
        after = page.last().copied();
    }
}

/// Restores the state of a tenant's oldest task. Returns false if it was not lost. Skips tasks with invalid records,
/// which never get a state and would cause a search of all tasks each time.
async fn restore_oldest_task(service: &StatusService, tenant: &TenantName) -> Result<bool, HttpError> {
    let mut after = None;
    while let Some(id) = service.context.records.list_tasks(tenant, after, 1).await?.first().copied() {
        let key = task_key(tenant, id);
        if service.context.states.read_status(&key).await?.is_some() {
            return Ok(false);
        }
        if skip_invalid(&key, service.rebuild_status(&key).await)?.is_some() {
            return Ok(true);
        }
        after = Some(id);
    }
    Ok(false)
}

/// Treats a task with an invalid record as missing, so that the others are restored.
fn skip_invalid<T>(key: &TaskKey, result: Result<Option<T>, HttpError>) -> Result<Option<T>, HttpError> {
    match result {
        Err(error) if error.status() == StatusCode::INTERNAL_SERVER_ERROR => {
            tracing::error!(task.id = %key.id, "a record of this task is invalid; its state is not restored");
            Ok(None)
        }
        result => result,
    }
}

fn task_key(tenant: &TenantName, id: TaskId) -> TaskKey {
    TaskKey { tenant: tenant.clone(), id }
}

#[cfg(test)]
mod tests;
