//! Streams the board as server-sent events: first all of it, then the changed services.

use std::{sync::Arc, time::Duration};

use axum::{
    http::{HeaderMap, HeaderValue, header},
    response::{Response, sse::Event},
};
use bootstrap::http::stream_events;
use serde::Serialize;
use task_model::{TenantName, access::Scope};
use version_board::{EnvironmentColumn, Name, ServiceRow, VersionBoard};

use super::filter::BoardFilter;
use crate::{Versions, board_snapshot::EncodedJson};

#[cfg(test)]
mod tests;

/// Interval at which a stream checks its token again.
const TOKEN_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// Difference between two boards.
#[derive(Debug, PartialEq, Eq, Serialize)]
struct BoardChange<'a> {
    environments: &'a [EnvironmentColumn],
    /// New and changed services.
    services: Vec<&'a ServiceRow>,
    /// Names of services that have left the board.
    removed: Vec<&'a Name>,
}

impl<'a> BoardChange<'a> {
    fn new(old: &'a VersionBoard, new: &'a VersionBoard) -> Self {
        // Rows are sorted by name.
        fn find<'r>(board: &'r VersionBoard, name: &Name) -> Option<&'r ServiceRow> {
            board
                .services
                .binary_search_by(|row| row.name.cmp(name))
                .ok()
                .map(|place| &board.services[place])
        }

        Self {
            environments: &new.environments,
            services: new
                .services
                .iter()
                .filter(|row| find(old, &row.name) != Some(*row))
                .collect(),
            removed: old
                .services
                .iter()
                .map(|row| &row.name)
                .filter(|name| find(new, name).is_none())
                .collect(),
        }
    }
}

struct BoardStream {
    versions: Versions,
    tenant: TenantName,
    filter: BoardFilter,
    token: Option<HeaderValue>,
    /// Last board that was sent.
    sent: Option<Arc<VersionBoard>>,
}

/// Streams the selected part of a tenant's board.
pub fn stream_board(
    versions: Versions,
    tenant: TenantName,
    filter: BoardFilter,
    headers: &HeaderMap,
) -> Response {
    let token = headers.get(header::AUTHORIZATION).cloned();
    let stream = BoardStream {
        versions,
        tenant,
        filter,
        token,
        sent: None,
    };
    stream_events(stream, |mut stream| async move {
        let event = stream.next_event().await?;
        Some((event, stream))
    })
}

impl BoardStream {
    /// Returns the next event. `None` ends the stream: the process stops, or the token is no longer valid.
    async fn next_event(&mut self) -> Option<Event> {
        loop {
            self.versions
                .0
                .context
                .access
                .recheck_token(self.token.as_ref(), Scope::Read)
                .await
                .ok()?;

            let snapshot = self.versions.board(&self.tenant);
            let board = self.filter.apply(&snapshot.board);
            if self.sent.as_ref() != Some(&board) {
                let event = create_event(self.sent.as_deref(), &board, &snapshot.encode(&board));
                self.sent = Some(board);
                return Some(event);
            }

            if !self
                .versions
                .wait_for_change(&snapshot, TOKEN_CHECK_INTERVAL)
                .await
            {
                return None;
            }
        }
    }
}

fn create_event(sent: Option<&VersionBoard>, board: &VersionBoard, encoded: &EncodedJson) -> Event {
    let event = match sent {
        None => Event::default()
            .event("board")
            .data(String::from_utf8_lossy(&encoded.json)),
        Some(sent) => {
            let event = Event::default()
                .event("changes")
                .json_data(BoardChange::new(sent, board));
            event.expect("a board has string keys only")
        }
    };
    event.id(&encoded.tag)
}
