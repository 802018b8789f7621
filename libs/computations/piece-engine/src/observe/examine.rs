//! Compares one observed path with the disk.

use std::fs;

use observer::{FileKind, FolderEntry};
use pieces::{
    Fingerprint, RawText,
    observed::{Listing, ObservedPath, PathState, SetId},
    pattern::matches_part,
    plan::{Cause, CauseKind},
};

use super::{
    ObservedFiles, hash_link, hash_quickly,
    listings::{list_names, locate_entry},
    modules::list_modules,
    places::is_sqlite_log,
    states::{MAX_INSPECTED_BYTES, describe_system_file, read_stat},
};
use crate::follow::{fingerprint::MAX_COMPARED_BYTES, is_executable};

/// Maximum number of changes that are kept for a set. The first decides, unless `--keep-results` passes over it.
pub(super) const MAX_SET_CHANGES: usize = 64;

/// What has happened to a path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Finding {
    Change(Cause),
    /// Python could import this file or package now.
    NewModule(RawText),
    /// This file of the operating system has been updated.
    SystemUpdate(RawText),
}

/// What has happened to a listed folder.
pub(super) struct FolderVerdict {
    findings: Vec<Finding>,
    renewed: Option<PathState>,
}

fn change(kind: CauseKind, path: &RawText) -> Finding {
    Finding::Change(Cause { kind, path: path.clone() })
}

impl ObservedFiles {
    /// Adds what has happened to a path. Returns its state of now, if a record that still counts should have that.
    pub(super) fn examine(
        &self,
        ObservedPath(path, state): &ObservedPath,
        findings: &mut Vec<Finding>,
    ) -> Option<PathState> {
        let (kind, now) = match state {
            PathState::Log => return None,
            PathState::Variable(hash) => {
                let now = self.lookups.hash_variable(&path.to_string(), &self.places);
                ((now != *hash).then_some(CauseKind::Variable), PathState::Variable(now))
            }
            PathState::Program(found) => {
                let now = self.lookups.locate_program(path, &self.places);
                let is_ignored =
                    |program: &Option<RawText>| program.as_ref().is_some_and(|path| self.is_ignored(path.as_path()));
                let counts = now != *found && !is_ignored(found) && !is_ignored(&now);
                (counts.then_some(CauseKind::OtherProgram), PathState::Program(now))
            }
            _ if self.is_ignored(path.as_path()) => return None,
            PathState::System(state) => {
                let has_changed = read_stat(path.as_path()).map(describe_system_file) != Some(*state);
                findings.extend(has_changed.then(|| Finding::SystemUpdate(path.clone())));
                return None;
            }
            PathState::Listed(_) | PathState::Searched(_) => return self.examine_folder(path, state, findings),
            PathState::NotExecutable if is_executable(path.as_path()) => {
                (Some(CauseKind::Executable), PathState::FileExists)
            }
            PathState::NotExecutable => return None,
            PathState::Missing if is_sqlite_log(path) => {
                let has_commits = read_stat(path.as_path()).is_some_and(|stat| stat.bytes > 0);
                (has_commits.then_some(CauseKind::Appeared), PathState::Missing)
            }
            PathState::Link(target) => {
                let now = hash_link(path.as_path());
                let kind = if path.as_path().symlink_metadata().is_ok() { CauseKind::Changed } else { CauseKind::Gone };
                ((now != Some(*target)).then_some(kind), now.map_or(PathState::Log, PathState::Link))
            }
            _ => self.examine_file(path, state)?,
        };
        findings.extend(kind.map(|kind| change(kind, path)));
        Some(now)
    }

    /// Returns the change of a file or folder, and its state now; `None` if the pieces themselves have caused the change.
    fn examine_file(&self, path: &RawText, state: &PathState) -> Option<(Option<CauseKind>, PathState)> {
        let about = fs::metadata(path.as_path()).ok();
        let stat = about.as_ref().map(observer::FileStat::from).filter(|stat| stat.kind != FileKind::Other);
        let (is_file, is_folder) =
            (about.as_ref().is_some_and(fs::Metadata::is_file), about.as_ref().is_some_and(fs::Metadata::is_dir));
        let read = |known: Option<Fingerprint>, limit| {
            stat.filter(|_| is_file).map(|stat| self.states.read(path.as_path(), stat, known, limit))
        };
        let other = if is_folder {
            PathState::FolderExists
        } else if is_file {
            PathState::FileExists
        } else {
            PathState::Missing
        };
        let compare =
            |before: &Fingerprint, limit, wrap: fn(Fingerprint) -> PathState, [gone, changed]: [CauseKind; 2]| {
                match read(Some(*before), limit) {
                    None => (Some(gone), other.clone()),
                    Some(now) if now.identify() == before.identify() => (None, wrap(now)),
                    Some(now) if now.content == before.content => (Some(CauseKind::Touched), wrap(now)),
                    Some(now) => (Some(changed), wrap(now)),
                }
            };
        let of_input = [CauseKind::Gone, CauseKind::Changed];
        let (kind, now) = match state {
            PathState::Read(before) => compare(before, MAX_COMPARED_BYTES, PathState::Read, of_input),
            PathState::Inspected(before) => compare(before, MAX_INSPECTED_BYTES, PathState::Inspected, of_input),
            PathState::Cached(_) if !is_file || self.writes.lock().is_scratch(path) => return None,
            PathState::Cached(before) => compare(before, MAX_COMPARED_BYTES, PathState::Cached, of_input),
            PathState::Output(before) => compare(
                before,
                MAX_COMPARED_BYTES,
                PathState::Output,
                [CauseKind::OutputGone, CauseKind::OutputChanged],
            ),
            PathState::Disturbed => {
                (Some(CauseKind::ChangedMeanwhile), read(None, MAX_COMPARED_BYTES).map_or(other, PathState::Read))
            }
            PathState::OutputFolder => ((!is_folder).then_some(CauseKind::OutputGone), state.clone()),
            PathState::Removed => (stat.map(|_| CauseKind::Appeared), state.clone()),
            PathState::Missing => {
                (stat.map(|_| CauseKind::Appeared), read(None, MAX_COMPARED_BYTES).map_or(other, PathState::Read))
            }
            _ => ((other != *state).then_some(CauseKind::Gone), other),
        };
        if kind.is_none() {
            return Some((None, now));
        }
        let writes = self.writes.lock();
        let has_other_content = is_file && matches!(state, PathState::Read(_) | PathState::Inspected(_));
        let is_excused = match writes.find_log(path) {
            // A piece that has only read a log depends on what anybody else writes there.
            Some(Some(left)) if is_file && !state.is_write() => {
                read(Some(left), MAX_COMPARED_BYTES).map(Fingerprint::identify) == Some(left.identify())
            }
            Some(_) => is_file || !matches!(state, PathState::Read(_)) || writes.is_read_by_writers(path),
            None => writes.is_scratch(path) && !has_other_content && !state.is_write(),
        };
        let is_own = about.is_some_and(|about| self.places.own.is_redirected(&about));
        (!is_excused && !is_own).then_some((kind, now))
    }

    /// Returns the names that a folder has now and that a set lacks, and those that are gone.
    fn compare_names(&self, before: SetId, now: &[RawText]) -> Option<[Vec<RawText>; 2]> {
        let before = self.sets.lock().find(before)?;
        let new = now.iter().filter(|name| before.paths.binary_search_by(|path| path.0.cmp(name)).is_err());
        let gone = before.paths.iter().map(|path| &path.0).filter(|name| now.binary_search(name).is_err());
        Some([new.cloned().collect(), gone.cloned().collect()])
    }

    /// Does the same as `examine` for a listed folder, which is read only once.
    fn examine_folder(&self, folder: &RawText, state: &PathState, findings: &mut Vec<Finding>) -> Option<PathState> {
        let examine = || {
            let mut findings = vec![];
            let renewed = match state {
                PathState::Listed(listing) => self.examine_listing(folder, listing, &mut findings),
                _ => self.examine_modules(folder, state.find_names().unwrap_or_default(), &mut findings),
            };
            FolderVerdict { findings, renewed }
        };
        let mut verdicts = self.folder_verdicts.lock();
        let verdict = verdicts.entry(hash_quickly(&(folder, state))).or_insert_with(examine);
        findings.extend_from_slice(&verdict.findings);
        verdict.renewed.clone()
    }

    fn examine_listing(&self, folder: &RawText, listing: &Listing, findings: &mut Vec<Finding>) -> Option<PathState> {
        let now = list_names(&FolderEntry::list(folder.as_path()));
        let Some([new, gone]) = self.compare_names(listing.names, &now) else {
            findings.push(change(CauseKind::Unrecorded, folder));
            return None;
        };
        let earlier_findings = findings.len();
        for (names, kind, since) in [(new, CauseKind::NewEntry, listing.start), (gone, CauseKind::Gone, 0)] {
            let is_match = |name: &&RawText| {
                let is_shown = |part: &RawText| !name.0.starts_with(b".") || part.0.starts_with(b".");
                listing.patterns.is_empty()
                    || listing.patterns.iter().any(|part| is_shown(part) && matches_part(&part.0, &name.0))
            };
            let counts = |path: &RawText| {
                let is_own =
                    self.places.own.is_redirected_path(path.as_path()) || self.places.own.holds_results(path.as_path());
                let mut writes = self.writes.lock();
                is_own.then(|| writes.note_entry(path));
                !is_own && !writes.is_written_since(path, since) && !self.is_ignored(path.as_path())
            };
            let paths = names.iter().filter(is_match).map(|name| locate_entry(folder, name)).filter(counts);
            findings.extend(paths.take(MAX_SET_CHANGES).map(|path| change(kind, &path)));
        }
        (findings.len() > earlier_findings)
            .then(|| PathState::Listed(Listing { names: self.add_names(now), ..listing.clone() }))
    }

    fn examine_modules(&self, folder: &RawText, names: SetId, findings: &mut Vec<Finding>) -> Option<PathState> {
        let now = list_modules(folder.as_path(), &FolderEntry::list(folder.as_path()));
        let Some([new, _]) = self.compare_names(names, &now) else {
            findings.push(change(CauseKind::Unrecorded, folder));
            return None;
        };
        let paths = new.iter().map(|name| locate_entry(folder, name));
        let counts = |path: &RawText| !self.is_ignored(path.as_path()) && !self.writes.lock().is_written_since(path, 0);
        let earlier_findings = findings.len();
        findings.extend(paths.filter(counts).map(Finding::NewModule));
        (findings.len() > earlier_findings).then(|| PathState::Searched(self.add_names(now)))
    }
}
