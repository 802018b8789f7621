//! The list of tasks.

use jiff::Timestamp;
use maud::{Html, html};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use task_model::{Health, State, TaskName, TaskStatus};

use super::{
    describe_deletion,
    frame::{Frame, NavigationItem},
    health::health_badge,
    message::render_message,
    reason::summarize_problem,
    render_task_state, run_form,
};
use crate::{account::Account, time::render_age};

/// Path of the list.
pub(super) const PATH: &str = "/tasks";
/// Seconds after which the page reloads without script.
const REFRESH: u32 = 10;

/// Content of the list.
#[derive(Debug, Clone, Default)]
pub struct TaskList {
    /// Tasks, newest first.
    pub tasks: Vec<TaskStatus>,
    /// Applications of Argo CD; empty on later pages, and with a filter by state.
    pub applications: Vec<task_model::api::ApplicationStatus>,
    /// Cursor of the next page.
    pub next: Option<String>,
    /// State filter.
    pub state: Option<State>,
    /// Name filter: a part of the name; empty for all.
    pub name: String,
    /// Cursor of this page.
    pub cursor: Option<String>,
}

impl TaskList {
    fn page_url(&self, path: &str, cursor: Option<&str>) -> String {
        let state = self.state.map(|s| format!("state={}", s.as_str()));
        let text = |key: &str, value: &str| {
            format!("{key}={}", utf8_percent_encode(value, NON_ALPHANUMERIC))
        };
        let name = (!self.name.is_empty()).then_some(text("name", &self.name));
        let cursor = cursor.map(|cursor| text("cursor", cursor));
        let query = state
            .into_iter()
            .chain(name)
            .chain(cursor)
            .collect::<Vec<_>>()
            .join("&");
        if query.is_empty() {
            path.to_owned()
        } else {
            format!("{path}?{query}")
        }
    }
}

/// Renders the list of tasks.
pub fn task_list(list: &TaskList, now: Timestamp, signed_in: Option<&Account>) -> Html {
    let changes = list.page_url("/changes", list.cursor.as_deref());
    let content = html! {
        h1 { "Tasks" }
        (render_filter(list))
        (super::applications::render_applications(&list.applications))
        div #live data-changes=(changes) { (task_list_live(list, now)) }
    };
    let frame = Frame {
        refresh: Some(REFRESH),
        ..Frame::new("Tasks", NavigationItem::Tasks, signed_in)
    };
    frame.around(&content)
}

fn render_filter(list: &TaskList) -> Html {
    html! {
        form.row method="get" action=(PATH) role="search" aria-label="Tasks" {
            div {
                label for="name" { "Name contains" }
                input.medium #name type="search" name="name" value=(list.name) maxlength="52" autocomplete="off";
            }
            div {
                label for="state" { "State" }
                select #state name="state" {
                    option value="" { "all" }
                    @for state in State::TASK_STATES {
                        option value=(state.as_str()) selected[list.state == Some(state)] {
                            (state.as_str()) @if let Some(words) = describe_deletion(state) { " (" (words) ")" }
                        }
                    }
                }
            }
            button type="submit" { "Filter" }
            a.button href="/upload" data-needs="tasks" { "Deploy" }
            a.button href=(super::COMMAND_PATH) data-needs="tasks" { "Run a command" }
            a.button href=(run_form::PATH) data-needs="tasks" { "Run a computation" }
        }
    }
}

/// Renders the live part of the page.
pub fn task_list_live(list: &TaskList, now: Timestamp) -> Html {
    html! {
        @if list.tasks.is_empty() && list.next.is_some() {
            // The API ends a long search after a part of the tasks.
            p.note { "No newer task matches. Continue with older tasks." }
        } @else if list.tasks.is_empty() { (render_empty(list)) } @else {
            (render_table(&list.tasks.iter().collect::<Vec<_>>(), "Newest first", now))
        }
        nav.actions aria-label="Pages" {
            @if list.cursor.is_some() { a.button href=(list.page_url(PATH, None)) { "Newest tasks" } }
            @if let Some(next) = &list.next {
                a.button href=(list.page_url(PATH, Some(next))) rel="next" { "Older tasks" }
            }
        }
    }
}

fn render_empty(list: &TaskList) -> Html {
    html! {
        div.note {
            @match (list.state, list.name.as_str()) {
                (Some(state), "") => p { "No task is " (state.as_str()) ". " a href=(PATH) { "Show all" } },
                (None, name) if !name.is_empty() => {
                    p { "No task has “" (name) "” in its name. " a href=(PATH) { "Show all" } }
                }
                (Some(state), name) => {
                    p { "No task with “" (name) "” in its name is " (state.as_str()) ". " a href=(PATH) { "Show all" } }
                }
                (None, _) => {
                    p { "No tasks yet. " span data-needs="tasks" { a href="/upload" { "Deploy manifests" } " here, or from a terminal:" } }
                    pre data-needs="tasks" { code { "marea apply -f DIR --wait" } }
                }
            }
        }
    }
}

/// Renders a table of tasks. Problems have a column if there are any.
pub(super) fn render_table(tasks: &[&TaskStatus], caption: &str, now: Timestamp) -> Html {
    let problems: Vec<_> = tasks.iter().map(|task| summarize_problem(task)).collect();
    let has_problems = problems.iter().any(Option::is_some);

    html! {
        div.scroll tabindex="0" role="region" aria-label="List of tasks" #tasks {
            table.cards role="table" {
                caption { (caption) }
                thead role="rowgroup" {
                    tr role="row" {
                        th scope="col" role="columnheader" { "Name" }
                        th scope="col" role="columnheader" { "State" }
                        th scope="col" role="columnheader" { "Health" }
                        th scope="col" role="columnheader" { "Objects" }
                        th scope="col" role="columnheader" { "Revision" }
                        th scope="col" role="columnheader" { "Created" }
                        @if has_problems { th scope="col" role="columnheader" { "Problem" } }
                    }
                }
                tbody role="rowgroup" {
                    @for (task, problem) in tasks.iter().zip(&problems) {
                        tr class=[(task.state == State::RolledBack).then_some("soft")] role="row" {
                            (render_cells(task, now))
                            @if has_problems { td.message.bad role="cell" { @if let Some(text) = problem { (render_message(text)) } } }
                        }
                    }
                }
            }
        }
    }
}

fn render_cells(task: &TaskStatus, now: Timestamp) -> Html {
    let healthy = task
        .objects
        .iter()
        .filter(|o| o.health == Health::Healthy)
        .count();

    html! {
        th scope="row" role="rowheader" {
            a href={ "/tasks/" (task.id) } { (task.name) }
            // Generated names contain the suffix already.
            @if task.name != TaskName::generated(task.id) {
                " " span.soft { "…" (task.id.suffix().chars().skip(8).collect::<String>()) }
            }
        }
        td role="cell" { (render_task_state(task.state)) }
        td role="cell" { @if task.objects.is_empty() { span.soft { "–" } } @else { (health_badge(task.health)) } }
        td role="cell" data-label="objects" { (healthy) " of " (task.objects.len()) }
        td role="cell" data-label="revision" { (task.desired_revision) }
        td role="cell" data-label="created" { (render_age(task.created, now)) }
    }
}
