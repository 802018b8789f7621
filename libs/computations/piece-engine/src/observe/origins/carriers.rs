//! Applies the origins of the files that a piece has read to its record, and warns about those that it should not trust.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
};

use pieces::{
    Fingerprint, PieceId, RawText, WRITE_BITS,
    local::VersionKind,
    observed::{Observation, ObservedPath, PathState},
    plan::CauseKind,
};

use super::{
    OWN_RUN, OutdatedFile, Version, WrittenFile, locate_parent,
    staleness::{Remedy, Staleness, Verdict},
};
use crate::observe::{ObservedFiles, examine::Viewer, hash_quickly, places::is_named_log, uses::ReadUses};

/// A file that a piece has found, and that another execution may have written.
pub(in crate::observe) struct Carrier {
    pub path: RawText,
    /// When the piece first used it.
    pub order: u32,
    /// Its stamp then.
    pub stamp: u64,
    /// Its fingerprint, if the piece has left it unchanged.
    pub unchanged: Option<Fingerprint>,
    /// True if the piece has read its content.
    pub is_read: bool,
    pub is_cache: bool,
    /// True if it was written during a start that was killed.
    pub is_of_killed_start: bool,
}

/// One execution of a piece.
pub(in crate::observe) struct Execution<'e> {
    pub piece: PieceId,
    pub has_failed: bool,
    /// Returns what the piece has used when it last succeeded.
    pub read_earlier: &'e dyn Fn() -> Option<Box<Observation>>,
    /// Hashes of the paths that its process has used for earlier pieces.
    pub known: &'e HashSet<u64>,
}

/// Reads the carriers of one trace.
struct CarrierReader<'r> {
    files: &'r ObservedFiles,
    execution: &'r Execution<'r>,
    uses: &'r mut ReadUses,
    /// Hashes of the paths that the piece itself has read, and of those that it has written.
    seen: HashSet<u64>,
    written: HashSet<u64>,
    /// The verdicts whose paths it has inherited. They are kept, because their addresses identify them.
    inherited: HashMap<*const Verdict, Arc<Verdict>>,
}

impl ObservedFiles {
    /// Adds what a piece inherits to its paths.
    pub(in crate::observe) fn read_carriers(&self, execution: &Execution<'_>, uses: &mut ReadUses) {
        let carriers = std::mem::take(&mut uses.carriers);
        if !carriers.is_empty() {
            let seen = uses.paths.iter().map(|path| hash_quickly(&path.0)).collect();
            let written = uses.written.iter().map(|file| hash_quickly(&file.path)).collect();
            let mut reader = CarrierReader { files: self, execution, uses, seen, written, inherited: HashMap::new() };
            carriers.iter().for_each(|carrier| reader.read(carrier));
        }
        self.find_missed_files(execution, uses);
        // When the piece runs again for those, a later run may have changed its other inputs, too.
        if !uses.wanted.is_empty() {
            uses.wanted.extend(carriers.into_iter().map(|carrier| carrier.path));
            uses.wanted.sort_unstable();
            uses.wanted.dedup();
        }
        self.find_repeated_writes(execution, uses);
    }

    /// Warns if a piece that runs again appends to its earlier lines, or writes a file that it had looked for in vain.
    fn find_repeated_writes(&self, execution: &Execution<'_>, uses: &ReadUses) {
        let is_new = |file: &&WrittenFile| {
            let is_own = |version: &Version| version.run == OWN_RUN;
            matches!(file.kind, VersionKind::Output(_)) && !self.origins().list_versions(&file.path).iter().any(is_own)
        };
        let new: Vec<&WrittenFile> = uses.written.iter().filter(|_| !execution.has_failed).filter(is_new).collect();
        let Some(earlier) = (!new.is_empty() || !uses.appended.is_empty()).then(execution.read_earlier).flatten()
        else {
            return;
        };
        let note_sought = |path: &RawText| {
            self.add_file_note("sought", path, || {
                format!("a piece that ran again has written {path}, which it had looked for in vain; if it skips work while that file exists, delete the file after a change")
            });
        };
        let had_written =
            |file: &&&WrittenFile| earlier.paths.iter().any(|path| path.0 == file.path && path.1.is_write());
        new.iter().filter(|file| file.is_sought && !had_written(file)).for_each(|file| note_sought(&file.path));
        self.visit_paths(&earlier, |_| true, |ObservedPath(path, state)| match state {
            PathState::Missing if new.iter().any(|file| file.path == *path) => note_sought(path),
            PathState::Log if uses.appended.contains(path) && !is_named_log(path) => self.add_file_note("appended", path, || {
                format!("warning: a piece that ran again has appended to {path}, which still has its earlier lines; delete the file and use --again, or print the lines instead")
            }),
            _ => {}
        });
    }

    /// Warns if a piece has missed a file that one run has made and another has removed, and asks for it.
    fn find_missed_files(&self, execution: &Execution<'_>, uses: &mut ReadUses) {
        let origins = self.origins();
        let is_missed = |path: &RawText| {
            let is_maker = |version: &Version| version.run != OWN_RUN && version.is_output();
            let maker = origins.may_know(path, 0).then(|| origins.list_versions(path).into_iter().find(is_maker));
            let Some((maker, removal)) = maker.flatten().zip(origins.find_removal(path)) else { return false };
            let [maker, remover] = [maker.run, removal.run].map(|run| &origins.run(run).name);
            self.add_file_note("missed", path, || {
                format!("warning: pieces have missed {path}, which the run `{remover}` has removed; start `{maker}` again, which makes it, and then the later steps")
            });
            true
        };
        let missing = uses.paths.iter().filter(|path| path.1 == PathState::Missing && is_missed(&path.0));
        uses.wanted.extend(missing.map(|path| path.0.clone()).collect::<Vec<_>>());
        let is_listed = |path: &&ObservedPath| matches!(path.1, PathState::Listed(_));
        let mut listed: HashSet<RawText> = uses.paths.iter().filter(is_listed).map(|path| path.0.clone()).collect();
        let Some(earlier) = (!listed.is_empty()).then(execution.read_earlier).flatten() else { return };
        let own: HashSet<&RawText> = uses.written.iter().map(|file| &file.path).collect();
        let mut missed = vec![];
        self.visit_paths(
            &earlier,
            |_| true,
            |ObservedPath(path, state)| {
                let was_input = matches!(state, PathState::Read(_) | PathState::Replaced(_));
                let folder = locate_parent(path);
                if was_input
                    && listed.contains(&folder)
                    && !own.contains(path)
                    && !path.as_path().exists()
                    && is_missed(path)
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

    fn note_outdated(&self, path: &RawText, staleness: Staleness) {
        self.add_file_note("outdated", path, || {
            self.describe_outdated(&OutdatedFile { path: path.clone(), staleness })
        });
    }

    fn note_own_output(&self, path: &RawText) {
        self.add_file_note("own output", path, || {
            format!("warning: a piece that ran again has found its own earlier output {path}; if it must not build on that, delete or restore the file, and start again")
        });
    }
}

impl CarrierReader<'_> {
    fn read(&mut self, carrier: &Carrier) {
        let origins = self.files.origins();
        let version = match carrier.unchanged {
            Some(now) => origins.find_current(&carrier.path, now),
            None => origins.find_earlier(&carrier.path, carrier.stamp),
        };
        match version {
            Some(version) if self.is_own(&version) || matches!(version.file().kind, VersionKind::Scratch(_)) => {
                self.inherit(carrier, &version)
            }
            Some(version) if carrier.is_read => self.refer(carrier, &version),
            None if carrier.is_of_killed_start && carrier.is_read => self.distrust(carrier),
            _ => {}
        }
    }

    fn is_own(&self, version: &Version) -> bool {
        version.run == OWN_RUN && version.origin.piece == self.execution.piece.to_number()
    }

    fn is_removed(&self, carrier: &Carrier) -> bool {
        carrier.unchanged.is_none() && !carrier.path.as_path().exists()
    }

    /// Handles the output of another piece. The record need not copy its origin, because any change of the file counts.
    fn refer(&mut self, carrier: &Carrier, version: &Version) {
        let files = self.files;
        let Carrier { path, .. } = carrier;
        let is_foreign = version.run != OWN_RUN;
        if is_foreign && self.continues_own_edit(version) {
            files.note_own_output(path);
            self.uses.wanted.push(path.clone());
        } else if is_foreign && carrier.unchanged.is_some() && self.was_read_unedited(version) {
            let run = &files.origins().run(version.run).name;
            files.add_file_note("edited", path, || {
                format!(
                    "warning: pieces have read {path} as the later run `{run}` has edited it; start all steps again"
                )
            });
            self.uses.wanted.push(path.clone());
        }
        if !version.is_output() || (carrier.unchanged.is_none() && !is_foreign) {
            return;
        }
        if carrier.unchanged.is_none() {
            self.uses.add(carrier.order, ObservedPath(path.clone(), PathState::Replaced(carrier.stamp & WRITE_BITS)));
        }
        let staleness = files.find_staleness(version, Viewer::OWN).or_else(|| files.find_other_settings(version));
        if let Some(staleness) = staleness {
            // Repeating the piece would not help until the file is made again.
            let stays = carrier.unchanged.filter(|_| !is_foreign && staleness.remedy == Remedy::Start(OWN_RUN));
            stays.into_iter().for_each(|now| self.uses.replace(carrier, PathState::Outdated(now)));
            files.note_outdated(path, if stays.is_some() { staleness.until_deleted(path) } else { staleness });
        }
    }

    /// Returns true if a version is an edit of what this piece has written before.
    fn continues_own_edit(&self, version: &Version) -> bool {
        let find = |stamp: &u64| self.files.origins().find_earlier(&version.file().path, *stamp);
        version.file().edited.iter().filter_map(find).any(|earlier| self.is_own(&earlier))
    }

    /// Returns true if the piece is a step between the run that makes a file and the one that has edited it.
    fn was_read_unedited(&self, version: &Version) -> bool {
        let Some(stamp) = self.files.find_skipped_maker(version) else { return false };
        let mut was_read = false;
        for earlier in (self.execution.read_earlier)().iter() {
            self.files.visit_paths(
                earlier,
                |_| true,
                |ObservedPath(path, state)| {
                    let has_stamp = state.fingerprint().is_some_and(|state| state.stamp & WRITE_BITS == stamp);
                    was_read |= has_stamp && *path == version.file().path;
                },
            );
        }
        was_read
    }

    /// Handles a file that may disappear without a repeat: a cache, or what an earlier execution of the piece has left.
    fn inherit(&mut self, carrier: &Carrier, version: &Version) {
        let files = self.files;
        let Carrier { path, .. } = carrier;
        let is_scratch = matches!(version.file().kind, VersionKind::Scratch(_));
        let is_inside = files.places.is_in_working_folder(path);
        let is_shared_setting = carrier.unchanged.is_none() && is_scratch && !is_inside && !self.is_own(version);
        if matches!(version.file().kind, VersionKind::Shared(_)) || is_shared_setting {
            return;
        } else if !is_inside && version.run != OWN_RUN {
            // Other projects use it, too, so it is hardly made from the files of that run.
            return;
        }
        let changes = self.inherit_paths(carrier, version);
        let is_repeated = !is_scratch && !version.origin.has_failed && !files.is_of_this_start(version);
        if is_repeated && carrier.unchanged.is_none() && !version.file().edited.is_empty() {
            self.uses.wanted.push(path.clone());
        }
        if is_repeated {
            files.note_own_output(path);
        }
        // A program that has seen the change can check its cache.
        let is_seen = |change: &&Staleness| {
            let hash = hash_quickly(&change.source);
            let has_looked = self.seen.contains(&hash) || self.execution.known.contains(&hash);
            change.cause.kind == CauseKind::Settings || (has_looked && change.cause.kind != CauseKind::Tainted)
        };
        let unseen = changes.iter().find(|change| !is_seen(change));
        let Some(staleness) = unseen.or(changes.first()).cloned() else { return };
        let may_be_checked = unseen.is_none();
        match carrier.unchanged {
            Some(now) if is_scratch && may_be_checked && !is_inside => {
                return self.uses.replace(carrier, PathState::Unconfirmed(now));
            }
            Some(now) => self.uses.replace(carrier, PathState::Outdated(now)),
            None if is_scratch && may_be_checked => return,
            None if self.is_removed(carrier) => {
                self.uses.add(carrier.order, ObservedPath(path.clone(), PathState::Tainted))
            }
            None if may_be_checked && is_repeated => return,
            None if may_be_checked => {}
            None => self.uses.continued.push((path.clone(), carrier.order)),
        }
        let is_gone = self.is_removed(carrier);
        files.note_outdated(
            path,
            if is_gone {
                Staleness { remedy: Remedy::Start(OWN_RUN), ..staleness }
            } else {
                staleness.until_deleted(path)
            },
        );
    }

    /// Adds the unchanged paths of an origin, and returns the changes.
    fn inherit_paths(&mut self, carrier: &Carrier, version: &Version) -> Vec<Staleness> {
        let is_written = |path: &RawText| self.written.contains(&hash_quickly(path));
        // What excuses a change for another run need not do so for the own one.
        let holds = |path: &ObservedPath| version.run == OWN_RUN || !self.files.has_changed(path);
        // A cache to which every piece adds would otherwise pass on the files of all of them.
        let is_collected = !version.file().edited.is_empty() && !self.is_own(version);
        let mut changes = vec![];
        for (verdict, is_shared) in self.files.list_verdicts(version) {
            let counts = |change: &&Staleness| change.cause.kind == CauseKind::Tainted || !is_written(&change.source);
            changes.extend(verdict.changes.iter().filter(counts).cloned());
            if (is_shared || !is_collected)
                && self.inherited.insert(Arc::as_ptr(&verdict), Arc::clone(&verdict)).is_none()
            {
                let paths = verdict.current.iter().filter(|path| !is_written(&path.0) && holds(path));
                paths.for_each(|path| self.uses.add(carrier.order, path.clone()));
            }
        }
        changes.extend(self.files.find_other_settings(version));
        changes
    }

    /// Handles a file that a piece may have written when its start was killed.
    fn distrust(&mut self, carrier: &Carrier) {
        let Carrier { path, .. } = carrier;
        let is_inside = self.files.places.is_in_working_folder(path);
        match carrier.unchanged {
            Some(now) if carrier.is_cache && !is_inside => self.uses.replace(carrier, PathState::Unconfirmed(now)),
            _ if !is_inside => {}
            Some(now) if carrier.is_cache => self.uses.replace(carrier, PathState::Outdated(now)),
            None if self.is_removed(carrier) => {
                self.uses.add(carrier.order, ObservedPath(path.clone(), PathState::Tainted))
            }
            _ => {}
        }
        if is_inside {
            self.files.add_file_note("killed", path, || describe_unknown_origin(path));
        }
    }
}

/// Returns the warning about a file that was written during a start that was killed.
pub(in crate::observe) fn describe_unknown_origin(path: &RawText) -> String {
    format!(
        "warning: pieces have read {path}, which was written while a start was killed; if a piece has left it, it may be incomplete or outdated, so delete it, and start again"
    )
}
