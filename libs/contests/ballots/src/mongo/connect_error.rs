//! Reasons why MongoDB cannot be used.

use mongodb::error::{Error, ErrorKind};

#[cfg(test)]
mod tests;

/// Error codes that a retry cannot fix: `Unauthorized`, `AuthenticationFailed`, `CommandNotFound`,
/// `CommandNotSupported`, `NotImplemented`.
const PERMANENT_ERRORS: [i32; 5] = [13, 18, 59, 115, 238];

/// Reason why MongoDB cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    /// The URL is invalid. It is not repeated, because it may contain a password.
    #[error(
        "the MongoDB URL is not valid; expected mongodb://user:password@host:27017,host:27017/database?replicaSet=name \
         or mongodb+srv://user:password@host/database"
    )]
    Url,
    /// No server answers, or none is ready yet.
    #[error("{0}")]
    Unreachable(String),
    /// The server refuses permanently, for example because of a wrong password.
    #[error("MongoDB refuses the connection: {0}")]
    Refused(String),
    /// The collections are sharded in a way that could count ballots twice, or their shard keys cannot be read.
    #[error("MongoDB is sharded in a way that could count ballots twice: {0}")]
    Sharding(String),
    /// A backup of an older format was restored over a newer log.
    #[error(
        "MongoDB has the collection `ballots` of an older version next to a newer log, as after restoring an old backup; \
         stop tally, drop the whole database, and restore the backup again"
    )]
    MixedFormats,
}

impl ConnectError {
    /// Classifies an error in reading the URL, which for `mongodb+srv` includes asking a name server.
    pub(super) fn from_parser(error: &Error) -> Self {
        match &*error.kind {
            ErrorKind::DnsResolve { message, .. } => Self::Unreachable(format!(
                "cannot look up the SRV and TXT records of the address: {message}"
            )),
            // The driver's other messages may contain the URL.
            _ => Self::Url,
        }
    }

    /// Returns the error code of the server.
    pub(super) fn server_code(error: &Error) -> Option<i32> {
        match &*error.kind {
            ErrorKind::Command(answer) => Some(answer.code),
            _ => None,
        }
    }
}

impl From<Error> for ConnectError {
    fn from(error: Error) -> Self {
        let is_final = Self::server_code(&error)
            .is_some_and(|code| PERMANENT_ERRORS.contains(&code))
            || matches!(*error.kind, ErrorKind::Authentication { .. });
        let reason = error.kind.to_string();
        if is_final {
            Self::Refused(reason)
        } else {
            Self::Unreachable(reason)
        }
    }
}

impl From<crate::Error> for ConnectError {
    fn from(error: crate::Error) -> Self {
        Self::Unreachable(error.0)
    }
}
