//! Decides whether one of the earlier records of a piece, or of `--join`, still counts.

use std::cmp::Reverse;

use pieces::{
    Error, ListedPiece, PieceId, PieceInput, Record, Reuse, RunOptions, SeenPath,
    plan::{Cause, CauseKind, FileView, ObservationCheck, Writers},
};

use super::{
    Decision, Planner,
    causes::{compare_paths, has_unknown_output, refresh_paths},
};

impl Planner {
    pub(super) fn decide(
        &mut self,
        listed: &ListedPiece,
        earlier: Vec<Record>,
        files: &dyn FileView,
    ) -> pieces::Result<Decision> {
        if let Some(record) = earlier.first() {
            self.writers.remember(record);
        }

        let newest = earlier.iter().find(|record| record.edition == self.edition);
        let has_failed = newest.is_some_and(|newest| !newest.is_success());
        let mut cause = has_failed.then(|| Cause::without_path(CauseKind::Failed));
        let mut successes: Vec<Record> = earlier.into_iter().filter(Record::is_success).collect();
        successes.retain(|record| !self.history.is_repeated(record));
        if successes
            .extract_if(.., |record| self.history.is_discredited(record.start))
            .count()
            > 0
        {
            cause = Some(Cause::without_path(CauseKind::Failed));
        }

        let edited = successes
            .first()
            .and_then(|record| files.find_edited_input(record));
        let own = successes
            .iter()
            .position(|record| record.edition == self.edition);
        let first = own
            .or_else(|| {
                successes
                    .iter()
                    .position(|record| Some(record.edition) == self.donor)
            })
            .map(|position| successes.remove(position));
        successes.retain(|record| {
            record.edition != self.edition && self.history.may_adopt(record, self.edition)
        });
        successes.sort_by_key(|record| Reverse(self.history.rank(record)));

        let first =
            first.map(|record| (record.edition != self.edition || self.keeps_edition, record));
        let others = successes.into_iter().map(|record| (false, record));
        for (is_kept, record) in first.into_iter().chain(others) {
            match self.check_record(listed, record, is_kept, files) {
                Ok(decision) => {
                    self.opening
                        .take_if(|_| std::mem::take(&mut self.is_explained));
                    return Ok(decision);
                }
                Err(found) => _ = cause.get_or_insert(found),
            }
        }

        if let Some((path, cause)) = edited
            && self.reuse == Reuse::Unchanged
        {
            return Err(Error::invalid(
                format!(
                    "a piece would edit {path} a second time, because {}",
                    cause.describe(false)
                ),
                "add --keep-results or --ignore with the variable; to edit again, restore the files first, or add --again",
            ));
        }
        self.causes
            .add(cause.unwrap_or(Cause::without_path(CauseKind::New)));
        Ok(Decision::Run)
    }

    /// With `is_of_kept_edition`, the record is a candidate only because of `--keep-results`.
    fn check_record(
        &mut self,
        listed: &ListedPiece,
        mut record: Record,
        is_of_kept_edition: bool,
        files: &dyn FileView,
    ) -> Result<Decision, Cause> {
        if record.is_format1 && record.stamp != files.stamp_format1(listed) {
            return Err(Cause::new(CauseKind::Format1, listed.piece.value()));
        } else if record.input_version != listed.input.as_ref().map_or(0, PieceInput::version) {
            return Err(Cause::without_path(CauseKind::InputChanged));
        } else if !self.ok_exits.contains(record.exit_code) {
            return Err(Cause::without_path(CauseKind::ExitCode));
        } else if self.needs_observation && !record.is_fully_observed() {
            return Err(Cause::without_path(CauseKind::Unobserved));
        } else if self.pipefail && record.pipe_error.is_some() {
            return Err(Cause::without_path(CauseKind::PipeError));
        }

        let keeps_shared = self.reuse == Reuse::DespiteChanges;
        let around = files.find_change_around(&record);
        if let Some(cause) = around
            .as_ref()
            .filter(|cause| cause.is_about_variables() && !keeps_shared)
        {
            return Err(cause.clone());
        }

        let observed = record
            .observed
            .as_ref()
            .map(|observed| files.check_observed(listed, observed, keeps_shared));
        let ObservationCheck { renewed, mut kept } = observed.transpose()?.unwrap_or_default();
        let seen = if record.is_fully_observed() {
            vec![]
        } else {
            self.check_named(listed, &record, &mut kept, files)?
        };
        if let Some(cause) = around {
            if !keeps_shared {
                return Err(cause);
            }
            kept.get_or_insert(cause);
            record.environment = files.environment();
            record.kept_at = self.start;
        }

        let is_kept = kept.is_some() || is_of_kept_edition;
        if !is_of_kept_edition && let Some(cause) = kept {
            self.kept.get_or_insert((0, cause)).0 += 1;
        }
        let kept_changes = record.kept_changes + u32::from(is_kept);
        if record.kept_changes > 0 {
            self.kept_earlier += 1;
            self.kept_changes = self.kept_changes.max(kept_changes);
        }
        let is_current = seen == record.seen && renewed.is_none() && !is_kept;
        if is_current && !record.is_format1 && record.edition == self.edition {
            return Ok(Decision::Reuse(record));
        }
        Ok(Decision::Refresh(Record {
            seen,
            observed: renewed.map(Box::new).or(record.observed),
            kept_changes,
            edition: self.edition,
            is_format1: false,
            stamp: 0,
            ..record
        }))
    }

    /// Compares the paths that the command names, and returns them with their states of now. `kept` gets a change that
    /// `--keep-results` passes over.
    fn check_named(
        &mut self,
        listed: &ListedPiece,
        record: &Record,
        kept: &mut Option<Cause>,
        files: &dyn FileView,
    ) -> Result<Vec<SeenPath>, Cause> {
        let now = files.read_named(listed, &record.seen);
        if !record.is_format1 {
            files.find_lost_output(record).map_or(Ok(()), Err)?;
            for (cause, is_shared) in compare_paths(&record.seen, &now, &self.writers) {
                if self.reuse != Reuse::DespiteChanges || !is_shared || cause.is_about_output() {
                    return Err(cause);
                }
                kept.get_or_insert(cause);
            }
        }

        self.lacks_outputs =
            Some(self.lacks_outputs != Some(false) && has_unknown_output(record, &now));
        Ok(refresh_paths(record, now, kept.is_some(), &self.writers))
    }
}

/// Finds a result of `--join` that still counts. `earlier` has its records, and `stamp` is that of a new one. The error has
/// the reason if the results of the pieces are the same.
pub fn find_joined(
    earlier: Vec<Record>,
    stamp: u64,
    options: &RunOptions,
    read_named: impl Fn(&[SeenPath]) -> Vec<SeenPath>,
    files: &dyn FileView,
) -> Result<Record, Option<Cause>> {
    let record = earlier
        .into_iter()
        .find(|record| record.is_success() && record.stamp == stamp)
        .ok_or(None)?;
    if options.pipefail && record.pipe_error.is_some() {
        return Err(Some(Cause::without_path(CauseKind::PipeError)));
    }

    let listed = ListedPiece {
        id: PieceId::JOIN,
        ..ListedPiece::default()
    };
    let observed = record
        .observed
        .as_ref()
        .map(|observed| files.check_observed(&listed, observed, false));
    let renewed = observed.transpose()?.and_then(|check| check.renewed);
    if !record.is_fully_observed() {
        let changes = compare_paths(&record.seen, &read_named(&record.seen), &Writers::default());
        if let Some((cause, _)) = changes.into_iter().next() {
            return Err(Some(cause));
        }
    }

    let mut environment = record.environment;
    if let Some(cause) = files.find_change_around(&record) {
        if !options.keep_results {
            return Err(Some(cause));
        }
        environment = files.environment();
    }
    Ok(Record {
        observed: renewed.map(Box::new).or(record.observed),
        environment,
        ..record
    })
}
