//! Result of a task.

use document::amounts::format_bytes;
use maud::{Html, html};
use task_model::TaskStatus;

use super::message::render_message;

/// Result of a task, as its page shows it.
#[derive(Debug, Clone)]
pub struct ResultPreview {
    /// Name of the file; empty if unknown.
    pub name: String,
    /// Size in bytes, if known.
    pub bytes: Option<u64>,
    /// Part of the page below the link.
    pub content: PreviewContent,
}

/// Content of a result on the page.
#[derive(Debug, Clone)]
pub enum PreviewContent {
    /// Shown as a picture, which the browser loads.
    Picture,
    /// Shown as text.
    Text(String),
    /// Not shown.
    Hidden,
}

/// Renders the section with the result, or with the reason why it cannot be read.
pub(super) fn render_result(task: &TaskStatus, result: &Result<ResultPreview, String>) -> Html {
    html! {
        h2 #result { "Result" }
        @match result {
            Ok(preview) => { (render_preview(task, preview)) }
            Err(reason) => { p.soft { "The result cannot be shown: " (render_message(reason)) } }
        }
    }
}

fn render_preview(task: &TaskStatus, preview: &ResultPreview) -> Html {
    // The server ignores `revision` and sends the newest result. The parameter changes the address with each revision,
    // so that an open page loads the new picture.
    let path = format!(
        "/tasks/{}/result?revision={}",
        task.id, task.desired_revision
    );
    let name = if preview.name.is_empty() {
        "result"
    } else {
        &preview.name
    };

    html! {
        p { a href=(path) { (name) } @if let Some(bytes) = preview.bytes { " " span.soft { (format_bytes(bytes)) } } }
        @match &preview.content {
            PreviewContent::Picture => { img.result src=(path) alt={ "Result of " (task.name) }; }
            PreviewContent::Text(text) => { pre { code { (text) } } }
            PreviewContent::Hidden => {}
        }
    }
}
