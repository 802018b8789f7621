//! Publishes facts and stored commands, and republishes commands whose messages were lost.
//!
//! The process that ends a revision publishes any later commands that no service has handled. If no process works on
//! the task, `status-worker` finds such commands after ten minutes (for unfinished tasks of the last day), and the
//! hourly sweep of `entrypoint` finds the rest. The message ids stay the same, so a second copy does no harm.

use std::collections::HashSet;

use messaging::{
    BrokerError, Bus, Message, PublishError, Route,
    topology::{CLUSTER_APPLIER, YAML_MANAGER},
};
use serde::Deserialize;
use task_model::{Action, Command, Fact, Revision, TaskId, TaskKey};
use task_records::Records;

/// Header of `task.submitted` with a copy of a new task's command, from
/// [`task_records::RecordEncryption::seal_copy`].
pub const COMMAND_HEADER: &str = "marea-command";

/// Minimum length of a queue at which messages are probably not lost, but still waiting in the queue.
const BACKLOG_LIMIT: u64 = 1_000;
/// Maximum number of dead letters to read.
const MAX_DEAD_LETTERS: usize = 1_000;

/// Command that a message is about.
#[derive(Deserialize)]
struct CommandReference {
    /// The steps of cluster-applier call it `id`.
    #[serde(alias = "id")]
    task: TaskId,
    revision: Revision,
}

/// Reason why a command could not be republished.
#[derive(Debug, thiserror::Error)]
pub enum RepublishError {
    /// Blob storage does not answer.
    #[error(transparent)]
    Records(#[from] blobs::Error),
    /// The broker did not confirm the message.
    #[error(transparent)]
    Publish(#[from] PublishError),
    /// The broker does not answer.
    #[error(transparent)]
    Broker(#[from] BrokerError),
}

/// Publishes a fact, and waits for the confirm.
pub async fn publish_fact(
    bus: &dyn Bus,
    fact: &Fact,
    traceparent: Option<&str>,
) -> Result<(), PublishError> {
    let message = to_message(fact).with_traceparent(traceparent);
    bus.publish(&Route::Fact(fact.body.type_name()), message)
        .await
}

/// Publishes a stored command, and waits for the confirm. May be repeated, because the message id stays the same.
pub async fn publish_command(bus: &dyn Bus, command: &Command) -> Result<(), PublishError> {
    publish_fact(bus, &command.to_fact(), command.traceparent.as_deref()).await
}

/// Republishes commands of a task, newest first. Their messages may be lost, because the process that stored the
/// commands crashed, or because the broker did not answer or lost its data. Services continue commands that they had
/// already processed in part. Stops after a deletion, which makes earlier commands obsolete.
pub async fn republish_commands(
    bus: &dyn Bus,
    records: &Records,
    key: &TaskKey,
    revisions: &[Revision],
) -> Result<(), RepublishError> {
    for revision in revisions.iter().rev() {
        let Some(command) = records.read_command(key, *revision).await? else {
            continue;
        };
        publish_command(bus, &command).await?;
        tracing::info!(task.id = %key.id, task.revision = revision, "republished a stored command, because its message may be lost");
        if command.action == Action::Delete {
            break;
        }
    }
    Ok(())
}

/// Republishes lost commands of several tasks. Does nothing while the queues are long, because the messages probably
/// still wait there. Leaves out commands with a dead letter, and those before them: an administrator decides about dead
/// letters, and a message that crashed its consumer would do so again.
pub async fn republish_lost(
    bus: &dyn Bus,
    records: &Records,
    lost: &[(TaskKey, Vec<Revision>)],
) -> Result<(), RepublishError> {
    if lost.is_empty() || is_backlogged(bus).await? {
        return Ok(());
    }

    let given_up = find_given_up_commands(bus).await?;
    for (key, revisions) in lost {
        let last_given_up = revisions
            .iter()
            .rposition(|revision| given_up.contains(&(key.id, *revision)));
        let later = &revisions[last_given_up.map_or(0, |index| index + 1)..];

        match republish_commands(bus, records, key, later).await {
            // One invalid record must not stop the commands of other tasks.
            Err(RepublishError::Records(error @ blobs::Error::Corrupt { .. })) => {
                tracing::error!(task.id = %key.id, %error, "could not republish the commands of a task");
            }
            result => result?,
        }
    }
    Ok(())
}

/// Returns the commands on which yaml-manager or cluster-applier gave up.
async fn find_given_up_commands(bus: &dyn Bus) -> Result<HashSet<(TaskId, Revision)>, BrokerError> {
    let mut letters = bus.list_dead_letters(MAX_DEAD_LETTERS).await?;
    letters
        .retain(|letter| letter.queue == YAML_MANAGER.name || letter.queue == CLUSTER_APPLIER.name);
    let commands = letters
        .iter()
        .filter_map(|letter| letter.decode_data::<CommandReference>());
    Ok(commands
        .map(|command| (command.task, command.revision))
        .collect())
}

async fn is_backlogged(bus: &dyn Bus) -> Result<bool, BrokerError> {
    let (to_validate, to_apply) = tokio::try_join!(
        bus.queue_depth(YAML_MANAGER.name),
        bus.queue_depth(CLUSTER_APPLIER.name)
    )?;
    Ok(to_validate.ready.max(to_apply.ready) >= BACKLOG_LIMIT)
}

/// Returns the message for a fact.
pub fn to_message(fact: &Fact) -> Message {
    Message::event(
        fact.body.type_name(),
        fact.message_id(),
        fact.key().to_string(),
        fact.time,
        fact,
    )
}
