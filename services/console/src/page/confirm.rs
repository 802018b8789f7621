//! Confirmation pages for deleting and reverting a task.

use std::collections::BTreeMap;

use client::{DryRunResult, RevisionOptions};
use maud::{Html, html};
use task_model::{ObjectRef, Problem, Revision, TaskStatus};

use super::{
    format_count,
    frame::{Frame, NavigationItem},
    objects::MANY_OBJECTS,
    revision_options::{render_newer_revision, render_options},
};
use crate::account::Account;

/// Renders the confirmation page for deleting a task, from a dry run of that deletion.
pub fn confirm_delete(
    task: &TaskStatus,
    plan: &DryRunResult,
    prune_volumes: bool,
    signed_in: Option<&Account>,
) -> Html {
    let deleted = select_objects(plan, "delete");
    let kept = select_objects(plan, "keep");
    let path = format!("/tasks/{}/delete", task.id);
    let action = format!(
        "{path}?revision={}&prune_volumes={prune_volumes}",
        task.desired_revision
    );

    let content = html! {
        h1 { "Delete " (task.name) "?" }
        section #deleted {
            h2 { "Will be deleted: " (format_count(deleted.len(), "object")) }
            (render_objects(&deleted))
            @if has_claims(&deleted) { p.reason.bad { "The data in these volume claims will be lost." } }
            @for problem in &plan.problems { p.reason.busy { (problem.object) " " (problem.message) } }
        }
        @if !kept.is_empty() {
            section #kept {
                h2 { "Will stay in the cluster: " (format_count(kept.len(), "object")) }
                (render_objects(&kept))
                @if has_claims(&kept) && !prune_volumes {
                    p.hint {
                        "The volume claims keep their data for the next task of this name. "
                        a href={ (path) "?prune_volumes=true" } { "Delete them, too" }
                    }
                }
            }
        }
        (render_form(&action, task, &html! {
            button.danger type="submit" { "Delete " (task.name) @if has_claims(&deleted) { " and its data" } }
        }))
    };
    Frame::new("Delete", NavigationItem::Tasks, signed_in).around(&content)
}

fn select_objects<'a>(plan: &'a DryRunResult, kind: &str) -> Vec<&'a ObjectRef> {
    let changes = plan.changes.iter().filter(|change| change.change == kind);
    changes.map(|change| &change.object).collect()
}

fn has_claims(objects: &[&ObjectRef]) -> bool {
    objects
        .iter()
        .any(|object| object.kind == "PersistentVolumeClaim")
}

/// Lists the objects. A long list is folded under the counts per kind.
fn render_objects(objects: &[&ObjectRef]) -> Html {
    let all = html! {
        ul { @for object in objects { li { (object) " " span.soft { (object.namespace) } } } }
    };
    if objects.len() <= MANY_OBJECTS {
        return html! { @if !objects.is_empty() { (all) } };
    }

    let mut kinds = BTreeMap::<&str, usize>::new();
    for object in objects {
        *kinds.entry(&object.kind).or_default() += 1;
    }
    html! {
        ul { @for (kind, n) in kinds { li { (n) " " (kind) } } }
        details { summary { "All objects" } (all) }
    }
}

/// Content of the confirmation page for a revert.
#[derive(Debug, Clone, Default)]
pub struct RevertPage {
    /// Revision to apply again.
    pub to: Revision,
    /// Latest revision of the task that the reader knows of.
    pub latest: Revision,
    /// Revision with which the form began, if somebody has sent a later one since.
    pub outdated: Option<Revision>,
    /// Ticked options.
    pub options: RevisionOptions,
    /// Problems of the last attempt.
    pub problems: Vec<Problem>,
}

/// Renders the confirmation page for a revert.
pub fn confirm_revert(task: &TaskStatus, form: &RevertPage, signed_in: Option<&Account>) -> Html {
    let to = form.to;
    let content = html! {
        h1 { "Revert " (task.name) " to revision " (to) "?" }
        @if let Some(seen) = form.outdated { (render_newer_revision(&task.id.to_string(), seen, form.latest)) }
        @if !form.problems.is_empty() { div role="alert" { (super::render_problems(&form.problems)) } }
        p { "This applies revision " (to) " again, as a new revision. Objects that it does not contain are deleted." }
        (render_form(&format!("/tasks/{}/revert", task.id), task, &html! {
            input type="hidden" name="to" value=(to);
            input type="hidden" name="revision" value=(form.latest);
            (render_options(&form.options, true))
            button.primary type="submit" { "Revert to revision " (to) }
        }))
    };
    Frame::new("Revert", NavigationItem::Tasks, signed_in).around(&content)
}

fn render_form(action: &str, task: &TaskStatus, submit: &Html) -> Html {
    html! {
        form.row method="post" action=(action) {
            (submit)
            a.button href={ "/tasks/" (task.id) } { "Cancel" }
        }
    }
}
