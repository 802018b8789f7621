//! Finds tasks and reads their histories, with the errors that clients get.

use bootstrap::{Context, HttpError};
use futures::future::BoxFuture;
use task_history::{FindError, History, TaskFinder, guess_last_revision};
use task_model::{Command, Revision, TaskKey, TenantName};
use task_records::Records;

/// Returns a finder for the tasks of a tenant.
pub fn task_finder<'a>(context: &'a Context, tenant: &'a TenantName) -> TaskFinder<'a> {
    TaskFinder {
        records: &context.records,
        states: &*context.states,
        tenant,
    }
}

/// Returns the history of a task, and its last command.
pub async fn read_history<'a>(
    records: &'a Records,
    key: &'a TaskKey,
) -> Result<(History<'a>, Command), HttpError> {
    let history = History::read(records, key).await?;
    let last = history
        .last_command()
        .await?
        .ok_or_else(|| FindError::missing(&key.id.to_string()))?;
    Ok((history, last))
}

/// Like [`read_history`], but lists only the [recent records](History::read_recent). If the task's state shows
/// its last revision, that takes one round trip to object storage.
pub fn read_recent_history<'a>(
    context: &'a Context,
    key: &'a TaskKey,
) -> BoxFuture<'a, Result<(History<'a>, Command), HttpError>> {
    Box::pin(async move {
        let Some(guess) = guess_last_revision(&*context.states, key).await else {
            return read_history(&context.records, key).await;
        };

        let records = &context.records;
        let (history, guessed) = tokio::join!(
            History::read_recent(records, key, guess + 1),
            records.read_command(key, guess)
        );
        let history = history?;

        let last = match guessed {
            Ok(Some(command)) if history.last_revision() == Some(guess) => command,
            _ => history
                .last_command()
                .await?
                .ok_or_else(|| FindError::missing(&key.id.to_string()))?,
        };
        Ok((history, last))
    })
}

/// Fails if the Secrets of a revision cannot be decrypted.
pub async fn check_key(
    records: &Records,
    key: &TaskKey,
    revision: Revision,
) -> Result<(), HttpError> {
    if !records.encryption().lacks_key(key, revision).await? {
        return Ok(());
    }
    let problem = task_history::missing_key_problem(revision);
    Err(
        HttpError::unprocessable("not-possible", problem.message.clone())
            .with_problems(vec![problem]),
    )
}
