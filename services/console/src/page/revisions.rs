//! History of a task: a table of its revisions.

use jiff::Timestamp;
use maud::{Html, html};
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
    message::render_message,
    task_state_badge,
};
use crate::{
    account::Account,
    time::{format_exact, render_age},
};

/// Maximum number of revisions on a page of their task.
pub const MAX_REVISIONS: usize = task_model::status::SHOWN_REVISIONS;
/// Maximum number of new images that a revision lists.
const MAX_IMAGES: usize = 10;
/// Revisions per page of the whole history.
pub const HISTORY_PAGE_SIZE: usize = 100;

/// Renders the newest revisions.
pub(super) fn render_newest_revisions(
    task: &TaskStatus,
    history: &[HistoryEntry],
    now: Timestamp,
) -> Html {
    let newest = &task.revisions[..task.revisions.len().min(MAX_REVISIONS)];

    html! {
        (render_table(task, newest, history, now))
        (render_comparison_form(task))
        (render_history_link(task))
    }
}

/// Renders a link to the whole history if a page of the task has only the newest revisions.
pub(super) fn render_history_link(task: &TaskStatus) -> Html {
    html! {
        @if task.revisions.len() > MAX_REVISIONS || task.may_be_shortened() {
            a.button href={ "/tasks/" (task.id) "/history" } { "All revisions" }
        }
    }
}

/// Renders a page of the whole history.
pub fn task_history(
    task: &TaskStatus,
    history: &[HistoryEntry],
    number: usize,
    now: Timestamp,
    signed_in: Option<&Account>,
) -> Html {
    let page = TablePage::new(number, HISTORY_PAGE_SIZE, task.revisions.len());
    let title = format!("History of {}", task.name);
    let content = html! {
        p { a href={ "/tasks/" (task.id) } { "← Task " (task.name) } }
        h1 { (title) }
        (render_comparison_form(task))
        (render_table(task, page.select(&task.revisions), history, now))
        (page.render_links("revisions", |number| format!("/tasks/{}/history?page={number}", task.id)))
    };
    Frame::new(&title, NavigationItem::Tasks, signed_in).around(&content)
}

/// Renders the form that compares any two revisions, by default the newest ones.
fn render_comparison_form(task: &TaskStatus) -> Html {
    let mut comparable = task
        .revisions
        .iter()
        .filter(|revision| revision.has_objects());
    let (Some(to), Some(from)) = (comparable.next(), comparable.next()) else {
        return html! {};
    };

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

/// Renders revisions as a table. The roles keep it a table for screen readers on phones, where each row is a card.
fn render_table(
    task: &TaskStatus,
    revisions: &[RevisionStatus],
    history: &[HistoryEntry],
    now: Timestamp,
) -> Html {
    html! {
        div.scroll tabindex="0" role="region" aria-label="Revisions" #revisions {
            table.cards role="table" {
                thead role="rowgroup" {
                    tr role="row" {
                        @for title in ["Revision", "State", "Change", "Deployed by", "Started", "Duration", "Actions"] {
                            th scope="col" role="columnheader" { (title) }
                        }
                    }
                }
                tbody role="rowgroup" {
                    @for revision in revisions {
                        (render_row(task, revision, history.iter().find(|entry| entry.revision == revision.revision), now))
                    }
                }
            }
        }
    }
}

fn render_row(
    task: &TaskStatus,
    revision: &RevisionStatus,
    entry: Option<&HistoryEntry>,
    now: Timestamp,
) -> Html {
    let sender = entry
        .map(HistoryEntry::format_sender)
        .or_else(|| revision.actor.clone());
    let start = revision
        .transitions
        .first()
        .map_or(task.created, |step| step.time);

    html! {
        tr data-key=(revision.revision) role="row" {
            th scope="row" role="rowheader" {
                "#" (revision.revision)
                @if task.live_revision == Some(revision.revision) { " " span.badge.good { "live" } }
            }
            td role="cell" {
                (task_state_badge(revision.state))
                @if let Some(by) = revision.superseded_by { p.hint { "by revision " (by) } }
                @if let Some(to) = task.find_automatic_revert(revision) { p.hint { "Reverted to revision " (to) } }
                @for act in entry.iter().flat_map(|entry| &entry.acts) {
                    p.hint { (act.describe()) @if let Some(time) = act.time { ", " (render_age(time, now)) } }
                }
            }
            td.message role="cell" { (render_change(task, revision, entry)) }
            td.sender role="cell" data-label="by" { @if let Some(sender) = sender { (sender) } }
            td role="cell" { (render_age(start, now)) }
            td role="cell" { (render_transitions(revision, start)) }
            td.links role="cell" { @if revision.command != CommandKind::Delete { (render_links(task, revision)) } }
        }
    }
}

/// Renders the command of a revision, with its message, its commit and its new images.
fn render_change(
    task: &TaskStatus,
    revision: &RevisionStatus,
    entry: Option<&HistoryEntry>,
) -> Html {
    let command = match revision.command {
        CommandKind::Apply => format!("apply {}", format_count(revision.files, "file")),
        CommandKind::Revert => revision
            .describe_revert()
            .unwrap_or_else(|| "revert to an earlier revision".to_owned()),
        CommandKind::Delete => "delete".to_owned(),
    };
    let provenance = task.find_provenance(revision);
    let images = entry.map(HistoryEntry::describe_images).unwrap_or_default();

    html! {
        p { (command) @if !provenance.message.is_empty() { ": " (provenance.message) } }
        @if !provenance.commit.is_empty() {
            p.hint {
                "Commit " code title=(provenance.commit) { (shorten_commit(&provenance.commit)) }
                @if !provenance.author.is_empty() { " by " (provenance.author) }
                @if provenance.uncommitted { ", with uncommitted changes" }
            }
        }
        @if let Some(failure) = entry.and_then(|entry| entry.failure.as_ref()) { p.bad { (render_message(failure)) } }
        @for image in images.iter().take(MAX_IMAGES) { p.hint { code { (image) } } }
        @if images.len() > MAX_IMAGES { p.hint { (format_count(images.len() - MAX_IMAGES, "more image")) } }
    }
}

/// Renders the duration of a revision, which opens the list of its state changes.
fn render_transitions(revision: &RevisionStatus, start: Timestamp) -> Html {
    let end = revision
        .transitions
        .iter()
        .map(|step| step.time)
        .max()
        .unwrap_or(start);

    html! {
        details {
            summary { @if revision.state.is_final() { (format_elapsed(end.duration_since(start))) } @else { "in progress" } }
            ol {
                @for step in &revision.transitions {
                    li {
                        time datetime=(step.time) title=(format_exact(step.time)) { (format_elapsed(step.time.duration_since(start))) }
                        ": " (describe_step(revision, step))
                    }
                }
            }
        }
    }
}

fn render_links(task: &TaskStatus, revision: &RevisionStatus) -> Html {
    let number = revision.revision;
    let can_revert = revision.state == State::Done
        && number != task.desired_revision
        && !task.state.is_deletion();

    html! {
        a href={ "/tasks/" (task.id) "/manifests?revision=" (number) } aria-label={ "Manifests of revision " (number) } { "Manifests" }
        @if let Some(previous) = find_previous(task, revision) {
            " " a href={ "/tasks/" (task.id) "/diff?from=" (previous) "&to=" (number) }
                aria-label={ "Diff of revisions " (previous) " and " (number) } { "Diff" }
        }
        @if can_revert {
            " " a href={ "/tasks/" (task.id) "/revert?to=" (number) } data-needs="tasks" aria-label={ "Revert to revision " (number) } { "Revert" }
        }
    }
}

/// Returns the event of a state change in words: `apply started` for `task.apply_started`. For a superseded revision,
/// names the one that took over.
fn describe_step(revision: &RevisionStatus, step: &Transition) -> String {
    match revision.superseded_by {
        // The event belongs to the revision that took over.
        Some(by) if step.state == State::Superseded => format!("superseded by revision {by}"),
        _ => step.event.trim_start_matches("task.").replace('_', " "),
    }
}

/// Returns the newest earlier revision with which this one can be compared.
fn find_previous(task: &TaskStatus, revision: &RevisionStatus) -> Option<Revision> {
    let mut earlier = task
        .revisions
        .iter()
        .filter(|other| other.revision < revision.revision);
    earlier
        .find(|other| revision.has_objects() && other.has_objects())
        .map(|other| other.revision)
}
