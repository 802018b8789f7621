//! Compares the listing of a folder with the disk.

use std::collections::HashSet;

use observer::FolderEntry;
use pieces::{
    RawText,
    observed::{Listing, PathState, SetId},
    pattern::matches_part,
    plan::CauseKind,
};

use super::{Finding, MAX_SET_CHANGES, Viewer, change};
use crate::observe::{
    ObservedFiles, hash_quickly,
    listings::{list_names, locate_entry},
    modules::list_modules,
    places::has_cache_tag,
};

/// Result of comparing a listed folder with its recorded state.
#[derive(Clone)]
pub(in crate::observe) struct FolderVerdict {
    findings: Vec<Finding>,
    renewed: Option<PathState>,
}

impl ObservedFiles {
    /// Returns the names that a folder has now and that a set lacks, and those that are gone.
    fn compare_names(&self, before: SetId, now: &[RawText]) -> Option<[Vec<RawText>; 2]> {
        let before = self.sets.lock().find(before)?;
        let new = now.iter().filter(|name| {
            before
                .paths
                .binary_search_by(|path| path.0.cmp(name))
                .is_err()
        });
        let gone = before
            .paths
            .iter()
            .map(|path| &path.0)
            .filter(|name| now.binary_search(name).is_err());
        Some([new.cloned().collect(), gone.cloned().collect()])
    }

    /// Does the same as `examine` for a listed folder, which is read only once.
    pub(super) fn examine_folder(
        &self,
        viewer: Viewer,
        folder: &RawText,
        state: &PathState,
        findings: &mut Vec<Finding>,
    ) -> Option<PathState> {
        let key = hash_quickly(&(viewer.run, folder, state));
        let known = self.folder_verdicts.lock().get(&key).cloned();
        let verdict = known.unwrap_or_else(|| {
            let mut findings = vec![];
            let renewed = match state {
                PathState::Listed(listing) => {
                    self.examine_listing(viewer, folder, listing, &mut findings)
                }
                _ => self.examine_modules(
                    folder,
                    state.find_names().unwrap_or_default(),
                    &mut findings,
                ),
            };

            self.folder_verdicts
                .lock()
                .entry(key)
                .or_insert(FolderVerdict { findings, renewed })
                .clone()
        });

        findings.extend(verdict.findings);
        verdict.renewed
    }

    fn examine_listing(
        &self,
        viewer: Viewer,
        folder: &RawText,
        listing: &Listing,
        findings: &mut Vec<Finding>,
    ) -> Option<PathState> {
        let now = list_names(&FolderEntry::list(folder.as_path()));
        let Some([new, gone]) = self.compare_names(listing.names, &now) else {
            findings.push(change(CauseKind::Unrecorded, folder));
            return None;
        };

        let gone_paths: HashSet<RawText> =
            gone.iter().map(|name| locate_entry(folder, name)).collect();
        let mut remarks = vec![];
        let earlier_findings = findings.len();
        for (names, kind, since) in [
            (new, CauseKind::NewEntry, listing.start),
            (gone, CauseKind::Gone, 0),
        ] {
            let paths = names
                .iter()
                .filter(|name| {
                    listing.patterns.is_empty()
                        || listing.patterns.iter().any(|part| {
                            let is_shown = !name.0.starts_with(b".") || part.0.starts_with(b".");
                            is_shown && matches_part(&part.0, &name.0)
                        })
                })
                .map(|name| locate_entry(folder, name))
                .filter(|path| {
                    let is_own = self.places.own.is_redirected_path(path.as_path())
                        || self.places.own.holds_results(path.as_path());
                    let mut writes = self.writes.lock();
                    is_own.then(|| writes.note_entry(path));
                    !is_own
                        && !writes.is_written_since(path, since)
                        && !self.is_ignored(path.as_path())
                        && !has_cache_tag(path.as_path())
                });

            let paths = paths.filter(|path| {
                !self.is_later_entry(viewer, path, &gone_paths, listing.start, &mut remarks)
            });
            findings.extend(paths.take(MAX_SET_CHANGES).map(|path| change(kind, &path)));
        }

        let has_changed = findings.len() > earlier_findings;
        findings.extend(remarks.into_iter().take(1));
        has_changed.then(|| {
            PathState::Listed(Listing {
                names: self.add_names(now),
                ..listing.clone()
            })
        })
    }

    fn examine_modules(
        &self,
        folder: &RawText,
        names: SetId,
        findings: &mut Vec<Finding>,
    ) -> Option<PathState> {
        let now = list_modules(folder.as_path(), &FolderEntry::list(folder.as_path()));
        let Some([new, _]) = self.compare_names(names, &now) else {
            findings.push(change(CauseKind::Unrecorded, folder));
            return None;
        };

        let paths = new.iter().map(|name| locate_entry(folder, name));
        let earlier_findings = findings.len();
        findings.extend(
            paths
                .filter(|path| {
                    !self.is_ignored(path.as_path())
                        && !self.writes.lock().is_written_since(path, 0)
                })
                .map(Finding::NewModule),
        );
        (findings.len() > earlier_findings).then(|| PathState::Searched(self.add_names(now)))
    }
}
