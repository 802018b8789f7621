//! Keeps an object that moves to another task from being deleted.
//!
//! The giver sends its revision without pruning, which lets the taker take the object. Once no task wants any of the
//! remaining objects, a further revision prunes them.

use cli_base::failure::Failure;
use client::{Client, RevisionOptions, Upload};
use task_model::{
    ObjectRef, Provenance, State, TaskName, TaskStatus, object::NOT_PRUNED, status::RevisionStatus,
};

use super::{
    check::{HeadCheck, HeadState},
    decision::{find_fate, find_last_followed},
    fingerprint::Fingerprint,
    object_names::{ObjectName, list_objects},
    repair::repeat_revision,
    siblings::Siblings,
    subject::Subject,
};

/// Returns true if a task gets an object that another one may have, and no other task may wait for it in turn.
pub(super) fn may_wait_for_objects(task: &TaskStatus, upload: &Upload) -> bool {
    let objects = list_objects(upload);
    let has_new = objects
        .iter()
        .any(|object| !task.objects.iter().any(|own| object.matches(&own.object)));
    // Nobody has looked for a taker if the task prunes nothing anyway.
    let may_give = upload.options.no_prune.is_some() && !list_dropped(task, &objects).is_empty();

    !task.state.is_deletion() && !may_give && has_new
}

fn list_dropped<'a>(task: &'a TaskStatus, objects: &[ObjectName]) -> Vec<&'a ObjectRef> {
    let own = task.objects.iter().map(|status| &status.object);
    own.filter(|object| !objects.iter().any(|kept| kept.matches(object)))
        .collect()
}

/// Returns a task that may want one of the objects that the giver has, and that are not among `objects`.
pub(super) async fn find_taker(
    giver: &TaskStatus,
    objects: &[ObjectName],
    head: &str,
    siblings: &Siblings,
) -> Result<Option<TaskName>, Failure> {
    let dropped = list_dropped(giver, objects);
    siblings
        .find_taker(&giver.name, &dropped, &find_last_prune(giver), head)
        .await
}

/// Returns the commit of the last followed revision after which no object was left for a taker.
fn find_last_prune(task: &TaskStatus) -> String {
    let healthy = task
        .revisions
        .iter()
        .filter(|revision| revision.state == State::Done);
    let mut sent = healthy.map(|revision| Fingerprint::read(task.find_files_revision(revision)));
    let pruned = sent.find(|sent| !sent.head.is_empty() && !sent.hands_over());
    pruned.map(|sent| sent.head).unwrap_or_default()
}

/// Prunes what the running revision has left, unless a task still wants some of it. Updates `check`.
pub(super) async fn prune_leftovers(
    client: &Client,
    task: &TaskStatus,
    subject: &Subject,
    siblings: &Siblings,
    check: &mut HeadCheck,
) -> Result<(), Failure> {
    let Some(running) = find_postponed_prune(task, subject) else {
        return Ok(());
    };
    if running.state != State::Done {
        check.may_prune_later = true;
        return Ok(());
    }

    let left = task
        .objects
        .iter()
        .filter(|status| status.reason == NOT_PRUNED);
    let left: Vec<_> = left.map(|status| &status.object).collect();
    if left.is_empty() {
        return Ok(());
    }
    let since = find_last_prune(task);
    if let Some(taker) = siblings
        .find_taker(&task.name, &left, &since, &check.head)
        .await?
    {
        check.postpone_prune(&taker);
        return Ok(());
    }

    let options = RevisionOptions {
        no_prune: Some(false),
        provenance: Provenance {
            repair: true,
            message: "Prune the objects that no other task has taken".to_owned(),
            ..Provenance::default()
        },
        ..subject.derive_revert_options()
    };
    let plan = client
        .plan_revert(&task.id.to_string(), running.revision, &options)
        .await?;
    let deletes = plan
        .changes
        .iter()
        .any(|change| change.change.as_str() == "delete");
    // The status lists an object that was taken until a further revision.
    let is_any_taken = left
        .iter()
        .any(|object| !plan.changes.iter().any(|change| change.object == **object));
    if !deletes && (running.provenance.repair || !is_any_taken) {
        return Ok(());
    }
    if let Some(error) = plan.problems.iter().find(|problem| problem.is_error()) {
        return Err(Failure::failed(format!(
            "objects that have left the files cannot be pruned: {error}"
        )));
    }

    match repeat_revision(client, task, running.revision, &options).await? {
        Some(sent) => check.add_revision(sent, "gives up the objects that have left the files"),
        None => check.state = HeadState::Contended,
    }
    Ok(())
}

/// Returns the running revision if it was sent without pruning, but may prune.
fn find_postponed_prune<'a>(task: &'a TaskStatus, subject: &Subject) -> Option<&'a RevisionStatus> {
    let followed = find_last_followed(task)?;
    let is_postponed = if subject.options.no_prune == Some(true) {
        subject.confirms_prune
    } else {
        Fingerprint::read(followed).hands_over()
    };

    if is_postponed {
        find_fate(task, followed).ok()
    } else {
        None
    }
}
