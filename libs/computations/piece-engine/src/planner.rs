//! Decides which pieces run, and says why. The same for this computer and for a cluster; does no I/O.
//!
//! Each piece of a batch has a piece record, and the first one holds the outputs. They are reused only if they still
//! follow each other, so a new piece breaks only one batch. Choosing the boundaries of batches by a hash of the values
//! would make most batches smaller than the user asked.

mod causes;
mod collisions;
mod records;
#[cfg(test)]
mod tests;

use std::collections::HashSet;

use pieces::{
    ExitCodes, ListedPiece, PieceCommands, Record, Reuse, RunDescription, Start,
    format::format_count,
    plan::{Basis, Cause, CauseKind, EditionId, FileView, History, Writers},
};

pub use self::records::find_joined;
use self::{causes::Causes, collisions::Collisions};

const AGAIN: &str = "everything runs again, because of --again";
const EARLIER_EDITION: &str =
    "an earlier start had this command and these scripts, so its results count";
const UNKNOWN_OUTPUTS: &str = "the reused pieces have printed nothing, and written no file that the command names; \
    if files that they wrote are gone, use --again";

/// What happens to a piece.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// It runs.
    Run,
    /// This record counts.
    Reuse(Record),
    /// This record counts. It has newer states of its paths than the stored one, and should replace that.
    Refresh(Record),
}

/// Plans one start.
pub struct Planner {
    history: History,
    edition: EditionId,
    /// Edition from which `--keep-results` takes the results that are missing.
    donor: Option<EditionId>,
    reuse: Reuse,
    writers: Writers,
    /// Sentence about the choice of the edition.
    opening: Option<String>,
    /// True if the opening explains all pieces that run.
    is_explained: bool,
    causes: Causes,
    /// Number of results that count only because of `--keep-results`, and a change that concerns the first.
    kept: Option<(u32, Cause)>,
    /// True while no reused piece has shown a result; `None` before the first.
    lacks_outputs: Option<bool>,
    ok_exits: ExitCodes,
    pipefail: bool,
    start: Start,
    /// True if the chosen edition has other programs or settings than this start, and counts for `--keep-results`.
    keeps_edition: bool,
    /// Number of reused results that `--keep-results` has kept before.
    kept_earlier: u32,
    /// The most changes that one of them has outlived.
    kept_changes: u32,
    /// True if only observed results count.
    needs_observation: bool,
    /// The first pieces of an earlier batch. Their results count only if all others follow.
    open_batch: Vec<(ListedPiece, Decision)>,
    collisions: Option<Collisions>,
}

impl Decision {
    /// Returns the record that counts.
    pub fn record(&self) -> Option<&Record> {
        match self {
            Self::Run => None,
            Self::Reuse(record) | Self::Refresh(record) => Some(record),
        }
    }
}

impl Planner {
    /// Chooses the edition of a start. `with_results` has the editions in which a piece has succeeded.
    pub fn new(
        mut history: History,
        with_results: &HashSet<EditionId>,
        basis: &Basis,
        reuse: Reuse,
        start: Start,
    ) -> Self {
        let latest = history.find_latest(with_results, |_| true);
        let is_old = latest.is_some_and(|latest| latest.lacks_variables(basis));
        let remedy = if is_old {
            "; --keep-results keeps the results"
        } else {
            ""
        };
        let latest = latest.map(|latest| latest.explain_change(basis));

        let matching = history.find_matching(with_results, basis);
        let is_complete = matching.is_some_and(|edition| edition.completed.is_some());
        let matching = matching.map(|edition| edition.id);
        let own = matching.filter(|id| with_results.contains(id));
        let mut donor = None;
        if reuse == Reuse::DespiteChanges && !is_complete {
            let nearest = history.find_nearest(with_results, basis);
            donor = nearest.and_then(|other| Some((other.id, other.explain_change(basis)?)));
        }

        let (mut chosen, mut opening) = match (latest, &donor) {
            (None, _) => (None, None),
            _ if reuse == Reuse::Nothing => (None, Some(AGAIN.to_owned())),
            (_, Some((other, change))) => {
                let opening = format!(
                    "the earlier results count because of --keep-results, although {change}"
                );
                (own.or(Some(*other)), Some(opening))
            }
            (Some(None), _) => (matching, None),
            (Some(Some(_)), _) if own.is_some() => (own, Some(EARLIER_EDITION.to_owned())),
            (Some(Some(change)), _) => {
                let opening = format!("everything runs again, because {change}{remedy}");
                (None, Some(opening))
            }
        };

        // Other variables get an edition of their own, so that the results come back with the earlier values.
        let is_explained = chosen.is_none();
        if reuse != Reuse::DespiteChanges
            && chosen.is_some_and(|id| history.has_other_variables(id, basis))
        {
            (chosen, opening) = (None, None);
        }

        let edition = history.begin_start(chosen, with_results, basis, start);
        if reuse == Reuse::Nothing {
            history.begin_again(basis, start);
        }
        let writers = history.open_writers(edition);
        Self {
            history,
            edition,
            keeps_edition: donor.is_some() && own.is_none(),
            donor: donor.map(|(id, _)| id),
            reuse,
            writers,
            opening,
            is_explained,
            causes: Causes::default(),
            kept: None,
            lacks_outputs: None,
            ok_exits: ExitCodes::default(),
            pipefail: false,
            start,
            kept_earlier: 0,
            kept_changes: 0,
            needs_observation: false,
            open_batch: vec![],
            collisions: None,
        }
    }

    /// Sets the exit codes with which an earlier result counts, within pipes and at their end. Also looks for files that
    /// two pieces name.
    #[must_use]
    pub fn for_run(self, run: &RunDescription, commands: &PieceCommands) -> Self {
        Self {
            collisions: Collisions::new(run, commands),
            ok_exits: ExitCodes::new(&run.options.ok_exit),
            pipefail: run.options.pipefail,
            ..self
        }
    }

    /// Lets only observed results count, because another Marea observes this one. It would not see the files of the others.
    #[must_use]
    pub fn within_observer(self) -> Self {
        Self {
            needs_observation: true,
            ..self
        }
    }

    /// Decides about the next piece of the list. `earlier` has its records of all editions, the newest first. Returns
    /// the decisions that are final now, in their order: those about an earlier batch wait for its last piece.
    pub fn add_piece(
        &mut self,
        listed: ListedPiece,
        earlier: Vec<Record>,
        files: &dyn FileView,
    ) -> pieces::Result<Vec<(ListedPiece, Decision)>> {
        if let Some(collisions) = &mut self.collisions {
            collisions.add(&listed);
        }

        let decision = self.decide(&listed, earlier, files)?;
        let decisions = self.add_to_batch(listed, decision);
        for record in decisions
            .iter()
            .filter_map(|(_, decision)| decision.record())
        {
            files.note_reuse(record);
        }
        Ok(decisions)
    }

    fn add_to_batch(
        &mut self,
        listed: ListedPiece,
        decision: Decision,
    ) -> Vec<(ListedPiece, Decision)> {
        let locate = |decision: &Decision| {
            decision
                .record()
                .and_then(|record| Some((record.start, record.batch?)))
        };
        let Some((start, place)) = locate(&decision) else {
            let mut decisions = self.end_list();
            decisions.push((listed, decision));
            return decisions;
        };

        let first = self
            .open_batch
            .first()
            .and_then(|(_, decision)| locate(decision));
        let continues = first
            .is_some_and(|(other, first)| (other, first.key) == (start, place.key))
            && place.position as usize == self.open_batch.len();
        let mut decisions = if continues { vec![] } else { self.end_list() };

        self.open_batch.push((listed, decision));
        if !continues && place.position > 0 {
            decisions.extend(self.end_list());
        } else if place.position + 1 == place.size {
            decisions.append(&mut self.open_batch);
        }
        decisions
    }

    /// Returns the decisions that still wait. These pieces run, because their batch is not complete.
    pub fn end_list(&mut self) -> Vec<(ListedPiece, Decision)> {
        let mut decisions = vec![];
        for (listed, _) in self.open_batch.drain(..) {
            self.causes
                .add(Cause::without_path(CauseKind::BatchChanged));
            decisions.push((listed, Decision::Run));
        }
        decisions
    }

    /// Decides about all pieces of a list, and visits the decisions in their order.
    pub fn decide_all(
        &mut self,
        pieces: impl Iterator<Item = pieces::Result<(ListedPiece, Vec<Record>)>>,
        files: &dyn FileView,
        mut visit: impl FnMut(ListedPiece, Decision) -> pieces::Result<()>,
    ) -> pieces::Result<()> {
        for piece in pieces {
            let (listed, earlier) = piece?;
            self.add_piece(listed, earlier, files)?
                .into_iter()
                .try_for_each(|(listed, decision)| visit(listed, decision))?;
        }
        self.end_list()
            .into_iter()
            .try_for_each(|(listed, decision)| visit(listed, decision))
    }

    /// Returns the reason if pieces run again for a variable, for a list whose length is not known yet.
    pub fn describe_changed_variables(&self) -> Option<String> {
        self.causes.describe_variables()
    }

    /// Returns the known writers before any piece is decided.
    pub fn open_writers(&self) -> Writers {
        self.history.open_writers(self.edition)
    }

    /// Returns the edition that new records belong to.
    pub fn edition(&self) -> EditionId {
        self.edition
    }

    /// Returns the history with this start. It must be stored before any record of the start.
    pub fn history(&self) -> &History {
        &self.history
    }

    /// Returns the known writers, and the reasons why pieces run.
    pub fn finish(self, uses_index: bool) -> (Writers, Vec<String>) {
        let mut notes: Vec<String> = self.opening.into_iter().collect();
        notes.extend(self.kept.map(|(count, cause)| {
            format!(
                "--keep-results keeps {}, although {}",
                format_count(count, "result"),
                cause.describe(false)
            )
        }));

        if self.kept_earlier > 0 && self.reuse == Reuse::DespiteChanges {
            notes.push(format!(
                "warning: --keep-results has now kept {} despite {}; if it is part of a script, remove it there, and add --again once",
                format_count(self.kept_earlier, "result"),
                format_count(self.kept_changes, "edit")
            ));
        }

        if self.lacks_outputs == Some(true) && self.writers.logs.is_empty() {
            notes.push(UNKNOWN_OUTPUTS.to_owned());
        }
        if !self.is_explained {
            notes.extend(self.causes.describe(uses_index));
        }
        notes.extend(self.collisions.and_then(|collisions| collisions.warning));

        (self.writers, notes)
    }
}
