//! Runs one command over many inputs. `marea run` and the runner in pods use the same code, and no other service does.
//!
//! [`sources`] lists the pieces of a [run](pieces::RunDescription), `observe` and [`follow`] find their files, and the
//! [`planner`] decides which of them run. A [`PieceWorker`] runs each with an [`Executor`]. [`local`] does all of that on this computer.
//!
//! Everything here blocks. Queues and object storage belong to `runner` and `piece-store`, and stored formats to `pieces`.

mod batch;
mod clock;
mod execute;
pub mod follow;
mod join;
mod live_log;
pub mod local;
mod object_copy;
mod observe;
mod pacer;
mod packages;
pub mod planner;
pub mod sources;
mod tracker;
mod worker;
mod working_folder;

pub use batch::Batcher;
pub use execute::{
    CommandWatch, Executor, InputWriter, Job, ListLimit, PieceTrace, WatchPolicy, WatchSubject,
    share_threads,
};
pub use join::run_join;
pub use live_log::LiveLog;
pub use object_copy::ObjectSource;
pub use pacer::Pacer;
pub use packages::PythonEnvironment;
pub use tracker::{MAX_REPORTED_RUNNING, MAX_SOUGHT_FILES, MAX_STRAY_FILES, Tracker};
pub use worker::{MemoryLimit, Outcome, PieceWorker, WorkContext};
