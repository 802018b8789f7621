//! Creates and publishes commands.

use std::time::Instant;

use axum::http::StatusCode;
use bootstrap::{ApplierClient, Caller, Context, HttpError, state_log, trace};
use jiff::Timestamp;
use messaging::{Route, topology::CONFIRM_TIMEOUT};
use task_history::{COMMAND_HEADER, to_message};
use task_model::{Action, Command, Options, Revision, TaskId, TaskName, api::Accepted};
use tracing::Span;

use crate::{
    request_files::{process_files, redact_files},
    unpublished::UnpublishedCommands,
};

/// Maximum size of the copy of a command in its message. All headers must fit into one frame of AMQP.
const MAX_COPY_BYTES: usize = 16 << 10;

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
        Self {
            caller,
            traceparent: trace::request_traceparent(headers),
        }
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
            no_rotation_since: None,
        }
    }
}

/// Stores and publishes commands.
pub struct CommandSender {
    context: Context,
    applier: ApplierClient,
    unpublished: UnpublishedCommands,
}

impl CommandSender {
    /// Creates a sender that follows no unpublished command yet.
    pub fn new(context: &Context, applier: &ApplierClient) -> Self {
        Self {
            context: context.clone(),
            applier: applier.clone(),
            unpublished: UnpublishedCommands::default(),
        }
    }

    /// Stores a command, with its Secrets encrypted. Returns `false` if another command has its number.
    pub async fn store_command(&self, command: &Command) -> Result<bool, HttpError> {
        self.unpublished
            .guard(
                &self.context,
                command,
                Box::pin(self.write_command(command)),
            )
            .await
    }

    async fn write_command(&self, command: &Command) -> Result<bool, HttpError> {
        let records = &self.context.records;
        let is_stored = match &command.action {
            Action::Apply { sources } => {
                let with_kinds = self.add_served_kinds(command, sources).await?;
                let command = with_kinds.as_ref().unwrap_or(command);
                let sources = process_files(sources.clone(), redact_files).await;
                let hidden = Command {
                    action: Action::Apply { sources },
                    ..command.clone()
                };
                records
                    .create_command_with_secrets(command, &hidden)
                    .await?
            }
            _ => records.create_command(command).await?,
        };

        if is_stored {
            state_log::log_fact(
                "entrypoint",
                &command.to_fact(),
                command.traceparent.as_deref(),
            );
        }
        Ok(is_stored)
    }

    /// Returns the command with the kinds that only the cluster knows, if its tenant may use them and its files do.
    async fn add_served_kinds(
        &self,
        command: &Command,
        sources: &[task_model::SourceFile],
    ) -> Result<Option<Command>, HttpError> {
        let tenant = self.context.access.find_tenant(&command.tenant).await?;
        let Some(tenant) = tenant.filter(|tenant| tenant.cluster_wide) else {
            return Ok(None);
        };
        let outline =
            process_files(sources.to_vec(), |files| manifests::read_outline(&files)).await;
        if outline.unknown_kinds.is_empty() {
            return Ok(None);
        }

        let chart = task_history::ChartContext {
            tenant: (*tenant).clone(),
            task: Some(command.task),
            name: command.name.clone(),
            target: command.options.target.clone(),
        };
        let served =
            bootstrap::read_answer(self.applier.post("/internal/served-kinds", &chart).await?)
                .await?;
        let mut command = command.clone();
        command.options.served_kinds = outline.select_kinds(served);
        Ok(Some(command))
    }

    /// Publishes a stored command and waits for the broker to confirm it. Only then may the client receive 202.
    pub async fn publish_and_wait(&self, command: &Command) -> Result<Accepted, HttpError> {
        self.unpublished
            .guard(
                &self.context,
                command,
                Box::pin(self.publish_command(command, None)),
            )
            .await
    }

    /// Like [`Self::publish_and_wait`], for the request that has stored the first command of a task.
    pub async fn publish_new_task(&self, command: &Command) -> Result<Accepted, HttpError> {
        // The stored command of the cluster's administrator may have more than this one: the served kinds.
        let tenant = self.context.access.find_tenant(&command.tenant).await;
        let is_complete =
            tenant.is_ok_and(|tenant| tenant.is_some_and(|tenant| !tenant.cluster_wide));
        let copy = if is_complete {
            self.copy_for_message(command)
        } else {
            None
        };

        let publishing = Box::pin(self.publish_command(command, copy));
        self.unpublished
            .guard(&self.context, command, publishing)
            .await
    }

    /// Returns a copy of a small command without Secrets, which saves `yaml-manager` two round trips to object storage.
    fn copy_for_message(&self, command: &Command) -> Option<String> {
        let Action::Apply { sources } = &command.action else {
            return None;
        };
        let bytes: usize = sources.iter().map(|file| file.content.len()).sum();
        if bytes > MAX_COPY_BYTES / 2
            || sources
                .iter()
                .any(|file| manifests::redact_source(file) != file.content)
        {
            return None;
        }

        let copy = self
            .context
            .records
            .encryption()
            .seal_copy(&command.key(), command);
        (copy.len() <= MAX_COPY_BYTES).then_some(copy)
    }

    async fn publish_command(
        &self,
        command: &Command,
        copy: Option<String>,
    ) -> Result<Accepted, HttpError> {
        let started = Instant::now();
        let mut fact = command.to_fact();
        fact.stamps.published = Some(Timestamp::now());
        let mut message = to_message(&fact).with_traceparent(command.traceparent.as_deref());
        if let Some(copy) = copy {
            message.headers.insert(COMMAND_HEADER.to_owned(), copy);
        }

        let route = Route::Fact(fact.body.type_name());
        let publishing = self.context.bus.publish(&route, message);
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
    HttpError::new(StatusCode::SERVICE_UNAVAILABLE, "outcome-unknown", detail)
        .with_task(command.task)
}
