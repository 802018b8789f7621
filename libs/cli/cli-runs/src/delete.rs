//! `delete`: deletes tasks and their objects.

use std::collections::BTreeMap;

use cli_base::{
    CommandResult,
    failure::Failure,
    options::OutputFormat,
    report,
    ui::{Tone, Ui},
};
use client::{Accepted, Client, DeletionOptions};
use task_model::{State, TaskStatus};
use tokio::time::Instant;

use crate::{find, options::DeleteOptions, plan::show_plan, progress::KnownObjects, wait};

/// Deletes every task, even if one fails, and returns the first failure. Sends all requests before waiting for the
/// first task, so that the tasks are deleted at the same time.
pub async fn run(client: &Client, options: &DeleteOptions, ui: &mut Ui) -> CommandResult {
    if options.tasks.is_empty() {
        return Err(Failure::usage("expected the names or ids of tasks to delete")
            .hint("list tasks with `{marea} list`; in a pipe that may be empty, use `xargs -r {marea} delete`"));
    }

    let mut failures = Vec::new();
    let mut sent = Vec::new();
    for task in &options.tasks {
        match request_deletion(client, task, options, ui).await {
            Ok(accepted) => sent.extend(accepted),
            Err(failure) => {
                failure.print_document(ui);
                failures.push(failure);
            }
        }
    }

    let several = sent.len() > 1;
    for SentDeletion {
        client,
        accepted,
        objects,
        resumed,
    } in sent
    {
        if several && matches!(ui.format, OutputFormat::Table | OutputFormat::Wide) {
            ui.print_line(format_args!("task {}", accepted.name))?;
        }

        let what = wait::Wait {
            objects,
            resumed,
            can_prune_volumes: !options.purge && !options.keep_objects,
            ..wait::Wait::new(&accepted, options.waiting.timeout)
        };
        let mut failure = wait::run_until_interrupt(&client, &what, ui).await.err();

        if options.purge && failure.is_none() {
            failure = client
                .purge_task(&accepted.id.to_string())
                .await
                .err()
                .map(Failure::from);
        }
        match (options.purge, &failure) {
            (true, None) => report!("purged task {}", accepted.name),
            (true, Some(_)) => report!(
                "note: task {} is not purged; repeat this command",
                accepted.name
            ),
            (false, _) => {}
        }

        let is_interrupted = failure.as_ref().is_some_and(Failure::is_interrupt);
        failures.extend(failure);
        if is_interrupted {
            break;
        }
    }

    let mut failures = failures.into_iter();
    let first = failures.next();
    for other in failures {
        _ = other.report(&ui.program);
    }
    first.map_or(Ok(()), Err)
}

/// Deletion that the command waits for.
struct SentDeletion {
    client: Client,
    accepted: Accepted,
    /// Objects of the task before the deletion, if its status has all of them.
    objects: Option<KnownObjects>,
    /// Blocked deletion that this one resumes, if any.
    resumed: Option<wait::ResumedDeletion>,
}

/// Requests the deletion of a task. Returns it if the command is to wait for the end.
async fn request_deletion(
    client: &Client,
    task: &str,
    options: &DeleteOptions,
    ui: &mut Ui,
) -> Result<Option<SentDeletion>, Failure> {
    let (client, status) = find::find_task_to_change(client, task).await?;
    let name = &status.name;
    let id = status.id.to_string();
    let deletion = DeletionOptions {
        keep_objects: options.keep_objects,
        prune_volumes: options.prune_volumes,
        prune_cluster_wide: options.prune_cluster_wide,
        if_match: None,
    };

    let deletes_kept =
        (options.prune_volumes || options.prune_cluster_wide) && !status.kept.is_empty();
    if status.state == State::RolledBack && !deletes_kept {
        let text = if options.purge {
            client.purge_task(&id).await?;
            format!("purged task {name}")
        } else {
            format!("task {name} was deleted already")
        };
        ui.print_result(&accepted_deletion(&status), name, text)?;
        return Ok(None);
    }

    if options.dry_run {
        if options.tasks.len() > 1 && matches!(ui.format, OutputFormat::Table | OutputFormat::Wide)
        {
            ui.print_line(format_args!("task {name}"))?;
        }
        return show_plan(
            &client.plan_deletion(&id, deletion).await?,
            |_, _| Ok(()),
            ui,
        )
        .map(|()| None);
    }

    let accepted = client.delete_task_with(&id, deletion).await?;
    if options.waiting.wait || options.purge {
        // In other states, the status may also list objects that do not exist.
        let objects = (status.state == State::Done && !options.keep_objects)
            .then(|| KnownObjects::of_status(&status.objects));
        let blocked = wait::find_end(&status, accepted.revision).cloned();
        let resumed = blocked.map(|blocked| wait::ResumedDeletion::new(blocked, Instant::now()));
        return Ok(Some(SentDeletion {
            client,
            accepted,
            objects,
            resumed,
        }));
    }

    let state = ui.paint(Tone::from(accepted.state), accepted.state.as_str());
    let message = format!(
        "task {name} ({}) revision {} {state}",
        accepted.id, accepted.revision
    );
    ui.print_result(&accepted, name, message)?;

    let mut objects = status
        .objects
        .iter()
        .map(|known| &known.object)
        .chain(&status.kept);
    if !options.keep_objects
        && objects
            .any(|object| ["PersistentVolumeClaim", "StatefulSet"].contains(&object.kind.as_str()))
    {
        report!(
            "note: `{} status {name}` will name the volume claims that were deleted or kept",
            ui.program
        );
    }
    Ok(None)
}

/// Returns what the server would answer to another request to delete this task, which is already deleted.
fn accepted_deletion(status: &TaskStatus) -> Accepted {
    let id = status.id;
    let name = status.name.clone();
    let revision = status.desired_revision;
    let state = status.state;
    Accepted {
        id,
        name,
        revision,
        state,
        links: BTreeMap::new(),
    }
}
