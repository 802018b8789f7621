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
    /// The counters refused entries as too late, although their deadline had not passed here.
    #[error(
        "nothing can be counted, because tally's clock is behind that of Redis; synchronize the clocks"
    )]
    ClocksDiffer,
}

impl From<blobs::Error> for StoreError {
    fn from(error: blobs::Error) -> Self {
        Self::Records(error.to_string())
    }
}
