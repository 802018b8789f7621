//! Code that `task-states` and `counters` share. Both store data that may be lost, in Redis or the embedded database.

mod connect;
mod incarnation;
mod measure;
mod write_refusal;

pub use connect::{ConnectError, open_client};
pub use incarnation::read_incarnation;
pub use measure::measure;
use redis_client::CommandError;
pub use write_refusal::find_write_refusal;

/// The store did not answer. Trying again may help.
#[derive(Debug, Clone, thiserror::Error)]
#[error("the state store did not answer: {0}")]
pub struct Error(pub String);

impl From<CommandError> for Error {
    fn from(error: CommandError) -> Self {
        Self(error.to_string())
    }
}

impl From<embedded::Error> for Error {
    fn from(error: embedded::Error) -> Self {
        Self(error.to_string())
    }
}
