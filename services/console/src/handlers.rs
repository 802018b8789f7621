//! Request handlers: call Marea's API and render pages. The section "Live pages" in `lib.rs` explains how the script
//! uses the handlers called `show_changes` and `stream_…`, and the headers below.

pub mod audit;
pub mod ballots;
pub mod confirm;
pub mod contest;
pub mod contest_events;
pub mod contests;
pub mod costs;
mod forms;
pub mod local_runs;
pub mod login;
pub mod logs;
pub mod object;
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

use std::{fmt::Display, time::Duration};

use axum::{
    http::{HeaderName, HeaderValue},
    response::sse::Event,
};
use maud::Html;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde_json::json;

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

/// Percent-encodes any text as a header value.
fn escape_header(text: &str) -> HeaderValue {
    let text = utf8_percent_encode(text, NON_ALPHANUMERIC).to_string();
    HeaderValue::from_str(&text).expect("percent-encoded text is ASCII")
}
