//! Tasks on the overview: numbers by state, and the tasks that need attention first.

use client::TaskPage;
use jiff::Timestamp;
use maud::{Html, html};
use task_model::{State, TaskStatus};

use crate::page::{reason::needs_attention, render_task_state, task_list};

/// Maximum number of tasks in the table.
const MAX_ROWS: usize = 10;
/// States in the order of their numbers: those that need attention first.
const STATES: [State; 8] = [
    State::Failed,
    State::RollbackBlocked,
    State::Rejected,
    State::ApplyingInCluster,
    State::Pending,
    State::RollingBack,
    State::Done,
    State::RolledBack,
];

/// Place of a task in the table.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Urgency {
    NeedsAttention,
    UnderWay,
    Finished,
    Deleted,
}

fn find_urgency(task: &TaskStatus) -> Urgency {
    match task.state {
        _ if needs_attention(task) => Urgency::NeedsAttention,
        State::Pending | State::ApplyingInCluster | State::RollingBack => Urgency::UnderWay,
        State::RolledBack => Urgency::Deleted,
        _ => Urgency::Finished,
    }
}

/// Renders the form that searches for a task by name.
pub fn render_search() -> Html {
    html! {
        form.row method="get" action=(task_list::PATH) role="search" aria-label="Tasks" data-key="search" {
            div {
                label for="name" { "Search tasks by name" }
                input.medium #name type="search" name="name" maxlength="52" autocomplete="off";
            }
            button type="submit" { "Search" }
            a.button href="/upload" { "Deploy" }
        }
    }
}

/// Renders the numbers by state, and the table.
pub fn render_tasks(page: &TaskPage, now: Timestamp) -> Html {
    let tasks = &page.tasks;
    if tasks.is_empty() {
        return html! { p { "No tasks yet. " a href="/upload" { "Deploy manifests" } " to create one." } };
    }
    let mut shown: Vec<_> = tasks.iter().collect();
    // Stable, so the newest ones stay first.
    shown.sort_by_key(|task| find_urgency(task));
    shown.truncate(MAX_ROWS);
    html! {
        (render_numbers(tasks))
        @if page.next.is_some() { p.hint { "These numbers cover the newest tasks, and older ones that need attention." } }
        (task_list::render_table(&shown, "Tasks that need attention first, then the newest; deleted ones last", now))
        @if tasks.len() > MAX_ROWS { p { a href=(task_list::PATH) { "All tasks" } } }
    }
}

fn render_numbers(tasks: &[TaskStatus]) -> Html {
    let count = |state| tasks.iter().filter(|task| task.state == state).count();
    html! {
        ul.numbers aria-label="Tasks by state" {
            @for (state, number) in STATES.map(|state| (state, count(state))) {
                @if number > 0 {
                    li data-key=(state.as_str()) {
                        a href={ (task_list::PATH) "?state=" (state.as_str()) } { (render_task_state(state)) " " (number) }
                    }
                }
            }
        }
    }
}
