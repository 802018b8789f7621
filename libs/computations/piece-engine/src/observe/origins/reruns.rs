//! Reports a piece that runs again among files that differ from those of a fresh folder.

use std::collections::HashSet;

use pieces::{
    RawText,
    local::VersionKind,
    observed::{Observation, ObservedPath, PathState},
    plan::{Cause, CauseKind},
};

use super::{Carrier, Execution, OWN_RUN, WrittenFile, locate_parent, verdicts::describe_change};
use crate::observe::{ObservedFiles, hash_quickly, places::is_named_log, uses::ReadUses};

impl ObservedFiles {
    /// Finds a file of the user that a piece has edited in place, and that still has an edit.
    pub fn find_edited_input(&self, observation: &Observation) -> Option<RawText> {
        let edited = observation.paths.iter().find(|ObservedPath(path, state)| {
            matches!(state, PathState::Output(_))
                && self
                    .states
                    .read_path(path.as_path())
                    .and_then(|now| self.origins().find_current(path, now))
                    .is_some_and(|now| !now.file().edited.is_empty() && !now.file().is_created())
        })?;
        Some(edited.0.clone())
    }

    pub(super) fn note_own_output(&self, path: &RawText) {
        self.add_file_note("own output", path, || {
            let verb = self.origins().advise_removal(path);
            format!("warning: a piece that ran again has found its own earlier output {path}; if it must not build on that, {verb} the file, and start again")
        });
    }

    /// Warns if a piece uses a file without an origin that it has written before.
    pub(super) fn find_repeated_writes(
        &self,
        execution: &Execution<'_>,
        uses: &mut ReadUses,
        carriers: &[Carrier],
    ) {
        let has_files = !uses.written.is_empty() || !carriers.is_empty();
        let Some(earlier) = has_files.then(execution.read_earlier).flatten() else {
            return;
        };
        let origins = self.origins();
        let had_written: HashSet<&RawText> = earlier
            .paths
            .iter()
            .filter(|path| path.1.is_write())
            .map(|path| &path.0)
            .collect();
        for path in uses
            .appended
            .iter()
            .filter(|path| had_written.contains(path) && !is_named_log(path))
        {
            self.add_file_note("appended", path, || {
                let verb = origins.advise_removal(path);
                format!("warning: a piece that ran again has appended to {path}, which still has its earlier lines; {verb} the file and use --again, or print the lines instead")
            });
        }

        for carrier in carriers {
            let Carrier { path, .. } = carrier;
            let is_shared = self.writes.lock().find_log(path).is_some();
            if is_shared && carrier.is_read && !carrier.is_new && had_written.contains(path) {
                self.examine_shared_memo(path, &earlier, uses);
            }
        }

        // Somebody has changed the output outside Marea.
        for WrittenFile {
            path,
            kind,
            earlier,
            ..
        } in &uses.written
        {
            if let (VersionKind::Output(_), Some(stamp)) = (kind, earlier)
                && had_written.contains(path)
                && !uses.appended.contains(path)
                && origins.find_earlier(path, *stamp).is_none()
            {
                self.add_file_note("second edit", path, || {
                    format!("a piece that ran again has edited {path} once more; unless you had restored or replaced that file, it has both edits now")
                });
            }
        }
    }

    /// Handles a file that several pieces update, and that this one has read again. If it has skipped a changed input
    /// instead, it has taken its old result from there.
    fn examine_shared_memo(&self, memo: &RawText, earlier: &Observation, uses: &mut ReadUses) {
        let opened = uses.paths.iter().map(|path| &path.0);
        let read: HashSet<&RawText> = opened
            .filter(|path| !uses.glanced.contains(&hash_quickly(path)))
            .collect();
        let mut skipped = None;
        self.visit_paths(
            earlier,
            |_| true,
            |input| {
                let is_own_file = matches!(input.1, PathState::Read(_))
                    && input.0 != *memo
                    && self.places.is_in_working_folder(&input.0);
                if is_own_file
                    && !read.contains(&input.0)
                    && input.0.as_path().exists()
                    && self.has_changed(input)
                {
                    skipped = Some(input.clone());
                }
            },
        );

        let Some(input) = skipped else {
            return self.note_own_output(memo);
        };
        if !self.is_ignored(memo.as_path()) {
            let cause = Cause::new(CauseKind::Changed, &input.0);
            let staleness = describe_change(OWN_RUN, cause).until_deleted(memo);
            self.note_outdated(memo, &staleness);
            // So that the piece runs at each start until it has read that input.
            uses.add(0, input);
        }
    }

    /// Notes a fault if one run has made a file and another has removed it, and returns true then.
    fn note_missed(&self, path: &RawText) -> bool {
        let origins = self.origins();
        let maker = origins
            .may_know(path, 0)
            .then(|| origins.find_maker(path))
            .flatten();
        let Some((maker, removal)) =
            maker.and_then(|maker| Some((maker, origins.find_removal(path)?)))
        else {
            return false;
        };
        let [maker, remover] = [maker.run, removal.run].map(|run| &origins.run(run).name);
        self.add_fault("missed", path, || {
            format!("pieces have missed {path}, which the run `{remover}` has removed; start `{maker}` again, which makes it, and then the later steps; if they do not need it, add --ignore {path}")
        });
        true
    }

    /// Asks for such files, if a piece has looked for them in vain, or has listed their folder after reading them before.
    pub(super) fn find_missed_files(&self, execution: &Execution<'_>, uses: &mut ReadUses) {
        let missing = uses
            .paths
            .iter()
            .filter(|path| path.1 == PathState::Missing && self.note_missed(&path.0));
        for path in Vec::from_iter(missing.map(|path| path.0.clone())) {
            uses.wanted.push(path.clone());
            uses.add(0, ObservedPath(path, PathState::Tainted));
        }

        let mut listed: HashSet<RawText> = uses
            .paths
            .iter()
            .filter(|path| matches!(path.1, PathState::Listed(_)))
            .map(|path| path.0.clone())
            .collect();
        let Some(earlier) = (!listed.is_empty()).then(execution.read_earlier).flatten() else {
            return;
        };
        let own: HashSet<&RawText> = uses.written.iter().map(|file| &file.path).collect();
        let mut missed = vec![];
        self.visit_paths(
            &earlier,
            |_| true,
            |ObservedPath(path, state)| {
                let folder = locate_parent(path);
                let was_input = matches!(
                    state,
                    PathState::Read(_) | PathState::Replaced(_) | PathState::Tainted
                ) && listed.contains(&folder);
                if was_input
                    && !own.contains(path)
                    && !path.as_path().exists()
                    && self.note_missed(path)
                {
                    listed.remove(&folder);
                    missed.push((folder, path.clone()));
                }
            },
        );
        for (folder, path) in missed {
            uses.wanted.push(folder);
            uses.add(0, ObservedPath(path, PathState::Tainted));
        }
    }
}
