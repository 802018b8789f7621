//! Reasons why a source has no answer.

use std::{error::Error, time::Duration};

use document::amounts::format_bytes;
use scaling::MissingReason;

use crate::{address_guard::ForbiddenAddress, credentials::CredentialError};

/// Longest reason for a missing value, in characters. Servers may answer with long texts.
const MAX_REASON: usize = 400;

/// Reason why a source has no answer. It may repeat a credential that a server repeated: [`Sources`](super::Sources)
/// masks them.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum SourceError {
    /// No source has this name.
    #[error("the source `{0}` does not exist")]
    UnknownSource(String),
    /// No connection, or it broke.
    #[error("{address} cannot be reached: {reason}")]
    Unreachable {
        /// Host and port.
        address: String,
        /// Reason of the operating system or the protocol.
        reason: String,
    },
    /// No answer in time.
    #[error("no answer within {} s", .0.as_secs())]
    Timeout(Duration),
    /// The server refused the query or failed.
    #[error("{address} answered: {reason}")]
    Refused {
        /// Host and port.
        address: String,
        /// Status and message of the server.
        reason: String,
    },
    /// The answer does not have the expected form.
    #[error("unexpected answer: {0}")]
    UnexpectedAnswer(String),
    /// The answer exceeds the size limit.
    #[error("the answer is larger than {}; choose a query with fewer values", format_bytes(*.0))]
    TooLarge(usize),
    /// A setting of the source or a key of the query is invalid.
    #[error("`{key}`: {reason}")]
    Setting {
        /// Key in the rule file.
        key: String,
        /// Expected value.
        reason: String,
    },
    /// A credential cannot be read.
    #[error(transparent)]
    Credential(#[from] CredentialError),
    /// A tenant's source names an address that tenants may not reach.
    #[error(transparent)]
    Forbidden(#[from] ForbiddenAddress),
    /// The source answered, but does not get the data that it should have. Unlike an empty answer, this is never zero.
    #[error("{0}")]
    NoData(String),
    /// The source type has no values per pod.
    #[error("this source has no values per pod")]
    NoPodValues,
    /// The source answered, but without usable values.
    #[error("{0}")]
    Missing(MissingReason),
}

impl SourceError {
    /// Creates the error of an invalid setting or query key.
    pub fn setting(key: &str, reason: impl Into<String>) -> Self {
        Self::Setting {
            key: key.to_owned(),
            reason: reason.into(),
        }
    }

    /// Creates the error of a server that refused a query.
    pub fn refused(address: &str, reason: &str) -> Self {
        Self::Refused {
            address: address.to_owned(),
            reason: reason.to_owned(),
        }
    }

    /// Creates the error of an answer that covers only a part of the data. Its value would be too low.
    pub fn incomplete(reason: &str) -> Self {
        Self::UnexpectedAnswer(format!("the answer is incomplete: {reason}"))
    }

    /// Creates the error of a broken connection from the cause that `error` names last.
    pub fn unreachable(address: &str, error: &(dyn Error + 'static)) -> Self {
        Self::Unreachable {
            address: address.to_owned(),
            reason: root_cause(error).to_string(),
        }
    }
}

impl From<SourceError> for MissingReason {
    fn from(error: SourceError) -> Self {
        match error {
            SourceError::Missing(reason) => reason,
            other => Self::Error(other.to_string()),
        }
    }
}

impl From<MissingReason> for SourceError {
    fn from(reason: MissingReason) -> Self {
        Self::Missing(reason)
    }
}

/// Returns the innermost error. The outer ones of HTTP clients only say that a request failed.
fn root_cause<'a>(error: &'a (dyn Error + 'static)) -> &'a (dyn Error + 'static) {
    let mut cause = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    cause
}

/// Returns the text on one line, cut to [`MAX_REASON`].
pub(super) fn shorten(text: &str) -> String {
    let line = task_model::text::join_lines(text);
    match line.char_indices().nth(MAX_REASON) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line,
    }
}
