//! Runs one command over many inputs. `marea run` and the runner in pods use the same code.
//!
//! A [`RunDescription`] says what to do. [`sources`] lists the pieces, and [`plan`] decides which of them run. A
//! [`Template`] turns each into a command, which a [`PieceWorker`] runs with an [`Executor`]. The outputs of a piece go into a *bundle*, a
//! file of many outputs, and its [`Record`] says where they are. [`results`] reads them back in the order of the pieces.
//! [`local`] keeps all of this in a folder on this computer.
//!
//! Everything here blocks. Queues and object storage belong to `runner` and `piece-store`.

mod attempts;
mod batch;
mod bundle;
mod cost;
mod description;
pub mod earlier_starts;
mod error;
mod execute;
pub mod follow;
pub mod format;
mod frames;
mod input;
mod journal;
mod kind;
mod list;
mod live;
pub mod local;
mod merge;
mod object_copy;
pub mod packages;
mod pattern;
pub mod plan;
mod record;
pub mod results;
mod save;
mod secrets;
mod seen;
mod signature;
pub mod sources;
mod status;
pub mod stored;
mod template;
mod text;
mod tracker;
mod worker;

pub use attempts::{Attempts, ExitCodes, Pacer, Rate};
pub use batch::Batcher;
pub use bundle::{BundleWriter, Bundles, open_whole};
pub use cost::RunCost;
pub use description::{MAX_BATCH_PIECES, PieceCommands, PythonFunction, Reuse, RunDescription, Source, Step, Work};
pub use error::{Error, IoContext, Result};
pub use execute::{Executor, InputWriter, Job, remove_folder, share_threads};
pub use input::{Chunk, PieceInput};
pub use journal::{Journal, JournalIndex};
pub use kind::PieceKind;
pub use list::{ListedPiece, MAX_PIECES, Piece, PieceId, PieceList};
pub use live::{LiveLog, PieceTail, RunningPiece, StreamTail};
pub use merge::{Conflict, FileMerger};
pub use object_copy::{ObjectSource, ObjectVersion};
pub use record::{BatchPlace, Ending, Extent, OutputFile, OutputFolder, Record, Start};
pub use save::{FileSink, Permissions, SaveReport, Saver};
pub use secrets::{MIN_MASKED_BYTES, Masker};
pub use seen::{Change, Fingerprint, SeenPath, Usage};
pub use signature::{Signature, hash_value};
pub use status::{
    EarlierResult, ErrorOutput, FailedPiece, LargePieces, Phase, ResultFile, RunStatus, STOPPED, WorkerSample,
};
pub use template::{
    CommandLine, Folders, Invocation, Template,
    names::{GPU_VARIABLE, WORKER_VARIABLE},
};
pub use text::RawText;
pub use tracker::{MAX_REPORTED_RUNNING, Tracker};
pub use worker::{MemoryLimit, Outcome, PieceWorker, WorkContext};
