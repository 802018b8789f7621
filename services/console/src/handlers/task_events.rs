//! Server-sent events with the changes of one task.

use std::time::Duration;

use axum::{
    extract::{Path, Query, State},
    http::HeaderMap,
    response::Response,
};
use client::Client;
use jiff::Timestamp;
use task_model::{Health, TaskStatus};
use tokio_util::sync::CancellationToken;

use super::{
    MIN_EVENT_INTERVAL, change_event,
    task::{LONG_POLL, TaskQuery, announce_task, read_details, read_new_topology, read_pods},
};
use crate::{
    ConsoleService,
    error::PageError,
    page::{self, ObjectChoice, TaskDetails},
    session::PageReader,
};

/// Time after a change at which the pods are read again, because they come and go without a new version of the task.
/// It doubles up to [`LONG_POLL`].
const FIRST_REFRESH: Duration = Duration::from_secs(2);
/// Longest time that a refresh waits for pods and manifests. It fills in those that came too late for the page.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(5);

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
    /// Time until the next refresh.
    refresh_after: Duration,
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

    let last = headers
        .get("last-event-id")
        .and_then(|v| v.to_str().ok()?.parse().ok());
    let known = last.or(asked.after);
    let chosen = asked.object_choice();
    let client = reader.client;
    let stopping = service.stopping;
    let details = TaskDetails::default();
    let stream = TaskStream {
        client,
        stopping,
        status,
        details,
        known,
        chosen,
        refresh_after: FIRST_REFRESH,
    };

    Ok(bootstrap::http::stream_events(
        stream,
        |mut stream| async move {
            stream.wait_for_change().await?;
            stream.details = read_details(&stream.client, &stream.status, stream.details).await;
            let status = &stream.status;
            let event = change_event(
                status.version,
                &page::task_live(status, &stream.details, &stream.chosen, Timestamp::now()),
                &announce_task(status),
            );
            Some((event, stream))
        },
    ))
}

impl TaskStream {
    /// Waits until the task or its pods change. `None` ends the stream, and the browser reconnects.
    async fn wait_for_change(&mut self) -> Option<()> {
        while self.known == Some(self.status.version) {
            let stopping = self.stopping.clone();
            let has_new_details = tokio::select! {
                biased;
                () = stopping.cancelled() => return None,
                answer = self.poll_once() => answer?,
            };
            if has_new_details {
                return Some(());
            }
        }

        self.known = Some(self.status.version);
        self.refresh_after = FIRST_REFRESH;
        Some(())
    }

    /// Waits for a new status. If none comes, refreshes pods and connections, and returns true if those have changed.
    async fn poll_once(&mut self) -> Option<bool> {
        let version = self.status.version;
        let id = self.status.id.to_string();
        let (status, ()) = tokio::join!(
            self.client
                .wait_for_status(&id, version, self.refresh_after),
            tokio::time::sleep(MIN_EVENT_INTERVAL)
        );

        self.status = status.ok()?;
        if self.status.version != version {
            return Some(false);
        }

        // The pods of a healthy task come to rest soon after its last change.
        let is_at_rest = self.status.state.is_final() && self.status.health == Health::Healthy;
        if is_at_rest && self.refresh_after == LONG_POLL {
            return Some(false);
        }

        self.refresh_after = LONG_POLL.min(self.refresh_after * 2);
        let (pods, topology) = tokio::join!(
            read_pods(&self.client, &self.status, REFRESH_TIMEOUT),
            read_new_topology(
                &self.client,
                &self.status,
                &self.details.topology,
                REFRESH_TIMEOUT
            ),
        );

        let has_changed =
            topology.is_some() || pods.as_ref().is_some_and(|pods| *pods != self.details.pods);
        if let Some(pods) = pods {
            self.details.pods = pods;
        }
        if let Some(topology) = topology {
            self.details.topology = topology;
        }
        Some(has_changed)
    }
}
