//! Options of the commands.

mod computation;
mod tasks;

pub use computation::{ComputationOptions, PieceOptions, ResultOptions, SaveOptions};
pub use tasks::{
    DEFAULT_TIMEOUT, DeleteOptions, FailureReaction, ListOptions, LogsOptions, RevisionOptions, StatusOptions,
    WaitOptions,
};
