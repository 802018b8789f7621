//! Publishes new commands again that no service has taken up.
//!
//! The broker confirms a fact if any queue takes it. So a command is lost without an error if only the queue or the
//! binding of yaml-manager or cluster-applier was deleted. Both are restored within seconds.

use std::{collections::HashMap, time::Duration};

use bootstrap::Context;
use jiff::Timestamp;
use messaging::topology::{CLUSTER_APPLIER, RESTORE_PAUSE, YAML_MANAGER};
use parking_lot::Mutex;
use task_history::republish_lost;
use task_model::{Fact, FactBody, Revision, State, TaskKey};
use tokio::time::{Instant, sleep};

/// Time after which a command is stalled. By then, deleted queues and bindings are back.
const MAX_WAIT: Duration = RESTORE_PAUSE.saturating_mul(2);
/// Pause between two checks.
const CHECK_PAUSE: Duration = Duration::from_secs(2);
/// Maximum number of watched commands. Further ones are left to the search for lost states.
const MAX_WATCHED: usize = 100_000;

/// Commands that have arrived, but have made no progress since, as far as this process has seen.
#[derive(Default)]
pub struct NewCommands(Mutex<HashMap<TaskKey, NewCommand>>);

struct NewCommand {
    revision: Revision,
    /// Time of its fact.
    time: Timestamp,
    seen: Instant,
}

impl NewCommands {
    pub fn note_fact(&self, fact: &Fact) {
        let mut commands = self.0.lock();
        match fact.body {
            // A command that was published again has no stamp, so this happens once.
            _ if fact.body.begins_command() && fact.stamps.published.is_some() && commands.len() < MAX_WATCHED => {
                commands
                    .insert(fact.key(), NewCommand { revision: fact.revision, time: fact.time, seen: Instant::now() });
            }
            FactBody::Submitted { .. } | FactBody::RollbackRequested { .. } | FactBody::Validated { .. } => {}
            _ => {
                let key = fact.key();
                if commands.get(&key).is_some_and(|command| command.revision <= fact.revision) {
                    commands.remove(&key);
                }
            }
        }
    }

    /// Checks the commands at intervals. Never returns.
    pub async fn republish_regularly(&self, context: &Context) {
        loop {
            sleep(CHECK_PAUSE).await;
            if let Err(error) = self.republish_stalled(context).await {
                tracing::debug!(%error, "could not check new commands; left to the search for lost states");
            }
        }
    }

    async fn republish_stalled(&self, context: &Context) -> anyhow::Result<()> {
        let is_due = |command: &NewCommand| command.seen.elapsed() >= MAX_WAIT;
        if !self.0.lock().values().any(is_due) {
            return Ok(());
        }
        for queue in [&YAML_MANAGER, &CLUSTER_APPLIER] {
            let depth = context.bus.queue_depth(queue.name).await?;
            if depth.ready + depth.unacknowledged > 0 || depth.consumers == 0 {
                return Ok(());
            }
        }
        let due: Vec<_> = self.0.lock().extract_if(|_, command| is_due(command)).collect();
        let mut stalled = Vec::new();
        for (key, command) in due {
            let Some(status) = context.states.read_status(&key).await? else { continue };
            let is_untouched = match status.state {
                State::Pending => true,
                State::RollingBack => status.updated <= command.time,
                _ => false,
            };
            if is_untouched && status.desired_revision == command.revision {
                tracing::warn!(
                    task.id = %key.id,
                    "no service has taken up a command, perhaps because a queue or binding was deleted; publishing it again"
                );
                stalled.push((key, vec![command.revision]));
            }
        }
        Ok(republish_lost(&*context.bus, &context.records, &stalled).await?)
    }
}
