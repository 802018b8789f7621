//! Tasks on the overview: numbers by state, and the tasks that need attention first.

use client::TaskPage;
use jiff::Timestamp;
use maud::{Html, html};
use task_model::{State, TaskStatus};

use crate::page::{TaskCoverage, reason::needs_attention, render_task_state, task_list};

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
            a.button href="/upload" data-needs="tasks" { "Deploy" }
        }
    }
}

/// Renders the numbers by state, and the table.
pub fn render_tasks(page: &TaskPage, coverage: TaskCoverage, now: Timestamp) -> Html {
    let tasks = &page.tasks;
    if tasks.is_empty() {
        return html! { p { "No tasks yet. " span data-needs="tasks" { a href="/upload" { "Deploy manifests" } " to create one." } } };
    }
    let mut shown: Vec<_> = tasks.iter().collect();
    // Stable, so the newest ones stay first.
    shown.sort_by_key(|task| find_urgency(task));
    shown.truncate(MAX_ROWS);
    html! {
        (render_numbers(page, coverage))
        @if page.next.is_some() { p.hint { "A number with + covers the newest tasks, and older ones that need attention." } }
        (task_list::render_table(&shown, "Tasks that need attention first, then the newest; deleted ones last", now))
        @if tasks.len() > MAX_ROWS { p { a href=(task_list::PATH) { "All tasks" } } }
    }
}

fn render_numbers(page: &TaskPage, coverage: TaskCoverage) -> Html {
    html! {
        ul.numbers aria-label="Tasks by state" {
            @for state in STATES {
                @let number = page.tasks.iter().filter(|task| task.state == state).count();
                // All tasks in these states need attention, so the search has found the older ones.
                @let is_searched = matches!(state, State::Failed | State::RollbackBlocked | State::Rejected);
                @let is_complete = page.next.is_none() || (is_searched && coverage == TaskCoverage::All);
                @if number > 0 {
                    li data-key=(state.as_str()) {
                        a href={ (task_list::PATH) "?state=" (state.as_str()) } { (render_task_state(state)) " " (number) @if !is_complete { "+" } }
                    }
                }
            }
        }
    }
}
