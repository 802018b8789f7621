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

/// Number of tasks per list call.
const PAGE_SIZE: usize = 500;
/// Time between the checks of older healthy tasks, so that their requests to the cluster do not delay other work.
const SLOW_CHECK_PAUSE: Duration = Duration::from_millis(50);
/// Number of pages that are read without pauses, so that the search of a small installation ends soon.
const PAGES_WITHOUT_PAUSE: usize = 20;
/// Pause after each further page, as a multiple of the time that the page took. The search then uses a fifth of a core,
/// so that it does not slow down other work. It takes 3 minutes for a million tasks, with 36 s of CPU time.
const PAUSE_FACTOR: u32 = 4;
/// Time for the checks of the tasks that a search found. If this replica stops earlier, another one repeats the search.
const CHECK_TIME: Duration = Duration::from_mins(1);
/// Longest time between two searches. A certificate expires without any change that a watch could report.
const MAX_SEARCH_PAUSE: Duration = Duration::from_hours(24);

/// Part of a search.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Round {
    /// The unhealthy tasks, and each tenant's first page, which has its newest tasks.
    Urgent,
    /// All other tasks, one by one.
    Slow,
}

/// Searches daily, and whenever `search_due` is set. Resets it afterwards.
pub(super) async fn search_when_due(
    context: &Context,
    changed: &mpsc::Sender<TaskKey>,
    search_due: &watch::Sender<bool>,
) {
    let mut due = search_due.subscribe();
    loop {
        // The wait cannot fail, because the caller owns the sender.
        let _ = tokio::time::timeout(MAX_SEARCH_PAUSE, due.wait_for(|is_due| *is_due)).await;

        for round in [Round::Urgent, Round::Slow] {
            while let Err(error) = queue_checks(context, changed, round).await {
                tracing::warn!(%error, "could not list the tasks to check; trying again later");
                tokio::time::sleep(MAX_PAUSE).await;
            }
        }
        tokio::time::sleep(CHECK_TIME).await;
        search_due.send_replace(false);
    }
}

/// Queues a check of each task that belongs to the round.
async fn queue_checks(
    context: &Context,
    changed: &mpsc::Sender<TaskKey>,
    round: Round,
) -> anyhow::Result<()> {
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
            for task in live {
                let is_urgent = cursor.is_none() || task.health != Health::Healthy;
                match round {
                    Round::Urgent if is_urgent => {}
                    Round::Slow if !is_urgent => tokio::time::sleep(SLOW_CHECK_PAUSE).await,
                    Round::Urgent | Round::Slow => continue,
                }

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
