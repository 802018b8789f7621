//! Errors that end a run. The failure of a piece is no error: its record describes it.

use std::{fmt::Display, io, path::Path};

/// Result with this crate's error.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// Reason why a run cannot start or continue.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The user's input is wrong.
    #[error("{message}")]
    Invalid {
        /// Description of the mistake.
        message: String,
        /// What to do; may be empty.
        hint: String,
    },
    /// A persistent command has printed a line whose piece is unknown or stored already. No result of this start may be
    /// reused.
    #[error(
        "the command of --persistent is out of step: {0}, so its answers may belong to other pieces"
    )]
    ShiftedAnswers(String),
    /// A file or a server could not be used.
    #[error("cannot {action}: {}", describe_cause(.cause))]
    Io {
        /// What failed, such as `read photos`.
        action: String,
        /// Error of the system.
        cause: io::Error,
    },
}

impl Error {
    /// Creates an error about the user's input.
    pub fn invalid(message: impl Display, hint: impl Display) -> Self {
        Self::Invalid {
            message: message.to_string(),
            hint: hint.to_string(),
        }
    }

    /// Creates the error for a reason to [revoke](crate::Record::revoke) a record that is stored already.
    pub fn after_record(reason: &str) -> Self {
        Self::ShiftedAnswers(
            reason
                .split("; with --persistent")
                .next()
                .unwrap_or(reason)
                .to_owned(),
        )
    }

    /// Returns what the user can do; may be empty.
    pub fn hint(&self) -> &str {
        match self {
            Self::Invalid { hint, .. } => hint,
            Self::Io { cause, .. } if is_disk_full(cause) => {
                "free some space, and run the same command again; finished pieces are kept"
            }
            Self::ShiftedAnswers(_) => {
                "print exactly one line per piece, and messages to standard error; no result of this start will be reused"
            }
            Self::Io { .. } => "",
        }
    }

    /// Returns the message and the hint in one line.
    pub fn describe(&self) -> String {
        if self.hint().is_empty() {
            self.to_string()
        } else {
            format!("{self}; {}", self.hint())
        }
    }

    /// Returns true if nobody reads the output any more.
    pub fn is_broken_pipe(&self) -> bool {
        matches!(self, Self::Io { cause, .. } if cause.kind() == io::ErrorKind::BrokenPipe)
    }
}

fn is_disk_full(cause: &io::Error) -> bool {
    matches!(
        cause.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    )
}

fn describe_cause(cause: &io::Error) -> String {
    if is_disk_full(cause) {
        "the disk is full".to_owned()
    } else {
        cause.to_string()
    }
}

/// Adds the failed action to an I/O error.
pub trait IoContext<T> {
    /// Names the action, such as `write the output`.
    fn during(self, action: &str) -> Result<T>;

    /// Names the action by a verb and a file.
    fn on_path(self, verb: &str, path: &Path) -> Result<T>;
}

impl<T, E: Into<io::Error>> IoContext<T> for Result<T, E> {
    fn during(self, action: &str) -> Result<T> {
        self.map_err(|cause| Error::Io {
            action: action.to_owned(),
            cause: cause.into(),
        })
    }

    fn on_path(self, verb: &str, path: &Path) -> Result<T> {
        self.map_err(|cause| Error::Io {
            action: format!("{verb} {}", crate::RawText::from(path)),
            cause: cause.into(),
        })
    }
}
