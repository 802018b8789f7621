//! Log of one container, which is opened again after interruptions and restarts.

use bytes::Bytes;
use futures::stream::BoxStream;
use serde_json::Value;

use super::{LogError, LogSource, lines::TimedLines, open_log};
use crate::{api::Api, view};

/// Number of times in a row that a log may end without new lines before it counts as unreadable. It may do so a few
/// times until the API server knows that the container has ended.
const MAX_ENDS_WITHOUT_LINES: u32 = 3;

/// State of a container, as far as its log depends on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ContainerState {
    restarts: i64,
    pub(super) has_started: bool,
    is_running: bool,
}

impl ContainerState {
    pub(super) fn read(pod: &Value, container: &str) -> Self {
        let lists = ["/status/initContainerStatuses", "/status/containerStatuses"];
        let mut statuses = lists.into_iter().flat_map(|list| view::list(pod, list));
        let status = statuses
            .find(|status| view::text(status, "/name") == container)
            .unwrap_or(&Value::Null);
        let is_in = |state: &str| status.pointer(state).is_some_and(Value::is_object);
        let is_running = is_in("/state/running");
        let has_started =
            is_running || is_in("/state/terminated") || is_in("/lastState/terminated");
        Self {
            restarts: view::int(status, "/restartCount"),
            has_started,
            is_running,
        }
    }
}

/// Container whose log is followed.
#[derive(Debug)]
pub(super) struct FollowedContainer {
    pub(super) source: LogSource,
    /// Number of last lines to begin with. `None`: all lines.
    tail: Option<u32>,
    lines: TimedLines,
    /// State of the container when its log was last opened.
    opened_in: Option<ContainerState>,
    pub(super) is_open: bool,
    /// True if the connection was lost, and lines may be missing.
    is_interrupted: bool,
    /// True if the stream already says why there is no log.
    has_reported_error: bool,
    /// Number of times in a row that the log ended without a new line.
    ends_without_lines: u32,
}

impl FollowedContainer {
    pub(super) fn new(source: LogSource, tail: Option<u32>) -> Self {
        Self {
            source,
            tail,
            lines: TimedLines::default(),
            opened_in: None,
            is_open: false,
            is_interrupted: false,
            has_reported_error: false,
            ends_without_lines: 0,
        }
    }

    /// Returns true if the log has to be opened, for the first time or again. A log is complete when it was opened
    /// after the end of the container, and read to its end.
    pub(super) fn needs_opening(&self, state: ContainerState) -> bool {
        !self.is_open && (self.opened_in != Some(state) || state.is_running || self.is_interrupted)
    }

    /// Opens the log, and continues after the last line that was read.
    pub(super) fn open(
        &mut self,
        api: Api,
        state: ContainerState,
    ) -> BoxStream<'static, Result<Bytes, LogError>> {
        (self.opened_in, self.is_open, self.is_interrupted) = (Some(state), true, false);
        let start = match (self.lines.resume(), self.tail) {
            // `sinceTime` has no fractions of a second, so `TimedLines` has to drop lines that are sent again.
            (Some(last), _) => Some(("sinceTime", last.strftime("%Y-%m-%dT%H:%M:%SZ").to_string())),
            (None, tail) => tail.map(|count| ("tailLines", count.to_string())),
        };
        let mut query = vec![("follow", "true"), ("timestamps", "true")];
        query.extend(start.as_ref().map(|(name, value)| (*name, value.as_str())));
        open_log(api, self.source.build_call(&query))
    }

    /// Returns the new lines in a part of the log.
    pub(super) fn add(&mut self, part: Result<Bytes, LogError>) -> Vec<u8> {
        match part {
            Ok(part) => {
                self.has_reported_error = false;
                self.lines.add(&part)
            }
            Err(LogError::NotOpened(_)) if self.has_reported_error => vec![],
            Err(LogError::NotOpened(error)) => {
                self.has_reported_error = true;
                format!("({error})\n").into_bytes()
            }
            Err(LogError::Interrupted(_)) => {
                self.is_interrupted = true;
                vec![]
            }
        }
    }

    /// Ends the log for now. Returns the last line if it has no line break.
    pub(super) fn close(&mut self) -> Vec<u8> {
        self.is_open = false;
        // After an interruption, the last line may be incomplete, and is read again.
        let rest = if self.is_interrupted {
            vec![]
        } else {
            self.lines.take_rest()
        };
        self.ends_without_lines = if self.lines.has_new() {
            0
        } else {
            self.ends_without_lines + 1
        };
        rest
    }

    /// Returns true if the pods should be listed soon after the end of the log, because the container has probably
    /// ended, too, or the log can be opened again. False for an unreadable log, which would cause such lists forever.
    pub(super) fn needs_early_list(&self) -> bool {
        self.ends_without_lines <= MAX_ENDS_WITHOUT_LINES
    }
}
