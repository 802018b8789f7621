//! `follow`: applies the commits of a Git repository to a task.
//!
//! The task's history is the only state. Each round reads the task before the repository, and sends its revision only
//! if the task has not changed since. So no copy applies a commit twice, or an older commit after a newer one.

mod decision;
mod head;
mod repair;
mod repository;
#[cfg(test)]
mod tests;

use std::{cmp::Reverse, time::Duration};

use cli_base::{
    CommandResult,
    connect::RETRY_TIME,
    failure::{Exit, Failure},
    options::OutputFormat,
    report,
    time::format_time,
    ui::{Ui, escape_controls},
};
use cli_runs::{find::find_task_by_name, wait};
use client::Client;
use jiff::Timestamp;
use serde_json::json;
use task_model::{
    TaskStatus,
    api::{FollowReport, FollowStatus},
    provenance::shorten_text,
    text::join_lines,
};
use tokio::{
    signal::unix::{SignalKind, signal},
    time::{Instant, sleep},
};

use self::{
    head::{HeadCheck, HeadFollower, HeadState},
    repository::Repository,
};
use crate::{options::FollowOptions, rendering::list_outside_values};

/// Pause after a round in which somebody else has changed the task.
const CONTENTION_PAUSE: Duration = Duration::from_secs(1);
/// Shorter values of a chart, such as `true` or `3`, are no secrets, and would be masked in the wrong places.
const MIN_SECRET_LENGTH: usize = 6;

/// Runs the command `follow`.
pub async fn run(client: &Client, options: &FollowOptions, ui: &mut Ui) -> CommandResult {
    // Argo CD's name for the default branch.
    let branch = options.branch.as_deref().filter(|branch| *branch != "HEAD");
    let repository = Repository::new(&options.repository, branch);
    repository.require_git().await?;
    let source = FollowReport {
        repository: shorten_text(&repository.describe()),
        branch: shorten_text(branch.unwrap_or_default()),
        path: options.path.clone(),
        every_seconds: if options.once { 0 } else { options.every.as_secs().try_into().unwrap_or(u32::MAX) },
        ..FollowReport::default()
    };
    let retrying = client.clone().retry_for(RETRY_TIME);
    let mut follower = Follower { client, options, source, head: HeadFollower::new(&retrying, options, repository) };
    // As the first process of a container, the program would ignore a signal without a handler.
    let mut terminate = signal(SignalKind::terminate())?;
    let follow = async { if options.once { follower.follow_once(ui).await } else { follower.follow_always(ui).await } };
    let signal = tokio::select! {
        ended = Box::pin(follow) => return ended,
        _ = terminate.recv() => "SIGTERM",
        Ok(()) = tokio::signal::ctrl_c() => "Ctrl-C",
    };
    if options.once { Err(Failure::new(Exit::Interrupted, format!("ended by {signal}"))) } else { Ok(()) }
}

struct Follower<'a> {
    client: &'a Client,
    options: &'a FollowOptions,
    /// The parts of each report that never change.
    source: FollowReport,
    head: HeadFollower<'a>,
}

impl Follower<'_> {
    /// Succeeds only if the objects of the newest commit run, or are on their way.
    async fn follow_once(&mut self, ui: &mut Ui) -> CommandResult {
        let deadline = Instant::now() + RETRY_TIME;
        loop {
            let check = Box::pin(self.run_round(ui)).await?;
            return match &check.state {
                HeadState::Contended if Instant::now() < deadline => {
                    sleep(CONTENTION_PAUSE).await;
                    continue;
                }
                HeadState::Contended => Err(Failure::new(Exit::TimedOut, check.describe())),
                HeadState::Refused | HeadState::Unreadable => Err(Failure::failed(check.describe())),
                HeadState::Held => Err(Failure::failed(check.describe())
                    .hint(format_args!("see `{{marea}} history {}`", self.options.name))),
                HeadState::Current(revision) if self.options.wait && !revision.state.is_final() => {
                    report!("{}", check.describe());
                    let what = wait::Wait { can_undo: false, ..wait::Wait::new(revision, self.options.timeout) };
                    wait::run(self.client, &what, ui).await
                }
                HeadState::Current(_) => self.print_check(&check, ui),
            };
        }
    }

    /// Prints only changes. Ends only if the token is refused at the start.
    async fn follow_always(&mut self, ui: &mut Ui) -> CommandResult {
        if let Err(error) = self.client.get_session().await
            && error.status() == Some(401)
        {
            return Err(error.into());
        }
        let mut printed = String::new();
        loop {
            match Box::pin(self.run_round(ui)).await {
                Ok(check) if check.describe() != printed => {
                    self.print_check(&check, ui)?;
                    printed = check.describe();
                }
                Err(failure) if failure.message() != printed => {
                    report!("{} error: {}", format_now(), failure.message());
                    failure.message().clone_into(&mut printed);
                }
                Ok(_) | Err(_) => {}
            }
            sleep(self.options.every).await;
        }
    }

    fn print_check(&self, check: &HeadCheck, ui: &mut Ui) -> CommandResult {
        let revision = check.find_revision();
        let document = json!({
            "time": Timestamp::now(),
            "task": self.options.name,
            "commit": check.commit.commit,
            "revision": revision.map(|known| known.revision),
            "state": revision.map(|known| known.state),
            "summary": check.describe(),
        });
        let label = if matches!(check.state, HeadState::Refused | HeadState::Unreadable) { "error: " } else { "" };
        Ok(match ui.format {
            OutputFormat::Json => ui.print_line(document),
            OutputFormat::Yaml => ui.print_text("---\n").and_then(|()| ui.print_json_or_yaml(&document)).map(drop),
            OutputFormat::Name => ui.print_line(&self.options.name),
            _ => ui.print_line(format_args!("{} {label}{}", format_now(), escape_controls(&check.describe()))),
        }?)
    }

    /// Checks the repository, repairs the task, and reports to the server.
    async fn run_round(&mut self, ui: &Ui) -> Result<HeadCheck, Failure> {
        let task = find_task_by_name(self.client, self.options.name.as_str()).await?;
        let live = task.as_ref().filter(|task| !task.state.is_deletion());
        let mut is_recorded_source = false;
        if let Some(task) = live
            && let Some(recorded) = self.client.find_follow(&task.id.to_string()).await?
        {
            is_recorded_source = recorded.report.describe_source() == self.source.describe_source();
            if !is_recorded_source {
                require_stopped(task, &recorded)?;
            }
        }
        let mut check = Box::pin(self.head.follow_head(task.as_ref(), ui)).await?;
        let mut report = self.create_report(&check);
        let has_changed =
            |task: &TaskStatus| check.find_revision().is_some_and(|own| own.revision > task.desired_revision);
        let mut repaired = Ok(None);
        if let Some(task) = live.filter(|task| self.options.repair && !has_changed(task)) {
            repaired = Box::pin(repair::repair_task(self.client, task, self.options)).await;
        }
        match &repaired {
            Ok(Some(repair)) => {
                report!("{} sent revision {}, which undoes edits by hand", format_now(), repair.revision);
                if let HeadState::Current(revision) = &mut check.state {
                    revision.clone_from(repair);
                }
            }
            Err(failure) if report.problem.is_empty() => {
                report.problem = shorten_text(&format!("edits cannot be repaired: {}", failure.message()));
            }
            Ok(None) | Err(_) => {}
        }
        // A mistyped source must not replace the one on the task's page.
        let is_reported = is_recorded_source || matches!(check.state, HeadState::Current(_) | HeadState::Held);
        if let Some(id) = check.find_revision().map(|own| own.id).or(live.map(|task| task.id)).filter(|_| is_reported)
            && let Err(error) = self.client.report_follow(&id.to_string(), &report).await
            && !error.has_code("rolled-back")
        {
            return Err(error.into());
        }
        repaired.map(|_| check)
    }

    fn create_report(&self, check: &HeadCheck) -> FollowReport {
        let problem = match check.state {
            HeadState::Current(_) | HeadState::Contended => String::new(),
            HeadState::Held | HeadState::Refused | HeadState::Unreadable => self.mask_values(&check.detail),
        };
        FollowReport {
            commit: check.commit.commit.clone(),
            author: check.commit.author.clone(),
            problem: shorten_text(&problem),
            refused: matches!(check.state, HeadState::Refused),
            ..self.source.clone()
        }
    }

    /// Hides values from outside the repository. Helm may quote them, and a report is stored and sent to receivers.
    fn mask_values(&self, problem: &str) -> String {
        let mut values: Vec<_> = list_outside_values(&self.options.chart).iter().map(|text| join_lines(text)).collect();
        values.retain(|value| value.len() >= MIN_SECRET_LENGTH);
        values.sort_by_key(|value| Reverse(value.len()));
        values.iter().fold(problem.to_owned(), |masked, value| masked.replace(value, "***"))
    }
}

/// Fails while another client follows another source for the task, because both would undo each other's work.
fn require_stopped(task: &TaskStatus, other: &FollowStatus) -> CommandResult {
    if other.report.every_seconds == 0 || other.is_overdue(Timestamp::now()) {
        return Ok(());
    }
    let branch = if other.report.branch.is_empty() { ", default branch" } else { "" };
    Err(Failure::failed(format!(
        "another `marea follow` applies {}{branch} to task {}; stop it, and wait for two of its checks and a minute",
        escape_controls(&other.report.describe_source()),
        task.name,
    )))
}

fn format_now() -> String {
    format_time(Timestamp::now())
}
