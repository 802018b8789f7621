//! Builds and parses the keys of records.

use task_model::{Revision, TaskId, TaskKey, TaskName, TenantName};

/// Prefix without records, which is listed to check whether the store answers.
pub(crate) const PROBE: &str = "_access/probe/";
pub(crate) const TENANTS: &str = "_access/tenants/";
pub(crate) const TOKENS: &str = "_access/tokens/";
pub(crate) const NAMESPACES: &str = "_access/namespaces/";
pub(crate) const LOGINS: &str = "_access/logins/";
pub(crate) const REVOKED_NOTES: &str = "_access/revoked/";
/// Ids of each tenant's revoked tokens that have a note.
pub(crate) const REVOKED_TOKENS: &str = "_access/revoked-of/";
pub(crate) const DELETED_TENANTS: &str = "_access/deleted/";
pub(crate) const KEPT_OBJECTS: &str = "_kept/";
pub(crate) const PURGED: &str = "_purged/";
pub(crate) const LOGS: &str = "_logs/";
/// Changes whenever usage is deleted.
pub(crate) const USAGE_DELETION: &str = "_usage-deletion";
pub(crate) const AUDIT_LOG: &str = "_audit/";
pub(crate) const USAGE: &str = "_usage/";
pub(crate) const SECRETS: &str = "_secrets/";
pub(crate) const TASK_KEYS: &str = "_keys/";
/// Exists once no record has Secrets in plain text.
pub(crate) const ALL_SEALED: &str = "_upgrades/sealed";
/// Tenant that has the key of a storage for tasks without IAM.
pub(crate) const STORAGE_TENANT: &str = "_storage-tenant";
pub(crate) const EXPIRIES: &str = "_expiries/";
pub(crate) const FOLLOWS: &str = "_follows/";
/// Followed by `<tenant>/followers/<hash>` or `<tenant>/approvals/<task name>`.
pub(crate) const APPLICATIONS: &str = "_applications/";
pub(crate) const RECEIVERS: &str = "_notify/receivers/";
pub(crate) const RECEIVER_SECRETS: &str = "_notify/secrets/";
pub(crate) const DELIVERY_ATTEMPTS: &str = "_notify/attempts/";
pub(crate) const ANNOUNCED_TASKS: &str = "_announced/";
pub(crate) const ANNOUNCED_CONTESTS: &str = "_notify/contests/";
pub(crate) const INSTALLATION: &str = "_installation";
/// Incarnation of the state store at the last comparison with all tasks.
pub(crate) const COMPARED: &str = "_compared";
/// Sorts after every key that begins with `_`, and before the keys of tenants.
pub(crate) const AFTER_SYSTEM_RECORDS: &str = "_z";

// Names of a command's records.
pub(crate) const COMMAND: &str = "command";
pub(crate) const RENDERED: &str = "rendered";
pub(crate) const REPORT: &str = "report";
pub(crate) const OUTCOME: &str = "outcome";

/// Returns the prefix of a namespace's claims. The namespace must be a valid label.
pub(crate) fn namespace_claims_prefix(namespace: &str) -> String {
    format!("{NAMESPACES}{namespace}/")
}

pub(crate) fn namespace_claim_key(namespace: &str, number: u32) -> String {
    format!("{NAMESPACES}{namespace}/{number:06}")
}

pub(crate) fn tasks_prefix(tenant: &TenantName) -> String {
    format!("{tenant}/tasks/")
}

pub(crate) fn task_prefix(key: &TaskKey) -> String {
    format!("{}/tasks/{}/", key.tenant, key.id)
}

pub(crate) fn record_key(key: &TaskKey, revision: Revision, part: &str) -> String {
    format!("{}/tasks/{}/{revision:06}/{part}", key.tenant, key.id)
}

pub(crate) fn log_excerpts_key(key: &TaskKey) -> String {
    format!("{LOGS}{}/{}", key.tenant, key.id)
}

/// Returns a key after every record of the task, and before the next task.
pub(crate) fn after_task(tenant: &TenantName, id: TaskId) -> String {
    format!("{tenant}/tasks/{id}/z")
}

/// Returns a key after `key` and everything in the same top folder.
pub(crate) fn after_top_folder(key: &str) -> String {
    // `0` follows `/`.
    key.split_once('/')
        .map_or_else(|| key.to_owned(), |(folder, _)| format!("{folder}0"))
}

/// Returns a key after every record of the tenant.
pub(crate) fn after_tenant(tenant: &TenantName) -> String {
    format!("{tenant}/z")
}

pub(crate) fn names_prefix(tenant: &TenantName) -> String {
    format!("{tenant}/names/")
}

pub(crate) fn name_claims_prefix(tenant: &TenantName, name: &TaskName) -> String {
    format!("{tenant}/names/{name}/")
}

pub(crate) fn name_claim_key(tenant: &TenantName, name: &TaskName, number: u32) -> String {
    format!("{tenant}/names/{name}/{number:06}")
}

pub(crate) fn idempotency_prefix(tenant: &TenantName) -> String {
    format!("{tenant}/idempotency/")
}

pub(crate) fn idempotency_key(tenant: &TenantName, hash: &str) -> String {
    format!("{tenant}/idempotency/{hash}")
}

/// Parses `<tenant>/tasks/<id>/<revision>/<part>`.
pub(crate) fn parse_record_key(key: &str) -> Option<(TaskId, Revision, &str)> {
    let mut segments = key.split('/').skip(2);
    let id = segments.next()?.parse().ok()?;
    let revision = segments.next()?.parse().ok()?;
    Some((id, revision, segments.next()?))
}

/// Parses `<tenant>/names/<name>/<number>`.
pub(crate) fn parse_name_claim_key(key: &str) -> Option<(TaskName, u32)> {
    let mut segments = key.split('/').skip(2);
    Some((
        segments.next()?.parse().ok()?,
        segments.next()?.parse().ok()?,
    ))
}
