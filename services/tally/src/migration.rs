//! Converts the stored data of older formats in the background, while ballots are counted.

use std::time::Duration;

use crate::{StoreError, Stores};

/// Pause after an attempt that has failed.
const RETRY_PAUSE: Duration = Duration::from_secs(2);
/// Pause between two checks. A restored backup can bring old data back.
const CHECK_PAUSE: Duration = Duration::from_secs(1);

/// Migrates at the start, and after each replacement of the ballot log's database. Never returns.
pub(crate) async fn migrate_when_needed(stores: &Stores) {
    let mut handled = None;
    loop {
        let replacements = Some(stores.ballots.count_replacements());
        if handled == replacements {
            tokio::time::sleep(CHECK_PAUSE).await;
        } else if let Err(error) = migrate(stores).await {
            tracing::warn!(%error, "data of an older format not converted yet; trying again");
            tokio::time::sleep(RETRY_PAUSE).await;
        } else {
            handled = replacements;
        }
    }
}

async fn migrate(stores: &Stores) -> Result<(), StoreError> {
    stores.ballots.migrate().await?;
    Ok(stores.counters.delete_old_formats().await?)
}
