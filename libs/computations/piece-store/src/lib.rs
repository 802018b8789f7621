//! The files of computations in object storage, shared by the runner and `cluster-applier`.
//!
//! ```text
//! marea-<task>/run/
//!     state.json                editions, and the size of the latest plan
//!     image.json                digest that the image's tag stands for, and the containers that have it
//!     status.json               progress
//!     pieces/<start>/<number>   1,000 pieces with their records, in order
//!     pieces/<start>/spare-<n>  earlier results that this plan does not use
//!     inbox/<id>                records that the coordinator has not filed yet
//!     bundles/<number>          outputs
//!     workers/<pod>             sign of life, with the pieces that the worker holds
//!     unchecked/<pod>           the worker's process of `--persistent` may still print a late line
//!     live/<start>-<piece>-<n>  latest outputs of a piece, or of a batch of n, that runs or was interrupted
//!     deaths/<mark>.<cause>     a worker was killed or evicted while it ran a step
//!     leases/<id>               renewed by a coordinator
//!     stops/<start>             asks for the end of a start
//!     packages/<hash>           versions of the Python packages for one list of requirements
//! marea-uploads/<tenant>/
//!     lists/<id>                files of an upload
//!     parts/<SHA-256>
//!     uses/<task>/<id>          keeps a list as long as the task
//!     claims/<id>               written whenever a task takes the list
//!     sweeps/<id>               exists while parts are deleted
//! ```

mod control;
mod deaths;
mod earlier;
mod folder;
mod full_storage;
mod image;
mod reader;
mod run;
mod tails;
mod uploaded_file;
mod uploads;

pub use deaths::{Death, DeathCause, Mark, STORAGE_FULL_MARK};
pub use folder::StoreFolder;
pub use full_storage::{STORAGE_FULL, is_storage_full};
pub use image::StartImage;
pub use reader::RemoteData;
pub use run::{
    CHUNK_PIECES, Heartbeat, MAX_CHUNK_NAME_BYTES, MAX_CHUNK_VALUE_BYTES, Report, RunState,
    RunStore, count_name_bytes, refuse_names,
};
pub use uploaded_file::UploadedFile;
pub use uploads::{UploadError, UploadStore};
