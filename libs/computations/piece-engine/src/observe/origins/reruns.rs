//! Reports a piece that runs again among files that differ from those of a fresh folder.

use std::collections::HashSet;

use pieces::{
    RawText,
    local::VersionKind,
    observed::{ObservedPath, PathState},
};

use super::{Carrier, Execution, OWN_RUN, Version, WrittenFile, locate_parent};
use crate::observe::{ObservedFiles, places::is_named_log, uses::ReadUses};

impl ObservedFiles {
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
        uses: &ReadUses,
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
        let is_earlier_log = |carrier: &&Carrier| {
            let is_log = |version: &Version| {
                version.run == OWN_RUN && matches!(version.file().kind, VersionKind::Shared(_))
            };
            carrier.is_read
                && !carrier.is_new
                && had_written.contains(&carrier.path)
                && origins.list_versions(&carrier.path).iter().any(is_log)
        };
        carriers
            .iter()
            .filter(is_earlier_log)
            .for_each(|carrier| self.note_own_output(&carrier.path));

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

        let is_listed = |path: &&ObservedPath| matches!(path.1, PathState::Listed(_));
        let mut listed: HashSet<RawText> = uses
            .paths
            .iter()
            .filter(is_listed)
            .map(|path| path.0.clone())
            .collect();
        let Some(earlier) = (!listed.is_empty()).then(execution.read_earlier).flatten() else {
            return;
        };
        let own: HashSet<&RawText> = uses.written.iter().map(|file| &file.path).collect();
        let mut missed = vec![];
        let visit = |ObservedPath(path, state): &ObservedPath| {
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
        };
        self.visit_paths(&earlier, |_| true, visit);
        for (folder, path) in missed {
            uses.wanted.push(folder);
            uses.add(0, ObservedPath(path, PathState::Tainted));
        }
    }
}
