//! Options of the commands.

mod computation;
mod tasks;
mod teams;

pub use computation::{
    COMMON_RUN_OPTIONS, CleanOptions, ComputationOptions, ExplainOptions, PieceOptions,
    ResultOptions, SaveOptions, StopOptions,
};
pub use tasks::{
    DEFAULT_TIMEOUT, DeleteOptions, FailureReaction, ListOptions, LogsOptions, RevisionOptions,
    StatusOptions, WaitForOptions, WaitGoal, WaitOptions, parse_lifetime,
};
pub use teams::{LoginOptions, QueueOptions, UsageOptions};
