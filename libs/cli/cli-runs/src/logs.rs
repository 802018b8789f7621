//! `logs`: prints the logs of a task's pods, or of the pieces of a run.

use cli_base::{
    CommandResult,
    connect::create_client,
    failure::{Exit, Failure},
    options::GlobalOptions,
    ui::{Ui, escape_controls},
};
use client::{Client, Error, LogSelection, RunOutput};
use task_model::text::split_log_line;

use crate::{
    find::{Found, find_task_or_run},
    options::LogsOptions,
    runs::{Run, find_local_run},
};

/// Runs the command `logs`.
pub async fn run(options: &LogsOptions, global: &GlobalOptions, ui: &mut Ui) -> CommandResult {
    let log = RunOutput::Log(options.piece.as_deref());
    let has_pod_options = options.object.is_some()
        || options.container.is_some()
        || options.tail.is_some()
        || options.follow;

    let is_plain = options.piece.is_none() && !options.local;
    if is_plain
        && has_pod_options
        && !(options.follow && options.object.is_none() && find_local_run(&options.task).is_ok())
    {
        return print_pod_logs(&create_client(global)?, options, ui).await;
    }

    // Only a run of this folder can take the place of the task.
    if is_plain && find_local_run(&options.task).is_err() {
        return print_task_logs(create_client(global)?, options, ui).await;
    }

    let run = match find_task_or_run(&options.task, options.local, global).await? {
        Found::Local(folder) => Run::Local(folder),
        Found::Task(client, _) if is_plain => return print_task_logs(client, options, ui).await,
        Found::Task(client, task) => Run::Remote(client, task.id.to_string()),
    };

    match (&options.piece, options.follow) {
        (Some(piece), true) => run.follow_piece(piece, ui).await,
        (None, true) => Err(
            Failure::usage("--follow needs --piece for a run on this computer").hint(format_args!(
                "`{{marea}} status {} --local` shows the pieces that run",
                options.task
            )),
        ),
        (_, false) => run.print(log, ui).await,
    }
}

/// Prints the logs of the pods, and then that of the pieces if some have failed or written errors. Their workers may be gone.
async fn print_task_logs(client: Client, options: &LogsOptions, ui: &mut Ui) -> CommandResult {
    let printed = print_pod_logs(&client, options, ui).await;
    let Ok(task) = client.get_status(&options.task).await else {
        return printed;
    };
    match client.find_progress(&task).await {
        Ok(Some(run)) if run.failed > 0 || run.error_output.is_some() => {
            Run::Remote(client, task.id.to_string())
                .print(RunOutput::Log(None), ui)
                .await
        }
        _ => printed,
    }
}

async fn print_pod_logs(client: &Client, options: &LogsOptions, ui: &mut Ui) -> CommandResult {
    if let Some(object) = options.object.as_deref().filter(|o| !o.contains('/')) {
        return Err(Failure::usage(format!(
            "expected an object as Kind/name, for example Job/{object}, found `{object}`"
        )));
    }

    let LogsOptions {
        task,
        object,
        container,
        tail,
        follow,
        ..
    } = options;
    let wanted = LogSelection {
        object: object.as_deref(),
        container: container.as_deref(),
        tail: *tail,
        follow: *follow,
    };

    let mut lines = client
        .get_logs(task, wanted)
        .await
        .map_err(|error| logs_failure(error, task))?;
    while let Some(line) = lines.next().await.map_err(interruption_failure)? {
        split_log_line(&line)
            .iter()
            .try_for_each(|part| ui.print_line(escape_controls(part)))?;
    }
    Ok(())
}

/// Converts the loss of the connection, for example because the server stopped.
fn interruption_failure(error: Error) -> Failure {
    Failure::new(
        Exit::Unreachable,
        format_args!("the log was interrupted: {error}"),
    )
    .hint("run the command again to see the rest")
}

/// Converts a failed request for logs. If the task exists but the object does not, the hint names the command that
/// lists the task's objects. Only then does a 404 contain `errors`.
fn logs_failure(error: Error, task: &str) -> Failure {
    let is_object_missing = matches!(&error, Error::Refused(refusal) if refusal.body.status == 404 && !refusal.body.errors.is_empty());
    let failure = Failure::from(error);
    if is_object_missing {
        failure.hint(format_args!(
            "list its objects with `{{marea}} status {task}`"
        ))
    } else {
        failure
    }
}
