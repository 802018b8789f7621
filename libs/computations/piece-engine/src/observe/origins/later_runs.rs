//! Decides when a change by a later run is no reason to repeat a piece: that run has edited, packed or removed the file.

use std::collections::HashSet;

use pieces::{
    Fingerprint, PieceId, RawText, Start, WRITE_BITS,
    local::VersionKind,
    observed::{ObservedPath, PathState},
};

use super::{OWN_RUN, Version};
use crate::{
    observe::{
        ObservedFiles,
        examine::{Finding, Viewer},
        hash_quickly,
    },
    sources::RemovedFiles,
};

impl ObservedFiles {
    /// Returns true if a later run accounts for the change of a path. `now` is the state of the file, if it exists.
    pub(in crate::observe) fn is_later_work(
        &self,
        viewer: Viewer,
        ObservedPath(path, state): &ObservedPath,
        now: Option<Fingerprint>,
        findings: &mut Vec<Finding>,
    ) -> bool {
        let origins = self.origins();
        let later = match now {
            Some(now) => origins.find_current(path, now),
            None if path.as_path().symlink_metadata().is_err() => origins.find_removal(path),
            None => None,
        };
        if now.is_none()
            && later
                .as_ref()
                .is_some_and(|removal| self.is_cleanup(path, state, removal, viewer))
        {
            return true;
        }

        let Some(later) = later.filter(|later| origins.is_later(later, viewer.run)) else {
            return false;
        };
        let stamp = state.fingerprint().map(|state| state.stamp & WRITE_BITS);
        let continues = match stamp {
            Some(stamp) if now.is_some() || origins.is_of(&later, path) => {
                later.file().edited.contains(&stamp)
            }
            _ => now.is_none(),
        };
        if !continues {
            return false;
        }
        let versions = origins.list_versions(path);
        match state {
            PathState::Output(_) | PathState::OutputFolder => {
                let own = versions.iter().find(|version| version.run == viewer.run);
                // Repeating an edit would not bring the file back, but apply the edit twice.
                let is_edit = own.is_some_and(|own| !own.file().edited.is_empty());
                let since = own.map_or(0, |own| own.origin.ended);
                is_edit
                    || (!origins.is_wanted(path, since, later.run)
                        && self.would_reuse(&later, viewer))
            }
            PathState::Missing | PathState::Disturbed => false,
            _ if now.is_some() => self
                .find_skipped_maker(&later)
                .is_some_and(|maker| Some(maker) == stamp),
            _ => self.accepts_removal(path, &later, findings),
        }
    }

    /// Returns true if another piece of the same run has removed a temporary file: any file in a temporary folder, or an
    /// output that it has not read. That file would be gone in a fresh folder, too.
    fn is_cleanup(
        &self,
        path: &RawText,
        state: &PathState,
        removal: &Version,
        viewer: Viewer,
    ) -> bool {
        let origins = self.origins();
        let is_of_piece = removal.run == viewer.run
            && removal.origin.piece != PieceId::JOIN.to_number()
            && (state.is_write()
                || origins
                    .list_versions(path)
                    .iter()
                    .any(|made| made.run == viewer.run && made.file().kind.state().is_some()));
        if !is_of_piece {
            return false;
        }

        let is_unread = removal.file().kind == VersionKind::Removed;
        self.places.is_in_temporary_folder(path)
            || (is_unread && origins.is_listed(removal) && self.would_reuse(removal, viewer))
    }

    /// Returns true if a removed input is ignored: a piece that is still listed has made it, or it was packed.
    fn accepts_removal(
        &self,
        path: &RawText,
        removal: &Version,
        findings: &mut Vec<Finding>,
    ) -> bool {
        let origins = self.origins();
        let is_made = origins
            .list_versions(path)
            .iter()
            .any(|version| version.file().kind.state().is_some());
        let is_packed = removal.file().kind == VersionKind::Packed;

        if is_packed && !is_made {
            let run = &origins.run(removal.run).name;
            let note = format!(
                "reused results come from {path}, which the run `{run}` has packed or moved since; to compute them without it, use --again"
            );
            findings.push(Finding::Remark("packed input", note));
        }
        (is_made || is_packed) && !origins.is_abandoned(path)
    }

    /// If a version is an edit of another run's output, and that run has been started last, returns the stamp of that
    /// output. The steps are being started again then, and those before the edit have seen that output.
    pub(super) fn find_skipped_maker(&self, edit: &Version) -> Option<u64> {
        let origins = self.origins();
        edit.file()
            .edited
            .iter()
            .rev()
            .find(|stamp| {
                origins
                    .find_earlier(&edit.file().path, **stamp)
                    .as_ref()
                    .is_some_and(|maker| {
                        origins.is_later(edit, maker.run)
                            && origins.run(maker.run).start > origins.run(edit.run).start
                    })
            })
            .copied()
    }

    /// Returns true if the piece of a version need not run again, so that it does not need its input back.
    fn would_reuse(&self, version: &Version, viewer: Viewer) -> bool {
        let key = (version.run, version.offset);
        if let Some(known) = self.verdicts.lock().reusable.get(&key) {
            return *known;
        }
        let Some(inner) = viewer.enter(version.run) else {
            return true;
        };

        // Two runs may each edit an output of the other.
        self.verdicts.lock().reusable.insert(key, true);
        let has_outputs = inner.call(|| {
            let mut findings = vec![];
            for file in &version.origin.files {
                if let VersionKind::Output(state) = file.kind {
                    self.examine_as(
                        inner,
                        &ObservedPath(file.path.clone(), PathState::Output(state)),
                        &mut findings,
                    );
                }
            }
            !findings.iter().any(Finding::is_change)
        });

        let is_reusable = has_outputs
            && !version.origin.has_failed
            && self
                .find_staleness_of_parts(version, usize::MAX, viewer)
                .is_none_or(|found| found.needs_deletion());
        self.verdicts.lock().reusable.insert(key, is_reusable);
        is_reusable
    }

    /// Returns true if a later run has removed an entry of a folder since a listing, or has packed such entries into
    /// this new one. `gone` has the paths of all entries that are gone.
    pub(in crate::observe) fn is_later_entry(
        &self,
        viewer: Viewer,
        path: &RawText,
        gone: &HashSet<RawText>,
        listed: Start,
        findings: &mut Vec<Finding>,
    ) -> bool {
        let is_later =
            |version: &Version| version.run != viewer.run && version.origin.ended >= listed * 1_000;
        if gone.contains(path) {
            let removal = self.origins().find_removal(path).filter(is_later);
            return removal.is_some_and(|removal| self.accepts_removal(path, &removal, findings));
        }

        if gone.is_empty() {
            return false;
        }
        self.states
            .read_path(path.as_path())
            .and_then(|now| self.origins().find_current(path, now))
            .filter(is_later)
            .is_some_and(|new| {
                new.origin
                    .files
                    .iter()
                    .any(|file| file.kind == VersionKind::Packed && gone.contains(&file.path))
            })
    }

    /// Finds those of these files that one run has made and a later one has packed or removed.
    pub(crate) fn find_removed(&self, paths: impl Iterator<Item = RawText>) -> RemovedFiles {
        let origins = self.origins();
        let mut removed = RemovedFiles::default();
        let mut packers = HashSet::new();
        let mut listed = HashSet::new();

        for path in paths {
            listed.insert(hash_quickly(&path.as_path()));
            if origins.find_maker(&path).is_none() {
                continue;
            } else if !path.as_path().exists() && origins.find_removal(&path).is_some() {
                removed.paths.push(path.as_path().to_owned());
            }

            let versions = origins.list_versions(&path);
            let files = versions
                .iter()
                // One piece may have packed many files.
                .filter(|version| {
                    version.file().kind == VersionKind::Packed
                        && packers.insert((version.run, version.offset))
                })
                .flat_map(|packer| &packer.origin.files);
            let outputs = files.filter(|file| matches!(file.kind, VersionKind::Output(_)));
            removed
                .archives
                .extend(outputs.map(|file| file.path.as_path().to_owned()));
        }

        removed
            .archives
            .retain(|archive| !listed.contains(&hash_quickly(&archive.as_path())));
        removed
    }

    /// Returns true if a piece or `--join` of any run has removed a file.
    pub(in crate::observe) fn was_removed(&self, path: &RawText) -> bool {
        self.origins().find_removal(path).is_some()
    }

    /// Returns true if the pieces have appended to another run's output, and that run has made it again since.
    pub(in crate::observe) fn is_made_again(&self, path: &RawText) -> bool {
        let versions = self.origins().list_versions(path);
        let own = versions
            .iter()
            .find(|version| version.run == OWN_RUN && !version.file().edited.is_empty());
        own.is_some()
            && versions.first().is_some_and(|latest| {
                latest.run != OWN_RUN && latest.is_output() && latest.file().edited.is_empty()
            })
    }
}
