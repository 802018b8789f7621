//! Logs of a task's pods, followed live.

#[cfg(test)]
mod tests;

use std::{collections::VecDeque, time::Duration};

use axum::{
    extract::{Path, Query, State},
    http::{HeaderMap, HeaderValue},
    response::{Response, sse::Event},
};
use client::{Client, Error, Lines, LogSelection};
use maud::Html;
use serde::Deserialize;
use serde_json::json;
use task_model::text::split_log_line;
use tokio::time::{Instant, sleep_until, timeout_at};
use tokio_util::sync::CancellationToken;

use super::{MIN_EVENT_INTERVAL, PAUSE_HEADER, change_event};
use crate::{
    ConsoleService,
    error::PageError,
    page::{self, LogPart},
    session::PageReader,
};

/// Number of last lines per container.
const TAIL: u32 = 200;
/// Maximum number of lines on the page, and in an event.
const MAX_LINES: usize = 500;
/// Maximum length of a line in characters. The rest is cut off.
const MAX_LINE_LENGTH: usize = 1_000;
/// Maximum number of bytes on the page. Even random text of this length has less than 100 KB when compressed.
const MAX_BYTES: usize = 120_000;
/// Longest time of a stream. The next one begins with the last lines of the pods that exist by then.
const STREAM_TIME: Duration = Duration::from_secs(60);

/// Query of the logs. Scripts add `after`, which logs do not need.
#[derive(Debug, Deserialize)]
pub struct LogQuery {
    /// `Kind/name` of an object or pod; empty for every object with pods.
    #[serde(default)]
    object: String,
}

impl LogQuery {
    fn selection(&self, follow: bool) -> LogSelection<'_> {
        let object = Some(self.object.as_str()).filter(|object| !object.is_empty());
        LogSelection {
            object,
            container: None,
            tail: Some(TAIL),
            follow,
        }
    }
}

/// Returns the last lines, or the API's explanation why there are none.
async fn read_lines(
    client: &Client,
    id: &str,
    asked: &LogQuery,
) -> Result<Result<Vec<String>, String>, PageError> {
    let mut lines = match client.get_logs(id, asked.selection(false)).await {
        Ok(lines) => lines,
        Err(Error::Refused(refusal)) if refusal.body.status != 401 => {
            return Ok(Err(refusal.to_string()));
        }
        Err(error) => return Err(error.into()),
    };
    let mut last = LastLines::default();
    while let Some(line) = lines.next().await? {
        clean_line(&line).for_each(|part| last.push(part));
    }
    Ok(Ok(last.lines.into()))
}

/// End of a log that fits on the page.
#[derive(Default)]
struct LastLines {
    lines: VecDeque<String>,
    bytes: usize,
}

impl LastLines {
    /// Adds a line, and drops the oldest ones if the page has no room for them.
    fn push(&mut self, line: String) {
        self.bytes += line.len();
        self.lines.push_back(line);
        while self.lines.len() > MAX_LINES || self.bytes > MAX_BYTES {
            let Some(oldest) = self.lines.pop_front() else {
                return;
            };
            self.bytes -= oldest.len();
        }
    }
}

/// Returns the lines to show for a line of the log, and cuts off the end of long ones.
fn clean_line(line: &str) -> impl Iterator<Item = String> + use<> {
    split_log_line(line).into_iter().map(|mut text| {
        if let Some((end, _)) = text.char_indices().nth(MAX_LINE_LENGTH) {
            text.truncate(end);
            text.push('…');
        }
        text
    })
}

pub async fn show_page(
    reader: PageReader,
    Path(id): Path<String>,
    Query(asked): Query<LogQuery>,
) -> Result<Html, PageError> {
    let task = reader.client.get_status(&id).await?;
    let lines = read_lines(&reader.client, &id, &asked).await?;
    Ok(page::logs(
        &task,
        &LogPart {
            object: asked.object,
            lines,
        },
        reader.signed_in(),
    ))
}

/// Returns the live part of the page, for a script without event stream.
pub async fn show_changes(
    reader: PageReader,
    Path(id): Path<String>,
    Query(asked): Query<LogQuery>,
) -> Result<(HeaderMap, Html), PageError> {
    let lines = read_lines(&reader.client, &id, &asked).await?;
    let headers = HeaderMap::from_iter([(PAUSE_HEADER, HeaderValue::from_static("5000"))]);
    Ok((headers, page::logs_live(&lines)))
}

/// State of a stream.
struct LogStream {
    stopping: CancellationToken,
    /// Followed log; `None` after its end.
    lines: Option<Lines>,
    /// Time at which the stream ends.
    end: Instant,
    is_first: bool,
}

/// Sends the last lines as an event `change`, and new ones as events `lines`.
pub async fn stream_lines(
    State(service): State<ConsoleService>,
    reader: PageReader,
    Path(id): Path<String>,
    Query(asked): Query<LogQuery>,
) -> Result<Response, PageError> {
    let lines = Some(reader.client.get_logs(&id, asked.selection(true)).await?);
    let stream = LogStream {
        stopping: service.stopping,
        lines,
        end: Instant::now() + STREAM_TIME,
        is_first: true,
    };

    Ok(bootstrap::http::stream_events(
        stream,
        |mut stream| async move {
            let lines = stream.next_lines().await?;
            let event = if std::mem::take(&mut stream.is_first) {
                change_event("", &page::logs_live(&Ok(lines)), "")
            } else {
                Event::default()
                    .event("lines")
                    .data(json!(page::join_lines(&lines)).to_string())
            };
            Some((event, stream))
        },
    ))
}

impl LogStream {
    /// Waits for new lines, and returns all that arrive within a moment. `None` ends the stream, and the browser
    /// reconnects.
    async fn next_lines(&mut self) -> Option<Vec<String>> {
        let mut batch = Vec::new();
        let mut until = self.end;

        while let Some(lines) = &mut self.lines {
            let next = tokio::select! {
                () = self.stopping.cancelled() => return None,
                next = timeout_at(until, lines.next()) => next,
            };
            match next {
                Ok(Ok(Some(line))) => {
                    if batch.is_empty() {
                        until = until.min(Instant::now() + MIN_EVENT_INTERVAL);
                    }
                    batch.extend(clean_line(&line));
                }
                Ok(Ok(None)) => self.lines = None,
                // The log is incomplete. The stream ends now, so that the browser reconnects.
                Ok(Err(_)) => (self.lines, self.end) = (None, Instant::now()),
                Err(_elapsed) => break,
            }

            if batch.len() >= MAX_LINES {
                break;
            }
        }

        if batch.is_empty() && self.lines.is_none() {
            // The log has ended. The browser would reconnect at once and read it again.
            tokio::select! {
                () = self.stopping.cancelled() => {}
                () = sleep_until(self.end) => {}
            }
        }
        Some(batch).filter(|batch| !batch.is_empty())
    }
}
