//! Server-sent events with the changes of one task.

use axum::{
    extract::{Path, Query, State},
    http::HeaderMap,
    response::Response,
};
use client::Client;
use jiff::Timestamp;
use task_model::TaskStatus;
use tokio_util::sync::CancellationToken;

use super::{
    MIN_EVENT_INTERVAL, change_event,
    task::{LONG_POLL, TaskQuery, announce_task, read_details},
};
use crate::{
    ConsoleService,
    error::PageError,
    page::{self, ObjectChoice, TaskDetails},
    session::PageReader,
};

/// State of a stream.
struct TaskStream {
    client: Client,
    stopping: CancellationToken,
    status: TaskStatus,
    /// Pods and result that were read last.
    details: TaskDetails,
    /// Version that the browser has; `None` at the start.
    known: Option<u64>,
    /// Objects that the page lists.
    chosen: ObjectChoice,
}

/// Sends an event `change` for every change. Its id is the task's version; its data is the live part of the page and
/// the announcement.
pub async fn stream_changes(
    State(service): State<ConsoleService>,
    reader: PageReader,
    Path(id): Path<String>,
    Query(asked): Query<TaskQuery>,
    headers: HeaderMap,
) -> Result<Response, PageError> {
    let status = reader.client.get_status(&id).await?;
    let last = headers.get("last-event-id").and_then(|v| v.to_str().ok()?.parse().ok());
    let known = last.or(asked.after);
    let chosen = asked.object_choice();
    let client = reader.client;
    let stopping = service.stopping;
    let details = TaskDetails::default();
    let stream = TaskStream { client, stopping, status, details, known, chosen };
    Ok(bootstrap::http::stream_events(stream, |mut stream| async move {
        stream.wait_for_change().await?;
        stream.details = read_details(&stream.client, &stream.status, stream.details).await;
        let status = &stream.status;
        let event = change_event(
            status.version,
            &page::task_live(status, &stream.details, &stream.chosen, Timestamp::now()),
            &announce_task(status),
        );
        Some((event, stream))
    }))
}

impl TaskStream {
    /// Waits for the next change. `None` ends the stream, and the browser reconnects.
    async fn wait_for_change(&mut self) -> Option<()> {
        while self.known == Some(self.status.version) {
            let known = self.status.version;
            let client = &self.client;
            let id = self.status.id.to_string();
            let asked = async {
                tokio::join!(client.wait_for_status(&id, known, LONG_POLL), tokio::time::sleep(MIN_EVENT_INTERVAL)).0
            };
            self.status = tokio::select! {
                () = self.stopping.cancelled() => return None,
                answer = asked => answer.ok()?,
            };
        }
        self.known = Some(self.status.version);
        Some(())
    }
}
