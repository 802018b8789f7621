//! Confirmation pages for deleting and reverting a task.

use std::collections::BTreeMap;

use client::RevisionOptions;
use maud::{Markup, html};
use task_model::{Revision, TaskStatus};

use super::{
    format_count,
    frame::{Frame, NavigationItem},
    objects::MANY_OBJECTS,
    revision_options::render_options,
};

/// Renders the confirmation page for deleting a task.
pub fn confirm_delete(task: &TaskStatus, signed_in: Option<&str>) -> Markup {
    let has_claims = task
        .objects
        .iter()
        .any(|status| status.object.kind == "PersistentVolumeClaim");
    let content = html! {
        h1 { "Delete " (task.name) "?" }
        p { "This deletes the task and its objects in the cluster: " (format_count(task.objects.len(), "object")) "." }
        (render_objects(task))
        @if has_claims { p.reason.bad { "The task has volume claims. Deleting a claim can delete its data." } }
        p.hint {
            "Exceptions: PersistentVolumeClaims of StatefulSets, and objects with the annotation "
            code { "marea.dev/on-delete: keep" } ", stay in the cluster. The task's page lists them after the deletion."
        }
        (render_form(&format!("/tasks/{}/delete", task.id), task, &html! {
            button.danger type="submit" { "Delete " (task.name) }
        }))
    };
    Frame::new("Delete", NavigationItem::Tasks, signed_in).around(&content)
}

/// Lists the objects. A long list is folded under the counts per kind.
fn render_objects(task: &TaskStatus) -> Markup {
    let all = html! {
        ul { @for object in &task.objects { li { (object.object) " " span.soft { (object.object.namespace) } } } }
    };
    if task.objects.len() <= MANY_OBJECTS {
        return html! { @if !task.objects.is_empty() { (all) } };
    }
    let mut kinds = BTreeMap::<&str, usize>::new();
    task.objects
        .iter()
        .for_each(|object| *kinds.entry(&object.object.kind).or_default() += 1);
    html! {
        ul { @for (kind, n) in kinds { li { (n) " " (kind) } } }
        details { summary { "All objects" } (all) }
    }
}

/// Renders the confirmation page for a revert.
pub fn confirm_revert(task: &TaskStatus, to: Revision, signed_in: Option<&str>) -> Markup {
    let content = html! {
        h1 { "Revert " (task.name) " to revision " (to) "?" }
        p { "This applies revision " (to) " again, as a new revision. Objects that it does not contain are deleted." }
        (render_form(&format!("/tasks/{}/revert", task.id), task, &html! {
            input type="hidden" name="to" value=(to);
            (render_options(&RevisionOptions::default(), true))
            button.primary type="submit" { "Revert to revision " (to) }
        }))
    };
    Frame::new("Revert", NavigationItem::Tasks, signed_in).around(&content)
}

fn render_form(action: &str, task: &TaskStatus, submit: &Markup) -> Markup {
    html! {
        form.row method="post" action=(action) {
            (submit)
            a.button href={ "/tasks/" (task.id) } { "Cancel" }
        }
    }
}
