//! Copies a result from a server.

use std::io::{self, Write};

use cli_base::{
    CommandResult,
    failure::{Exit, Failure},
};
use client::{ComputationResult, Error};
use futures::TryStreamExt as _;

/// Error while a result is copied.
pub enum CopyError {
    /// The result could not be read.
    Read(Error),
    /// The output could not be written.
    Write(io::Error),
}

impl CopyError {
    /// Returns the failure; `describe_write` converts an error of the output.
    pub fn describe(self, describe_write: impl Fn(io::Error) -> Failure) -> Failure {
        match self {
            Self::Read(Error::Unreachable { reason, .. }) => Failure::new(
                Exit::Unreachable,
                format!("the connection broke before the end of the result: {reason}"),
            )
            .hint("try again; nothing incomplete was saved"),
            Self::Read(error) => error.into(),
            Self::Write(error) => describe_write(error),
        }
    }
}

/// Writes a result as it arrives.
pub async fn copy_result(result: ComputationResult, output: &mut dyn Write) -> CommandResult {
    copy(result, output)
        .await
        .map_err(|error| error.describe(Failure::from))
}

/// Does the same, and leaves the wording of an error to the caller.
pub async fn copy(result: ComputationResult, output: &mut dyn Write) -> Result<(), CopyError> {
    let mut parts = result.into_stream();
    while let Some(part) = parts.try_next().await.map_err(CopyError::Read)? {
        output.write_all(&part).map_err(CopyError::Write)?;
    }
    output.flush().map_err(CopyError::Write)
}
