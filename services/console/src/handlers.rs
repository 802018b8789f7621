//! Request handlers: call Marea's API and render pages. The section "Live pages" in `lib.rs` explains how the script
//! uses the handlers called `show_changes` and `stream_…`, and the headers below.

pub mod audit;
pub mod ballots;
pub mod confirm;
pub mod contest;
pub mod contest_events;
pub mod contests;
pub mod costs;
pub mod local_runs;
pub mod login;
pub mod logs;
pub mod organize;
pub mod overview;
pub mod provider_login;
pub mod releases;
pub mod result;
pub mod revision_diff;
pub mod run_form;
pub mod run_outputs;
pub mod scaling_rules;
pub mod system;
pub mod tally;
pub mod task;
pub mod task_events;
pub mod task_list;
pub mod upload;
pub mod vote;

use std::{
    fmt::{Debug, Display},
    time::Duration,
};

use axum::{
    http::{HeaderName, HeaderValue, StatusCode},
    response::sse::Event,
};
use client::Error;
use maud::Html;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde_json::json;
use task_model::Problem;
use uuid::Uuid;

/// Tells the script how long to wait before the next request, in milliseconds.
const PAUSE_HEADER: HeaderName = HeaderName::from_static("x-marea-pause");
/// Tells the script that nothing will change any more.
const LAST_HEADER: HeaderName = HeaderName::from_static("x-marea-last");
/// Text that the script announces to screen readers.
const ANNOUNCEMENT_HEADER: HeaderName = HeaderName::from_static("x-marea-said");
/// Version that the script sends back with the next request.
const VERSION_HEADER: HeaderName = HeaderName::from_static("x-marea-version");

/// Shortest time between two events of a page.
const MIN_EVENT_INTERVAL: Duration = Duration::from_millis(300);

/// Query of a page with a long table.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct TableQuery {
    /// Number of the table's page, from 0.
    page: usize,
}

/// Creates an event for the script: the live part of the page, and its announcement. The id is the version of the
/// content.
fn change_event(id: impl Display, html: &Html, announcement: &str) -> Event {
    let change = json!({ "html": html.clone().into_string(), "said": announcement });
    Event::default()
        .event("change")
        .id(id.to_string())
        .data(change.to_string())
}

/// Returns the status and the problems with which a form for a task is shown again after a failed request, so that its
/// content is not lost.
fn explain_failure(error: Error) -> (StatusCode, Vec<Problem>) {
    let status = error
        .status()
        .and_then(|status| StatusCode::from_u16(status).ok())
        .unwrap_or(StatusCode::BAD_GATEWAY);
    let is_unconfirmed = matches!(error, Error::Unreachable { .. } | Error::Unexpected { .. })
        || error.has_code("outcome-unknown");
    let problem = match error {
        Error::Refused(refusal) if !refusal.body.errors.is_empty() => {
            return (status, refusal.body.errors);
        }
        _ if status == StatusCode::UNAUTHORIZED => {
            let message = "you are not signed in, or your token has expired; sign in at `/login` in another tab, and \
                           then send this form again";
            Problem::error("unauthorized", message)
        }
        error if is_unconfirmed => {
            tracing::warn!(%error, "request to Marea's API failed");
            let message = "Marea's API is not responding; send this form again without changes: even if it has \
                           arrived, it creates no second task";
            Problem::error("unavailable", message)
        }
        error => Problem::error("refused", error.to_string()),
    };
    (status, vec![problem])
}

/// Returns the idempotency key of the task that a form creates. It depends on the content, so a form that is sent again
/// without changes creates no second task, and a changed one does. `None` if the form has no valid key of its own.
fn derive_key(form_key: &str, content: &impl Debug) -> Option<String> {
    let form_key: Uuid = form_key.parse().ok()?;
    Some(Uuid::new_v5(&form_key, format!("{content:?}").as_bytes()).to_string())
}

/// Percent-encodes any text as a header value.
fn escape_header(text: &str) -> HeaderValue {
    let text = utf8_percent_encode(text, NON_ALPHANUMERIC).to_string();
    HeaderValue::from_str(&text).expect("percent-encoded text is ASCII")
}
