//! Ids and names of tasks and tenants.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};
use uuid::Uuid;

#[cfg(test)]
mod tests;

/// Error for a malformed name or id.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{kind} `{value}` is not valid: {expected}")]
pub struct InvalidId {
    kind: &'static str,
    value: String,
    expected: &'static str,
}

/// Id of a task: a UUIDv7, so ids sort by creation time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(transparent)]
#[cfg_attr(feature = "openapi", schema(value_type = String))]
pub struct TaskId(Uuid);

impl TaskId {
    /// Generates an id from the current time.
    #[expect(clippy::new_without_default, reason = "every call gives another id")]
    pub fn new() -> Self {
        Self(Uuid::now_v7())
    }

    /// Returns the id as a UUID.
    pub fn uuid(&self) -> Uuid {
        self.0
    }

    /// Returns the time at which the id was made.
    pub fn find_time(&self) -> Option<jiff::Timestamp> {
        let (seconds, nanoseconds) = self.0.get_timestamp()?.to_unix();
        jiff::Timestamp::new(seconds.try_into().ok()?, nanoseconds.try_into().ok()?).ok()
    }

    /// Returns the last twelve hexadecimal digits. They are random, and enough for a person to identify a task.
    pub fn suffix(&self) -> String {
        self.0.as_simple().to_string().split_off(20)
    }
}

impl From<Uuid> for TaskId {
    fn from(id: Uuid) -> Self {
        Self(id)
    }
}

impl fmt::Display for TaskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for TaskId {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        // Accept only the hyphenated form, so that a task has one spelling in paths and logs.
        match Uuid::try_parse(text) {
            Ok(id) if text.len() == 36 => Ok(Self(id)),
            _ => Err(InvalidId {
                kind: "task id",
                value: text.chars().take(64).collect(),
                expected: "expected a UUID",
            }),
        }
    }
}

/// Returns true if the end of an id is distinctive enough to select a task for a change. A caller who sends `cafe` or
/// `task-2024` may mean a name. If no task has that name, taking it for the end of an id could delete the wrong task.
pub fn is_distinct_suffix(text: &str) -> bool {
    // In ids and in generated names, the last group has 12 digits.
    let (group, has_prefix) = text
        .rsplit_once('-')
        .map_or((text, false), |(_, last)| (last, true));
    let is_end_of_id = if has_prefix {
        group.len() == 12
    } else {
        group.len() >= 6
    };
    text.parse::<TaskName>().is_err()
        || (is_end_of_id && group.contains(|c: char| c.is_ascii_digit()))
}

/// Number of a command of a task, from 1.
pub type Revision = u32;

macro_rules! define_label {
    ($(#[$doc:meta])* $name:ident, $kind:literal, $max:literal) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
        #[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
        #[serde(try_from = "String")]
        #[cfg_attr(feature = "openapi", schema(value_type = String))]
        pub struct $name(String);

        impl $name {
            /// Returns the name as a string slice.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(&self.0)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl FromStr for $name {
            type Err = InvalidId;

            fn from_str(text: &str) -> Result<Self, InvalidId> {
                let expected = concat!(
                    "expected 1 to ", stringify!($max),
                    " lower case letters, digits and inner hyphens, beginning with a letter"
                );
                if is_label(text, $max) {
                    return Ok(Self(text.to_owned()));
                }
                Err(InvalidId { kind: $kind, value: text.chars().take(64).collect(), expected })
            }
        }

        impl TryFrom<String> for $name {
            type Error = InvalidId;

            fn try_from(text: String) -> Result<Self, InvalidId> {
                text.parse()
            }
        }

        impl From<$name> for String {
            fn from(name: $name) -> String {
                name.0
            }
        }
    };
}

define_label!(
    /// Name of a tenant. An RFC 1035 label, so it can be used in storage keys, Kubernetes labels and metrics.
    TenantName,
    "tenant",
    40
);
define_label!(
    /// Name of a task, unique among the tenant's tasks that are not deleted. An RFC 1035 label.
    TaskName,
    "task name",
    52
);

/// Returns true for an RFC 1035 label of at most `max` bytes.
fn is_label(text: &str, max: usize) -> bool {
    text.len() <= max
        && text.starts_with(|c: char| c.is_ascii_lowercase())
        && !text.ends_with('-')
        && text
            .chars()
            .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
}

impl TaskName {
    /// Derives a name from any text, for example a folder name, by replacing invalid characters with hyphens. Returns
    /// `None` if nothing is left.
    pub fn from_text(text: &str) -> Option<Self> {
        let mapped = text
            .to_lowercase()
            .chars()
            .map(|c| if c.is_ascii_alphanumeric() { c } else { '-' })
            .collect::<String>();
        let trimmed = mapped.trim_start_matches(|c: char| !c.is_ascii_lowercase());
        let cut = trimmed.get(..trimmed.len().min(52))?.trim_end_matches('-');
        cut.parse().ok()
    }

    /// Returns the default name of a task that was submitted without one.
    pub fn generated(id: TaskId) -> Self {
        Self(format!("task-{}", id.suffix()))
    }
}

/// Key of a task across all tenants.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TaskKey {
    /// Tenant that owns the task.
    pub tenant: TenantName,
    /// Id of the task.
    pub id: TaskId,
}

impl fmt::Display for TaskKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.tenant, self.id)
    }
}
