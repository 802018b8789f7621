//! Finds data of earlier runs that this process does not use, because a setting now names another store.

use std::sync::Arc;

use ballots::{BallotLog as _, embedded::EmbeddedBallots};
use blobs::embedded::EmbeddedBlobs;
use cli_base::failure::Failure;
use embedded::Database;
use task_records::Records;

use crate::settings::Settings;

/// Returns a warning for each kind of unused data in the data folder.
pub async fn find_unused_data(
    settings: &Settings,
    data: &Database,
) -> Result<Vec<String>, Failure> {
    let mut warnings = Vec::new();
    if !settings.platform.blobs.is_empty()
        && has_tasks_or_tokens(data).await.map_err(Failure::failed)?
    {
        warnings.push(describe_unused("tasks and tokens", "blobs"));
    }
    if !settings.tally.mongo.is_empty() && has_ballots(data).await.map_err(Failure::failed)? {
        warnings.push(describe_unused("ballots", "mongo"));
    }
    Ok(warnings)
}

fn describe_unused(what: &str, setting: &str) -> String {
    format!(
        "the {what} in the data folder are not used, because the setting `{setting}` names another store. To use them, \
         start without this setting. If you need nothing in the folder, start with --reset"
    )
}

async fn has_tasks_or_tokens(data: &Database) -> Result<bool, blobs::Error> {
    let records = Records::new(Arc::new(EmbeddedBlobs::open(data.clone()).await?));
    Ok(!records.list_tenants_with_task_records().await?.is_empty()
        || !records.list_tokens().await?.is_empty())
}

async fn has_ballots(data: &Database) -> Result<bool, ballots::Error> {
    Ok(!EmbeddedBallots::open(data.clone())
        .await?
        .list_contests()
        .await?
        .is_empty())
}
