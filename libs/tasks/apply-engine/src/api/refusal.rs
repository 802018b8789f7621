//! Reads the API server's `Status` bodies: whether a retry may help, and which managers conflict. Pure.

use std::{fmt, time::Duration};

use serde_json::Value;

use crate::view::{int, list, text};

/// Cause in a `Status`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RefusalCause {
    /// For example `FieldManagerConflict` or `FieldValueInvalid`.
    pub reason: String,
    /// Path of the field.
    pub field: String,
    /// Text of the API server. May repeat values.
    pub message: String,
}

/// Refusal by the API server.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Refusal {
    /// HTTP status.
    pub code: u16,
    /// For example `Conflict` or `Invalid`.
    pub reason: String,
    /// Text of the API server. May repeat values.
    pub message: String,
    /// Causes in detail.
    pub causes: Vec<RefusalCause>,
    /// Kind in `details`, for example `namespaces`.
    pub kind: String,
    retry_after_seconds: i64,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}: {}", self.code, self.reason, self.message)
    }
}

/// Messages about fields that the schema does not have, and about data that is not base64.
const DECODE_ERRORS: [&str; 2] = ["failed to create typed patch object", "illegal base64 data"];

impl Refusal {
    /// Reads a `Status`. Any other body becomes the message.
    pub(crate) fn from_status(code: u16, body: &Value) -> Self {
        Self {
            code,
            reason: text(body, "/reason").to_owned(),
            message: body.as_str().unwrap_or(text(body, "/message")).to_owned(),
            causes: list(body, "/details/causes")
                .iter()
                .map(|c| RefusalCause {
                    reason: text(c, "/reason").to_owned(),
                    field: text(c, "/field").to_owned(),
                    message: text(c, "/message").to_owned(),
                })
                .collect(),
            kind: text(body, "/details/kind").to_owned(),
            retry_after_seconds: int(body, "/details/retryAfterSeconds"),
        }
    }

    /// Adds the pause from the `Retry-After` header. Proxies and load balancers send no `Status` that could contain it.
    pub(super) fn with_retry_after(mut self, header: Option<Duration>) -> Self {
        let seconds = header
            .and_then(|wait| i64::try_from(wait.as_secs()).ok())
            .unwrap_or(0);
        self.retry_after_seconds = self.retry_after_seconds.max(seconds);
        self
    }

    /// Returns true if a retry may succeed: after 408, 429, most 5xx (including a failed webhook), or a quota that is
    /// exceeded or being updated.
    pub(crate) fn is_temporary(&self) -> bool {
        match self.code {
            408 | 429 => true,
            501 => false,
            // Requests that cannot be decoded get a 500, too.
            500 if DECODE_ERRORS.iter().any(|text| self.message.contains(text)) => false,
            403 => self.message.contains("exceeded quota"),
            // Concurrent creations update the same quota. After three attempts, the API server gives up with a 409.
            409 => self.kind == "resourcequotas",
            code => code >= 500,
        }
    }

    /// Returns true if an admission webhook failed. In this case, the API server wrote nothing.
    pub(super) fn is_webhook_failure(&self) -> bool {
        self.message.contains("failed calling webhook")
    }

    /// Returns the pause that the API server asked for, at most 5 s.
    pub(crate) fn requested_pause(&self) -> Option<Duration> {
        u64::try_from(self.retry_after_seconds)
            .ok()
            .filter(|s| *s > 0)
            .map(|s| Duration::from_secs(s.min(5)))
    }

    /// Returns true for a 409 without a conflicting manager: the object was changed, created or deleted in the
    /// meantime.
    pub(crate) fn is_race(&self) -> bool {
        self.code == 409 && !self.is_conflict()
    }

    /// Returns true for a 409 between field managers.
    pub(crate) fn is_conflict(&self) -> bool {
        self.code == 409
            && self
                .causes
                .iter()
                .any(|c| c.reason == "FieldManagerConflict")
    }

    /// Returns conflicting managers and their fields. The message of a cause is `conflict with "kubectl" using v1`.
    pub(crate) fn conflicts(&self) -> impl Iterator<Item = (&str, &str)> {
        let conflicts = self
            .causes
            .iter()
            .filter(|c| c.reason == "FieldManagerConflict");
        conflicts.map(|c| {
            (
                c.message.split('"').nth(1).unwrap_or_default(),
                c.field.as_str(),
            )
        })
    }

    /// Returns true if the apply may be forced: every conflict is with a manager of this task, or about a field in
    /// `takeovers`.
    pub(crate) fn may_be_forced(&self, manager: &str, takeovers: &[String]) -> bool {
        self.is_conflict()
            && self.conflicts().all(|(other, field)| {
                let is_ours = other == manager || other.strip_prefix(manager) == Some("-state");
                is_ours || takeovers.iter().any(|f| f == field)
            })
    }

    pub(crate) fn lacks_namespace(&self) -> bool {
        self.code == 404 && self.kind == "namespaces"
    }

    pub(crate) fn namespace_terminates(&self) -> bool {
        self.code == 403
            && self
                .causes
                .iter()
                .any(|c| c.reason == "NamespaceTerminating")
    }
}
