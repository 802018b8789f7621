//! Decides which pieces run, and says why. The same for this computer and for a cluster; does no I/O.

mod causes;
#[cfg(test)]
mod tests;

use std::collections::HashSet;

use pieces::{
    ExitCodes, ListedPiece, PieceInput, Record, Reuse, SeenPath, Start, Usage,
    format::format_count,
    plan::{Basis, Cause, CauseKind, EditionId, History, Observer, Writers},
};

use self::causes::{Causes, compare_paths};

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
    /// The first pieces of an earlier batch. Their results count only if all others follow.
    open_batch: Vec<(ListedPiece, Decision)>,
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
        let latest =
            history.find_latest(with_results, |_| true).map(|latest| (latest.id, latest.explain_change(basis)));
        let matching = history.find_latest(with_results, |edition| edition.explain_change(basis).is_none());
        let is_complete = matching.is_some_and(|edition| edition.completed.is_some());
        let matching = matching.map(|edition| edition.id);
        let other =
            history.find_nearest(with_results, basis).filter(|_| reuse == Reuse::DespiteChanges && !is_complete);
        let other = other.and_then(|other| Some((other.id, other.explain_change(basis)?)));
        let donor = other.as_ref().map(|(id, _)| *id);
        let (chosen, opening) = match (reuse, matching, other, latest) {
            (_, _, _, None) => (None, None),
            (Reuse::Nothing, ..) => (None, Some("everything runs again, because of --again".to_owned())),
            (_, _, Some((other, change)), _) => {
                let id = matching.filter(|id| with_results.contains(id)).unwrap_or(other);
                (Some(id), Some(format!("the earlier results count because of --keep-results, although {change}")))
            }
            (_, Some(id), _, Some((_, Some(_)))) if with_results.contains(&id) => {
                (Some(id), Some("an earlier start had this command and these scripts, so its results count".to_owned()))
            }
            (_, Some(id), _, Some((latest, _))) if id == latest => (Some(id), None),
            (_, _, _, Some((_, change))) => {
                (None, change.map(|change| format!("everything runs again, because {change}")))
            }
        };
        let edition = history.begin_start(chosen, with_results, basis, start);
        if reuse == Reuse::Nothing {
            history.forget_logs(edition);
        }
        let writers = history.open_writers(edition);
        let is_explained = chosen.is_none();
        Self {
            history,
            edition,
            donor,
            reuse,
            writers,
            opening,
            is_explained,
            causes: Causes::default(),
            kept: None,
            lacks_outputs: None,
            ok_exits: ExitCodes::default(),
            open_batch: vec![],
        }
    }

    /// Sets the exit codes with which an earlier result counts.
    #[must_use]
    pub fn with_ok_exits(self, ok_exits: ExitCodes) -> Self {
        Self { ok_exits, ..self }
    }

    /// Decides about the next piece of the list. `earlier` has its records of all editions, the newest first. Returns
    /// the decisions that are final now, in their order: those about an earlier batch wait for its last piece.
    pub fn add_piece(
        &mut self,
        listed: ListedPiece,
        earlier: Vec<Record>,
        observer: &dyn Observer,
    ) -> Vec<(ListedPiece, Decision)> {
        let newest = earlier.iter().find(|record| record.edition == self.edition && record.is_success());
        let decision = match newest.is_some_and(|record| self.history.is_discredited(record.start)) {
            true => {
                self.causes.add(Cause::without_path(CauseKind::Failed));
                Decision::Run
            }
            false => self.decide(&listed, earlier, observer),
        };
        let locate = |decision: &Decision| decision.record().and_then(|record| Some((record.start, record.batch?)));
        let Some((start, place)) = locate(&decision) else {
            let mut decisions = self.end_list();
            decisions.push((listed, decision));
            return decisions;
        };
        let first = self.open_batch.first().and_then(|(_, decision)| locate(decision));
        let continues = first.is_some_and(|(other, first)| (other, first.key) == (start, place.key))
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
        self.open_batch.iter().for_each(|_| self.causes.add(Cause::without_path(CauseKind::BatchChanged)));
        self.open_batch.drain(..).map(|(listed, _)| (listed, Decision::Run)).collect()
    }

    /// Decides about all pieces of a list, and visits the decisions in their order.
    pub fn decide_all(
        &mut self,
        pieces: impl Iterator<Item = pieces::Result<(ListedPiece, Vec<Record>)>>,
        observer: &dyn Observer,
        mut visit: impl FnMut(ListedPiece, Decision) -> pieces::Result<()>,
    ) -> pieces::Result<()> {
        for piece in pieces {
            let (listed, earlier) = piece?;
            self.add_piece(listed, earlier, observer)
                .into_iter()
                .try_for_each(|(listed, decision)| visit(listed, decision))?;
        }
        self.end_list().into_iter().try_for_each(|(listed, decision)| visit(listed, decision))
    }

    /// Returns what is known about writers before any piece is decided.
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

    fn decide(&mut self, listed: &ListedPiece, earlier: Vec<Record>, observer: &dyn Observer) -> Decision {
        earlier.first().iter().for_each(|record| self.writers.remember(record));
        let donated = earlier
            .iter()
            .find(|record| Some(record.edition) == self.donor && record.is_success())
            .filter(|record| !self.history.is_discredited(record.start))
            .cloned();
        let mut own = earlier.into_iter().filter(|record| record.edition == self.edition).peekable();
        let without_result = Cause::without_path(if own.peek().is_some() { CauseKind::Failed } else { CauseKind::New });
        let has_failed = own.peek().is_some_and(|newest| !newest.is_success());
        let checked = match own.find(Record::is_success).or(donated) {
            Some(record) => self.check_record(listed, record, observer),
            None => Err(without_result.clone()),
        };
        checked.unwrap_or_else(|cause| {
            self.causes.add(if has_failed { without_result } else { cause });
            Decision::Run
        })
    }

    fn check_record(
        &mut self,
        listed: &ListedPiece,
        record: Record,
        observer: &dyn Observer,
    ) -> Result<Decision, Cause> {
        if record.is_format1 && record.stamp != observer.stamp_format1(listed) {
            return Err(Cause { kind: CauseKind::Format1, path: listed.piece.value().clone() });
        }
        if record.input_version != listed.input.as_ref().map_or(0, PieceInput::version) {
            return Err(Cause::without_path(CauseKind::InputChanged));
        }
        if !self.ok_exits.contains(record.exit_code) {
            return Err(Cause::without_path(CauseKind::ExitCode));
        }
        let now = observer.observe(listed, &record.seen);
        let mut is_kept = false;
        if !record.is_format1 {
            observer.find_lost_output(&record).map_or(Ok(()), Err)?;
            let changes = compare_paths(&record.seen, &now, &self.writers);
            for (cause, is_shared) in changes {
                if self.reuse != Reuse::DespiteChanges || !is_shared || cause.is_about_output() {
                    return Err(cause);
                }
                self.kept.get_or_insert((0, cause)).0 += u32::from(!is_kept);
                is_kept = true;
            }
        }
        self.lacks_outputs = Some(self.lacks_outputs != Some(false) && has_unknown_output(&record, &now));
        let seen = refresh_paths(&record, now, is_kept, &self.writers);
        Ok(match seen == record.seen && !record.is_format1 && record.edition == self.edition {
            true => Decision::Reuse(record),
            false => Decision::Refresh(Record { seen, edition: self.edition, is_format1: false, stamp: 0, ..record }),
        })
    }

    /// Returns what is known about writers, and why pieces run.
    pub fn finish(self, uses_index: bool) -> (Writers, Vec<String>) {
        let mut notes: Vec<String> = self.opening.into_iter().collect();
        notes.extend(self.kept.map(|(count, cause)| {
            format!("--keep-results keeps {}, although {}", format_count(count, "result"), cause.describe(false))
        }));
        if self.lacks_outputs == Some(true) && self.writers.logs.is_empty() {
            notes.push(UNKNOWN_OUTPUTS.to_owned());
        }
        if !self.is_explained {
            notes.extend(self.causes.describe(uses_index));
        }
        (self.writers, notes)
    }
}

/// Returns true for a piece that has read a file without any visible result, as `gzip -k {}` does.
fn has_unknown_output(record: &Record, now: &[SeenPath]) -> bool {
    let is_silent = record.stdout.bytes == 0 && record.files.is_empty() && !record.is_format1;
    is_silent
        && record.seen.iter().all(|seen| seen.change == pieces::Change::None)
        && now.iter().all(|seen| seen.usage != Usage::SharedFolder)
        && now.iter().any(|seen| seen.usage == Usage::Input)
}

/// Returns the paths of a record that counts, with their states of now.
fn refresh_paths(record: &Record, now: Vec<SeenPath>, is_kept: bool, writers: &Writers) -> Vec<SeenPath> {
    let refresh = |now: SeenPath| match pieces::find_seen(&record.seen, &now.path) {
        Some(old) if !now.usage.has_content() || writers.is_log(old) => Some(old.clone()),
        Some(old) if is_kept && old.change == pieces::Change::Unexplained => now.state.map(|_| now),
        Some(old) => Some(SeenPath { change: old.change, ..now }),
        None if writers.is_log(&now) || now.usage == Usage::Unfollowed => None,
        None => now.state.filter(|_| now.usage.has_content() || (record.is_format1 && !now.is_shared)).map(|_| now),
    };
    now.into_iter().filter_map(refresh).collect()
}

/// Finds a result of `--join` that still counts. `earlier` has its records, and `stamp` is that of a new one.
pub fn find_joined(earlier: Vec<Record>, stamp: u64, observe: impl Fn(&[SeenPath]) -> Vec<SeenPath>) -> Option<Record> {
    let record = earlier.into_iter().find(|record| record.is_success() && record.stamp == stamp)?;
    compare_paths(&record.seen, &observe(&record.seen), &Writers::default()).is_empty().then_some(record)
}
