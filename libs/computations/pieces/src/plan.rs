//! What the planner of `piece-engine` compares, and what it remembers between the starts of a run.
//!
//! What all pieces depend on is the run's [`Signature`]. The results of one signature form an *edition*, and the
//! [`History`] keeps a few editions. Within an edition, a piece is reused if the paths in its record are unchanged.

mod cause;
mod history;
mod writers;

pub use self::{
    cause::{Cause, CauseKind},
    history::{Edition, EditionId, History},
    writers::Writers,
};
use crate::{ListedPiece, Record, SeenPath, Signature};

/// What all pieces depend on now.
#[derive(Debug, Clone, Default)]
pub struct Basis {
    /// The signature.
    pub signature: Signature,
    /// The signature as format 1 would have computed it, if the history has such an edition.
    pub format1: Option<Signature>,
}

/// Shows the planner the files of the pieces: on a disk, or in an upload.
pub trait Observer {
    /// Returns the paths that a piece names now, sorted. `earlier` may save the reading of unchanged files.
    fn observe(&self, listed: &ListedPiece, earlier: &[SeenPath]) -> Vec<SeenPath>;

    /// Returns the stamp that a record of format 1 has if the input of its piece is unchanged.
    fn stamp_format1(&self, listed: &ListedPiece) -> u64;

    /// Finds an output of a piece that its record does not list, and that is gone or changed.
    fn find_lost_output(&self, _record: &Record) -> Option<Cause> {
        None
    }
}
