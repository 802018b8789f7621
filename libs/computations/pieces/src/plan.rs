//! What the planner of `piece-engine` compares, and what it remembers between the starts of a run.
//!
//! What all pieces depend on is the run's [`Signature`]. The results of one signature and one environment form an
//! *edition*, and the [`History`] keeps a few editions. Within an edition, a piece is reused if the paths in its record
//! are unchanged: those that it was [observed](crate::observed) to use, or else those that its command names.

mod cause;
mod history;
mod writers;

pub use self::{
    cause::{Cause, CauseKind},
    history::{Edition, EditionId, History},
    writers::Writers,
};
use crate::{
    ListedPiece, RawText, Record, SeenPath, Signature,
    observed::{Observation, SetId},
};

/// What all pieces depend on now.
#[derive(Debug, Clone, Default)]
pub struct Basis {
    /// The signature.
    pub signature: Signature,
    /// Hash of the signature without programs and scripts. An observed result lists those that it has used, so it counts in
    /// every edition with the same settings. `None` on a cluster.
    pub settings: Option<u64>,
    /// Hash of the variables that count; 0 on a cluster. It only selects the edition, because each record has its own.
    pub variables: u64,
}

/// Shows the planner the files of the pieces: on a disk, or in an upload.
pub trait FileView {
    /// Returns the paths that a piece names now, sorted. `earlier` may save the reading of unchanged files.
    fn read_named(&self, listed: &ListedPiece, earlier: &[SeenPath]) -> Vec<SeenPath>;

    /// Returns the stamp that a record of format 1 has if the input of its piece is unchanged.
    fn stamp_format1(&self, listed: &ListedPiece) -> u64;

    /// Finds an output of a piece that its record does not list, and that is gone or changed.
    fn find_lost_output(&self, _record: &Record) -> Option<Cause> {
        None
    }

    /// Compares what a piece was observed to use with the files of now. With `keeps_shared`, a change counts only if it
    /// concerns this piece alone.
    fn check_observed(
        &self,
        _: &ListedPiece,
        _: &Observation,
        _keeps_shared: bool,
    ) -> Result<ObservationCheck, Cause> {
        Err(Cause::without_path(CauseKind::Unrecorded))
    }

    /// Finds a change that no path of a record shows: of a variable, or in the working folder of an unobserved piece.
    fn find_change_around(&self, _: &Record) -> Option<Cause> {
        None
    }

    /// Finds a file of the user that a piece has edited in place, and that still has an edit, if the variables differ.
    fn find_edited_input(&self, _: &Record) -> Option<(RawText, Cause)> {
        None
    }

    /// Returns the set with the variables of this start.
    fn environment(&self) -> Option<SetId> {
        None
    }

    /// Notes that a record counts.
    fn note_reuse(&self, _record: &Record) {}
}

/// An observation that still holds.
#[derive(Debug, Clone, Default)]
pub struct ObservationCheck {
    /// The observation with the states of now, if those differ.
    pub renewed: Option<Observation>,
    /// A change that was passed over.
    pub kept: Option<Cause>,
}
