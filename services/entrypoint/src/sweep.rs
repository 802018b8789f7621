//! Periodically deletes abandoned and old records, and publishes commands that were stored but never published.

use std::time::Duration;

use bootstrap::{Context, Periodic, Turn};
use jiff::Timestamp;
use task_history::{read_facts, republish_lost};
use task_model::TaskKey;
use task_records::{Records, RewrapReport};
use task_states::ServiceLease;
use tokio_util::sync::CancellationToken;

use crate::{Config, retention::remove_old_data};

/// Time before the first sweep if a setting limits the data. A process on a laptop may never run for an hour.
const FIRST_LIMITING_SWEEP: Duration = Duration::from_secs(10);

/// Sweeps at the configured interval until `shutdown`, in one replica at a time. Disabled if the interval is zero.
pub async fn sweep_regularly(context: &Context, config: &Config, shutdown: CancellationToken) {
    shutdown.run_until_cancelled(protect_secrets(context)).await;
    let interval = Duration::from_secs(config.sweep_seconds);
    if interval.is_zero() {
        return;
    }

    let first_pause = if config.limits_data() {
        interval.min(FIRST_LIMITING_SWEEP)
    } else {
        interval
    };
    let turn = Turn::new(context, ServiceLease::Sweep);
    Periodic::every("record_sweep", interval)
        .first_after(first_pause)
        .run_in_turn(turn, &shutdown, || sweep_records(context, config))
        .await;
}

/// Replaces the state of a task with the one that follows from its records.
async fn recompute_state(context: &Context, key: &TaskKey) -> Result<(), String> {
    // Read before the removal: if this fails, the task stays in lists, and status-worker corrects its state later.
    let facts = read_facts(&context.records, key)
        .await
        .map_err(|error| error.to_string())?;
    context
        .states
        .remove_task(key)
        .await
        .map_err(|error| error.to_string())?;
    context
        .states
        .add_facts(&facts)
        .await
        .map(drop)
        .map_err(|error| error.to_string())
}

/// Brings all stored secret values under the first entry of the setting `secrets_key`.
async fn protect_secrets(context: &Context) {
    rewrap_task_keys(context).await;
    if let Err(error) = seal_plain_records(&context.records).await {
        tracing::warn!(%error, "stored Secrets not encrypted; the next sweep tries again");
    }
}

async fn seal_plain_records(records: &Records) -> Result<(), blobs::Error> {
    if !task_records::needs_sealing(records).await? {
        return Ok(());
    }

    let sealing = task_records::seal_plain_records(
        records,
        manifests::redact_source,
        manifests::redact_rendered,
    );
    let sealed = Box::pin(sealing).await?;
    task_records::mark_all_sealed(records).await?;
    tracing::info!(count = sealed, "stored Secrets encrypted");
    Ok(())
}

/// Completes a rotation of the setting `secrets_key`, or reports its loss.
async fn rewrap_task_keys(context: &Context) {
    match context.records.encryption().rewrap_task_keys().await {
        Ok(RewrapReport { unreadable: 0, .. })
            if !context.records.encryption().encrypts_secrets() => {}
        Ok(RewrapReport { unreadable, .. }) if !context.records.encryption().encrypts_secrets() => {
            tracing::warn!(
                unreadable,
                "the setting `secrets_key` is lost; stored Secrets cannot be read, and new ones are refused. Restore \
                 it, or set a new one"
            )
        }
        Ok(RewrapReport {
            rewrapped,
            unreadable: 0,
        }) => {
            tracing::info!(rewrapped, unreadable = 0, "keys of tasks checked")
        }
        Ok(RewrapReport {
            rewrapped,
            unreadable,
        }) => {
            tracing::warn!(
                rewrapped,
                unreadable,
                "keys of tasks checked; `secrets_key` lacks an earlier entry. Add it after a comma; for `marea up`, \
                 in the file secrets.key in the data folder"
            )
        }
        Err(error) => {
            tracing::warn!(%error, "could not check the keys of tasks; the next sweep tries again")
        }
    }
}

async fn sweep_records(context: &Context, config: &Config) -> anyhow::Result<()> {
    // The states of swept tasks could not be removed.
    context.states.check_ready().await?;
    protect_secrets(context).await;

    let now = Timestamp::now();
    let report =
        task_records::sweep_with_limits(&context.records, now, config.find_sweep_limits(now))
            .await?;
    for key in &report.tasks {
        if let Err(error) = context.states.remove_task(key).await {
            tracing::warn!(task.id = %key.id, error = %error, "state of a swept task not deleted; status still shows it");
        }
    }
    // These tasks still exist, but the sweep deleted the last command of each, because no service had processed
    // it within 7 days.
    for (key, _) in &report.commands {
        if let Err(reason) = recompute_state(context, key).await {
            tracing::warn!(task.id = %key.id, reason, "state of a task not computed again; it may be wrong until somebody reads it");
        }
    }

    // These errors are not returned, because a failed sweep is repeated soon, and lists all records each time.
    if let Err(error) = republish_lost(&*context.bus, &context.records, &report.lost_commands).await
    {
        tracing::warn!(%error, "lost commands not published; the next sweep tries again");
    }
    if let Err(error) = Box::pin(remove_old_data(context, config, &report)).await {
        tracing::warn!(
            error = error.detail(),
            "old data not removed; the next sweep tries again"
        );
    }

    let tasks = report.tasks.len();
    let commands = report.commands.len();
    tracing::info!(
        tasks,
        commands,
        keys = report.idempotency_keys,
        names = report.names,
        "sweep ended"
    );
    Ok(())
}
