//! A line of a stream that arrives in parts.

use std::time::Duration;

use bootstrap::HttpError;
use http::StatusCode;
use tokio::time::Instant;

use crate::{group_commit::IncompleteUpload, http::body, refusal::Refusal};

/// Maximum size of a ballot's line, in bytes. Longer lines are refused and skipped.
pub(super) const MAX_LINE_BYTES: usize = 256 << 10;
/// Maximum size of a skipped line, in bytes. Longer ones end the stream, because they may never end.
const MAX_SKIPPED_BYTES: usize = 4 << 20;
/// Maximum time for one line.
const LINE_TIMEOUT: Duration = Duration::from_secs(60);

/// A line whose end has not arrived yet.
pub(super) struct IncompleteLine {
    bytes: Vec<u8>,
    upload: IncompleteUpload,
    /// Skipped bytes of a line that is too long.
    skipped: usize,
    /// Time of the line's first part; `None` between two lines.
    started: Option<Instant>,
}

/// A line that arrived in parts, after its end.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum EndedLine {
    /// No part had arrived.
    NotStarted,
    Complete(Vec<u8>),
    /// The line was skipped, because it was too long.
    TooLong,
}

impl IncompleteLine {
    pub(super) fn new(upload: IncompleteUpload) -> Self {
        Self {
            bytes: Vec::new(),
            upload,
            skipped: 0,
            started: None,
        }
    }

    /// Returns true if a part of the line has arrived.
    pub(super) fn has_begun(&self) -> bool {
        self.started.is_some()
    }

    /// Adds a part of the line. Fails if the line is too slow or too large.
    pub(super) fn add_part(&mut self, part: &[u8]) -> Result<(), Refusal> {
        if self.started.get_or_insert_with(Instant::now).elapsed() > LINE_TIMEOUT {
            return Err(body::too_slow());
        }

        if self.skipped == 0 && self.bytes.len() + part.len() <= MAX_LINE_BYTES {
            self.bytes.extend_from_slice(part);
            return if self.upload.add_bytes(part.len()) {
                Ok(())
            } else {
                Err(Refusal::NotAccepted)
            };
        }

        self.skipped += std::mem::take(&mut self.bytes).len() + part.len();
        self.upload.release_bytes();
        if self.skipped > MAX_SKIPPED_BYTES {
            return Err(too_large(format!(
                "a line has more than {MAX_SKIPPED_BYTES} bytes; end each ballot with a newline"
            )));
        }
        Ok(())
    }

    /// Ends the line and returns it.
    pub(super) fn take_line(&mut self) -> EndedLine {
        if self.started.take().is_none() {
            return EndedLine::NotStarted;
        }

        self.upload.release_bytes();
        let bytes = std::mem::take(&mut self.bytes);
        let skipped = std::mem::take(&mut self.skipped);
        if skipped > 0 {
            EndedLine::TooLong
        } else {
            EndedLine::Complete(bytes)
        }
    }
}

pub(super) fn too_large(detail: String) -> Refusal {
    HttpError::new(StatusCode::PAYLOAD_TOO_LARGE, "too-large", detail).into()
}

#[cfg(test)]
mod tests;
