//! Logs of a task's pods.

use maud::{Html, html};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use task_model::TaskStatus;

use super::{
    frame::{Frame, NavigationItem},
    message::render_message,
    topology::has_pods,
};
use crate::account::Account;

/// Seconds after which the page reloads without script.
const REFRESH: u32 = 10;

/// Part of a task's logs.
#[derive(Debug, Clone)]
pub struct LogPart {
    /// `Kind/name` of an object or pod; empty for every object with pods.
    pub object: String,
    /// Last lines, or the reason why there are none.
    pub lines: Result<Vec<String>, String>,
}

/// Renders the page with the logs of a task.
pub fn logs(task: &TaskStatus, part: &LogPart, signed_in: Option<&Account>) -> Html {
    let object = utf8_percent_encode(&part.object, NON_ALPHANUMERIC);
    let path = |what| format!("/tasks/{}/logs/{what}?object={object}&after=", task.id);
    let content = html! {
        p { a href={ "/tasks/" (task.id) } { "← Task " (task.name) } }
        h1 { "Logs of " (task.name) }
        (render_choice(task, &part.object))
        div #live data-changes=(path("changes")) data-events=(path("events")) data-version="" {
            (logs_live(&part.lines))
        }
    };
    let title = format!("Logs of {}", task.name);
    Frame {
        refresh: Some(REFRESH),
        ..Frame::new(&title, NavigationItem::Tasks, signed_in)
    }
    .around(&content)
}

fn render_choice(task: &TaskStatus, chosen: &str) -> Html {
    let objects = task
        .objects
        .iter()
        .map(|status| &status.object)
        .filter(|object| has_pods(&object.kind));
    let names: Vec<_> = objects.map(ToString::to_string).collect();

    html! {
        form.row method="get" {
            div {
                label for="object" { "Object" }
                select #object name="object" {
                    option value="" { "all" }
                    @for name in &names { option value=(name) selected[name == chosen] { (name) } }
                    // Pods have no entry of their own.
                    @if !chosen.is_empty() && !names.iter().any(|name| name == chosen) {
                        option value=(chosen) selected { (chosen) }
                    }
                }
            }
            button type="submit" { "Show" }
        }
    }
}

/// Renders the live part of the page.
pub fn logs_live(lines: &Result<Vec<String>, String>) -> Html {
    html! {
        @match lines {
            Ok(lines) => {
                pre #log tabindex="0" role="region" aria-label="Logs" { (join_lines(lines)) }
                @if lines.is_empty() { p.soft { "No lines yet." } }
            }
            Err(reason) => p.note { (render_message(reason)) },
        }
    }
}

/// Joins lines for the log, each with a line break.
pub fn join_lines(lines: &[String]) -> String {
    lines
        .iter()
        .flat_map(|line| [line.as_str(), "\n"])
        .collect()
}
