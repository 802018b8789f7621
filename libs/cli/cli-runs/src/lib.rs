//! The commands of the light `marea`: they run computations, and follow, stop, fetch and delete runs and tasks.
//!
//! They talk to a server only through `client`. Runs on this computer are the work of the crate `pieces`.

mod applications;
mod bucket;
pub mod clean;
pub mod delete;
mod download;
pub mod explain;
pub mod find;
mod kept_claims;
pub mod list;
pub mod login;
pub mod logs;
pub mod options;
pub mod plan;
pub mod problems;
pub mod progress;
pub mod queue;
pub mod result;
pub mod run;
pub mod runs;
pub mod status;
pub mod stop;
pub mod usage;
pub mod wait;
