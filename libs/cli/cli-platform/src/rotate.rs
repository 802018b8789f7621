//! `rotate`: gives a task new credentials for the servers that Marea provides.

use cli_base::{
    CommandResult,
    failure::Failure,
    ui::{Tone, Ui},
};
use cli_runs::{find, wait};
use client::Client;
use manifests::annotations::NEEDS;
use task_model::{
    Revision, State, TaskStatus, fact::CommandKind, record::RenderedObject, status::REVERTED,
};

use crate::options::RotateOptions;

/// Runs the command `rotate`.
pub async fn run(client: &Client, options: &RotateOptions, ui: &mut Ui) -> CommandResult {
    let (client, status) = find::find_task_to_change(client, &options.task).await?;
    let name = &status.name;
    let revision = find_applied_revision(&status)?;

    let applied = client
        .get_rendered(&status.id.to_string(), Some(revision))
        .await?;
    if !applied.objects.iter().any(asks_for_servers) {
        return Err(Failure::failed(format!(
            "the task {name} asks for no servers, so it has no credentials"
        ))
        .hint(format_args!("pods get servers with the annotation {NEEDS}")));
    }

    let accepted = client
        .rotate_credentials(&status.id.to_string(), revision)
        .await?;

    if options.waiting.wait {
        // A revert would not bring back the old credentials.
        let what = wait::Wait {
            can_undo: false,
            ..wait::Wait::new(&accepted, options.waiting.timeout)
        };
        return wait::run_until_interrupt(&client, &what, ui).await;
    }

    let state = ui.paint(Tone::from(accepted.state), accepted.state.as_str());
    let message = format!(
        "task {name} revision {}, with new credentials: {state}",
        accepted.revision
    );
    Ok(ui.print_result(&accepted, name, message)?)
}

fn asks_for_servers(object: &RenderedObject) -> bool {
    object.manifest["metadata"]["annotations"][NEEDS].is_string()
}

/// Returns the revision in the cluster. An earlier one than the latest would be a revert.
fn find_applied_revision(status: &TaskStatus) -> Result<Revision, Failure> {
    let name = &status.name;
    match status
        .revisions
        .iter()
        .find(|revision| revision.state != State::Rejected)
    {
        Some(newest) if newest.command == CommandKind::Delete => Err(Failure::failed(format!(
            "the task {name} is deleted or being deleted"
        ))),
        Some(newest) if newest.state == State::Pending => Err(Failure::failed(format!(
            "revision {} of the task {name} is not applied yet",
            newest.revision
        ))
        .hint(format_args!(
            "follow it with `{{marea}} wait {name}`, and try again"
        ))),
        // Applying the revision again would skip its trial.
        Some(_) if status.trial_step.is_some() => Err(Failure::failed(format!(
            "the task {name} is trying a new revision; try again when that has ended"
        ))),
        Some(newest)
            if newest
                .problems
                .iter()
                .any(|problem| problem.code == REVERTED) =>
        {
            Ok(status.live_revision.unwrap_or(newest.revision))
        }
        Some(newest) => Ok(newest.revision),
        None => Err(
            Failure::failed(format!("no revision of the task {name} was accepted")).hint(
                format_args!("see the problems with `{{marea}} status {name}`"),
            ),
        ),
    }
}
