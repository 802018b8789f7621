//! Problems: errors and warnings about an input, with their location.

use std::fmt;

use serde::{Deserialize, Serialize};

mod groups;
mod limited;

pub use groups::group_problems;
pub use limited::{MAX_PROBLEM_MESSAGE_BYTES, MAX_REPORTED_PROBLEMS, limit_problems};

/// Severity of a [`Problem`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// The input is rejected, or the command fails or is blocked.
    #[default]
    Error,
    /// The input is accepted, but something was dropped or defaulted, or may surprise.
    Warning,
}

/// An error or warning with its location and a fix. Never contains a value of a Secret.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(default)]
pub struct Problem {
    /// Severity.
    pub severity: Severity,
    /// Name of the submitted file; empty if the problem is not in a file.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub file: String,
    /// Line, from 1; 0 if unknown.
    #[serde(skip_serializing_if = "is_zero")]
    pub line: u32,
    /// Column in characters, from 1; 0 if unknown.
    #[serde(skip_serializing_if = "is_zero")]
    pub column: u32,
    /// Object as `Kind/name`; empty if the problem does not concern one.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub object: String,
    /// Path of the field, for example `spec.template.spec.containers[0].image`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub field: String,
    /// Stable `snake_case` code for programs.
    pub code: String,
    /// Sentence for a person, with the expected value and advice.
    pub message: String,
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde passes a reference"
)]
fn is_zero(n: &u32) -> bool {
    *n == 0
}

impl Problem {
    /// Creates an error without a location.
    pub fn error(code: &str, message: impl Into<String>) -> Self {
        Self {
            code: code.to_owned(),
            message: message.into(),
            ..Self::default()
        }
    }

    /// Creates a warning without a location.
    pub fn warning(code: &str, message: impl Into<String>) -> Self {
        Self {
            severity: Severity::Warning,
            ..Self::error(code, message)
        }
    }

    /// Sets the object that the problem is about, as `Kind/name`.
    #[must_use]
    pub fn on(mut self, object: impl fmt::Display) -> Self {
        self.object = object.to_string();
        self
    }

    /// Sets the path of the field that the problem is about.
    #[must_use]
    pub fn at(mut self, field: impl Into<String>) -> Self {
        self.field = field.into();
        self
    }

    /// Returns true for an error, false for a warning.
    pub fn is_error(&self) -> bool {
        self.severity == Severity::Error
    }
}

/// Writes `file:line:column: error: object: field: message [code]`, in the style of compilers.
impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.file.is_empty(), self.line) {
            (true, _) => {}
            (false, 0) => write!(f, "{}: ", self.file)?,
            (false, line) if self.column == 0 => write!(f, "{}:{line}: ", self.file)?,
            (false, line) => write!(f, "{}:{line}:{}: ", self.file, self.column)?,
        }
        f.write_str(if self.is_error() {
            "error: "
        } else {
            "warning: "
        })?;
        for part in [&self.object, &self.field] {
            if !part.is_empty() {
                write!(f, "{part}: ")?;
            }
        }
        write!(f, "{} [{}]", self.message, self.code)
    }
}
