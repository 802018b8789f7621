//! History of a task: its revisions with their state changes.

use maud::{Markup, html};
use task_model::{
    Revision, State, TaskStatus,
    api::HistoryEntry,
    fact::CommandKind,
    provenance::shorten_commit,
    status::{RevisionStatus, Transition, format_elapsed},
};

use super::{
    TablePage, format_count,
    frame::{Frame, NavigationItem},
    task_state_badge,
};
use crate::time::format_exact;

/// Maximum number of revisions on a page of their task.
pub const MAX_REVISIONS: usize = 20;
/// Maximum number of new images that a revision lists.
const MAX_IMAGES: usize = 10;
/// Revisions per page of the whole history.
pub const HISTORY_PAGE_SIZE: usize = 100;

/// Renders the newest revisions.
pub(super) fn render_newest_revisions(task: &TaskStatus, history: &[HistoryEntry]) -> Markup {
    html! {
        (render_comparison_form(task))
        @for revision in task.revisions.iter().take(MAX_REVISIONS) { (render_revision(task, revision, history)) }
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
pub fn task_history(task: &TaskStatus, history: &[HistoryEntry], number: usize, signed_in: Option<&str>) -> Markup {
    let page = TablePage::new(number, HISTORY_PAGE_SIZE, task.revisions.len());
    let title = format!("History of {}", task.name);
    let content = html! {
        p { a href={ "/tasks/" (task.id) } { "← Task " (task.name) } }
        h1 { (title) }
        (render_comparison_form(task))
        h2 { "Newest first" }
        @for revision in page.select(&task.revisions) { (render_revision(task, revision, history)) }
        (page.render_links("revisions", |number| format!("/tasks/{}/history?page={number}", task.id)))
    };
    Frame::new(&title, NavigationItem::Tasks, signed_in).around(&content)
}

/// Renders the form that compares any two revisions, by default the newest ones.
fn render_comparison_form(task: &TaskStatus) -> Markup {
    let mut comparable = task.revisions.iter().filter(|revision| revision.has_objects());
    let (Some(to), Some(from)) = (comparable.next(), comparable.next()) else { return html! {} };
    html! {
        form.row method="get" action={ "/tasks/" (task.id) "/diff" } data-key="compare" {
            @for (name, label, revision) in [("from", "From revision", from), ("to", "To revision", to)] {
                div {
                    label for={ "compare-" (name) } { (label) }
                    input id={ "compare-" (name) } type="number" name=(name) value=(revision.revision)
                        min="1" max=(task.desired_revision) required;
                }
            }
            button type="submit" { "Compare" }
        }
    }
}

/// Renders who has sent a revision and why, with its commit and its new images.
fn render_provenance(task: &TaskStatus, revision: &RevisionStatus, entry: Option<&HistoryEntry>) -> Markup {
    let provenance = task.find_provenance(revision);
    let sender = entry.map(HistoryEntry::format_sender).or_else(|| revision.actor.clone());
    let images = entry.map(HistoryEntry::describe_images).unwrap_or_default();
    html! {
        @if !provenance.message.is_empty() { p.message { (provenance.message) } }
        @if !provenance.commit.is_empty() {
            p.hint {
                "Commit " code title=(provenance.commit) { (shorten_commit(&provenance.commit)) }
                @if !provenance.author.is_empty() { " by " (provenance.author) }
                @if provenance.uncommitted { ", with uncommitted changes" }
            }
        }
        @if let Some(sender) = sender.filter(|sender| sender != "local") { p.hint { "Sent by " (sender) } }
        @if !images.is_empty() {
            p.hint {
                "New images: "
                @for (index, image) in images.iter().take(MAX_IMAGES).enumerate() { @if index > 0 { ", " } code { (image) } }
                @if images.len() > MAX_IMAGES { ", and " (images.len() - MAX_IMAGES) " more" }
            }
        }
        @if let Some(to) = task.find_automatic_revert(revision) { p.hint { "Reverted to revision " (to) } }
    }
}

fn render_revision(task: &TaskStatus, revision: &RevisionStatus, history: &[HistoryEntry]) -> Markup {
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
        (render_provenance(task, revision, history.iter().find(|entry| entry.revision == revision.revision)))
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
    earlier.find(|other| revision.has_objects() && other.has_objects()).map(|other| other.revision)
}
