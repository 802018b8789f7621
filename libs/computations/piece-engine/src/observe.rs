//! Decides what the observed files of local pieces mean for reuse. The crate `observer` sees them, and [`crate::follow`]
//! guesses them from the command where that is not possible.
//!
//! A [`Recorder`] turns the trace of a piece into the paths of its record. At a later start, [`ObservedFiles::check`]
//! compares those with the disk. The module `origins` knows which piece has written a file, and what that piece had read.

mod call_files;
mod check;
mod companions;
mod examine;
mod kept;
mod links;
mod listings;
mod lookups;
mod modules;
mod origins;
mod places;
mod races;
mod recorder;
mod refreshes;
mod second_passes;
mod states;
mod uses;
mod value_paths;
mod variable_hash;
mod variables;
mod writes;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    ffi::OsString,
    path::Path,
    sync::{Arc, OnceLock},
};

use parking_lot::Mutex;
use pieces::{
    PieceId, RawText, Record, Result, Start,
    local::{PathSets, RunFolder},
    observed::{Observation, ObservedPath, PathSet, SetId},
};

use self::{
    check::CheckMemory,
    examine::FolderVerdict,
    links::LinkReader,
    lookups::Lookups,
    origins::{Origins, Verdicts},
    places::{Places, is_in_hidden_folder},
    races::Races,
    second_passes::SecondPasses,
    states::StateReader,
    variables::Environment,
    writes::Writes,
};
use crate::sources::OwnOutputs;

pub(crate) use self::{
    lookups::list_lookup_variables,
    places::is_incidental_entry,
    recorder::{RecordedPiece, Recorder},
    variable_hash::VariableKey,
    writes::WriteMemory,
};

/// Paths that pieces have in common are stored as a set from this number on.
const MIN_SET_PATHS: usize = 4;
/// Maximum number of paths whose first piece is remembered. All are forgotten then.
const MAX_REMEMBERED_PATHS: usize = 1_000_000;

/// What the observed files of a run depend on besides the disk.
pub(crate) struct Surroundings<'s> {
    pub folder: &'s RunFolder,
    pub own: OwnOutputs,
    pub start: StartFacts,
    /// The command, which may have code in it.
    pub command: String,
    /// Returns a variable as the commands get it.
    pub read_variable: &'s dyn Fn(&str) -> Option<OsString>,
    /// The variables of `--set` and `--secret`.
    pub given: BTreeSet<String>,
    pub key: VariableKey,
}

/// The facts about a start that the origins of its files record.
#[derive(Default)]
pub(crate) struct StartFacts {
    pub time: Start,
    /// Hash of the command and its settings; `None` if they are not known.
    pub settings: Option<u64>,
    /// The arguments of `--ignore`.
    pub ignored: Vec<RawText>,
    /// True with `--keep-results`.
    pub keeps_results: bool,
    /// True if the process has the lock of the run, and so may write into its folder.
    pub has_lock: bool,
}

/// Says which piece has had each path first.
#[derive(Default)]
struct FirstPieces {
    /// Number of the latest piece.
    piece: u32,
    /// By a hash of the path with its state.
    first_pieces: HashMap<u64, u32>,
}

/// The observed files of one start. Threads may share it.
pub(crate) struct ObservedFiles {
    folder: RunFolder,
    start: StartFacts,
    places: Arc<Places>,
    links: LinkReader,
    lookups: Lookups,
    environment: Environment,
    /// True for a look at an earlier step, which may have had other search paths than this process.
    pub skips_lookups: bool,
    states: StateReader,
    command: String,
    sets: Mutex<PathSets>,
    first_pieces: Mutex<FirstPieces>,
    writes: Mutex<Writes>,
    /// Read when they are first needed.
    origins: OnceLock<Origins>,
    verdicts: Mutex<Verdicts>,
    /// The outdated files that the user should delete.
    outdated: Mutex<BTreeSet<RawText>>,
    /// The reused pieces that may need a second pass.
    second_passes: Mutex<SecondPasses>,
    races: Mutex<Races>,
    checked: Mutex<CheckMemory>,
    /// By a hash of the folder and its listing.
    folder_verdicts: Mutex<HashMap<u64, FolderVerdict>>,
    /// The sets of the reused pieces.
    reused_sets: Mutex<HashSet<SetId>>,
    /// Remarks about the pieces of this start, by their topic.
    notes: Mutex<BTreeMap<&'static str, String>>,
    /// Why the result is stale, with the remedies, by their topic.
    faults: Mutex<BTreeMap<&'static str, String>>,
}

impl ObservedFiles {
    /// Reads the sets of a run. `memory` is what earlier starts have learned.
    pub fn open(surroundings: Surroundings<'_>, memory: WriteMemory) -> Result<Self> {
        let places = Places::new(&surroundings);
        let mut sets = PathSets::read(surroundings.folder)?;
        let environment =
            Environment::read(surroundings.key, surroundings.given, &places, &mut sets);

        let files = Self {
            lookups: Lookups::new(surroundings.read_variable, surroundings.key),
            environment,
            skips_lookups: false,
            states: StateReader::default(),
            sets: sets.into(),
            first_pieces: Mutex::default(),
            writes: Writes::new(memory).into(),
            checked: Mutex::default(),
            folder_verdicts: Mutex::default(),
            reused_sets: Mutex::default(),
            notes: Mutex::default(),
            faults: Mutex::default(),
            origins: OnceLock::new(),
            verdicts: Mutex::default(),
            outdated: Mutex::default(),
            second_passes: Mutex::default(),
            races: Mutex::default(),
            links: LinkReader::default(),
            places: places.into(),
            folder: surroundings.folder.clone(),
            start: surroundings.start,
            command: surroundings.command,
        };

        files
            .writes
            .lock()
            .note_edited_logs(|path| files.states.read_path(path));
        if files.start.keeps_results {
            files.writes.lock().accept_edited_logs();
        }
        Ok(files)
    }

    /// Returns true if `--ignore` matches a path.
    pub fn is_ignored(&self, path: &Path) -> bool {
        self.places.is_ignored(path)
    }

    /// Returns the one form of a path: from the working folder if it is below that.
    pub fn normalize(&self, path: &Path) -> RawText {
        self.places.shorten(&self.places.locate(path))
    }

    fn origins(&self) -> &Origins {
        self.origins
            .get_or_init(|| Origins::read(&self.folder, Arc::clone(&self.places)))
    }

    /// Stores the sets that are new. Also fails if an origin could not be stored.
    pub fn write_sets(&self) -> Result<()> {
        self.origins.get().map_or(Ok(()), Origins::check_stored)?;
        self.sets.lock().write(&self.folder)
    }

    /// Returns the pieces that may have read the file of a simultaneous one, each with that file.
    pub fn take_race_losers(&self) -> HashMap<PieceId, RawText> {
        std::mem::take(&mut self.races.lock().losers)
    }

    /// Returns the number by which [`ObservedFiles::share_paths`] knows a further piece.
    fn count_piece(&self) -> u32 {
        let known = &mut *self.first_pieces.lock();
        known.piece += 1;
        known.piece
    }

    /// Moves the paths that a piece shares with earlier ones into sets. Paths that one piece had first stay together, so
    /// that pieces with a few further files in common still share the large set of their program.
    fn share_paths(&self, mut paths: Vec<ObservedPath>, piece: u32) -> Observation {
        let mut observation = Observation::default();
        if paths.is_empty() {
            return observation;
        }

        paths.sort_by(|a, b| {
            a.0.cmp(&b.0)
                .then_with(|| hash_quickly(&a.1).cmp(&hash_quickly(&b.1)))
        });
        paths.dedup();

        let mut groups: BTreeMap<u32, Vec<ObservedPath>> = BTreeMap::new();
        let first_pieces = &mut self.first_pieces.lock().first_pieces;
        if first_pieces.len() > MAX_REMEMBERED_PATHS {
            first_pieces.clear();
        }
        for path in paths {
            match if path.1.is_write() {
                piece
            } else {
                *first_pieces.entry(hash_quickly(&path)).or_insert(piece)
            } {
                first if first == piece => observation.paths.push(path),
                first => groups.entry(first).or_default().push(path),
            }
        }

        for paths in groups.into_values() {
            if paths.len() < MIN_SET_PATHS {
                observation.paths.extend(paths);
            } else {
                observation.sets.push(self.sets.lock().add(PathSet {
                    parent: None,
                    paths,
                }));
            }
        }
        observation
    }

    /// Visits the paths of an observation. `is_new` says whether to visit a set with its parents.
    fn visit_paths(
        &self,
        observation: &Observation,
        mut is_new: impl FnMut(SetId) -> bool,
        mut visit: impl FnMut(&ObservedPath),
    ) {
        observation.paths.iter().for_each(&mut visit);
        for id in &observation.sets {
            let mut next = Some(*id);
            while let Some(set) = next
                .filter(|id| is_new(*id))
                .and_then(|id| self.sets.lock().find(id))
            {
                set.paths.iter().for_each(&mut visit);
                next = set.parent;
            }
        }
    }

    /// Notes the files of a record that counts.
    pub fn note_reuse(&self, record: &Record) {
        let Some(observation) = &record.observed else {
            return;
        };
        if self.start.has_lock {
            self.renew_origin(record, observation);
        }
        let mut known = self.reused_sets.lock();
        self.visit_paths(
            observation,
            |id| known.insert(id),
            |path| self.writes.lock().note_reused(path, record.id),
        );
    }

    /// Learns from a record of a start that was killed which files it has written.
    pub fn note_unsettled(&self, record: &Record) {
        let written = record
            .observed
            .iter()
            .flat_map(|observed| &observed.paths)
            .filter(|path| path.1.is_write());
        let mut writes = self.writes.lock();
        written.for_each(|path| _ = writes.note_write(&path.0, record.id, false));
    }

    /// Returns the same as [`ObservedFiles::settle`] for that start, and forgets its pieces. It was last seen at `ended`, in
    /// microseconds since 1970.
    pub fn settle_killed(&self, start: Start, ended: u64) -> WriteMemory {
        let mut writes = self.writes.lock();
        writes.note_killed(start * 1_000..ended);
        // The records do not say cheaply whether they have any.
        writes.note_listings();
        let memory = writes.settle(start, false, |path| self.states.read_path(path));
        *writes = Writes::new(memory.clone());
        memory
    }

    /// Notes files that Marea itself will write, so that they repeat no piece that has listed their folder.
    pub fn note_saved(
        &self,
        folder: &Path,
        files: impl Iterator<Item = Result<Vec<RawText>>>,
    ) -> Result<()> {
        if !self.writes.lock().has_listings() {
            return Ok(());
        }
        let folder = self.places.locate(folder);
        for file in files.collect::<Result<Vec<_>>>()?.into_iter().flatten() {
            let path = self.places.shorten(&folder.join(file.as_path()));
            path.as_path()
                .ancestors()
                .for_each(|path| self.writes.lock().note_entry(&path.into()));
        }
        Ok(())
    }

    /// Returns what later starts must know about the files that pieces write.
    pub fn settle(&self, start: Start, is_complete: bool) -> WriteMemory {
        self.writes
            .lock()
            .settle(start, is_complete, |path| self.states.read_path(path))
    }

    /// Returns remarks about the reused pieces, and about those that have run so far.
    pub fn list_notes(&self) -> Vec<String> {
        let mut notes: Vec<String> = self.notes.lock().values().cloned().collect();
        notes.extend(self.second_passes.lock().describe());
        notes
    }

    /// Returns the reasons why the result is stale, each with its remedy.
    pub fn list_faults(&self) -> Vec<String> {
        self.report_writes();

        let mut faults = self.faults.lock().clone();
        if let Some((fault, others)) = faults.get_mut("outdated").zip(self.list_outdated()) {
            *fault = format!("{fault}; {others}");
        }
        faults.into_values().collect()
    }

    /// Adds the faults and remarks about files that have changed after pieces had read them.
    fn report_writes(&self) {
        let writes = self.writes.lock();
        for path in writes.list_changed() {
            let describe = || {
                format!(
                    "{path} changed while the pieces ran; start again, which repeats those that have read it before, or add --ignore {path}"
                )
            };
            // Programs keep their state there, and look at that of their other processes.
            if writes.is_written_by_join(&path)
                || self.places.is_in_temporary_folder(&path)
                || is_in_hidden_folder(&path)
            {
                self.add_file_note("changed", &path, describe);
            } else {
                self.add_fault("changed", &path, describe);
            }
        }

        for path in writes.list_edited_logs() {
            self.add_fault("edited log", &path, || {
                format!("{path} has changed, and several pieces read and write it; use --again, or --keep-results if their results do not depend on the change")
            });
        }
    }

    /// Notes that a file makes the result stale, unless `--ignore` matches that.
    fn add_fault(&self, topic: &'static str, path: &RawText, fault: impl FnOnce() -> String) {
        if !self.is_ignored(path.as_path()) {
            self.faults.lock().entry(topic).or_insert_with(fault);
        }
    }

    fn add_note(&self, topic: &'static str, note: impl FnOnce() -> String) {
        self.notes.lock().entry(topic).or_insert_with(note);
    }

    /// Adds a remark about a file, unless `--ignore` matches that.
    fn add_file_note(&self, topic: &'static str, path: &RawText, note: impl FnOnce() -> String) {
        if !self.is_ignored(path.as_path()) {
            self.add_note(topic, note);
        }
    }
}

/// Returns a hash that is only compared within this process. [`pieces::hash_value`] is for those that are stored.
fn hash_quickly(value: &impl std::hash::Hash) -> u64 {
    let mut hash = xxhash_rust::xxh3::Xxh3Default::new();
    value.hash(&mut hash);
    hash.digest()
}
