//! Publishes new commands again that no service has taken up.
//!
//! The broker confirms a fact if any queue takes it. So a command is lost without an error if only the queue or the
//! binding of yaml-manager or cluster-applier was deleted. Both are restored within seconds.
//!
//! An empty queue does not prove a loss, because AMQP does not report the messages that consumers are handling.

use std::{collections::HashMap, time::Duration};

use bootstrap::{Context, Periodic};
use jiff::Timestamp;
use messaging::topology::{HANDLE_TIMEOUT, RESTORE_PAUSE, TASK_QUEUES, YAML_MANAGER};
use parking_lot::Mutex;
use task_history::{History, republish_lost};
use task_model::{Fact, FactBody, Revision, State, TaskKey};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

#[cfg(test)]
mod tests;

/// Time after which a command is stalled if the services are idle. By then, deleted queues and bindings are back.
const MAX_WAIT: Duration = RESTORE_PAUSE.saturating_mul(2);
/// The same if they are busy, not counting times with a backlog. By then, both services have ended their deliveries.
const MAX_BUSY_WAIT: Duration = HANDLE_TIMEOUT.saturating_mul(2);
/// Pause between two checks.
const CHECK_PAUSE: Duration = Duration::from_secs(2);
/// Maximum number of watched commands. Further ones are left to the search for lost states.
const MAX_WATCHED: usize = 100_000;

/// Commands that have arrived, but have made no progress since, as far as this process has seen.
#[derive(Default)]
pub struct NewCommands {
    commands: Mutex<HashMap<TaskKey, NewCommand>>,
    /// Time of the last sign that yaml-manager or cluster-applier is busy.
    busy_at: Mutex<Option<Instant>>,
}

struct NewCommand {
    revision: Revision,
    /// Time of its fact.
    time: Timestamp,
    seen: Instant,
    /// Time for which the command was overdue while the queues were empty.
    missing_for: Duration,
}

impl NewCommands {
    pub fn note_fact(&self, fact: &Fact) {
        // Progress is also reported when no command runs.
        if !fact.body.begins_command() && !matches!(fact.body, FactBody::Progress { .. }) {
            self.note_busy();
        }

        let mut commands = self.commands.lock();
        match fact.body {
            // A command that was published again has no stamp, so this happens once.
            _ if fact.body.begins_command()
                && fact.stamps.published.is_some()
                && commands.len() < MAX_WATCHED =>
            {
                let command = NewCommand {
                    revision: fact.revision,
                    time: fact.time,
                    seen: Instant::now(),
                    missing_for: Duration::ZERO,
                };
                commands.insert(fact.key(), command);
            }
            FactBody::Submitted { .. }
            | FactBody::RollbackRequested { .. }
            | FactBody::Validated { .. } => {}
            _ => {
                let key = fact.key();
                if commands
                    .get(&key)
                    .is_some_and(|command| command.revision <= fact.revision)
                {
                    commands.remove(&key);
                }
            }
        }
    }

    fn note_busy(&self) {
        *self.busy_at.lock() = Some(Instant::now());
    }

    /// Checks the commands at intervals, until `shutdown`.
    pub async fn republish_regularly(&self, context: &Context, shutdown: &CancellationToken) {
        Periodic::every("stalled_commands", CHECK_PAUSE)
            .run(shutdown, || self.republish_stalled(context))
            .await;
    }

    async fn republish_stalled(&self, context: &Context) -> anyhow::Result<()> {
        if self
            .commands
            .lock()
            .values()
            .all(|command| command.seen.elapsed() < MAX_WAIT)
        {
            return Ok(());
        }
        if has_backlog(context).await? {
            self.note_busy();
            return Ok(());
        }

        let mut stalled = Vec::new();
        for (key, command) in self.take_overdue() {
            if !is_untouched(context, &key, &command).await? {
                continue;
            }

            // With slow storage, a service may be between two records.
            let history = History::read_recent(&context.records, &key, command.revision).await?;
            if Timestamp::now() < history.existing_records(command.revision).modified + MAX_WAIT {
                self.commands.lock().entry(key.clone()).or_insert(command);
                continue;
            }

            tracing::warn!(
                task.id = %key.id,
                "no service has taken up a command, perhaps because a queue or binding was deleted; publishing it again"
            );
            stalled.push((key.clone(), vec![command.revision]));
        }
        Ok(republish_lost(&*context.bus, &context.records, &stalled).await?)
    }

    /// Removes and returns the commands that no consumer seems to be handling. The queues must be empty.
    fn take_overdue(&self) -> Vec<(TaskKey, NewCommand)> {
        let is_idle = self
            .busy_at
            .lock()
            .is_none_or(|at| at.elapsed() >= MAX_WAIT);

        let mut commands = self.commands.lock();
        let overdue = commands.extract_if(|_, command| {
            if command.seen.elapsed() < MAX_WAIT {
                return false;
            }
            command.missing_for += CHECK_PAUSE;
            is_idle || command.missing_for >= MAX_BUSY_WAIT
        });
        overdue.collect()
    }
}

/// Returns true if a command or a fact about it may be waiting in a queue.
async fn has_backlog(context: &Context) -> anyhow::Result<bool> {
    for queue in TASK_QUEUES {
        let depth = context.bus.queue_depth(queue.name).await?;
        if depth.ready + depth.unacknowledged > 0 || depth.consumers == 0 {
            return Ok(true);
        }
    }

    // Includes postponed messages. The delay queues of cluster-applier also hold the checks of other tasks.
    Ok(context.bus.count_waiting(&YAML_MANAGER).await? > 0)
}

/// Returns true if no replica has stored a fact about the command's progress.
async fn is_untouched(
    context: &Context,
    key: &TaskKey,
    command: &NewCommand,
) -> anyhow::Result<bool> {
    let Some(status) = context.states.read_recent_status(key).await? else {
        return Ok(false);
    };
    let is_waiting = match status.state {
        State::Pending => true,
        State::RollingBack => status.updated <= command.time,
        _ => false,
    };
    Ok(is_waiting && status.desired_revision == command.revision)
}
