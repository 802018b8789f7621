//! Waits for the end of a command, and reports each step.

use std::{collections::BTreeMap, time::Duration};

use cli_base::{
    CommandResult,
    connect::RETRY_TIME,
    failure::{Exit, Failure},
    options::OutputFormat,
    report,
    ui::{Tone, Ui},
};
use client::{Accepted, Client};
use task_model::{
    Problem, Revision, State, TaskStatus,
    status::{CLAIM_DELETED, REVERTED, RevisionStatus},
    trial::TrialStep,
    undo,
};
use tokio::time::Instant;

use crate::{
    kept_claims,
    options::{WaitForOptions, WaitGoal},
    problems,
    progress::{KnownObjects, Progress, has_ended},
};

#[cfg(test)]
mod tests;

/// Time that one request waits for a change.
const POLL_TIME: Duration = Duration::from_secs(20);

/// Longest time from the deadline of a deletion to the report that it is blocked. The server checks every 15 s or more
/// often.
const MAX_REPORT_DELAY: Duration = Duration::from_secs(20);

/// Command to wait for.
pub struct Wait<'a> {
    /// Server's answer to the command.
    pub accepted: &'a Accepted,
    /// Objects that the command applies or deletes, if known.
    pub objects: Option<KnownObjects>,
    /// Blocked deletion that the command resumes, if any.
    pub resumed: Option<ResumedDeletion>,
    /// Time limit.
    pub timeout: Duration,
    /// Code of a warning that is expected and not printed; empty for none.
    pub expected_warning: &'static str,
    /// True if the line `DONE` also shows the command that undoes the revision. No effect on deletions, which never
    /// become DONE.
    pub can_undo: bool,
    /// True if a deletion shows the command that deletes its kept volume claims.
    pub can_prune_volumes: bool,
    /// Event that ends the waiting.
    pub goal: WaitGoal,
}

impl<'a> Wait<'a> {
    /// Waits for a command with unknown objects and no expected warning. The line `DONE` says how to undo it.
    pub fn new(accepted: &'a Accepted, timeout: Duration) -> Self {
        Self {
            accepted,
            objects: None,
            resumed: None,
            timeout,
            expected_warning: "",
            can_undo: true,
            can_prune_volumes: true,
            goal: WaitGoal::Done,
        }
    }
}

/// Blocked deletion that a command resumes. The server shows its earlier status until the resumed deletion ends or is
/// blocked by something else.
pub struct ResumedDeletion {
    earlier: RevisionStatus,
    /// Time from which an unchanged status means that the deletion is blocked again. Before that, it may be the earlier
    /// status. The content does not distinguish them, because the same objects may block the deletion again.
    blocked_again: Instant,
}

impl ResumedDeletion {
    /// `earlier` is the status before the command, and `resumed_at` the time of the command. The resumed deletion gets
    /// as much time as the first one.
    pub fn new(earlier: RevisionStatus, resumed_at: Instant) -> Self {
        let times = earlier.transitions.first().zip(earlier.transitions.last());
        let needed = times.and_then(|(first, last)| {
            Duration::try_from(last.time.duration_since(first.time)).ok()
        });
        let blocked_again = resumed_at + needed.unwrap_or_default() + MAX_REPORT_DELAY;
        Self {
            earlier,
            blocked_again,
        }
    }

    /// Returns true if a status is the earlier one, and not a result of the resumed deletion.
    fn is_outdated(&self, end: &RevisionStatus, now: Instant) -> bool {
        self.earlier == *end && now < self.blocked_again
    }
}

/// Runs the command `wait`.
pub async fn run_command(client: &Client, options: &WaitForOptions, ui: &mut Ui) -> CommandResult {
    let status = client.get_status(&options.task).await?;
    let revision = options.revision.unwrap_or(status.desired_revision);
    let status = include_revision(client, status, revision).await?;

    if status
        .revisions
        .iter()
        .all(|known| known.revision != revision)
    {
        let TaskStatus {
            name,
            desired_revision,
            ..
        } = status;
        return Err(Failure::failed(format!(
            "task {name} has no revision {revision}; the latest is {desired_revision}"
        )));
    }

    let accepted = Accepted {
        id: status.id,
        name: status.name,
        revision,
        state: status.state,
        links: BTreeMap::new(),
    };

    let what = Wait {
        goal: options.goal,
        can_undo: false,
        ..Wait::new(&accepted, options.timeout)
    };
    run_until_interrupt(client, &what, ui).await
}

/// Like [`run`], but Ctrl-C ends the waiting with a message. Only for commands that do nothing else at that time.
pub async fn run_until_interrupt(client: &Client, what: &Wait<'_>, ui: &mut Ui) -> CommandResult {
    tokio::select! {
        result = run(client, what, ui) => result,
        Ok(()) = tokio::signal::ctrl_c() => {
            let name = &what.accepted.name;
            let message = format!("stopped waiting; the server carries on with the command for task {name}");
            Err(Failure::new(Exit::Interrupted, message).hint(format_args!("see `{{marea}} status {name}`")))
        }
    }
}

/// Waits for the end of a command.
pub async fn run(client: &Client, what: &Wait<'_>, ui: &mut Ui) -> CommandResult {
    let client = client.clone().retry_for(RETRY_TIME);
    let accepted = what.accepted;
    let until = Instant::now() + what.timeout;
    let mut progress = Progress::new(accepted.revision, what.objects);
    let mut status = client.get_status(&accepted.id.to_string()).await?;

    loop {
        status = include_revision(&client, status, accepted.revision).await?;
        print_progress(
            &mut progress,
            &status,
            what.can_undo && has_changed_objects(&client, &status).await,
            ui,
        )?;

        let has_canary = status.trial_step == Some(TrialStep::Canary)
            && status.revisions.iter().any(|own| {
                own.revision == accepted.revision && own.state == State::ApplyingInCluster
            });
        if what.goal == WaitGoal::Canary && has_canary {
            let sentence = format!(
                "the canary of task {} revision {} runs",
                status.name, accepted.revision
            );
            ui.print_result(&status, &status.name, sentence)?;
            return note_simulation(&client, &status, Ok(()), ui);
        }

        if let Some(end) = find_end(&status, accepted.revision)
            && what
                .resumed
                .as_ref()
                .is_none_or(|resumed| !resumed.is_outdated(end, Instant::now()))
        {
            let ended = print_end(&status, end, what, ui);
            return note_simulation(&client, &status, ended, ui);
        }

        let left = until.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return Err(timeout_failure(&status, what.timeout));
        }
        let left = progress.until_next().map_or(left, |soon| left.min(soon));
        status = next_status(&client, &status, accepted.revision, left).await?;
    }
}

/// Reads all revisions of a task if this one is too old for its status.
async fn include_revision(
    client: &Client,
    status: TaskStatus,
    revision: Revision,
) -> Result<TaskStatus, client::Error> {
    if revision > status.desired_revision || status.find_revision(revision).is_some() {
        return Ok(status);
    }
    client.complete_status(status).await
}

/// Returns false if a revision that is `DONE` only repeats the one before, so that a revert would undo more than it.
pub async fn has_changed_objects(client: &Client, status: &TaskStatus) -> bool {
    if status.state != State::Done {
        return true;
    }
    let Some(healthy) = undo::find_last_healthy_revision(status) else {
        return true;
    };
    let client = client.clone().retry_for(Duration::ZERO);
    client
        .find_previous_revision(&status.id.to_string())
        .await
        .is_ok_and(|previous| previous == Some(healthy))
}

/// Ends the output with a line that says that no container ran, if the cluster is simulated.
pub fn note_simulation(
    client: &Client,
    status: &TaskStatus,
    ended: CommandResult,
    ui: &mut Ui,
) -> CommandResult {
    if !client.is_simulated() || status.state.is_deletion() {
        return ended;
    }
    let note = "the cluster is simulated, so no container ran; for a real one: marea up --kube-context NAME";
    match (ended, ui.format) {
        (Err(failure), _) => return Err(failure.note(note)),
        (Ok(()), OutputFormat::Table | OutputFormat::Wide) => {
            ui.print_line(ui.paint(Tone::Busy, note))?
        }
        (Ok(()), _) => report!("note: {note}"),
    }
    Ok(())
}

async fn next_status(
    client: &Client,
    last: &TaskStatus,
    revision: Revision,
    left: Duration,
) -> Result<TaskStatus, Failure> {
    let next_request = Instant::now() + MIN_PAUSE;
    let status = client
        .wait_for_status(&last.id.to_string(), last.version, POLL_TIME.min(left))
        .await?;
    // A server that answers at once must not be asked in a tight loop, but the end is reported without delay.
    if find_end(last, revision).is_some() || find_end(&status, revision).is_none() {
        tokio::time::sleep_until(next_request).await;
    }
    Ok(status)
}

/// Minimum time between two requests.
const MIN_PAUSE: Duration = Duration::from_millis(50);

/// Prints the progress since the last call, if the output is for people. With `can_undo`, the last line says how to
/// undo the revision.
pub fn print_progress(
    progress: &mut Progress,
    status: &TaskStatus,
    can_undo: bool,
    ui: &mut Ui,
) -> Result<(), Failure> {
    let lines = progress.take_lines(status);
    if matches!(ui.format, OutputFormat::Table | OutputFormat::Wide) {
        for line in lines {
            let mut shown = line.show(progress.subject_width(), ui);
            // While a later revision is in progress, the command would undo that one.
            if can_undo
                && line.subject == State::Done.as_str()
                && status.state == State::Done
                && let Some(command) = undo::suggest_command(status)
            {
                let undo = format!("    (undo: {} {command})", ui.program);
                shown.push_str(&ui.paint(Tone::Dim, undo));
            }
            ui.print_line(shown)?;
        }

        for excerpt in progress.take_excerpts(status) {
            ui.print_line(format_args!("  {}", problems::format_excerpt(excerpt, ui)))?;
        }
    }
    Ok(())
}

/// Returns the state of a revision that has ended or is blocked. A higher revision that has not been accepted yet does
/// not end this one, because it may still be rejected.
pub fn find_end(status: &TaskStatus, revision: Revision) -> Option<&RevisionStatus> {
    let own = status.find_revision(revision)?;
    (has_ended(own.state) && !lacks_cause(own)).then_some(own)
}

/// Returns true if the revert of a revision has arrived before the failure that says why.
fn lacks_cause(revision: &RevisionStatus) -> bool {
    let has_event = |event: &str| {
        revision
            .transitions
            .iter()
            .any(|transition| transition.event == event)
    };
    revision.state == State::Failed && has_event("task.reverted") && !has_event("task.failed")
}

fn print_end(
    status: &TaskStatus,
    end: &RevisionStatus,
    what: &Wait<'_>,
    ui: &mut Ui,
) -> CommandResult {
    if !ui.print_json_or_yaml(status)? && ui.format == OutputFormat::Name {
        ui.print_line(&status.name)?;
    }

    let news: Vec<Problem> = end
        .problems
        .iter()
        .filter(|problem| {
            problem.is_error()
                || ![what.expected_warning, REVERTED, CLAIM_DELETED]
                    .contains(&problem.code.as_str())
        })
        .cloned()
        .collect();
    let name = &status.name;
    for line in problems::summarize(&news, name, ui) {
        report!("{line}");
    }

    let is_newest = end.revision == status.desired_revision;
    if is_newest && end.state == State::Failed {
        for excerpt in &status.logs {
            report!("{}", problems::format_excerpt(excerpt, ui));
        }
    }

    match (end.state, end.superseded_by) {
        (State::Done, _) => Ok(()),
        (State::RolledBack, _) => {
            kept_claims::print_explanation(status, &end.problems, what.can_prune_volumes, ui)
        }
        (_, Some(other)) => Err(Failure::failed(format!(
            "revision {other} replaced this one before it had ended"
        ))
        .hint(format_args!("follow it with `{{marea}} wait {name}`"))),
        (state, None) => {
            let reverted = if is_newest {
                status.describe_automatic_revert()
            } else {
                None
            };

            // Without objects there are no pods, and after a revert none of this revision.
            let has_logs = !status.objects.is_empty() && reverted.is_none();
            let logs = if has_logs {
                format!(" and `{{marea}} logs {name}`")
            } else {
                String::new()
            };

            let stays =
                has_logs && is_newest && state == State::Failed && status.live_revision.is_some();
            let way_back = if stays {
                format!("; its objects stay in the cluster until `{{marea}} revert {name}`")
            } else {
                String::new()
            };

            let reverted = reverted.map(|text| format!("; {text}")).unwrap_or_default();
            Err(Failure::failed(format!(
                "task {name} revision {} is {}{reverted}",
                end.revision,
                state.as_str()
            ))
            .hint(format_args!(
                "see `{{marea}} status {name} --events`{logs}{way_back}"
            )))
        }
    }
}

fn timeout_failure(status: &TaskStatus, timeout: Duration) -> Failure {
    let message = format!(
        "task {} is still {} after {} s; the server carries on",
        status.name,
        status.state.as_str(),
        timeout.as_secs()
    );
    let failure = Failure::new(Exit::TimedOut, message).hint(format_args!(
        "follow it with `{{marea}} wait {}`",
        status.name
    ));

    match status.state {
        State::ApplyingInCluster if status.trial_step == Some(TrialStep::Canary) => failure
            .note("its canary is running; `marea approve` lets the revision continue, and `marea revert` removes it"),
        State::ApplyingInCluster => failure.note(
            "a revision that stays unhealthy fails at its --ready-deadline, by default after 10m; \
             --on-failure acts only then",
        ),
        _ => failure,
    }
}

/// Prints the answer to a command, and how to follow the task.
pub fn print_accepted(accepted: &Accepted, ui: &mut Ui) -> CommandResult {
    if ui.print_json_or_yaml(accepted)? {
        return Ok(());
    }
    let Accepted {
        id, name, revision, ..
    } = accepted;
    if ui.format == OutputFormat::Name {
        return Ok(ui.print_line(name)?);
    }
    let state = ui.paint(Tone::from(accepted.state), accepted.state.as_str());
    ui.print_line(format_args!(
        "task {name} ({id}) revision {revision} {state}"
    ))?;
    let next = format!("{} wait {name}", ui.program);
    Ok(ui.print_line(ui.paint(Tone::Dim, format_args!("follow it: {next}")))?)
}
