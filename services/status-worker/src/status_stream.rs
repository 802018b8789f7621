//! Streams a task's status as server-sent events.

use std::{sync::Arc, time::Duration};

use axum::{
    http::HeaderValue,
    response::{Response, sse::Event},
};
use bootstrap::http::stream_events;
use task_model::{TaskKey, TaskStatus, access::Scope};

use crate::StatusService;

/// Time without a change after which the stream reads the status again, in case it must be rebuilt.
const RECHECK_INTERVAL: Duration = Duration::from_secs(30);
/// Pause before the status is read again.
const RECHECK_PAUSE: Duration = Duration::from_secs(1);

/// Position in a stream: the next status and the last version that was sent.
struct StreamPosition {
    service: StatusService,
    key: TaskKey,
    next: Option<Arc<TaskStatus>>,
    sent: u64,
    /// Header `Authorization` of the request, because its token may be revoked while the stream is open.
    token: Option<HeaderValue>,
}

/// Streams every status after version `known`, starting with `status`. `token` is the request's header `Authorization`.
pub fn stream_changes(
    service: StatusService,
    key: TaskKey,
    status: Arc<TaskStatus>,
    known: Option<u64>,
    token: Option<HeaderValue>,
) -> Response {
    let sent = status.version;
    let next = Some(status).filter(|s| known != Some(s.version));
    let position = StreamPosition {
        service,
        key,
        next,
        sent,
        token,
    };

    stream_events(position, |mut position| async move {
        let status = position.wait_for_next().await?;
        let status = position.service.add_log_excerpts(status).await;
        let event = Event::default()
            .event("status")
            .id(status.version.to_string());
        Some((
            event
                .json_data(status.shorten())
                .expect("a status has string keys only"),
            position,
        ))
    })
}

impl StreamPosition {
    /// Returns the next status. `None` ends the stream: the process stops, a store does not answer, or the token is no
    /// longer valid.
    async fn wait_for_next(&mut self) -> Option<Arc<TaskStatus>> {
        if let Some(first) = self.next.take() {
            return Some(first);
        }

        let context = self.service.context.clone();
        loop {
            let changed = tokio::select! {
                () = context.stopping.cancelled() => return None,
                changed = context.states.wait_for_change(&self.key, self.sent, RECHECK_INTERVAL) => changed,
            };
            let changed = match changed {
                Ok(changed) => changed,
                Err(error) => {
                    tracing::debug!(task.id = %self.key.id, %error, "status stream ended: state not read");
                    return None;
                }
            };
            if let Err(error) = context
                .access
                .recheck_token(self.token.as_ref(), Scope::Read)
                .await
            {
                tracing::debug!(task.id = %self.key.id, %error, "status stream ended: token not confirmed");
                return None;
            }

            match changed {
                Some(status) if status.version != self.sent => {
                    self.sent = status.version;
                    return Some(status);
                }
                // No change for a while, or the store has lost the status that was sent. `wait_for_change` then returns
                // at once, hence the pause. `read_status` rebuilds and stores a lost status; the next round finds it.
                _ => {
                    tokio::time::sleep(RECHECK_PAUSE).await;
                    self.service.read_status(&self.key).await.ok()??;
                }
            }
        }
    }
}
