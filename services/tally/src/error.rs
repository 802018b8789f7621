//! Errors of the stores that `tally` reads and writes.

/// Error of the ledger, the counters or the records.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StoreError {
    /// The ledger does not answer.
    #[error(transparent)]
    Ballots(#[from] ballots::Error),
    /// The counters do not answer.
    #[error(transparent)]
    Counters(#[from] task_states::Error),
    /// Definitions or numbers of accepted ballots cannot be read.
    #[error("{0}")]
    Records(String),
    /// Work in several steps has ended early.
    #[error("{0}")]
    Interrupted(String),
}

impl From<blobs::Error> for StoreError {
    fn from(error: blobs::Error) -> Self {
        Self::Records(error.to_string())
    }
}

impl From<tokio::task::JoinError> for StoreError {
    fn from(error: tokio::task::JoinError) -> Self {
        Self::Interrupted(error.to_string())
    }
}
