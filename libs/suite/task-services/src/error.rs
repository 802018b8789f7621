//! Errors of the servers for tasks.

use std::fmt::Display;

use task_model::TaskServer;

/// Error of a server for tasks. Contains no passwords.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The installation has no such server for tasks.
    #[error("tasks cannot use {0}, because the setting `task_{0}` is empty")]
    NotConfigured(TaskServer),
    /// The server did not answer, or refused a request. Trying again may help.
    #[error("{server} for tasks: {reason}")]
    Failed {
        /// The server.
        server: TaskServer,
        /// Reason, with the server's address or its own message.
        reason: String,
    },
    /// RabbitMQ has as many virtual hosts as it allows. Contains its own message.
    #[error(
        "the RabbitMQ for tasks has reached its limit of virtual hosts, and each task that uses it needs one ({0}); \
         delete tasks that have ended and try again, or ask an administrator to raise `vhost_max`, which on Amazon MQ \
         may need a larger broker"
    )]
    TooManyVhosts(String),
    /// Tasks would have access to the Redis that holds Marea's own state.
    #[error("`task_redis_admin` names the Redis of Marea's own state; tasks need another one")]
    SharedRedis,
}

impl Error {
    pub(crate) fn failed(server: TaskServer, reason: impl Display) -> Self {
        Self::Failed {
            server,
            reason: reason.to_string(),
        }
    }

    /// Returns the innermost cause. The outer errors only say that a request failed.
    pub(crate) fn from_http(server: TaskServer, host: &str, error: &reqwest::Error) -> Self {
        let mut cause: &dyn std::error::Error = error;
        while let Some(source) = cause.source() {
            cause = source;
        }
        Self::failed(server, format_args!("{host}: {cause}"))
    }
}
