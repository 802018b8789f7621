//! `restart`, `rerun` and `approve`: release a task without new files.

use cli_base::{CommandResult, failure::Failure, report, ui::Ui};
use cli_runs::{find, options::WaitOptions, wait};
use client::{Accepted, Client};
use schema::kinds::Kind;
use task_model::{Revision, State, TaskStatus, status::REVERTED, trial::TrialStep};

use crate::options::{ApproveOptions, RerunOptions, RestartOptions};

/// Runs the command `restart`.
pub async fn restart_task(client: &Client, options: RestartOptions, ui: &mut Ui) -> CommandResult {
    let (client, status) = find::find_task_to_change(client, &options.task).await?;
    let id = status.id.to_string();
    let revision = find_running_revision(&status)?;

    if !status
        .objects
        .iter()
        .any(|known| Kind::of(&known.object.api_version, &known.object.kind).has_rollouts())
    {
        return Err(Failure::failed(format!(
            "task {} has no Deployment or StatefulSet to restart",
            status.name
        )));
    }

    let accepted = client
        .restart_task(
            &id,
            revision,
            status.desired_revision,
            &options.revision_options.into(),
        )
        .await?;

    if !options.waiting.wait {
        return wait::print_accepted(&accepted, ui);
    }
    let what = wait::Wait {
        can_undo: false,
        ..wait::Wait::new(&accepted, options.waiting.timeout)
    };
    wait::run_until_interrupt(&client, &what, ui).await
}

/// Runs the command `approve`.
pub async fn approve_canary(
    client: &Client,
    options: &ApproveOptions,
    ui: &mut Ui,
) -> CommandResult {
    if let Some(commit) = &options.commit {
        return Box::pin(crate::approve_commit::run(
            client,
            options,
            &commit.to_lowercase(),
            ui,
        ))
        .await;
    }

    let (client, status) = find::find_task_to_change(client, &options.task)
        .await
        .map_err(|failure| match failure.exit() {
            Some(cli_base::failure::Exit::Unreachable) => failure,
            _ => failure
                .hint("list tasks with `{marea} list`; to release an Application, add --commit ID"),
        })?;
    let applying = status
        .revisions
        .iter()
        .find(|revision| revision.state == State::ApplyingInCluster);
    let revision = options
        .revision
        .or(applying.map(|found| found.revision))
        .unwrap_or(status.desired_revision);
    let accepted = client
        .approve_canary(&status.id.to_string(), revision)
        .await
        .map_err(|error| {
            let may_come = error.has_code("no-canary")
                && !status.state.is_final()
                && status.trial_step < Some(TrialStep::Canary);
            let failure = Failure::from(error);
            if may_come {
                failure.hint(format_args!(
                    "wait for it: `{{marea}} wait {} --for canary`",
                    status.name
                ))
            } else {
                failure
            }
        })?;
    follow_revision(&client, &accepted, &options.waiting, ui).await
}

/// Runs the command `rerun`.
pub async fn rerun_job(client: &Client, options: RerunOptions, ui: &mut Ui) -> CommandResult {
    let (client, status) = find::find_task_to_change(client, &options.task).await?;
    let job = &options.job;

    let newest = status
        .revisions
        .iter()
        .find(|revision| revision.state != State::Rejected);
    let failed = newest.filter(|newest| {
        newest.state == State::Failed
            && newest
                .problems
                .iter()
                .any(|problem| problem.is_error() && problem.object == *job)
    });
    let revision = failed.map_or_else(
        || find_running_revision(&status),
        |failed| Ok(failed.revision),
    )?;

    let latest = status.desired_revision;
    let accepted = client
        .rerun_job(
            &status.id.to_string(),
            job,
            revision,
            latest,
            &options.revision_options.into(),
        )
        .await?;

    if failed.is_some() {
        report!(
            "note: {job} has failed revision {revision}, which continues if the Job now succeeds"
        );
    }

    if !options.waiting.wait {
        return wait::print_accepted(&accepted, ui);
    }
    let what = wait::Wait {
        can_undo: false,
        ..wait::Wait::new(&accepted, options.waiting.timeout)
    };
    wait::run_until_interrupt(&client, &what, ui).await
}

/// Returns the live revision, unless a later one may have changed its objects.
pub(crate) fn find_running_revision(status: &TaskStatus) -> Result<Revision, Failure> {
    let newest = status
        .revisions
        .iter()
        .find(|revision| revision.state != State::Rejected);
    let Some(newest) = newest else {
        return Err(describe_unsettled(
            status,
            status.desired_revision,
            status.state,
        ));
    };

    let runs = newest.state == State::Done
        || newest
            .problems
            .iter()
            .any(|problem| problem.code == REVERTED);
    match status.live_revision {
        Some(live) if runs => Ok(live),
        _ => Err(describe_unsettled(status, newest.revision, newest.state)),
    }
}

pub(crate) fn describe_unsettled(status: &TaskStatus, revision: Revision, state: State) -> Failure {
    let name = &status.name;
    let failure = Failure::failed(format!(
        "nothing was sent: revision {revision} of task {name} is {}",
        state.as_str()
    ));
    match state {
        State::ApplyingInCluster if status.trial_step == Some(TrialStep::Canary) => failure.hint(format_args!(
            "its canary is running; end that with `{{marea}} approve {name}` or `{{marea}} revert {name}`"
        )),
        State::Pending | State::ApplyingInCluster => {
            failure.hint(format_args!("wait until it ends: `{{marea}} wait {name}`"))
        }
        State::Failed if status.live_revision.is_some() => {
            failure.hint(format_args!("apply corrected files, or run `{{marea}} revert {name}`"))
        }
        _ => failure.hint("apply its files first"),
    }
}

pub(crate) async fn follow_revision(
    client: &Client,
    accepted: &Accepted,
    waiting: &WaitOptions,
    ui: &mut Ui,
) -> CommandResult {
    if !waiting.wait {
        return wait::print_accepted(accepted, ui);
    }
    wait::run_until_interrupt(client, &wait::Wait::new(accepted, waiting.timeout), ui).await
}
