//! Errors of Redis commands.

use redis::{ErrorKind, RedisError, ServerErrorKind};
use tokio::time::Instant;

use crate::endpoint::Address;

/// Reason why a command has no result.
#[derive(Debug, Clone, thiserror::Error)]
pub enum CommandError {
    /// There was no connection, so the command was not sent.
    #[error("{address} cannot be reached: {reason}")]
    Unreachable {
        /// Address of the server.
        address: Address,
        /// Reason of the operating system or the protocol.
        reason: String,
    },
    /// The connector has no login, so the command was not sent.
    #[error("cannot log in to {address}: {reason}")]
    NoLogin {
        /// Address of the server.
        address: Address,
        /// Reason of the connector.
        reason: String,
    },
    /// The command was written and may have been run.
    #[error("{address} did not answer: {reason}")]
    Unanswered {
        /// Address of the server.
        address: Address,
        /// Reason of the operating system or the protocol.
        reason: String,
    },
    /// The server answered with an error.
    #[error("{address} answered: {error}")]
    Refused {
        /// Address of the server.
        address: Address,
        /// Its error.
        error: RedisError,
    },
    /// No server holds the key's slot.
    #[error("no server of the cluster holds slot {0}")]
    Unassigned(u16),
}

/// An error that later callers get too, for a while.
pub(crate) struct TimedFailure {
    pub(crate) at: Instant,
    pub(crate) error: CommandError,
}

impl TimedFailure {
    pub(crate) fn now(error: CommandError) -> Self {
        Self {
            at: Instant::now(),
            error,
        }
    }
}

impl CommandError {
    /// Returns true if the server does not know the script's hash, for example after a fail-over.
    pub(crate) fn is_unknown_script(&self) -> bool {
        self.refusal() == Some(ServerErrorKind::NoScript)
    }

    /// Returns true if the server answered with an error that trying again does not resolve.
    pub fn is_refusal(&self) -> bool {
        use ServerErrorKind::{BusyLoading, ClusterDown, MasterDown, TryAgain};
        let passing = matches!(
            self.refusal(),
            Some(BusyLoading | ClusterDown | MasterDown | TryAgain)
        );
        matches!(self, Self::Refused { .. }) && !passing
    }

    /// Returns the server to which a cluster redirects the command.
    pub fn redirect_address(&self) -> Option<Address> {
        let Self::Refused { address, error } = self else {
            return None;
        };
        let mut next = Address::parse(error.redirect_node()?.0)?;
        // A server that does not know its own host omits it.
        if next.host.is_empty() {
            next.host.clone_from(&address.host);
        }
        Some(next)
    }

    /// Returns the kind of the server's error, if the answer was an error.
    pub fn refusal(&self) -> Option<ServerErrorKind> {
        match self {
            Self::Refused { error, .. } => match error.kind() {
                ErrorKind::Server(kind) => Some(kind),
                _ => None,
            },
            _ => None,
        }
    }
}
