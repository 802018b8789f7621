//! Accepts a new task in one round trip to object storage, if its message contains its command. Leaves rejections,
//! repetitions and conflicts to `revision.rs`.

use jiff::{SignedDuration, Timestamp};
use manifests::{Occasion, Rendering};
use messaging::{Delivery, HandlerError};
use task_history::COMMAND_HEADER;
use task_model::{Command, Fact, record::ValidationReport};

use crate::{
    handler::SubmissionHandler,
    revision::{ValidationResult, log_validation},
};

/// Age from which it is worth checking whether a later command supersedes the first. `cluster-applier` always checks.
const MAX_AGE: SignedDuration = SignedDuration::from_secs(5);

impl SubmissionHandler {
    /// Returns the command in the message, if the task probably has no other record yet.
    pub(crate) fn read_attached_command(
        &self,
        delivery: &Delivery,
        submitted: &Fact,
    ) -> Option<Command> {
        let copy = delivery.message.headers.get(COMMAND_HEADER)?;
        let age = Timestamp::now().duration_since(submitted.time);
        if submitted.revision != 1 || delivery.maybe_repeated || age > MAX_AGE {
            return None;
        }
        self.context
            .records
            .encryption()
            .open_copy(&submitted.key(), copy)
    }

    /// Returns false if the revision still has to be processed.
    pub(crate) async fn accept_new_task(
        &self,
        submitted: &Fact,
        command: Command,
        traceparent: Option<&str>,
    ) -> Result<bool, HandlerError> {
        let key = submitted.key();
        let occasion = if command.options.upgrade {
            Occasion::Upgrade
        } else {
            Occasion::Install
        };
        let Rendering { problems, rendered } =
            self.render_command(&key, command, occasion, None).await?;
        let Some(rendered) = rendered else {
            return Ok(false);
        };

        // A first revision supersedes nothing, so its objects need not wait for the report.
        let records = &self.context.records;
        let report = ValidationReport {
            problems,
            rejected: false,
        };
        let hidden = manifests::redact_rendered(rendered.clone());
        let (has_reported, has_rendered, is_purged) = tokio::join!(
            records.put_report(&key, 1, &report),
            records.put_rendered_with_secrets(&key, 1, &rendered, &hidden),
            records.purges().is_purged(key.id),
        );

        if is_purged? {
            records
                .delete_revisions(&key, |revision| revision == 1)
                .await?;
            return Ok(true);
        }
        if !has_reported? || !has_rendered? {
            return Ok(false);
        }

        let result = ValidationResult {
            report,
            rendered: Some(rendered),
        };
        log_validation(submitted, &result, traceparent);
        self.publish_validation(submitted, result, traceparent)
            .await?;
        Ok(true)
    }
}
