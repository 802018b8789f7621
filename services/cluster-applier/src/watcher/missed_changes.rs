//! Searches for tasks whose health may have changed while no replica was watching. The watches report neither a task
//! that has recovered meanwhile, nor one that has lost an object.

use std::time::Duration;

use bootstrap::Context;
use task_model::{Health, TaskKey};
use tokio::{
    sync::{mpsc, watch},
    time::Instant,
};

use super::schedule::MAX_PAUSE;

/// Number of tasks per list call. Of the healthy tasks, only those on a tenant's first page are checked, because each
/// check sends requests to the cluster.
const PAGE_SIZE: usize = 500;
/// Number of pages that are read without pauses, so that the search of a small installation ends soon.
const PAGES_WITHOUT_PAUSE: usize = 20;
/// Pause after each further page, as a multiple of the time that the page took. The search then uses a fifth of a core,
/// so that it does not slow down other work. It takes 3 minutes for a million tasks, with 36 s of CPU time.
const PAUSE_FACTOR: u32 = 4;
/// Time for the checks of the tasks that a search found. If this replica stops earlier, another one repeats the search.
const CHECK_TIME: Duration = Duration::from_mins(1);

/// Searches whenever `search_due` is set, and resets it afterwards.
pub(super) async fn search_when_due(
    context: &Context,
    changed: &mpsc::Sender<TaskKey>,
    search_due: &watch::Sender<bool>,
) {
    let mut due = search_due.subscribe();
    // Fails only if the sender was dropped.
    while due.wait_for(|is_due| *is_due).await.is_ok() {
        while let Err(error) = queue_checks(context, changed).await {
            tracing::warn!(%error, "could not list the tasks to check; trying again later");
            tokio::time::sleep(MAX_PAUSE).await;
        }
        tokio::time::sleep(CHECK_TIME).await;
        search_due.send_replace(false);
    }
}

/// Queues a check of each unhealthy task, and of the newest healthy ones.
async fn queue_checks(context: &Context, changed: &mpsc::Sender<TaskKey>) -> anyhow::Result<()> {
    let mut page_count = 0;
    for tenant in context.records.list_tenants_with_task_records().await? {
        let mut cursor = None;
        loop {
            let began = Instant::now();
            // Includes tasks that are not DONE: their live revision still runs if a newer one was rejected or reverted.
            let page = context
                .states
                .list_tasks(&tenant, None, cursor, PAGE_SIZE)
                .await?;
            let duration = began.elapsed();

            let live = page
                .tasks
                .iter()
                .filter(|task| task.live_revision.is_some());
            for task in live.filter(|task| cursor.is_none() || task.health != Health::Healthy) {
                // The channel closes only at shutdown.
                let _ = changed
                    .send(TaskKey {
                        tenant: tenant.clone(),
                        id: task.id,
                    })
                    .await;
            }

            page_count += 1;
            if page_count > PAGES_WITHOUT_PAUSE {
                tokio::time::sleep(duration * PAUSE_FACTOR).await;
            }

            cursor = page.next;
            if cursor.is_none() {
                break;
            }
        }
    }
    Ok(())
}
