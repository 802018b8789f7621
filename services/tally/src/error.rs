//! Errors of the stores that `tally` reads and writes.

/// Error of the ledger, the counters, the records or the broker.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StoreError {
    /// The ledger does not answer.
    #[error(transparent)]
    Ballots(#[from] ballots::Error),
    /// The counters do not answer.
    #[error(transparent)]
    Counters(#[from] task_states::Error),
    /// The records, which have the definitions and the numbers of accepted ballots, do not answer.
    #[error("{0}")]
    Records(String),
    /// A record cannot be decoded, for example because a newer version wrote it.
    #[error("{0}")]
    Unreadable(String),
    /// Work in several steps has ended early.
    #[error("{0}")]
    Interrupted(String),
}

impl StoreError {
    pub(crate) fn interrupted(reason: impl ToString) -> Self {
        Self::Interrupted(reason.to_string())
    }
}

impl From<blobs::Error> for StoreError {
    fn from(error: blobs::Error) -> Self {
        match error {
            blobs::Error::Corrupt { .. } => Self::Unreadable(error.to_string()),
            _ => Self::Records(error.to_string()),
        }
    }
}

impl From<tokio::task::JoinError> for StoreError {
    fn from(error: tokio::task::JoinError) -> Self {
        Self::interrupted(error)
    }
}
