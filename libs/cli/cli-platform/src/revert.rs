//! `revert`: returns a task to an earlier revision.

use cli_base::{
    CommandResult,
    failure::Failure,
    report,
    ui::{Tone, Ui},
};
use cli_runs::{find, wait};
use client::{Client, RevisionOptions};
use task_model::{State, TaskStatus};

use crate::{diff::show_plan, options::RevertOptions, prune_guard};

/// Runs the command `revert`.
pub async fn run(client: &Client, options: RevertOptions, ui: &mut Ui) -> CommandResult {
    let (client, status) = find::find_task_to_change(client, &options.task).await?;
    let to = match options.to {
        Some(to) => to,
        None => client
            .find_previous_revision(&status.id.to_string())
            .await?
            .ok_or_else(|| no_healthy_revision(&status))?,
    };

    if status.revisions.iter().any(|known| {
        known.revision == to && matches!(known.state, State::Failed | State::Superseded)
    }) {
        report!("warning: revision {to} never became DONE, and a revert runs no check or trial");
    }

    let mut run_options: RevisionOptions = options.revision_options.into();
    run_options.provenance.message = options.message.unwrap_or_default();
    let runs_already = status.live_revision == Some(to)
        && (status.state == State::Rejected || status.describe_automatic_revert().is_some());
    if runs_already && options.to.is_none() {
        report!(
            "note: revision {to} runs already, because the latest one has not; to go further back, add --to N"
        );
    }

    if options.dry_run {
        let plan = client
            .plan_revert(&status.id.to_string(), to, &run_options)
            .await?;
        let copies = if status.trial_step.is_some() {
            ", and remove the copies of the trial"
        } else {
            ""
        };
        report!("a revert would return to revision {to}{copies}");
        return show_plan(&plan, ui);
    }

    prune_guard::check_revert(&client, &status, to, &run_options).await?;
    let accepted = client
        .revert_task(&status.id.to_string(), to, &run_options)
        .await?;

    if options.waiting.wait {
        let what = wait::Wait::new(&accepted, options.waiting.timeout);
        return wait::run_until_interrupt(&client, &what, ui).await;
    }

    let state = ui.paint(Tone::from(accepted.state), accepted.state.as_str());
    let message = format!(
        "task {} revision {}, as revision {to}: {state}",
        accepted.name, accepted.revision
    );
    Ok(ui.print_result(&accepted, &accepted.name, message)?)
}

fn no_healthy_revision(status: &TaskStatus) -> Failure {
    let name = &status.name;
    Failure::failed(format!(
        "task {name} has no earlier revision that was healthy and differs from the latest"
    ))
    .hint(format_args!(
        "list its revisions with `{{marea}} history {name}`, and choose one: --to N"
    ))
}
