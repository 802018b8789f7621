//! Deletes all records of a purged task or tenant, whichever job has written them.

use blobs::Error;
use task_model::{TaskKey, TaskName, TenantName};

use crate::{Records, keys, listing::list_with_tenant};

/// Deletes all records of a marked task. Its last command goes last, so that a repetition still finds its name.
pub async fn erase_task(
    records: &Records,
    key: &TaskKey,
    name: Option<&TaskName>,
) -> Result<(), Error> {
    if let Some(name) = name {
        records.names().erase_name_claims(key, name).await?;
    }

    let single = [
        keys::LOGS,
        keys::SECRETS,
        keys::FOLLOWS,
        keys::ANNOUNCED_TASKS,
    ];
    records
        .blobs
        .delete_all(
            single
                .map(|prefix| format!("{prefix}{}/{}", key.tenant, key.id))
                .into(),
        )
        .await?;
    records.encryption().delete_task_keys(key).await?;

    let last = records
        .list_existing_records(key)
        .await?
        .into_keys()
        .next_back()
        .unwrap_or_default();
    records
        .delete_revisions(key, |revision| revision < last)
        .await?;
    records.delete_revisions(key, |_| true).await
}

/// Deletes all records of a tenant whose tasks are purged, except the audit log and the record that it is deleted.
pub async fn erase_tenant(records: &Records, tenant: &TenantName) -> Result<(), Error> {
    for token in records.access().list_tokens_of(tenant).await? {
        records.access().revoke_token(&token.id).await?;
    }
    let revoked = format!("{}{tenant}/", keys::REVOKED_TOKENS);
    let ids = records.blobs.list(&revoked, None, usize::MAX).await?;
    let notes = ids
        .iter()
        .map(|entry| format!("{}{}", keys::REVOKED_NOTES, &entry.key[revoked.len()..]));
    records.blobs.delete_all(notes.collect()).await?;

    records.receivers().delete_receivers(tenant).await?;
    records.namespaces().erase_namespace_claims(tenant).await?;
    records
        .blobs
        .delete_all(list_with_tenant(&records.blobs, keys::EXPIRIES, tenant).await?)
        .await?;
    records
        .usage()
        .delete_usage(list_with_tenant(&records.blobs, keys::USAGE, tenant).await?)
        .await?;
    records
        .version_histories()
        .delete(records.version_histories().list(tenant).await?)
        .await?;

    let of_tasks = [
        keys::LOGS,
        keys::SECRETS,
        keys::TASK_KEYS,
        keys::FOLLOWS,
        keys::APPLICATIONS,
        keys::ANNOUNCED_TASKS,
    ];
    for prefix in of_tasks
        .into_iter()
        .chain([keys::REVOKED_TOKENS, keys::KEPT_OBJECTS])
    {
        records
            .blobs
            .delete_folder(&format!("{prefix}{tenant}/"))
            .await?;
    }

    for prefix in [
        keys::tasks_prefix(tenant),
        keys::names_prefix(tenant),
        keys::idempotency_prefix(tenant),
    ] {
        records.blobs.delete_folder(&prefix).await?;
    }
    Ok(())
}
