//! Servers that a task can ask for.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use crate::TaskId;

#[cfg(test)]
mod tests;

/// Server that a task can ask for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum TaskServer {
    /// A virtual host of RabbitMQ.
    Rabbitmq,
    /// Keys with the task's prefix in Redis.
    Redis,
    /// A folder in object storage.
    Storage,
}

/// Error for an unknown server.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a server that a task can ask for; expected rabbitmq, redis or storage")]
pub struct UnknownTaskServer(String);

impl TaskServer {
    /// Lists all servers.
    pub const ALL: [Self; 3] = [Self::Rabbitmq, Self::Redis, Self::Storage];

    /// Returns the name in annotations, options and records.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Rabbitmq => "rabbitmq",
            Self::Redis => "redis",
            Self::Storage => "storage",
        }
    }
}

impl fmt::Display for TaskServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for TaskServer {
    type Err = UnknownTaskServer;

    fn from_str(text: &str) -> Result<Self, UnknownTaskServer> {
        Self::ALL
            .into_iter()
            .find(|need| need.as_str() == text)
            .ok_or_else(|| UnknownTaskServer(text.chars().take(64).collect()))
    }
}

/// Returns the name of the Secret with the credentials of a task for its servers.
pub fn credentials_secret_name(task: TaskId) -> String {
    format!("marea-{task}-services")
}
