//! History of a task: its revisions with their state changes.

use domain::{
    Revision, State, TaskStatus,
    fact::CommandKind,
    status::{RevisionStatus, Transition, format_elapsed},
};
use maud::{Markup, html};

use super::{
    TablePage, format_count,
    frame::{Frame, NavigationItem},
    task_state_badge,
};
use crate::time::format_exact;

/// Maximum number of revisions on a page of their task.
pub(super) const MAX_REVISIONS: usize = 20;
/// Revisions per page of the whole history.
const PAGE_SIZE: usize = 100;

/// Renders the newest revisions.
pub(super) fn render_newest_revisions(task: &TaskStatus) -> Markup {
    html! {
        @for revision in task.revisions.iter().take(MAX_REVISIONS) { (render_revision(task, revision)) }
        (render_history_link(task))
    }
}

/// Renders a link to the whole history if a page of the task has only the newest revisions.
pub(super) fn render_history_link(task: &TaskStatus) -> Markup {
    html! {
        @if task.revisions.len() > MAX_REVISIONS {
            a.button href={ "/tasks/" (task.id) "/history" } { "All " (format_count(task.revisions.len(), "revision")) }
        }
    }
}

/// Renders a page of the whole history.
pub fn task_history(task: &TaskStatus, number: usize, signed_in: Option<&str>) -> Markup {
    let page = TablePage::new(number, PAGE_SIZE, task.revisions.len());
    let title = format!("History of {}", task.name);
    let content = html! {
        p { a href={ "/tasks/" (task.id) } { "← Task " (task.name) } }
        h1 { (title) }
        h2 { "Newest first" }
        @for revision in page.select(&task.revisions) { (render_revision(task, revision)) }
        (page.render_links("revisions", |number| format!("/tasks/{}/history?page={number}", task.id)))
    };
    Frame::new(&title, NavigationItem::Tasks, signed_in).around(&content)
}

fn render_revision(task: &TaskStatus, revision: &RevisionStatus) -> Markup {
    let what = match revision.command {
        CommandKind::Apply => format_count(revision.files, "file"),
        CommandKind::Revert => revision.describe_revert().unwrap_or_else(|| "revert to an earlier revision".to_owned()),
        CommandKind::Delete => "delete".to_owned(),
    };
    let start = revision.transitions.first().map_or(task.created, |t| t.time);
    let can_revert =
        revision.state == State::Done && revision.revision != task.desired_revision && !task.state.is_deletion();
    html! {
        h3 {
            "Revision " (revision.revision) ": " (what) " " (task_state_badge(revision.state))
            @if let Some(by) = revision.superseded_by { " by revision " (by) }
        }
        @if let Some(actor) = revision.actor.as_ref().filter(|actor| *actor != "local") { p.hint { "Sent by " (actor) } }
        ol {
            @for step in &revision.transitions {
                li {
                    (step.state.as_str()) " " span.soft { (describe_step(revision, step)) " after " (format_elapsed(step.time.duration_since(start))) " · " }
                    time.soft datetime=(step.time) { (format_exact(step.time)) }
                }
            }
        }
        @if revision.command != CommandKind::Delete {
            p {
                a href={ "/tasks/" (task.id) "/manifests?revision=" (revision.revision) } {
                    "Manifests of revision " (revision.revision)
                }
                @if let Some(previous) = find_previous(task, revision) {
                    " · " a href={ "/tasks/" (task.id) "/diff?from=" (previous) "&to=" (revision.revision) } {
                        "Changes since revision " (previous)
                    }
                }
                @if can_revert {
                    " · " a href={ "/tasks/" (task.id) "/revert?to=" (revision.revision) } {
                        "Revert to revision " (revision.revision)
                    }
                }
            }
        }
    }
}

/// Returns the event of a state change in words: `apply started` for `task.apply_started`. For a superseded revision,
/// names the one that took over.
fn describe_step(revision: &RevisionStatus, step: &Transition) -> String {
    match revision.superseded_by {
        // The event belongs to the revision that took over.
        Some(by) if step.state == State::Superseded => format!("by revision {by}"),
        _ => step.event.trim_start_matches("task.").replace('_', " "),
    }
}

/// Returns the newest earlier revision with which this one can be compared.
fn find_previous(task: &TaskStatus, revision: &RevisionStatus) -> Option<Revision> {
    let mut earlier = task.revisions.iter().filter(|other| other.revision < revision.revision);
    has_objects(revision).then(|| earlier.find(|other| has_objects(other)).map(|other| other.revision)).flatten()
}

/// Returns true if the manifests of a revision were completed, so that its objects are known.
fn has_objects(revision: &RevisionStatus) -> bool {
    let mut own = revision.transitions.iter().filter(|step| step.state != State::Superseded);
    own.any(|step| ["task.validated", "task.apply_started", "task.applied"].contains(&step.event.as_str()))
}
