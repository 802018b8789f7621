//! Describes errors of the driver, and logs outages.

use std::sync::atomic::Ordering;

use mongodb::error::{ErrorKind, WriteFailure};

use super::Store;
use crate::Error;

/// Error codes of a server that refuses writes: `Unauthorized`, `IllegalOperation` (read-only),
/// `UserWritesBlocked`, `AtlasError` (quota), `OutOfDiskSpace`.
const REFUSAL_CODES: [i32; 5] = [13, 20, 371, 8_000, 14_031];

impl From<mongodb::error::Error> for Error {
    fn from(error: mongodb::error::Error) -> Self {
        Self(describe_error(&error))
    }
}

/// Describes an error for the logs. The driver's own text can contain ballots and names of voters.
fn describe_error(error: &mongodb::error::Error) -> String {
    match error.kind.as_ref() {
        ErrorKind::Write(WriteFailure::WriteError(error)) => {
            format!("a write failed with code {}", error.code)
        }
        ErrorKind::Write(WriteFailure::WriteConcernError(error)) => {
            describe_unconfirmed(&error.code_name)
        }
        ErrorKind::Command(answer) => format!(
            "a command failed with {} ({})",
            answer.code_name, answer.code
        ),
        ErrorKind::Authentication { message, .. } => {
            format!("MongoDB refused the login: {message}")
        }
        other => other.to_string(),
    }
}

pub(super) fn describe_unconfirmed(code_name: &str) -> String {
    format!("a write was not confirmed by a majority: {code_name}")
}

/// Describes the error of a write if the server has answered that it takes none.
pub(super) fn find_refusal(error: &mongodb::error::Error) -> Option<String> {
    let code = match error.kind.as_ref() {
        ErrorKind::Command(answer) => answer.code,
        ErrorKind::Write(WriteFailure::WriteError(error)) => error.code,
        _ => return None,
    };
    REFUSAL_CODES.contains(&code).then(|| describe_error(error))
}

impl Store {
    pub(super) fn log_outage(&self, operation: &str, error: Option<&Error>) {
        match error {
            None if self.down.swap(false, Ordering::Relaxed) => {
                tracing::info!("MongoDB answers again")
            }
            Some(error) if !self.down.swap(true, Ordering::Relaxed) => {
                tracing::warn!(%error, operation, "MongoDB does not answer; retrying");
            }
            _ => {}
        }
    }
}
