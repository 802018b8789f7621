//! Stops a command that would delete most objects of a task, before anything is sent. The server makes the same check,
//! but only after it has stored the command. A command that it refuses therefore remains as the task's latest revision.

use std::{collections::BTreeSet, time::Duration};

use cli_base::{CommandResult, failure::Failure};
use client::{Client, DryRunResult, Error, RevisionOptions, Upload};
use task_model::{Rendered, Revision, TaskStatus, record::RenderedObject};

/// Code of the server's error for such a revision.
pub const UNCONFIRMED: &str = "prune_needs_confirmation";

/// Checks a new revision. `rendered` has its objects, if the files were checked on this computer.
///
/// # Errors
/// Fails if the server would require `--confirm-prune`.
pub async fn check_upload(
    client: &Client,
    task: &TaskStatus,
    rendered: Option<&Rendered>,
    upload: &Upload,
) -> CommandResult {
    let has_namespaces = upload.options.namespace.is_some();
    if upload.options.confirm_prune
        || rendered.is_some_and(|rendered| keeps_most_objects(task, rendered, has_namespaces))
    {
        return Ok(());
    }
    let client = client.clone().retry_for(Duration::ZERO);
    require_confirmation(
        client
            .plan_changes(Some(&task.id.to_string()), upload)
            .await,
    )
}

/// Checks a revert, like [`check_upload`].
pub async fn check_revert(
    client: &Client,
    task: &TaskStatus,
    to: Revision,
    options: &RevisionOptions,
) -> CommandResult {
    let client = client.clone().retry_for(Duration::ZERO);
    let id = task.id.to_string();
    if options.confirm_prune {
        return Ok(());
    }
    match client.get_rendered(&id, Some(to)).await {
        Ok(rendered) if !keeps_most_objects(task, &rendered, true) => {
            require_confirmation(client.plan_revert(&id, to, options).await)
        }
        // Most objects stay, or the revision cannot be read. In the second case, the server explains why when it gets
        // the revert.
        _ => Ok(()),
    }
}

/// Returns true if at least half of the task's objects are also in the revision. Without `has_namespaces`, these are not
/// compared, because only the server knows the default one.
fn keeps_most_objects(task: &TaskStatus, revision: &Rendered, has_namespaces: bool) -> bool {
    let mut sent = BTreeSet::new();
    for RenderedObject { manifest, .. } in &revision.objects {
        let parts = [
            &manifest["kind"],
            &manifest["metadata"]["name"],
            &manifest["metadata"]["namespace"],
        ];
        let [kind, name, namespace] = parts.map(|part| part.as_str().unwrap_or_default());
        sent.insert((kind, name, has_namespaces.then_some(namespace)));
    }

    let existing = task.objects.iter().map(|known| &known.object);
    let kept = existing.filter(|old| {
        sent.contains(&(
            &old.kind,
            &old.name,
            has_namespaces.then_some(&old.namespace),
        ))
    });
    kept.count() * 2 >= task.objects.len()
}

/// Fails if the plan contains the error. If the request for the plan failed, this check is skipped. The server then
/// checks the revision itself before it applies it.
fn require_confirmation(plan: Result<DryRunResult, Error>) -> CommandResult {
    let problems = plan.map(|plan| plan.problems).unwrap_or_default();
    match problems
        .into_iter()
        .find(|problem| problem.code == UNCONFIRMED)
    {
        Some(problem) => Err(Failure::failed(format!(
            "nothing was sent: this {}",
            problem.message
        ))
        .with_problems(vec![problem])),
        None => Ok(()),
    }
}
