//! Follows a task that runs a command over pieces, until its revision ends.

use std::{
    fs::File,
    io::{self, IsTerminal as _, Seek as _},
    ops::Range,
    time::{Duration, Instant},
};

use cli_base::{
    failure::{Exit, Failure},
    ui::Ui,
};
use client::Client;
use pieces::{Phase, RunStatus};
use task_model::{Revision, State, TaskId, TaskName, TaskStatus};

use super::{RunProgress, TerminalText};
use crate::{download::copy_result, problems, wait::find_end};

/// Pause between two requests. It grows from the first to the second, so that a short run ends soon.
const POLL_INTERVALS: (Duration, Duration) =
    (Duration::from_millis(50), Duration::from_millis(500));

/// The revision to follow.
#[derive(Clone, Copy)]
pub struct FollowedTask<'a> {
    /// Id of its task.
    pub id: TaskId,
    /// Name of its task.
    pub name: &'a TaskName,
    /// Its number.
    pub revision: Revision,
    /// True if a complete result is enough, although the task still removes its pods.
    pub ends_with_run: bool,
}

/// Shows the progress, and returns the last status. `stream` gets the outputs as they end.
/// Ctrl-C and the time-out end only the waiting.
pub async fn follow_task(
    client: &Client,
    task: FollowedTask<'_>,
    timeout: Option<Duration>,
    stream: Option<&mut Ui>,
) -> Result<RunStatus, Failure> {
    let name = task.name;
    let hint =
        format!("follow it with `{{marea}} wait {name}`, or stop it with `{{marea}} stop {name}`");
    let detached = |exit| {
        Failure::new(exit, format!("stopped waiting; the task {name} carries on")).hint(&hint)
    };
    tokio::select! {
        ended = await_end(client, task, stream) => ended,
        Ok(()) = tokio::signal::ctrl_c() => Err(detached(Exit::Interrupted).by_signal(Some(signal_hook::consts::SIGINT))),
        () = tokio::time::sleep(timeout.unwrap_or(Duration::MAX)) => Err(detached(Exit::TimedOut)),
    }
}

async fn await_end(
    client: &Client,
    FollowedTask {
        id,
        revision,
        ends_with_run,
        ..
    }: FollowedTask<'_>,
    mut stream: Option<&mut Ui>,
) -> Result<RunStatus, Failure> {
    let id = &id.to_string();
    let began = Instant::now();
    let progress = RunProgress::new("on the cluster".to_owned());
    let mut progress = if stream.is_some() {
        progress.beside_output(false)
    } else {
        progress
    };
    let mut is_silent = false;
    let mut printed = 0;
    let mut warnings = super::file_warnings::FileWarnings::default();

    loop {
        // In this order, because the progress is final when the task has ended.
        match async {
            Ok::<_, client::Error>((client.get_status(id).await?, client.get_progress(id).await?))
        }
        .await
        {
            Ok((task, status)) => {
                is_silent = false;
                status.iter().for_each(|status| progress.show(status));

                let is_newest = task.desired_revision == revision;
                // Only `marea run` is in the folder from which the files were sent.
                if ends_with_run
                    && is_newest
                    && let Some(status) = &status
                {
                    for text in warnings.list_new(status) {
                        progress.line.print(&text);
                    }
                }

                let ended = match &status {
                    Some(status) if is_newest => status.ended_in_order,
                    _ => 0,
                };
                if ended > printed
                    && let Some(ui) = stream.as_deref_mut()
                {
                    match fetch_outputs(client, id, printed..ended).await {
                        Ok(mut outputs) => {
                            print_outputs(&mut outputs, ui).map(|()| printed = ended)?
                        }
                        // The next round tries again.
                        Err(_) if find_end(&task, revision).is_none() => {}
                        Err(failure) => return Err(failure),
                    }
                }

                if let Some(end) = find_end(&task, revision) {
                    return conclude(&task, end, status);
                }

                let is_printed = stream.is_none() || printed == ended;
                let is_current = ends_with_run && is_printed && is_newest;
                if let Some(status) =
                    status.filter(|status| is_current && status.phase == Phase::Done)
                {
                    return Ok(status);
                }
            }
            // The computation does not depend on Marea's services, so their outage is no reason to give up.
            Err(error) if matches!(error.status(), None | Some(429 | 502..=504)) => {
                if !std::mem::replace(&mut is_silent, true) {
                    progress
                        .line
                        .print(&format!("warning: {error}; still waiting"));
                }
            }
            Err(error) => return Err(error.into()),
        }

        tokio::time::sleep((began.elapsed() / 30).clamp(POLL_INTERVALS.0, POLL_INTERVALS.1)).await;
    }
}

/// Returns a file with the outputs of some pieces. A broken connection must not print a part of them twice.
async fn fetch_outputs(client: &Client, id: &str, pieces: Range<u32>) -> Result<File, Failure> {
    let mut copy = tempfile::tempfile()?;
    copy_result(client.get_output_range(id, pieces).await?, &mut copy).await?;
    Ok(copy.rewind().map(|()| copy)?)
}

fn print_outputs(outputs: &mut File, ui: &mut Ui) -> io::Result<()> {
    if !io::stdout().is_terminal() {
        return io::copy(outputs, ui.writer()).and_then(|_| ui.writer().flush());
    }
    let mut text = TerminalText::new(ui.writer(), usize::MAX);
    io::copy(outputs, &mut text)
        .and_then(|_| text.finish())
        .map(drop)
}

fn conclude(
    task: &TaskStatus,
    end: &task_model::status::RevisionStatus,
    status: Option<RunStatus>,
) -> Result<RunStatus, Failure> {
    let hint = format!("see `{{marea}} status {}`", task.name);
    match (end.state, status) {
        (State::Done | State::Failed, Some(mut status))
            if end.revision == task.desired_revision =>
        {
            status.end(Phase::Failed, problems::describe_first(&end.problems));
            Ok(status)
        }
        (State::Rejected | State::Failed, _) => {
            Err(Failure::failed(problems::describe_first(&end.problems)).hint(hint))
        }
        _ => Err(Failure::failed(format!(
            "the task {} was replaced or deleted before it had ended",
            task.name
        ))
        .hint(hint)),
    }
}
