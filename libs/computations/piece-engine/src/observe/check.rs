//! Compares the observed paths of a record with the disk. Each set is compared once per start.

use std::{
    collections::{HashMap, HashSet},
    fs,
    sync::Arc,
};

use observer::{FileKind, FolderEntry};
use pieces::{
    Fingerprint, Piece, RawText,
    observed::{Listing, Observation, ObservedPath, PathSet, PathState, SetId},
    pattern::matches_part,
    plan::{Cause, CauseKind, ObservationCheck},
};

use super::{
    ObservedFiles, hash_link,
    modules::{ImportedNames, list_modules},
    recorder::{list_names, locate_entry},
    states::{MAX_INSPECTED_BYTES, describe_system_file, read_stat},
    value_paths::ValueTexts,
};
use crate::follow::fingerprint::MAX_COMPARED_BYTES;

/// Maximum number of changes that are kept for a set. The first decides, unless `--keep-results` passes over it.
const MAX_SET_CHANGES: usize = 64;

/// What has happened to a path.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Finding {
    Change(Cause),
    /// Python could import this file or package now.
    NewModule(RawText),
    /// This file of the operating system has been updated.
    SystemUpdate(RawText),
}

/// What has happened to a set and its parents.
#[derive(Clone)]
struct SetVerdict {
    findings: Arc<[Finding]>,
    /// The set with the states of now.
    renewed: SetId,
}

/// What is known about the sets.
#[derive(Default)]
pub(super) struct CheckMemory {
    verdicts: HashMap<SetId, SetVerdict>,
    imports: HashMap<SetId, ImportedNames>,
}

fn change(kind: CauseKind, path: &RawText) -> Finding {
    Finding::Change(Cause { kind, path: path.clone() })
}

impl ObservedFiles {
    /// Compares what a piece has used with the files of now. With `keeps_shared`, only a change of its outputs counts, or of
    /// a file that its values lead to.
    pub fn check(
        &self,
        piece: &Piece,
        observation: &Observation,
        keeps_shared: bool,
    ) -> Result<ObservationCheck, Cause> {
        let memory = &mut *self.checked.lock();
        let mut findings = vec![];
        let paths = self.examine_all(&observation.paths, &mut findings);
        let mut sets = vec![];
        for id in &observation.sets {
            let verdict = self.examine_set(*id, memory).ok_or(Cause::without_path(CauseKind::Unrecorded))?;
            findings.extend_from_slice(&verdict.findings);
            sets.push(verdict.renewed);
        }
        let mut kept = None;
        let mut update = None;
        for finding in findings {
            let cause = match finding {
                Finding::Change(cause) => cause,
                Finding::NewModule(path) if self.would_import(&path, piece, observation, memory) => {
                    Cause { kind: CauseKind::Appeared, path }
                }
                Finding::NewModule(_) => continue,
                Finding::SystemUpdate(path) => {
                    update.get_or_insert(path);
                    continue;
                }
            };
            let is_own = || ValueTexts::new(piece, &self.places).find_form(&cause.path.0).is_some();
            if !keeps_shared || cause.is_about_output() || cause.kind == CauseKind::Unrecorded || is_own() {
                return Err(cause);
            }
            kept.get_or_insert(cause);
        }
        if let Some(path) = update {
            self.add_note("system", || {
                format!("libraries or settings of the system, such as {path}, have changed since reused results were computed; that repeats nothing, unless you add --again")
            });
        }
        let is_renewed = paths.is_some() || sets != observation.sets;
        let renew = || Observation {
            sets,
            paths: paths.unwrap_or_else(|| observation.paths.clone()),
            blind_spot: observation.blind_spot.clone(),
        };
        Ok(ObservationCheck { renewed: is_renewed.then(renew), kept })
    }

    /// Returns each path of a piece, and what has happened to it.
    pub fn explain(&self, piece: &Piece, observation: &Observation) -> Vec<(ObservedPath, Vec<String>)> {
        let mut paths = vec![];
        let mut known = HashSet::new();
        self.visit_paths(observation, |id| known.insert(id), |path| paths.push(path.clone()));
        let memory = &mut *self.checked.lock();
        let mut describe = |finding: Finding| match finding {
            Finding::Change(cause) => Some(cause.describe(false)),
            Finding::NewModule(path) => {
                self.would_import(&path, piece, observation, memory).then(|| format!("{path} is new"))
            }
            Finding::SystemUpdate(path) => Some(format!("{path} was updated, which repeats nothing")),
        };
        let explain = |path: ObservedPath| {
            let mut findings = vec![];
            self.examine(&path, &mut findings);
            (path, findings.into_iter().filter_map(&mut describe).collect())
        };
        paths.into_iter().map(explain).collect()
    }

    /// Returns `None` if a set is lost.
    fn examine_set(&self, id: SetId, memory: &mut CheckMemory) -> Option<SetVerdict> {
        let mut pending = vec![];
        let mut next = Some(id);
        while let Some(id) = next.filter(|id| !memory.verdicts.contains_key(id)) {
            let set = self.sets.lock().find(id)?;
            next = set.parent;
            pending.push((id, set));
        }
        for (id, set) in pending.into_iter().rev() {
            let inherited = set.parent.map(|parent| memory.verdicts[&parent].clone());
            let mut findings = inherited.iter().flat_map(|verdict| verdict.findings.iter().cloned()).collect();
            let paths = self.examine_all(&set.paths, &mut findings);
            let parent = inherited.map(|verdict| verdict.renewed);
            let renewed = match paths {
                None if parent == set.parent => id,
                paths => self.sets.lock().add(PathSet { parent, paths: paths.unwrap_or_else(|| set.paths.clone()) }),
            };
            let mut counts = [0; 2];
            findings.retain(|finding| {
                let (count, limit) = match finding {
                    Finding::Change(_) => (&mut counts[0], MAX_SET_CHANGES),
                    Finding::SystemUpdate(_) => (&mut counts[1], 1),
                    Finding::NewModule(_) => return true,
                };
                *count += 1;
                *count <= limit
            });
            memory.verdicts.insert(id, SetVerdict { findings: findings.into(), renewed });
        }
        memory.verdicts.get(&id).cloned()
    }

    /// Returns the paths with the states of now, if any differs.
    fn examine_all(&self, paths: &[ObservedPath], findings: &mut Vec<Finding>) -> Option<Vec<ObservedPath>> {
        let mut renewed: Option<Vec<ObservedPath>> = None;
        for (position, path) in paths.iter().enumerate() {
            if let Some(state) = self.examine(path, findings).filter(|state| *state != path.1) {
                renewed.get_or_insert_with(|| paths.to_vec())[position].1 = state;
            }
        }
        renewed
    }

    /// Adds what has happened to a path. Returns its state of now, if a record that still counts should have that.
    fn examine(&self, ObservedPath(path, state): &ObservedPath, findings: &mut Vec<Finding>) -> Option<PathState> {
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
            PathState::Listed(listing) => return self.examine_listing(path, listing, findings),
            PathState::Searched(names) => return self.examine_modules(path, *names, findings),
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
            Some(_) => true,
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

    fn examine_listing(&self, folder: &RawText, listing: &Listing, findings: &mut Vec<Finding>) -> Option<PathState> {
        let now = list_names(&FolderEntry::list(folder.as_path()));
        let Some([new, gone]) = self.compare_names(listing.names, &now) else {
            findings.push(change(CauseKind::Unrecorded, folder));
            return None;
        };
        let earlier_findings = findings.len();
        for (names, kind, since) in [(new, CauseKind::Appeared, listing.start), (gone, CauseKind::Gone, 0)] {
            let is_match = |name: &&RawText| {
                let is_shown = |part: &RawText| !name.0.starts_with(b".") || part.0.starts_with(b".");
                listing.patterns.is_empty()
                    || listing.patterns.iter().any(|part| is_shown(part) && matches_part(&part.0, &name.0))
            };
            let counts = |path: &RawText| {
                let own = &self.places.own;
                !self.writes.lock().is_written_since(path, since)
                    && !self.is_ignored(path.as_path())
                    && !own.is_redirected_path(path.as_path())
                    && !own.holds_results(path.as_path())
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

    fn would_import(
        &self,
        module: &RawText,
        piece: &Piece,
        observation: &Observation,
        memory: &mut CheckMemory,
    ) -> bool {
        let mut own = ImportedNames::read(&observation.paths);
        own.add_source(&self.command.replace(['\'', '"'], "\n"));
        piece.0.iter().for_each(|value| own.add_name(&value.to_string()));
        let mut pending = observation.sets.clone();
        while let Some((id, set)) = pending.pop().and_then(|id| Some((id, self.sets.lock().find(id)?))) {
            if memory
                .imports
                .entry(id)
                .or_insert_with(|| ImportedNames::read(&set.paths))
                .would_import(module.as_path())
            {
                return true;
            }
            pending.extend(set.parent);
        }
        own.would_import(module.as_path())
    }
}
