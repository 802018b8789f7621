//! Encrypts the Secrets that formats before 8 stored without the setting `secrets_key`.
//!
//! Each record is replaced in one write, after the key of its task is stored. So the work may stop anywhere, and several
//! processes may do it at the same time.

use blobs::{Error, json::decode};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde::{Serialize, de::DeserializeOwned};
use task_model::{Action, Command, Rendered, SourceFile, TaskKey};

use crate::{Records, keys, listing::skip_invalid, sealed::SEALED_START};

/// Number of tasks that are encrypted at the same time. Each may have a record of 8 MiB in memory.
const CONCURRENT_TASKS: usize = 4;

/// Returns true if there is a key, and [`mark_all_sealed`] has not been called for this store.
pub async fn needs_sealing(records: &Records) -> Result<bool, Error> {
    Ok(records.encryption().encrypts_secrets()
        && records.blobs.get(keys::ALL_SEALED).await?.is_none())
}

/// Records that [`seal_plain_records`] has succeeded. No service writes such records again.
pub async fn mark_all_sealed(records: &Records) -> Result<(), Error> {
    records.blobs.put_json(keys::ALL_SEALED, &true).await
}

/// Encrypts all commands and renderings that have Secrets in plain text, and returns their number. The two
/// functions hide the values of Secrets. Those of deleted tasks become unreadable.
pub async fn seal_plain_records(
    records: &Records,
    redact_source: fn(&SourceFile) -> String,
    redact_rendered: fn(Rendered) -> Rendered,
) -> Result<usize, Error> {
    let mut sealed = 0;
    for tenant in records.list_tenants_with_task_records().await? {
        let ids = records.list_tasks(&tenant, None, usize::MAX).await?;
        let tasks = stream::iter(ids).map(|id| {
            let task = TaskKey {
                tenant: tenant.clone(),
                id,
            };
            seal_task(records, task, redact_source, redact_rendered)
        });

        let counts: Vec<usize> = tasks
            .buffer_unordered(CONCURRENT_TASKS)
            .try_collect()
            .await?;
        sealed += counts.iter().sum::<usize>();
    }
    Ok(sealed)
}

async fn seal_task(
    records: &Records,
    task: TaskKey,
    redact_source: fn(&SourceFile) -> String,
    redact_rendered: fn(Rendered) -> Rendered,
) -> Result<usize, Error> {
    let mut sealed = 0;
    for revision in records.list_existing_records(&task).await?.into_keys() {
        let name = keys::record_key(&task, revision, keys::COMMAND);
        if seal_in_place(records, &task, &name, |command| {
            redact_command(command, redact_source)
        })
        .await?
        {
            sealed += 1;
        }

        let name = keys::record_key(&task, revision, keys::RENDERED);
        if seal_in_place(records, &task, &name, redact_rendered).await? {
            sealed += 1;
        }
    }
    if sealed == 0 {
        return Ok(0);
    }

    // The writes above may have brought back records that a purge had deleted in the meantime.
    if records.purges().is_purged(task.id).await? {
        records.delete_revisions(&task, |_| true).await?;
    }
    // After a crash here, the sweep deletes the keys.
    if skip_invalid(records.is_gone(&task).await)? == Some(true) {
        records.encryption().delete_task_keys(&task).await?;
    }
    Ok(sealed)
}

/// Returns false if the record is absent, invalid, encrypted already, or without Secrets.
async fn seal_in_place<T: Serialize + DeserializeOwned + Clone + PartialEq + Sync>(
    records: &Records,
    task: &TaskKey,
    name: &str,
    redact: impl FnOnce(T) -> T,
) -> Result<bool, Error> {
    let Some(json) = records.blobs.get(name).await? else {
        return Ok(false);
    };
    if json.starts_with(SEALED_START) {
        return Ok(false);
    }
    let Some(record) = skip_invalid(decode::<T>(name, &json))? else {
        return Ok(false);
    };
    let hidden = redact(record.clone());
    if hidden == record {
        return Ok(false);
    }

    let sealed = records
        .encryption()
        .seal_record(task, name, json.into(), hidden)
        .await?;
    records.blobs.put_json(name, &sealed).await?;
    Ok(true)
}

fn redact_command(mut command: Command, redact_source: fn(&SourceFile) -> String) -> Command {
    if let Action::Apply { sources } = &mut command.action {
        for file in sources {
            file.content = redact_source(file);
        }
    }
    command
}
