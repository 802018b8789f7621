//! Connects to the servers for tasks, limits the time of changes on them, and reports their outages.

mod connect;

use std::{fmt, time::Duration};

use apply_engine::StepError;
use bootstrap::{Context, Periodic, Turn};
use task_model::{
    Health, ObjectRef, ObjectStatus, Problem, TaskId, TaskKey, TenantName, credentials_secret_name,
};
use task_services::TaskServers;
use task_states::ServiceLease;
use tokio_util::sync::CancellationToken;

pub use self::connect::connect_task_servers;

/// Problem code of a server that does not answer.
pub(crate) const SERVER_UNAVAILABLE: &str = "service_unavailable";
/// Time limit for the changes of a step on the servers for tasks. Together with the step's requests to the cluster, it
/// stays below the time limit for a message.
const STEP_CHANGE_TIMEOUT: Duration = Duration::from_secs(20);
/// Time between two repairs of the users on Redis. A new Redis node lacks these users, so it refuses tasks until the
/// next repair.
const REPAIR_INTERVAL: Duration = Duration::from_mins(1);
/// Time between two searches for uploads that no task uses.
const UPLOAD_SWEEP_INTERVAL: Duration = Duration::from_hours(1);

/// Returns the problem if the storage has one key for all tasks, and another tenant has that key.
pub(crate) async fn check_storage_tenant(
    context: &Context,
    servers: &TaskServers,
    tenant: &TenantName,
) -> Result<Option<Problem>, blobs::Error> {
    if !servers.has_storage_for_one_tenant()
        || context.records.shared_storage().claim(tenant).await?
    {
        return Ok(None);
    }

    let message = "the storage for tasks has only one key, and another tenant has it; ask an administrator to set \
                   `task_storage_iam`, or `task_storage_shared` if all tenants may read and delete each other's files";
    Ok(Some(Problem::error("storage_not_isolated", message)))
}

/// Deletes the virtual host, user, folder and uploads of a deleted task. The error is a text for people.
pub(crate) async fn remove_from_servers(
    servers: &TaskServers,
    key: &TaskKey,
) -> Result<(), String> {
    limit_step_time(Box::pin(async {
        servers
            .remove(key.id)
            .await
            .map_err(|error| error.to_string())?;
        let Some(uploads) = servers.open_uploads(&key.tenant) else {
            return Ok(());
        };
        uploads
            .release(&key.id.to_string())
            .await
            .map_err(|error| describe_storage_error(&error))
    }))
    .await
}

/// Logs an error about uploads, which may name addresses, and returns a text for the owner of the task.
pub(crate) fn describe_storage_error(error: &dyn fmt::Display) -> String {
    tracing::warn!(%error, "could not change the uploads of a task");
    "the storage for tasks did not finish a change of the uploads".to_owned()
}

/// Fails with a text for people if a change on the servers takes too long.
pub(crate) async fn limit_step_time<T>(
    change: impl Future<Output = Result<T, String>>,
) -> Result<T, String> {
    match tokio::time::timeout(STEP_CHANGE_TIMEOUT, change).await {
        Ok(result) => result,
        Err(_elapsed) => Err(format!(
            "the servers for tasks did not finish within {} s",
            STEP_CHANGE_TIMEOUT.as_secs()
        )),
    }
}

/// Logs an error of the storage, and returns the error with which the step is tried again.
pub(crate) fn records_unavailable(error: impl fmt::Display) -> StepError {
    tracing::warn!(%error, "blob storage does not answer");
    StepError::Later(vec![Problem::error(
        "records_unavailable",
        "blob storage does not answer",
    )])
}

/// Returns the message about a server for tasks that does not answer; `None` if the step failed for another reason.
pub(crate) fn find_outage(error: &StepError) -> Option<&str> {
    let StepError::Later(problems) = error else {
        return None;
    };
    problems
        .iter()
        .find(|problem| problem.code == SERVER_UNAVAILABLE)
        .map(|problem| problem.message.as_str())
}

/// Returns a status that names the server which does not answer. The server is not an object in the cluster, so the
/// status is reported for the Secret with the credentials.
pub(crate) fn describe_outage(task: TaskId, outage: &str) -> ObjectStatus {
    let kind = "Secret".to_owned();
    let name = credentials_secret_name(task);
    ObjectStatus {
        object: ObjectRef {
            namespace: String::new(),
            api_version: "v1".to_owned(),
            kind,
            name,
        },
        health: Health::Progressing,
        reason: "Unavailable".to_owned(),
        message: outage.to_owned(),
        since: None,
    }
}

/// Repairs the users of tasks on Redis and deletes expired uploads until `shutdown`, each in one replica at a time.
pub(crate) async fn maintain_servers(
    context: Context,
    servers: TaskServers,
    shutdown: CancellationToken,
) {
    let turn = Turn::new(&context, ServiceLease::RedisUsers);
    let repairs =
        Periodic::every("redis_users", REPAIR_INTERVAL).run_in_turn(turn, &shutdown, || async {
            tokio::time::timeout(REPAIR_INTERVAL, servers.repair_redis_users()).await??;
            anyhow::Ok(())
        });

    let turn = Turn::new(&context, ServiceLease::Uploads);
    let schedule =
        Periodic::every("upload_sweep", UPLOAD_SWEEP_INTERVAL).first_after(UPLOAD_SWEEP_INTERVAL);
    let sweeps = schedule.run_in_turn(turn, &shutdown, || {
        servers.delete_expired_uploads(jiff::Timestamp::now())
    });

    tokio::join!(repairs, sweeps);
}
