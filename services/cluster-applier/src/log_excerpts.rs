//! Saves the last lines of crashed containers, before the kubelet deletes them.

use apply_engine::{Observation, Session};
use task_model::Command;
use task_records::Records;

/// Saves the last lines of the crashes in an observation. A failure is only logged: no state depends on the lines.
pub(crate) async fn save_log_excerpts(
    records: &Records,
    session: &Session,
    command: &Command,
    observation: &Observation,
) {
    let excerpts = session.read_log_excerpts(observation).await;
    if excerpts.is_empty() {
        return;
    }

    if let Err(error) = records
        .log_excerpts()
        .add(&command.key(), command.revision, excerpts)
        .await
    {
        tracing::warn!(task.id = %command.task, %error, "could not save the last lines of crashed containers");
    }
}
