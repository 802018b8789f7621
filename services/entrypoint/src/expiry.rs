//! Deletes tasks at the end of their lifetime.
//!
//! Every command names the time at which its task expires, and the last accepted one decides. The deletion names the
//! last command as its predecessor. So it fails after a renewal, and any number of replicas may try it.

use std::time::Duration;

use axum::http::StatusCode;
use bootstrap::{Context, HttpError, Periodic, Turn};
use jiff::{SignedDuration, Timestamp};
use task_history::History;
use task_model::Action;
use task_records::{Expiry, Records};
use task_states::ServiceLease;
use tokio_util::sync::CancellationToken;

use crate::task_writer::TaskWriter;

/// Longest time between two searches. Each one is a list call, for which object storage charges.
const SEARCH_PAUSE: Duration = Duration::from_secs(10);
/// Time within which a request that has added an expiry also stores its command.
const REQUEST_TIME: SignedDuration = SignedDuration::from_mins(10);
/// Sender of the deletions.
const ACTOR: &str = "expiry";

/// Deletes expired tasks until `shutdown`, in one replica at a time.
pub async fn expire_regularly(
    context: &Context,
    writer: &TaskWriter,
    shutdown: &CancellationToken,
) {
    let turn = Turn::new(context, ServiceLease::Expiry);
    Periodic::every("expiry", SEARCH_PAUSE)
        .first_after(SEARCH_PAUSE)
        .run_in_turn(turn, shutdown, || expire_tasks(&context.records, writer))
        .await;
}

/// Deletes the tasks that have expired, and waits for those that expire before the next search.
async fn expire_tasks(records: &Records, writer: &TaskWriter) -> Result<(), HttpError> {
    loop {
        let (due, next) = records.expiries().list_expiries(Timestamp::now()).await?;
        let mut outage = Ok(());
        for expiry in due {
            if let Err(error) = Box::pin(handle_expiry(records, writer, &expiry)).await {
                tracing::warn!(task.id = %expiry.task.id, error = error.detail(), "expired task not deleted; trying again");
                if error.status() == StatusCode::SERVICE_UNAVAILABLE {
                    outage = Err(error);
                }
            }
        }
        outage?;

        let Some(next) = next else { return Ok(()) };
        let left = Duration::try_from(Timestamp::now().duration_until(next)).unwrap_or_default();
        if left > SEARCH_PAUSE {
            return Ok(());
        }
        tokio::time::sleep(left).await;
    }
}

async fn handle_expiry(
    records: &Records,
    writer: &TaskWriter,
    expiry: &Expiry,
) -> Result<(), HttpError> {
    let now = Timestamp::now();

    let history = History::read(records, &expiry.task).await?;
    match history.last_command().await? {
        Some(last) if last.revision >= expiry.revision => {
            // Whether a new revision changes the lifetime is known only after its check.
            if last.action != Action::Delete && !history.unprocessed_above(0).is_empty() {
                return Ok(());
            }

            let delete_at = history
                .command_in_force()
                .await?
                .and_then(|command| command.options.delete_at);
            let has_expired = delete_at.is_some_and(|time| time <= now);
            if has_expired && !writer.delete_for_server(&last, ACTOR).await? {
                return Ok(());
            }
        }
        _ if now.duration_since(expiry.time) < REQUEST_TIME => return Ok(()),
        _ => {}
    }

    Ok(records.expiries().delete_expiry(expiry).await?)
}
