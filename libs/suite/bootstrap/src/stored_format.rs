//! Keeps a build away from data of a newer format, and from manifests of another one.
//!
//! Every older format is readable: readers accept its records, and stores change their tables when they are opened.

use std::time::Duration;

use blobs::Error;
use document::version::STORED_FORMAT;
use task_records::{ACCESS_CHANGES, Records};

use crate::{ConnectError, Platform};

#[cfg(test)]
mod tests;

/// Record with the newest format that has used the store. Formats before 8 have none.
const FORMAT_KEY: &str = "_upgrades/format";
/// Pause between two attempts while the store does not answer, or refuses writes.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// Fails if the manifests name another format. They would then let this build run beside one of that format.
pub(crate) fn check_manifests(platform: &Platform) -> Result<(), ConnectError> {
    match platform.stored_format {
        0 | STORED_FORMAT => Ok(()),
        expected => Err(ConnectError::Setting(format!(
            "this build stores format {STORED_FORMAT}, but the setting `stored_format` is {expected}; use the chart or \
             the manifests of this build's version, or set the label marea.dev/format to \"{STORED_FORMAT}\" in your overlay"
        ))),
    }
}

/// Migrates the records, and stores this build's format. [`Error::Refused`] means that they have a newer one.
pub(crate) async fn claim_store(records: &Records) -> Result<(), Error> {
    let blobs = records.blobs();
    let stored: u32 = match blobs.read_json(FORMAT_KEY).await {
        Err(error @ Error::Corrupt { .. }) => {
            return Err(Error::Refused(format!("{error}; restore it from a backup")));
        }
        read => read?.unwrap_or_default(),
    };

    if stored > STORED_FORMAT {
        return Err(Error::Refused(format!(
            "the records have format {stored}, but this version of Marea reads only formats up to {STORED_FORMAT}; use \
             the newer version that wrote them, or restore a backup from before the upgrade"
        )));
    }
    if stored == STORED_FORMAT {
        return Ok(());
    }

    // Older formats may lack this mark, without which `ingest` lists all tokens every few seconds.
    ACCESS_CHANGES.renew(&*blobs).await?;
    // Last, so that the next start repeats the steps after a crash. Other processes may be taking them, too.
    blobs.put_json(FORMAT_KEY, &STORED_FORMAT).await
}

/// Repeats [`claim_store`] for a process that has started during an outage. Ends the process if it is refused.
pub(crate) async fn claim_store_later(records: Records) {
    for attempt in 1_u64.. {
        tokio::time::sleep(RETRY_PAUSE).await;
        match claim_store(&records).await {
            Ok(()) => return,
            Err(Error::Refused(error)) => {
                tracing::error!(error, "service failed");
                #[expect(
                    clippy::disallowed_methods,
                    reason = "draining would work on data that this build misreads"
                )]
                std::process::exit(1);
            }
            Err(error) if attempt.is_power_of_two() => {
                tracing::warn!(key = FORMAT_KEY, %error, "could not read or write the stored format; trying again");
            }
            Err(_) => {}
        }
    }
}
