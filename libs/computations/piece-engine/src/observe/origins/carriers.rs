//! Applies the origins of the files that a piece has read to its record, and reports those that it should not trust.
//!
//! A record gets a copy of the origin of a file that may vanish, because deleting an up-to-date cache does not make its
//! readers run again. For an output, a reference is enough: any change to it makes its readers run again anyway.
//!
//! Outside the working folder, in `__pycache__` and in tagged caches, other pieces do not inherit the writer's own
//! input: any file with one of its values in the path. A piece that writes into a tagged cache inherits nothing from
//! the files there that other pieces have updated, or that a failed piece has written.

use std::{
    cell::OnceCell,
    collections::{HashMap, HashSet},
    sync::Arc,
};

use pieces::{
    Fingerprint, PieceId, RawText, WRITE_BITS,
    local::VersionKind,
    observed::{Observation, ObservedPath, PathSet, PathState},
    plan::CauseKind,
};

use super::{
    OWN_RUN, Version, WrittenFile,
    staleness::{Remedy, Staleness, describe_unknown_origin},
    verdicts::Verdict,
};
use crate::observe::{ObservedFiles, examine::Viewer, hash_quickly, uses::ReadUses};

/// Inherited paths are stored as a set from this number on, so that no reader has to handle each of them.
const MIN_INHERITED_SET: usize = 32;
/// Number of letters and digits in a row from which a name contains a hash.
const MIN_HASH_LENGTH: usize = 30;

/// Returns true if a hash is in the name of a file or of its folder.
fn has_hash(path: &RawText) -> bool {
    let names = path.0.rsplit(|byte| *byte == b'/').take(2);
    let mut words = names.flat_map(|name| name.split(|byte| !byte.is_ascii_alphanumeric()));
    words.any(|word| word.len() >= MIN_HASH_LENGTH && word.iter().any(u8::is_ascii_digit))
}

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
    /// True if it is in a tagged cache into which the piece has written.
    pub is_maintained: bool,
    /// True if the piece has opened it for writing.
    pub is_writable: bool,
    /// True if it was written during a start that was killed.
    pub is_of_killed_start: bool,
    /// True if it was written during this start.
    pub is_new: bool,
}

/// One execution of a piece.
pub(in crate::observe) struct Execution<'e> {
    pub piece: PieceId,
    pub has_failed: bool,
    /// Returns the observation of the piece's last success.
    pub read_earlier: &'e dyn Fn() -> Option<Box<Observation>>,
    /// Returns true if a value of the piece is in a path.
    pub has_value: &'e dyn Fn(&RawText) -> bool,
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
    /// True if it has found an entry of a cache by a hash.
    uses_hashes: bool,
    /// Hashes of the files of its last success, each with its write stamp unless it was tainted.
    earlier_inputs: OnceCell<HashSet<u64>>,
    /// The verdicts whose paths it has inherited, with true if it has taken all. They are kept, because their addresses identify them.
    inherited: HashMap<(*const Verdict, bool), Arc<Verdict>>,
}

impl ObservedFiles {
    /// Adds the inherited paths to those of a piece.
    pub(in crate::observe) fn read_carriers(&self, execution: &Execution<'_>, uses: &mut ReadUses) {
        let carriers = std::mem::take(&mut uses.carriers);
        if !carriers.is_empty() {
            let seen = uses
                .paths
                .iter()
                .map(|path| hash_quickly(&path.0))
                .collect();
            let written = uses
                .written
                .iter()
                .map(|file| hash_quickly(&file.path))
                .collect();
            let mut used = uses
                .paths
                .iter()
                .map(|path| &path.0)
                .chain(uses.written.iter().map(|file| &file.path));

            let mut reader = CarrierReader {
                uses_hashes: used
                    .any(|path| has_hash(path) && !self.places.is_in_working_folder(path)),
                files: self,
                execution,
                uses,
                seen,
                written,
                earlier_inputs: OnceCell::new(),
                inherited: HashMap::new(),
            };
            carriers.iter().for_each(|carrier| reader.read(carrier));
        }

        self.find_missed_files(execution, uses);
        // When the piece runs again for those, a later run may have changed its other inputs, too.
        if !uses.wanted.is_empty() {
            uses.wanted
                .extend(carriers.iter().map(|carrier| carrier.path.clone()));
            uses.wanted.sort_unstable();
            uses.wanted.dedup();
        }

        self.find_repeated_writes(execution, uses, &carriers);
    }
}

impl CarrierReader<'_> {
    fn read(&mut self, carrier: &Carrier) {
        let origins = self.files.origins();
        let version = match carrier.unchanged {
            Some(now) => origins.find_current(&carrier.path, now),
            None => origins.find_earlier(&carrier.path, carrier.stamp),
        };
        // A piece that still runs may have written the same content again.
        let version = version.filter(|version| {
            !carrier.is_new
                || version.has_stamp(carrier.stamp)
                || self.files.is_of_this_start(version)
        });

        let is_scratch = carrier.is_cache || !self.files.places.is_in_working_folder(&carrier.path);
        match version {
            _ if carrier.is_maintained && self.is_shared_index(carrier, version.as_ref()) => {}
            None if carrier.is_new && is_scratch && carrier.is_read => {
                self.add(carrier, PathState::Unsettled(self.files.start.time));
            }
            Some(version)
                if self.is_own(&version)
                    || matches!(version.file().kind, VersionKind::Scratch(_)) =>
            {
                self.inherit(carrier, &version)
            }
            Some(version) if carrier.is_read => self.refer(carrier, &version),
            None if carrier.is_of_killed_start && carrier.is_read => self.distrust(carrier),
            _ => {}
        }
    }

    /// Returns true for a file in a cache in which a program keeps track of all its runs, such as a list of failed tests.
    /// It is no result of the piece that wrote it last.
    fn is_shared_index(&self, carrier: &Carrier, version: Option<&Version>) -> bool {
        match version {
            Some(version) if self.is_own(version) => false,
            Some(version) => {
                carrier.is_writable
                    || version.origin.has_failed
                    || !version.file().edited.is_empty()
            }
            None => carrier.is_writable,
        }
    }

    fn add(&mut self, carrier: &Carrier, state: PathState) {
        self.uses
            .add(carrier.order, ObservedPath(carrier.path.clone(), state));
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
            return self.uses.wanted.push(path.clone());
        } else if is_foreign && carrier.unchanged.is_some() && self.was_read_unedited(version) {
            let run = &files.origins().run(version.run).name;
            files.add_fault("edited", path, || {
                format!(
                    "pieces have read {path} as the later run `{run}` has edited it; start all steps again"
                )
            });
            self.uses.wanted.push(path.clone());
            self.add(carrier, PathState::Tainted);
        }

        if !version.is_output() || (carrier.unchanged.is_none() && !is_foreign) {
            return;
        }
        if carrier.unchanged.is_none() {
            self.add(carrier, PathState::Replaced(carrier.stamp & WRITE_BITS));
        }

        let staleness = files
            .find_staleness(version, Viewer::OWN)
            .or_else(|| files.find_other_settings(version));
        if let Some(mut staleness) = staleness {
            // Repeating the piece would not help until the file is made again.
            if let Some(now) = carrier.unchanged
                && !is_foreign
                && staleness.remedy == Remedy::Start(OWN_RUN)
            {
                self.uses.replace(carrier, PathState::Outdated(now));
                staleness = staleness.until_deleted(path);
            }
            files.note_outdated(path, &staleness);
        }
    }

    /// Returns true if a version is an edit of this piece's earlier output.
    fn continues_own_edit(&self, version: &Version) -> bool {
        version
            .file()
            .edited
            .iter()
            .filter_map(|stamp| {
                self.files
                    .origins()
                    .find_earlier(&version.file().path, *stamp)
            })
            .any(|earlier| self.is_own(&earlier))
    }

    /// Returns true if the piece is a step between the run that makes a file and the one that has edited it.
    fn was_read_unedited(&self, version: &Version) -> bool {
        let Some(stamp) = self.files.find_skipped_maker(version) else {
            return false;
        };
        let path = &version.file().path;
        let inputs = self
            .earlier_inputs
            .get_or_init(|| self.hash_earlier_inputs());
        inputs.contains(&hash_quickly(&(path, stamp))) || inputs.contains(&hash_quickly(path))
    }

    fn hash_earlier_inputs(&self) -> HashSet<u64> {
        let mut inputs = HashSet::new();
        if let Some(earlier) = (self.execution.read_earlier)() {
            self.files.visit_paths(
                &earlier,
                |_| true,
                |ObservedPath(path, state)| {
                    if *state == PathState::Tainted {
                        inputs.insert(hash_quickly(path));
                    } else if let Some(state) = state.fingerprint() {
                        inputs.insert(hash_quickly(&(path, state.stamp & WRITE_BITS)));
                    }
                },
            );
        }
        inputs
    }

    /// Handles a file that may disappear without a repeat: a cache, or a file of an earlier execution of the piece.
    fn inherit(&mut self, carrier: &Carrier, version: &Version) {
        let files = self.files;
        let Carrier { path, .. } = carrier;
        let is_scratch = matches!(version.file().kind, VersionKind::Scratch(_));
        let is_inside = files.places.is_in_working_folder(path);
        let is_shared_setting =
            carrier.unchanged.is_none() && is_scratch && !is_inside && !self.is_own(version);
        // Its program does not even open it, so it only marks the time of a chore.
        let is_mark = is_scratch && !is_inside && !carrier.is_read && self.uses.keeps_caches;
        if matches!(version.file().kind, VersionKind::Shared(_)) || is_shared_setting || is_mark {
            return;
        } else if !is_inside && version.run != OWN_RUN {
            // Other projects use it, too, so it is hardly made from the files of that run.
            return;
        }
        let changes = self.inherit_paths(carrier, version);
        if !is_scratch && self.is_checked(carrier, &changes) {
            return self.confirm(carrier);
        }

        let is_repeated =
            !is_scratch && !version.origin.has_failed && !files.is_of_this_start(version);
        if is_repeated && carrier.unchanged.is_none() && !version.file().edited.is_empty() {
            self.uses.wanted.push(path.clone());
        }
        if !self.handle_changes(carrier, version, &changes, is_repeated) && is_repeated {
            files.note_own_output(path);
        }
    }

    /// Returns true if a program that builds files has compared the time of one with those of all its changed sources, and
    /// has had these sources read.
    fn is_checked(&self, carrier: &Carrier, changes: &[Staleness]) -> bool {
        let find_check = |path: &RawText| {
            self.uses
                .time_checks
                .find(&self.files.places.normalize(path))
        };
        let Some(check) = find_check(&carrier.path) else {
            return false;
        };

        carrier.unchanged.is_some()
            && changes.iter().all(|change| {
                change.cause.kind != CauseKind::Tainted
                    && find_check(&change.source)
                        .is_some_and(|source| source.process == check.process && source.is_read)
            })
    }

    /// Takes an earlier output of the piece for one of this execution, so that it gets a new origin.
    fn confirm(&mut self, carrier: &Carrier) {
        let Some(state) = self.files.states.read_path(carrier.path.as_path()) else {
            return;
        };
        self.uses.replace(carrier, PathState::Output(state));
        self.uses.written.push(WrittenFile {
            path: carrier.path.clone(),
            kind: VersionKind::Output(state),
            closed: u32::MAX,
            earlier: None,
            is_sought: false,
            replaced: Some(carrier.stamp),
            is_moved: false,
            is_index: false,
        });
    }

    /// Returns true if the piece has used a changed file as thoroughly as the origin had, so that its program could know.
    fn has_noticed(&self, carrier: &Carrier, change: &Staleness) -> bool {
        let hash = hash_quickly(&change.source);
        match change.cause.kind {
            CauseKind::Settings | CauseKind::Variable | CauseKind::Variables => true,
            CauseKind::Tainted => false,
            _ if change.was_read && !carrier.is_maintained && self.uses.glanced.contains(&hash) => {
                false
            }
            _ => self.seen.contains(&hash) || self.execution.known.contains(&hash),
        }
    }

    /// Returns true if a cache that was left as it is belongs to a program that keeps it current. An index does. Outside the
    /// working folder, so does that of a piece that writes or downloads caches, and finds their entries by hashes.
    fn is_kept_current(&self, carrier: &Carrier, version: &Version, changes: &[Staleness]) -> bool {
        let is_kept = self.uses.keeps_caches && self.uses_hashes;
        let is_outside = !self.files.places.is_in_working_folder(&carrier.path);
        version.file().is_index || (is_kept && is_outside) || self.is_checked(carrier, changes)
    }

    /// Marks a file whose origin has changed. Returns true if it makes the result stale.
    fn handle_changes(
        &mut self,
        carrier: &Carrier,
        version: &Version,
        changes: &[Staleness],
        is_repeated: bool,
    ) -> bool {
        let Carrier { path, .. } = carrier;
        let is_scratch = matches!(version.file().kind, VersionKind::Scratch(_));
        let unseen = changes
            .iter()
            .find(|change| !self.has_noticed(carrier, change));
        let Some(staleness) = unseen.or(changes.first()).cloned() else {
            return false;
        };

        let may_be_checked = unseen.is_none();
        let mut remedy = Remedy::Delete(path.clone());
        match carrier.unchanged {
            _ if may_be_checked && carrier.is_maintained => return false,
            Some(now)
                if is_scratch
                    && may_be_checked
                    && self.is_kept_current(carrier, version, changes) =>
            {
                self.uses.replace(carrier, PathState::Unconfirmed(now));
                return false;
            }
            Some(now) => self.uses.replace(carrier, PathState::Outdated(now)),
            None if is_scratch && may_be_checked => return false,
            None if self.is_removed(carrier) => {
                self.add(carrier, PathState::Tainted);
                remedy = Remedy::Start(OWN_RUN);
            }
            None if may_be_checked && is_repeated => return false,
            None if may_be_checked => {}
            None => self.uses.continued.push((path.clone(), carrier.order)),
        }

        self.files.note_outdated(
            path,
            &Staleness {
                remedy,
                ..staleness
            },
        );
        true
    }

    /// Adds the unchanged paths of an origin, and returns the changes.
    fn inherit_paths(&mut self, carrier: &Carrier, version: &Version) -> Vec<Staleness> {
        // A cache to which every piece adds would otherwise pass on the files of all of them.
        let is_collected = !version.file().edited.is_empty() && !self.is_own(version);
        // Outside the working folder, a tool may keep a file for each input.
        let may_be_own =
            self.is_own(version) && !self.files.places.is_in_working_folder(&carrier.path);
        let unrelated = if may_be_own {
            &[]
        } else {
            self.files.list_unrelated(version)
        };

        let mut changes = vec![];
        for (verdict, is_shared) in self
            .files
            .list_verdicts(version, Viewer::of_run(version.run))
        {
            changes.extend(
                verdict
                    .changes
                    .iter()
                    .filter(|change| {
                        let is_own_unread = self.is_own(version)
                            && !self.has_noticed(carrier, change)
                            && !self.is_left_out(&change.source, &[]);
                        change.cause.kind == CauseKind::Tainted
                            || is_own_unread
                            || !self.is_left_out(&change.source, unrelated)
                    })
                    .cloned(),
            );

            let key = (Arc::as_ptr(&verdict), unrelated.is_empty());
            if (is_shared || !is_collected)
                && self.inherited.insert(key, Arc::clone(&verdict)).is_none()
            {
                self.add_current(&verdict, version.run, carrier.order, unrelated);
            }
        }

        changes.extend(self.files.find_other_settings(version));
        changes
    }

    fn is_left_out(&self, path: &RawText, unrelated: &[RawText]) -> bool {
        self.written.contains(&hash_quickly(path)) || unrelated.contains(path)
    }

    /// Adds the unchanged paths of a verdict, without the unrelated ones and those that the piece has written.
    fn add_current(&mut self, verdict: &Verdict, run: usize, order: u32, unrelated: &[RawText]) {
        let files = self.files;
        // A change that another run may pass over can still count for the own one.
        let paths = || {
            verdict.current.iter().filter(|path| {
                path.1 != PathState::Disturbed && (run == OWN_RUN || !files.has_changed(path))
            })
        };

        let set = (verdict.current.len() >= MIN_INHERITED_SET).then(|| {
            verdict.inherited.get_or_init(|| {
                let paths: Vec<ObservedPath> = paths().cloned().collect();
                let hashes = paths.iter().map(|path| hash_quickly(&path.0)).collect();
                (
                    files.sets.lock().add(PathSet {
                        parent: None,
                        paths,
                    }),
                    hashes,
                )
            })
        });
        if let Some((id, hashes)) = set
            && hashes.is_disjoint(&self.written)
            && !unrelated
                .iter()
                .any(|path| hashes.contains(&hash_quickly(path)))
        {
            return self.uses.sets.push((*id, order));
        }

        for path in paths() {
            if !self.is_left_out(&path.0, unrelated) {
                self.uses.add(order, path.clone());
            }
        }
    }

    /// Handles a file that a piece may have written when its start was killed.
    fn distrust(&mut self, carrier: &Carrier) {
        let Carrier { path, .. } = carrier;
        let is_inside = self.files.places.is_in_working_folder(path);
        match carrier.unchanged {
            Some(now) if carrier.is_cache && !is_inside => {
                self.uses.replace(carrier, PathState::Unconfirmed(now))
            }
            _ if !is_inside => {}
            Some(now) if carrier.is_cache => self.uses.replace(carrier, PathState::Outdated(now)),
            None if self.is_removed(carrier) => self.add(carrier, PathState::Tainted),
            _ => {}
        }
        if is_inside {
            self.files
                .add_file_note("killed", path, || describe_unknown_origin(path));
        }
    }
}
