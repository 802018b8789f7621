//! `stop`: ends a run and keeps its finished pieces.

use std::time::{Duration, Instant};

use cli_base::{
    CommandResult,
    failure::{Exit, Failure},
    options::GlobalOptions,
    ui::Ui,
};
use pieces::{Phase, RunStatus};

use crate::{
    find::{self, Found, find_task_or_run},
    options::StopOptions,
};

/// Time to wait for the end.
const TIMEOUT: Duration = Duration::from_mins(3);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Runs the command `stop`.
pub async fn run(options: &StopOptions, global: &GlobalOptions, ui: &mut Ui) -> CommandResult {
    let (before, after) = match find_task_or_run(&options.task, options.local, global).await? {
        Found::Local(folder) => {
            let before = folder.read_status()?;
            if !before.phase.has_ended() {
                folder.request_stop()?;
            }
            (
                before,
                await_end(async || Ok(Some(folder.read_status()?))).await?,
            )
        }
        Found::Task(client, _) => {
            let (client, task) = find::find_task_to_change(&client, &options.task).await?;
            if client.find_progress(&task).await?.is_none() {
                let message = format!(
                    "the task {} runs no command over pieces, so it cannot be stopped",
                    task.name
                );
                return Err(Failure::failed(message)
                    .hint(format_args!("end it with `{{marea}} delete {}`", task.name)));
            }

            let id = task.id.to_string();
            let before = client.stop_run(&id).await?;
            // The task ends when its pods have been told to.
            let after = await_end(async || {
                if !client.get_status(&id).await?.state.is_final() {
                    return Ok(None);
                }
                let progress = client
                    .get_progress(&id)
                    .await?
                    .ok_or_else(|| Failure::failed("the task was deleted"))?;
                Ok(Some(progress))
            })
            .await?;
            (before, after)
        }
    };

    let name = &after.name;
    let counts = after.describe_counts();
    let text = match after.phase {
        Phase::Interrupted if !before.phase.has_ended() => {
            format!(
                "stopped {name}: {counts}; the same `{} run` continues it",
                ui.program
            )
        }
        phase => format!(
            "the run {name} had ended already ({}): {counts}",
            phase.as_str()
        ),
    };

    Ok(ui.print_result(&after, name, text)?)
}

async fn await_end(
    read: impl AsyncFn() -> Result<Option<RunStatus>, Failure>,
) -> Result<RunStatus, Failure> {
    let began = Instant::now();
    while began.elapsed() < TIMEOUT {
        if let Some(status) = read().await?.filter(|status| status.phase.has_ended()) {
            return Ok(status);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Err(Failure::new(
        Exit::TimedOut,
        "the run was asked to stop, but has not ended yet",
    ))
}
