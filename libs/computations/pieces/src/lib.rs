//! What a run is: its options, commands, records, status and results, and their stored formats.
//!
//! A [`RunDescription`] says what to do, and a [`Template`] turns each piece into a command. The outputs of a piece go
//! into a *bundle*, a file of many outputs, and its [`Record`] says where they are. [`results`] reads them back in the
//! order of the pieces. [`local`] keeps all of this in a folder on this computer.
//!
//! Several services use this crate, so code that lists, plans or starts pieces belongs in `piece-engine`.

mod attempts;
mod bundle;
mod cost;
mod description;
pub mod earlier_starts;
mod error;
pub mod format;
mod frames;
mod input;
mod journal;
mod kind;
mod list;
mod live;
pub mod local;
mod merge;
mod object;
pub mod observed;
pub mod options;
mod origin;
pub mod packages;
pub mod pattern;
pub mod plan;
mod record;
mod remove;
pub mod results;
mod save;
mod secrets;
mod seen;
mod signature;
pub mod sources;
mod status;
pub mod stored;
pub mod template;
mod text;

pub use attempts::{Attempts, ExitCodes, Rate};
pub use bundle::{BundleWriter, Bundles, OutputJoiner, open_whole};
pub use cost::RunCost;
pub use description::{
    MAX_BATCH_PIECES, PieceCommands, PythonFunction, Reuse, RunDescription, Source, Step, Work,
};
pub use error::{Error, IoContext, Result};
pub use frames::FileCursor;
pub use input::{Chunk, PieceInput};
pub use journal::{Journal, JournalIndex};
pub use kind::PieceKind;
pub use list::{
    ListedPiece, MAX_LIST_BYTES, MAX_PIECES, MAX_VALUE_BYTES, Piece, PieceCounter, PieceId,
    PieceList, check_count,
};
pub use live::{PieceTail, RunningPiece, StreamTail};
pub use merge::{Conflict, FileMerger};
pub use object::{OBJECT_FOLDER, ObjectVersion, locate_copy};
pub use options::{Parsed, RunOptions};
pub use origin::Origin;
pub use record::{BatchPlace, Ending, Extent, OutputFile, OutputFolder, Record, Start};
pub use remove::remove_folder;
pub use save::{FileSink, Permissions, SaveReport, Saver};
pub use secrets::{MIN_MASKED_BYTES, Masker};
pub use seen::{Change, Fingerprint, SeenPath, Usage, WRITE_BITS, find_seen};
pub use signature::{Signature, hash_value};
pub use status::{
    EarlierResult, ErrorOutput, FailedPiece, LargePieces, Phase, PipeErrors, ResultFile, RunStatus,
    STOPPED, WorkerSample,
};
pub use template::{
    CommandLine, Folders, Invocation, Template,
    names::{GPU_VARIABLE, WORKER_VARIABLE},
};
pub use text::{RawText, find_last_lines, is_binary, list_texts};
