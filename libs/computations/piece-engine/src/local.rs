//! Runs the pieces on this computer, and keeps them in a [folder](pieces::local).

mod explain;
mod feed;
mod files;
mod folder_files;
mod join;
mod memory;
mod packages;
mod pool;
mod run;
mod split;
mod start;
mod stream;
mod tails;
mod work;

pub use explain::{ExplainedPath, PathUse, RunInspector};
pub use packages::LocalPackages;
pub use run::{LocalPaths, LocalPieces, LocalRun, MAX_WORKERS, Stop};
