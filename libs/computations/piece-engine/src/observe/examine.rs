//! Compares one observed path with the disk.

use std::{collections::HashSet, fs};

use observer::{FileKind, FolderEntry};
use pieces::{
    Fingerprint, RawText, WRITE_BITS,
    observed::{Listing, ObservedPath, PathState, SetId},
    pattern::matches_part,
    plan::{Cause, CauseKind},
};

use super::{
    ObservedFiles, hash_quickly,
    links::hash_link,
    listings::{list_names, locate_entry},
    modules::list_modules,
    origins::{OWN_RUN, OutdatedFile, Remedy, describe_unknown_origin},
    places::{is_named_log, is_sqlite_log},
    states::{MAX_INSPECTED_BYTES, describe_system_file, read_stat},
};
use crate::{
    follow::{fingerprint::MAX_COMPARED_BYTES, is_executable},
    shell_functions::name_function,
};

/// Maximum number of changes that are kept for a set. The first decides, unless `--keep-results` passes over it.
pub(super) const MAX_SET_CHANGES: usize = 64;
/// Maximum number of origins that are followed from one path. Runs may read each other's files in a circle.
const MAX_DEPTH: u8 = 32;

/// What has happened to a path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Finding {
    Change(Cause),
    /// Python could import this file or package now.
    NewModule(RawText),
    /// This file of the operating system has been updated.
    SystemUpdate(RawText),
    /// The file is unchanged, but what it was made from is not.
    Outdated(OutdatedFile),
    /// Something that repeats nothing, with its topic.
    Remark(&'static str, String),
}

impl Finding {
    pub fn is_change(&self) -> bool {
        matches!(self, Self::Change(_))
    }
}

/// The run whose piece has used a path.
#[derive(Debug, Clone, Copy)]
pub(super) struct Viewer {
    /// Its position among the runs of the working folder.
    pub run: usize,
    /// Number of origins that have led to the path.
    depth: u8,
}

impl Viewer {
    pub const OWN: Self = Self::of_run(OWN_RUN);

    pub const fn of_run(run: usize) -> Self {
        Self { run, depth: 0 }
    }

    /// Returns the viewer for an origin in a run, unless too many have been followed.
    pub fn enter(self, run: usize) -> Option<Self> {
        (self.depth < MAX_DEPTH).then_some(Self { run, depth: self.depth + 1 })
    }
}

/// What has happened to a listed folder.
#[derive(Clone)]
pub(super) struct FolderVerdict {
    findings: Vec<Finding>,
    renewed: Option<PathState>,
}

fn change(kind: CauseKind, path: &RawText) -> Finding {
    Finding::Change(Cause { kind, path: path.clone() })
}

impl ObservedFiles {
    /// Adds what has happened to a path. Returns its state of now, if a record that still counts should have that.
    pub(super) fn examine(&self, path: &ObservedPath, findings: &mut Vec<Finding>) -> Option<PathState> {
        self.examine_as(Viewer::OWN, path, findings)
    }

    /// Returns true if a path would repeat a piece.
    pub(super) fn has_changed(&self, path: &ObservedPath) -> bool {
        let mut findings = vec![];
        self.examine(path, &mut findings);
        findings.iter().any(Finding::is_change)
    }

    /// Does the same as [`ObservedFiles::examine`] for a path of any run.
    pub(super) fn examine_as(
        &self,
        viewer: Viewer,
        observed: &ObservedPath,
        findings: &mut Vec<Finding>,
    ) -> Option<PathState> {
        let ObservedPath(path, state) = observed;
        let (kind, now) = match state {
            PathState::Variable(hash) => {
                let name = path.to_string();
                let now = self.lookups.hash_variable(&name, &self.places);
                let cause = match name_function(&name) {
                    Some(function) => change(CauseKind::Function, &function.into()),
                    None => change(CauseKind::Variable, path),
                };
                findings.extend((now != *hash).then_some(cause));
                return Some(PathState::Variable(now));
            }
            PathState::Library(found) => {
                let now = self.lookups.locate_library(path, &self.places);
                let counts = now != *found && !self.is_ignored(path.as_path());
                (counts.then_some(CauseKind::OtherLibrary), PathState::Library(now))
            }
            PathState::Program(found) => {
                let now = self.lookups.locate_program(path, &self.places);
                let is_ignored =
                    |program: &Option<RawText>| program.as_ref().is_some_and(|path| self.is_ignored(path.as_path()));
                let counts = now != *found && !is_ignored(found) && !is_ignored(&now);
                (counts.then_some(CauseKind::OtherProgram), PathState::Program(now))
            }
            _ if self.is_ignored(path.as_path()) => return None,
            PathState::Log => (self.examine_log(observed, findings), PathState::Log),
            PathState::Replaced(stamp) => {
                let staleness =
                    self.origins().find_earlier(path, *stamp).and_then(|input| self.find_staleness(&input, viewer));
                findings.extend(
                    staleness.map(|staleness| Finding::Outdated(OutdatedFile { path: path.clone(), staleness })),
                );
                return None;
            }
            // No file has this stamp, so that state counts from then on.
            PathState::Tainted => (Some(CauseKind::Tainted), PathState::Replaced(0)),
            PathState::System(state) => {
                let has_changed = read_stat(path.as_path()).map(describe_system_file) != Some(*state);
                findings.extend(has_changed.then(|| Finding::SystemUpdate(path.clone())));
                return None;
            }
            PathState::Listed(_) | PathState::Searched(_) => return self.examine_folder(viewer, path, state, findings),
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
                ((now != Some(*target)).then_some(kind), now.map_or(PathState::Replaced(0), PathState::Link))
            }
            _ => self.examine_file(viewer, observed, findings)?,
        };
        findings.extend(kind.map(|kind| change(kind, path)));
        Some(now)
    }

    /// Returns the change of a file to which the piece has added.
    fn examine_log(&self, log: &ObservedPath, findings: &mut Vec<Finding>) -> Option<CauseKind> {
        let path = &log.0;
        if path.as_path().exists() {
            return self.is_made_again(path).then_some(CauseKind::OutputChanged);
        } else if !is_named_log(path) && !self.is_later_work(Viewer::OWN, log, None, findings) {
            let note =
                format!("warning: {path}, which reused pieces have written to, is gone; to make it again, use --again");
            findings.push(Finding::Remark("lost log", note));
        }
        None
    }

    /// Adds what has happened to the origin of a file that a piece has read. Returns true if that file is outdated.
    fn examine_origin(
        &self,
        viewer: Viewer,
        ObservedPath(path, state): &ObservedPath,
        now: Fingerprint,
        findings: &mut Vec<Finding>,
    ) -> bool {
        let origins = self.origins();
        let version = origins.may_know(path, now.stamp).then(|| origins.find_current(path, now)).flatten();
        let is_known = matches!(state, PathState::Outdated(_));
        let Some(version) = version.filter(|version| is_known || version.is_output()) else { return false };
        let other_settings = || self.find_other_settings(&version).filter(|_| is_known);
        let Some(staleness) = self.find_staleness(&version, viewer).or_else(other_settings) else { return false };
        // Its writer runs again in this start, and may make it again.
        if !is_known && version.run == viewer.run && staleness.remedy == Remedy::Start(viewer.run) {
            findings.push(Finding::Change(staleness.cause));
        } else {
            let staleness = if is_known { staleness.until_deleted(path) } else { staleness };
            findings.push(Finding::Outdated(OutdatedFile { path: path.clone(), staleness }));
        }
        true
    }

    /// Returns the change of a file or folder, and its state now; `None` if pieces have caused the change.
    fn examine_file(
        &self,
        viewer: Viewer,
        observed: &ObservedPath,
        findings: &mut Vec<Finding>,
    ) -> Option<(Option<CauseKind>, PathState)> {
        let ObservedPath(path, state) = observed;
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
            PathState::Outdated(before) | PathState::Unconfirmed(before) => {
                let Some(now) = read(Some(*before), MAX_COMPARED_BYTES) else {
                    return Some((Some(CauseKind::Gone), other));
                };
                let is_same =
                    now.identify() == before.identify() || now.stamp & WRITE_BITS == before.stamp & WRITE_BITS;
                let is_reported = matches!(state, PathState::Outdated(_));
                if is_reported && self.examine_origin(viewer, observed, now, findings) {
                    return None;
                } else if is_reported && is_same && self.origins().find_current(path, now).is_none() {
                    findings.push(Finding::Remark("killed", describe_unknown_origin(path)));
                }
                return (!is_same).then_some((Some(CauseKind::Changed), PathState::Read(now)));
            }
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
            if let PathState::Read(now) = now {
                self.examine_origin(viewer, observed, now, findings);
            }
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
        drop(writes);
        let is_own = about.is_some_and(|about| self.places.own.is_redirected(&about));
        let mut is_later_work = || self.is_later_work(viewer, observed, now.fingerprint(), findings);
        (!is_excused && !is_own && !is_later_work()).then_some((kind, now))
    }

    /// Returns the names that a folder has now and that a set lacks, and those that are gone.
    fn compare_names(&self, before: SetId, now: &[RawText]) -> Option<[Vec<RawText>; 2]> {
        let before = self.sets.lock().find(before)?;
        let new = now.iter().filter(|name| before.paths.binary_search_by(|path| path.0.cmp(name)).is_err());
        let gone = before.paths.iter().map(|path| &path.0).filter(|name| now.binary_search(name).is_err());
        Some([new.cloned().collect(), gone.cloned().collect()])
    }

    /// Does the same as `examine` for a listed folder, which is read only once.
    fn examine_folder(
        &self,
        viewer: Viewer,
        folder: &RawText,
        state: &PathState,
        findings: &mut Vec<Finding>,
    ) -> Option<PathState> {
        let key = hash_quickly(&(viewer.run, folder, state));
        let examine = || {
            let mut findings = vec![];
            let renewed = match state {
                PathState::Listed(listing) => self.examine_listing(viewer, folder, listing, &mut findings),
                _ => self.examine_modules(folder, state.find_names().unwrap_or_default(), &mut findings),
            };
            self.folder_verdicts.lock().entry(key).or_insert(FolderVerdict { findings, renewed }).clone()
        };
        let known = self.folder_verdicts.lock().get(&key).cloned();
        let verdict = known.unwrap_or_else(examine);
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
        let gone_paths: HashSet<RawText> = gone.iter().map(|name| locate_entry(folder, name)).collect();
        let mut remarks = vec![];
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
            let paths =
                paths.filter(|path| !self.is_later_entry(viewer, path, &gone_paths, listing.start, &mut remarks));
            findings.extend(paths.take(MAX_SET_CHANGES).map(|path| change(kind, &path)));
        }
        let has_changed = findings.len() > earlier_findings;
        findings.extend(remarks.into_iter().take(1));
        has_changed.then(|| PathState::Listed(Listing { names: self.add_names(now), ..listing.clone() }))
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
