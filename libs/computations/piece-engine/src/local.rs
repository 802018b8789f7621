//! Runs the pieces on this computer, and keeps them in a [folder](pieces::local).

mod feed;
mod memory;
mod packages;
mod pool;
mod run;
mod start;
mod stream;
mod tails;
mod work;

pub use packages::LocalPackages;
pub use run::{LocalPieces, LocalRun, MAX_WORKERS, Stop};
