//! Gives tasks a lifetime, and deletes them at its end.
//!
//! Every command names the time at which its task expires, and the last accepted one decides. The deletion names the
//! last command as its predecessor. So it fails after a renewal, and any number of replicas may try it.

use std::{sync::Arc, time::Duration};

use axum::http::StatusCode;
use bootstrap::{Caller, HttpError, Periodic, Turn};
use jiff::{SignedDuration, Timestamp};
use task_history::History;
use task_model::{Action, Command, Options, Tenant};
use task_records::Expiry;
use task_states::ServiceLease;
use tokio_util::sync::CancellationToken;

use crate::{EntrypointService, command::Origin, next_command::NextCommand};

/// Longest time between two searches. Each one is a list call, for which object storage charges.
const SEARCH_PAUSE: Duration = Duration::from_secs(10);
/// Time within which a request that has added an expiry also stores its command.
const REQUEST_TIME: SignedDuration = SignedDuration::from_mins(10);
/// Sender of the deletions.
const ACTOR: &str = "expiry";

impl EntrypointService {
    /// Sets the time at which the task of a new command expires, if the command asks for a lifetime.
    pub async fn set_lifetime(&self, command: &mut Command) -> Result<(), HttpError> {
        let Some(seconds) = command.options.delete_after_seconds else {
            return Ok(());
        };
        let time = Timestamp::from_second(command.created.as_second() + 1 + i64::from(seconds));
        let time = time.expect("the longest lifetime is a year");
        command.options.delete_at = Some(time);
        Ok(self
            .context
            .records
            .expiries()
            .add_expiry(&Expiry {
                time,
                task: command.key(),
                revision: command.revision,
            })
            .await?)
    }

    /// Deletes expired tasks until `shutdown`, in one replica at a time.
    pub async fn expire_regularly(&self, shutdown: &CancellationToken) {
        let turn = Turn::new(&self.context, ServiceLease::Expiry);
        Periodic::every("expiry", SEARCH_PAUSE)
            .first_after(SEARCH_PAUSE)
            .run_in_turn(turn, shutdown, || self.expire_tasks())
            .await;
    }

    /// Deletes the tasks that have expired, and waits for those that expire before the next search.
    async fn expire_tasks(&self) -> Result<(), HttpError> {
        loop {
            let (due, next) = self
                .context
                .records
                .expiries()
                .list_expiries(Timestamp::now())
                .await?;
            let mut outage = Ok(());
            for expiry in due {
                if let Err(error) = Box::pin(self.handle_expiry(&expiry)).await {
                    tracing::warn!(task.id = %expiry.task.id, error = error.detail(), "expired task not deleted; trying again");
                    if error.status() == StatusCode::SERVICE_UNAVAILABLE {
                        outage = Err(error);
                    }
                }
            }
            outage?;

            let Some(next) = next else { return Ok(()) };
            let left =
                Duration::try_from(Timestamp::now().duration_until(next)).unwrap_or_default();
            if left > SEARCH_PAUSE {
                return Ok(());
            }
            tokio::time::sleep(left).await;
        }
    }

    async fn handle_expiry(&self, expiry: &Expiry) -> Result<(), HttpError> {
        let records = &self.context.records;
        let now = Timestamp::now();

        let history = History::read(records, &expiry.task).await?;
        match history.last_command().await? {
            Some(last) if last.revision >= expiry.revision => {
                // Whether a new revision changes the lifetime is known only after its check.
                if last.action != Action::Delete && !history.unprocessed_above(0).is_empty() {
                    return Ok(());
                }

                let delete_at = history
                    .command_in_force()
                    .await?
                    .and_then(|command| command.options.delete_at);
                let has_expired = delete_at.is_some_and(|time| time <= now);
                if has_expired && !self.delete_for_server(&last, ACTOR).await? {
                    return Ok(());
                }
            }
            _ if now.duration_since(expiry.time) < REQUEST_TIME => return Ok(()),
            _ => {}
        }

        Ok(records.expiries().delete_expiry(expiry).await?)
    }

    /// Deletes a task in the name of `actor`. Returns false if another command has arrived after `last`. Publishes a
    /// stored deletion again.
    pub async fn delete_for_server(&self, last: &Command, actor: &str) -> Result<bool, HttpError> {
        let tenant = Arc::new(Tenant {
            name: last.tenant.clone(),
            ..Tenant::local()
        });
        let origin = Origin {
            caller: Caller {
                tenant,
                scopes: [].into(),
                actor: actor.to_owned(),
            },
            traceparent: bootstrap::trace::begin_trace(),
        };
        let deletion = NextCommand {
            action: Action::Delete,
            options: Options {
                keep_objects: last.action == Action::Delete && last.options.keep_objects,
                ..Options::default()
            },
            if_match: Some(last.revision),
            idempotency_key: None,
            computation_hash: None,
            secrets: None,
        };

        match self.add_command(&origin, &last.key(), deletion).await {
            Err(error) if error.status() == StatusCode::PRECONDITION_FAILED => Ok(false),
            deleted => deleted.map(|_| true),
        }
    }
}
