//! Errors of requests.

use std::{error::Error as StdError, fmt, time::Duration};

use crate::ProblemDetails;

/// Maximum number of ballots that an error lists.
#[cfg(feature = "platform")]
const MAX_SHOWN_BALLOTS: usize = 20;

/// Error of a request.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The server's address is invalid.
    #[error("`{server}` is not a server address: {reason}")]
    Server {
        /// The address as given, but with user and password hidden.
        server: String,
        /// Why it is invalid.
        reason: String,
    },
    /// The given id or name cannot be one.
    #[error("`{name}` is not an id or a name")]
    Name {
        /// The given text.
        name: String,
    },
    /// The token cannot be sent in a header. The error does not repeat it.
    #[error(
        "the token contains a space, a line break or another character that tokens cannot have"
    )]
    Token,
    /// The connection failed or was lost.
    #[error("cannot reach {server}: {reason}")]
    Unreachable {
        /// Address of the server, with user and password hidden.
        server: String,
        /// Cause of the failure.
        reason: String,
    },
    /// The server answered with an error.
    #[error("{0}")]
    Refused(Box<Refusal>),
    /// The server is too old to check the client's version itself.
    #[error(
        "marea {} is too new for {server}, which runs 0.7.0 or earlier; upgrade the server first, or use the command \
         line of its version",
        env!("CARGO_PKG_VERSION")
    )]
    OlderServer {
        /// Address of the server, with user and password hidden.
        server: String,
    },
    /// The client cannot read the server's response.
    #[error(
        "unexpected response to {path}; client and server may have different versions: {reason}"
    )]
    Unexpected {
        /// Path of the request.
        path: String,
        /// Why the response cannot be read.
        reason: String,
    },
}

/// An error response of the server in the form of RFC 9457, with every problem.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Refusal {
    /// Body. Always has the status of the response, even if a proxy sent something else.
    pub body: ProblemDetails,
    /// Rejected ballots, if the request cast ballots.
    #[cfg(feature = "platform")]
    pub rejected: Vec<crate::Rejected>,
    /// Time to wait before a retry.
    pub retry_after: Option<Duration>,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ProblemDetails {
            title,
            status,
            detail,
            errors,
            ..
        } = &self.body;
        match (title.is_empty(), detail.is_empty()) {
            (_, false) => f.write_str(detail)?,
            (false, true) => f.write_str(title)?,
            (true, true) => write!(f, "the server returned status {status}")?,
        }

        // The detail already contains problems that concern the whole request, and may contain the first other one.
        errors
            .iter()
            .filter(|problem| {
                (!problem.file.is_empty() || !detail.ends_with(&problem.message))
                    && *detail != problem.to_string()
            })
            .try_for_each(|problem| write!(f, "\n{problem}"))?;
        #[cfg(feature = "platform")]
        self.rejected
            .iter()
            .take(MAX_SHOWN_BALLOTS)
            .try_for_each(|ballot| write!(f, "\n{ballot}"))?;
        Ok(())
    }
}

impl Error {
    /// Returns the HTTP status of an error response.
    pub fn status(&self) -> Option<u16> {
        match self {
            Self::Refused(refusal) => Some(refusal.body.status),
            _ => None,
        }
    }

    /// Checks whether the server answered with this error code, for example `not-found`.
    pub fn has_code(&self, code: &str) -> bool {
        matches!(self, Self::Refused(refusal) if refusal.body.kind.rsplit(':').next() == Some(code))
    }

    /// Checks whether one of Marea's services has sent the error, and not a proxy in front of them.
    pub fn is_from_marea(&self) -> bool {
        matches!(self, Self::Refused(refusal) if refusal.body.kind.starts_with("urn:marea:problem:"))
    }

    /// Checks whether the command line is too new or too old for the server.
    pub fn is_wrong_version(&self) -> bool {
        matches!(self, Self::OlderServer { .. })
            || self.has_code("client-too-new")
            || self.has_code("client-too-old")
    }

    /// Checks whether the same request may succeed later. Despite the error, the server may already have carried it
    /// out.
    pub fn is_temporary(&self) -> bool {
        match self {
            // During an upgrade, the response may come from another version or from a proxy.
            Self::Unreachable { .. } | Self::Unexpected { .. } => true,
            Self::Refused(refusal) => matches!(refusal.body.status, 408 | 429 | 500..=599),
            Self::Server { .. } | Self::Name { .. } | Self::Token | Self::OlderServer { .. } => {
                false
            }
        }
    }

    /// Checks whether the client retries the request itself, within the time of [`crate::Client::retry_for`].
    pub(crate) fn is_retried_by_client(&self) -> bool {
        match self {
            Self::Unreachable { .. } => true,
            Self::Refused(refusal) => matches!(refusal.body.status, 429 | 502 | 503 | 504),
            Self::Server { .. }
            | Self::Name { .. }
            | Self::Token
            | Self::OlderServer { .. }
            | Self::Unexpected { .. } => false,
        }
    }
}

/// Returns the innermost cause of an error, which does not contain the URL.
pub(crate) fn root_cause(error: &dyn StdError) -> String {
    let mut last: Option<&dyn StdError> = error.source();
    let mut text = error.to_string();
    while let Some(cause) = last {
        text = cause.to_string();
        last = cause.source();
    }
    text
}

#[cfg(test)]
mod tests;
