//! Compares one observed path with the disk.

mod folders;

use std::fs;

use observer::FileKind;
use pieces::{
    Fingerprint, RawText, WRITE_BITS,
    observed::{ObservedPath, PathState},
    plan::{Cause, CauseKind},
};

pub(super) use self::folders::FolderVerdict;
use super::{
    ObservedFiles,
    links::hash_link,
    origins::{OWN_RUN, Staleness},
    places::{is_named_log, is_sqlite_log},
    states::{MAX_INSPECTED_BYTES, read_stat},
};
use crate::follow::{
    fingerprint::{MAX_COMPARED_BYTES, stamp_file},
    is_executable,
};

/// Maximum number of changes that are kept for a set. The first decides, unless `--keep-results` passes over it.
pub(super) const MAX_SET_CHANGES: usize = 64;
/// Maximum number of origins that are followed from one path. Runs may read each other's files in a circle.
const MAX_DEPTH: u16 = 10_000;
/// Number of origins that are followed on the stack of one thread.
const DEPTH_PER_THREAD: u16 = 32;
/// A state that never changes, because no file has this stamp. It replaces one that `--keep-results` has passed over.
const NOTHING: PathState = PathState::Replaced(0);

/// Result of comparing a path with its recorded state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Finding {
    Change(Cause),
    /// Python could import this file or package now.
    NewModule(RawText),
    /// This file is gone, to which the piece has added.
    LostLog(RawText),
    /// The file is unchanged, but its origin is not.
    Outdated(RawText, Staleness),
    /// A finding that makes no piece run again, with its topic.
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
    depth: u16,
}

impl Viewer {
    pub const OWN: Self = Self::of_run(OWN_RUN);

    pub const fn of_run(run: usize) -> Self {
        Self { run, depth: 0 }
    }

    /// Returns the viewer for an origin in a run, unless too many have been followed.
    pub fn enter(self, run: usize) -> Option<Self> {
        (self.depth < MAX_DEPTH).then_some(Self {
            run,
            depth: self.depth + 1,
        })
    }

    /// Calls a function that follows further origins; in a long chain, on another stack.
    pub fn call<T: Send>(self, follow: impl FnOnce() -> T + Send) -> T {
        if self.depth.is_multiple_of(DEPTH_PER_THREAD) {
            std::thread::scope(|scope| {
                scope
                    .spawn(follow)
                    .join()
                    .expect("examining does not panic")
            })
        } else {
            follow()
        }
    }
}

fn change(kind: CauseKind, path: &RawText) -> Finding {
    Finding::Change(Cause::new(kind, path))
}

impl ObservedFiles {
    /// Adds the findings for a path. Returns the state to store in a reused record; `None` keeps the recorded one.
    pub(super) fn examine(
        &self,
        path: &ObservedPath,
        findings: &mut Vec<Finding>,
    ) -> Option<PathState> {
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
            PathState::Variable(_) | PathState::Library(_) | PathState::Program(_)
                if self.skips_lookups =>
            {
                return None;
            }
            PathState::Variable(hash) => {
                let now = self
                    .lookups
                    .find_changed_variable(path, *hash, &self.places)?;
                let counts = !self.is_ignored(path.as_path());
                (
                    counts.then_some(CauseKind::Variable),
                    PathState::Variable(if counts { now } else { *hash }),
                )
            }
            PathState::Library(found) => {
                let now = self.lookups.locate_library(path, &self.places);
                let counts = now != *found && !self.is_ignored(path.as_path());
                (
                    counts.then_some(CauseKind::OtherLibrary),
                    PathState::Library(now),
                )
            }
            PathState::Program(found) => {
                let now = self.lookups.locate_program(path, &self.places);
                let is_ignored = |program: &Option<RawText>| {
                    program
                        .as_ref()
                        .is_some_and(|path| self.is_ignored(path.as_path()))
                };
                let counts = now != *found && !is_ignored(found) && !is_ignored(&now);
                (
                    counts.then_some(CauseKind::OtherProgram),
                    PathState::Program(now),
                )
            }
            _ if self.is_ignored(path.as_path()) => return None,
            PathState::Log => (self.examine_log(path, findings), PathState::Log),
            PathState::Replaced(stamp) => {
                self.examine_replaced(viewer, path, *stamp, findings);
                return None;
            }
            PathState::Unsettled(start) => {
                let earlier_findings = findings.len();
                self.examine_unsettled(viewer, path, *start, findings);
                return (findings.len() > earlier_findings).then_some(NOTHING);
            }
            PathState::Tainted => (Some(CauseKind::Tainted), NOTHING),
            PathState::Listed(_) | PathState::Searched(_) => {
                return self.examine_folder(viewer, path, state, findings);
            }
            PathState::NotExecutable if is_executable(path.as_path()) => {
                (Some(CauseKind::Executable), PathState::FileExists)
            }
            PathState::NotExecutable => return None,
            PathState::Missing if is_sqlite_log(path) => {
                let has_commits = read_stat(path.as_path()).is_some_and(|stat| stat.bytes > 0);
                (
                    has_commits.then_some(CauseKind::Appeared),
                    PathState::Missing,
                )
            }
            PathState::Link(target) => {
                let now = hash_link(path.as_path());
                let kind = if path.as_path().symlink_metadata().is_ok() {
                    CauseKind::Changed
                } else {
                    CauseKind::Gone
                };
                (
                    (now != Some(*target)).then_some(kind),
                    now.map_or(NOTHING, PathState::Link),
                )
            }
            _ => self.examine_file(viewer, observed, findings)?,
        };

        findings.extend(kind.map(|kind| change(kind, path)));
        Some(now)
    }

    /// Returns the change of a file to which the piece has added.
    fn examine_log(&self, path: &RawText, findings: &mut Vec<Finding>) -> Option<CauseKind> {
        if path.as_path().exists() {
            return self.is_made_again(path).then_some(CauseKind::OutputChanged);
        } else if !is_named_log(path) && !self.was_removed(path) {
            if self.writes.lock().is_read_by_writers(path) {
                return Some(CauseKind::OutputGone);
            }
            findings.push(Finding::LostLog(path.clone()));
        }
        None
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
        let stat = about
            .as_ref()
            .map(observer::FileStat::from)
            .filter(|stat| stat.kind != FileKind::Other);
        let is_file = about.as_ref().is_some_and(fs::Metadata::is_file);
        let is_folder = about.as_ref().is_some_and(fs::Metadata::is_dir);
        let read = |known: Option<Fingerprint>, limit| {
            if is_file {
                stat.map(|stat| self.states.read(path.as_path(), stat, known, limit))
            } else {
                None
            }
        };
        let other = if is_folder {
            PathState::FolderExists
        } else if is_file {
            PathState::FileExists
        } else {
            PathState::Missing
        };
        let limit = if matches!(state, PathState::Inspected(_)) {
            MAX_INSPECTED_BYTES
        } else {
            MAX_COMPARED_BYTES
        };
        let [gone, changed] = if state.is_write() {
            [CauseKind::OutputGone, CauseKind::OutputChanged]
        } else {
            [CauseKind::Gone, CauseKind::Changed]
        };
        let compare = |before: &Fingerprint, wrap: fn(Fingerprint) -> PathState| match read(
            Some(*before),
            limit,
        ) {
            None => (Some(gone), other.clone()),
            Some(now) if now.identify() == before.identify() => (None, wrap(now)),
            Some(now) if now.content == before.content => (Some(CauseKind::Touched), wrap(now)),
            Some(now) => (Some(changed), wrap(now)),
        };

        let (kind, now) = match state {
            PathState::Read(before) => compare(before, PathState::Read),
            PathState::Inspected(before) => compare(before, PathState::Inspected),
            PathState::Output(before) => compare(before, PathState::Output),
            // Records before stored format 8 lack the content.
            PathState::System(before) if before.stamp == 0 => {
                (None, compare(before, PathState::System).1)
            }
            PathState::System(before) => compare(before, PathState::System),
            PathState::Cached(before) if !is_file => {
                return self
                    .was_outdated(viewer, path, before.stamp)
                    .then_some((Some(gone), other));
            }
            PathState::Cached(_) if self.writes.lock().is_scratch(path) => return None,
            PathState::Cached(before) => compare(before, PathState::Cached),
            PathState::Outdated(before) | PathState::Unconfirmed(before) => {
                let Some(now) = read(Some(*before), limit) else {
                    return Some((Some(CauseKind::Gone), other));
                };
                let is_same = now.identify() == before.identify()
                    || now.stamp & WRITE_BITS == before.stamp & WRITE_BITS;
                let mut own = vec![];
                let is_outdated = matches!(state, PathState::Outdated(_))
                    && self.examine_origin(viewer, observed, now, &mut own);
                if is_same || is_outdated {
                    findings.append(&mut own);
                    return None;
                }
                return Some((Some(CauseKind::Changed), PathState::Read(now)));
            }
            PathState::Disturbed => (
                Some(CauseKind::ChangedMeanwhile),
                read(None, limit).map_or(other, PathState::Read),
            ),
            PathState::OutputFolder => {
                ((!is_folder).then_some(CauseKind::OutputGone), state.clone())
            }
            PathState::Removed => (stat.map(|_| CauseKind::Appeared), state.clone()),
            PathState::Missing => (
                stat.map(|_| CauseKind::Appeared),
                read(None, limit).map_or(other, PathState::Read),
            ),
            _ => ((other != *state).then_some(CauseKind::Gone), other),
        };
        if kind.is_none() {
            if let PathState::Read(now) = now {
                self.examine_origin(viewer, observed, now, findings);
            }
            return Some((None, now));
        }
        let mut writes = self.writes.lock();
        let has_other_content =
            is_file && matches!(state, PathState::Read(_) | PathState::Inspected(_));
        let is_excused = match writes.find_log(path) {
            // A piece that has only read a log depends on the lines that others add to it.
            Some(Some(left)) if is_file && !state.is_write() => {
                read(Some(left), MAX_COMPARED_BYTES).map(Fingerprint::identify)
                    == Some(left.identify())
            }
            Some(_) => {
                is_file || !matches!(state, PathState::Read(_)) || writes.is_read_by_writers(path)
            }
            None => writes.is_scratch(path) && !has_other_content && !state.is_write(),
        };
        let stamps = state
            .fingerprint()
            .zip(stat)
            .map(|(earlier, now)| (earlier.stamp, stamp_file(now)));
        let is_refreshed = has_other_content
            && stamps.is_some_and(|(earlier, now)| writes.refreshes().leads_to(path, earlier, now));
        drop(writes);

        let is_own = about.is_some_and(|about| self.places.own.is_redirected(&about));
        if is_excused || is_refreshed || is_own {
            return None;
        }
        let is_later_work = self.is_later_work(viewer, observed, now.fingerprint(), findings);
        (!is_later_work).then_some((kind, now))
    }
}
