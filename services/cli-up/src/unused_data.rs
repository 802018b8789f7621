//! Refuses a setting that names another store while the data folder has such data, which would seem to be lost.

use std::sync::Arc;

use ballots::{Ledger as _, embedded::EmbeddedBallots};
use blobs::embedded::EmbeddedBlobs;
use cli_base::{CommandResult, failure::Failure};
use embedded::Database;
use task_records::Records;

use crate::settings::Settings;

/// Fails if the settings would hide data in the data folder.
pub async fn refuse_unused_data(settings: &Settings, data: &Database) -> CommandResult {
    if !settings.platform.blobs.is_empty()
        && has_tasks_or_tokens(data).await.map_err(Failure::failed)?
    {
        return Err(describe_unused("tasks or tokens", "blobs"));
    }
    if !settings.tally.mongo.is_empty() && has_ballots(data).await.map_err(Failure::failed)? {
        return Err(describe_unused("ballots", "mongo"));
    }
    Ok(())
}

fn describe_unused(what: &str, setting: &str) -> Failure {
    let message = format!(
        "the data folder has {what}, which the setting `{setting}` would hide; Marea does not move them to another store"
    );
    Failure::usage(message).hint(format!(
        "start without --{setting} to use them, with --data DIR to keep them and begin in a new folder, or with --reset \
         to delete them"
    ))
}

async fn has_tasks_or_tokens(data: &Database) -> Result<bool, blobs::Error> {
    let records = Records::new(Arc::new(EmbeddedBlobs::open(data.clone()).await?));
    Ok(!records.list_tenants_with_task_records().await?.is_empty()
        || !records.access().list_tokens().await?.is_empty())
}

async fn has_ballots(data: &Database) -> Result<bool, ballots::Error> {
    Ok(!EmbeddedBallots::open(data.clone())
        .await?
        .list_contests()
        .await?
        .is_empty())
}
