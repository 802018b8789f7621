//! Publishes commands whose request failed or was cancelled after their write had begun. After a crash, the search for
//! lost commands does that.

use std::{sync::Arc, time::Duration};

use bootstrap::Context;
use task_history::{History, RepublishError, republish_commands};
use task_model::{Command, Revision, TaskKey};
use tokio::{runtime::Handle, sync::Semaphore};

/// Seconds before each look at the records. A store may complete a write long after its client has given up.
const PAUSES: [u64; 9] = [2, 3, 5, 10, 10, 30, 60, 120, 240];
/// Maximum number of followed commands, which limits the requests during an outage.
const MAX_FOLLOWED: usize = 1_000;

/// Follows commands that may be stored but not published.
pub struct UnpublishedCommands(Arc<Semaphore>);

impl Default for UnpublishedCommands {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(MAX_FOLLOWED)))
    }
}

impl UnpublishedCommands {
    /// Awaits the write or the publish of a command. Follows the command if that fails, or if the client disconnects.
    pub async fn guard<T, E>(
        &self,
        context: &Context,
        command: &Command,
        work: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let mut guard = FollowGuard {
            commands: self,
            context,
            command,
            has_succeeded: false,
        };
        let result = work.await;

        guard.has_succeeded = result.is_ok();
        drop(guard);
        result
    }

    /// Publishes a command in the background as soon as it is stored, unless a service has processed it.
    fn follow(&self, context: &Context, key: TaskKey, revision: Revision) {
        let (Ok(permit), Ok(runtime)) = (self.0.clone().try_acquire_owned(), Handle::try_current())
        else {
            return;
        };
        let context = context.clone();

        runtime.spawn(context.stopping.clone().run_until_cancelled_owned(async move {
            let _permit = permit;
            for seconds in PAUSES {
                tokio::time::sleep(Duration::from_secs(seconds)).await;
                match publish_if_stored(&context, &key, revision).await {
                    Ok(true) => return,
                    Ok(false) => {}
                    Err(error) => {
                        tracing::debug!(task.id = %key.id, %error, "could not publish the command of a failed request")
                    }
                }
            }
        }));
    }
}

struct FollowGuard<'a> {
    commands: &'a UnpublishedCommands,
    context: &'a Context,
    command: &'a Command,
    has_succeeded: bool,
}

impl Drop for FollowGuard<'_> {
    fn drop(&mut self) {
        if !self.has_succeeded {
            self.commands
                .follow(self.context, self.command.key(), self.command.revision);
        }
    }
}

/// Returns false if the command is not stored.
async fn publish_if_stored(
    context: &Context,
    key: &TaskKey,
    revision: Revision,
) -> Result<bool, RepublishError> {
    // Clouds charge for a list, but not for a read of a missing object.
    if context.records.read_command(key, revision).await?.is_none() {
        return Ok(false);
    }

    let unprocessed = History::read_recent(&context.records, key, revision)
        .await?
        .unprocessed_above(revision - 1);
    republish_commands(&*context.bus, &context.records, key, &unprocessed).await?;
    Ok(true)
}
