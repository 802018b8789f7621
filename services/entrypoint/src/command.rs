//! Creates and publishes commands.

use std::time::Instant;

use axum::http::StatusCode;
use bootstrap::{Caller, HttpError, state_log, trace};
use jiff::Timestamp;
use messaging::topology::CONFIRM_TIMEOUT;
use task_history::publish_fact;
use task_model::{Action, Command, Options, Revision, TaskId, TaskName, api::Accepted};
use tracing::Span;

use crate::{
    EntrypointService,
    request_files::{process_files, redact_files},
};

/// Caller and trace context of a request. Both are stored with its command.
#[derive(Clone)]
pub struct Origin {
    /// Sender of the request.
    pub caller: Caller,
    /// Trace context of the request.
    pub traceparent: String,
}

impl Origin {
    /// Reads the origin from a request.
    pub fn new(caller: Caller, headers: &axum::http::HeaderMap) -> Self {
        Self { caller, traceparent: trace::request_traceparent(headers) }
    }

    /// Creates a command with the current time.
    pub fn new_command(
        &self,
        task: TaskId,
        name: TaskName,
        revision: Revision,
        action: Action,
        options: Options,
    ) -> Command {
        Span::current().record("task.id", tracing::field::display(task));
        Command {
            tenant: self.caller.tenant.name.clone(),
            task,
            name,
            revision,
            action,
            options,
            created: Timestamp::now(),
            actor: self.caller.actor.clone(),
            traceparent: Some(self.traceparent.clone()),
            idempotency: None,
        }
    }
}

impl EntrypointService {
    /// Stores a command, with its Secrets encrypted. Returns `false` if another command has its number.
    pub async fn store_command(&self, command: &Command) -> Result<bool, HttpError> {
        let records = &self.context.records;
        let is_stored = match &command.action {
            Action::Apply { sources } if records.encrypts_secrets() => {
                let sources = process_files(sources.clone(), redact_files).await;
                let hidden = Command { action: Action::Apply { sources }, ..command.clone() };
                records.create_command_with_secrets(command, &hidden).await?
            }
            _ => records.create_command(command).await?,
        };

        if is_stored {
            state_log::log_fact("entrypoint", &command.to_fact(), command.traceparent.as_deref());
        }
        Ok(is_stored)
    }

    /// Publishes a stored command and waits for the broker to confirm it. Only then may the client receive 202.
    pub async fn publish_and_wait(&self, command: &Command) -> Result<Accepted, HttpError> {
        let started = Instant::now();
        let mut fact = command.to_fact();
        fact.stamps.published = Some(Timestamp::now());
        let publishing = publish_fact(&*self.context.bus, &fact, command.traceparent.as_deref());
        let confirmed = tokio::time::timeout(CONFIRM_TIMEOUT, publishing).await;
        // A refusal takes no time, and would make the broker look fast.
        if !matches!(confirmed, Ok(Err(_))) {
            metrics::histogram!("entrypoint_confirm_duration_seconds").record(started.elapsed());
        }
        match confirmed {
            Ok(Ok(())) => Ok(Accepted::for_published(command)),
            Ok(Err(error)) => {
                tracing::warn!(task.id = %command.task, error = %error, "stored command not confirmed");
                Err(unknown_outcome(command))
            }
            Err(_) => {
                tracing::warn!(task.id = %command.task, "stored command not confirmed in time");
                Err(unknown_outcome(command))
            }
        }
    }
}

fn unknown_outcome(command: &Command) -> HttpError {
    let detail = format!(
        "task {} may or may not run because the broker did not confirm in time; send the request again with the same \
         Idempotency-Key, or check the task's status",
        command.task
    );
    HttpError::new(StatusCode::SERVICE_UNAVAILABLE, "outcome-unknown", detail).with_task(command.task)
}
