//! Finds the piece that has written a file, in any run of the working folder. The submodules draw the conclusions.
//!
//! A piece that loads a cache, resumes a checkpoint or reads an earlier step's output never opens the files that those
//! were made from. So its piece record alone cannot show that its result is outdated. A run fails for an
//! outdated file, but deletes nothing, because it cannot know that the file may be made again.
//!
//! Each run appends to a log of its own, so the run's lock is enough, and deleting a run deletes its origins. Each
//! start reads the logs of all runs of its folder, and keeps about 250 bytes per written file in memory. An origin ends
//! where the file is closed; otherwise the piece that builds a cache would tie all its readers to its own input.

mod carriers;
mod later_runs;
mod reruns;
mod staleness;
mod verdicts;
mod versions;

use std::{
    collections::{HashMap, HashSet},
    path::Path,
    sync::{Arc, OnceLock},
};

use parking_lot::Mutex;
use pieces::{
    Error, Fingerprint, PieceId, RawText, Result, Start, WRITE_BITS,
    local::{FileVersion, Origin, OriginLog, PathSets, Plan, RunFolder, VersionKind},
    observed::{PathSet, SetId},
};
use xxhash_rust::xxh3::xxh3_64_with_seed;

pub(super) use self::{
    carriers::{Carrier, Execution},
    staleness::Staleness,
    verdicts::Verdicts,
    versions::WrittenFile,
};
use super::{places::Places, states::MAX_INSPECTED_BYTES};

/// Position of the run of this start among the runs of its folder.
pub(super) const OWN_RUN: usize = 0;
/// Maximum number of origins that stay decoded. All are forgotten then.
const MAX_DECODED: usize = 256;

/// A run of the working folder.
pub(super) struct FolderRun {
    pub name: String,
    /// Its latest start.
    pub start: Start,
    folder: RunFolder,
    log: Mutex<OriginLog>,
    sets: OnceLock<PathSets>,
    /// Numbers of the ids of the pieces of its latest start; `None` if they cannot be read.
    pieces: OnceLock<Option<HashSet<u64>>>,
}

/// A version of a file, with its origin.
#[derive(Clone)]
pub(super) struct Version {
    /// Position of the run that has made it.
    pub run: usize,
    offset: u64,
    pub origin: Arc<Origin>,
    position: usize,
}

impl Version {
    pub fn file(&self) -> &FileVersion {
        &self.origin.files[self.position]
    }

    pub fn is_output(&self) -> bool {
        matches!(self.file().kind, VersionKind::Output(_))
    }

    fn has_stamp(&self, stamp: u64) -> bool {
        stamp != 0
            && self
                .file()
                .kind
                .state()
                .is_some_and(|state| state.stamp & WRITE_BITS == stamp & WRITE_BITS)
    }

    /// Returns true if a file in this state is as the piece has left it.
    fn matches(&self, now: Fingerprint) -> bool {
        let Some(left) = self.file().kind.state() else {
            return false;
        };
        let is_comparable =
            left.content != 0 && now.content != 0 && now.bytes <= MAX_INSPECTED_BYTES;
        (left.content != 0 && left.identify() == now.identify())
            || (!is_comparable && self.has_stamp(now.stamp))
    }
}

/// Where the latest version of a path in one run is stored.
#[derive(Clone, Copy)]
struct Place {
    offset: u64,
    /// Identifies the record of its piece.
    execution: u64,
    run: u32,
    position: u32,
    /// The place of the same key in another run.
    next: Option<u32>,
}

/// The kinds of keys of the index.
#[derive(Clone, Copy)]
enum Key {
    Path,
    Wanted,
    /// The write stamp of a file that a link may lead to.
    Stamp,
}

impl Key {
    fn hash(self, bytes: &[u8]) -> u64 {
        xxh3_64_with_seed(bytes, self as u64)
    }
}

#[derive(Default)]
struct Index {
    first: HashMap<u64, u32>,
    places: Vec<Place>,
    decoded: HashMap<(usize, u64), Arc<Origin>>,
}

impl Index {
    /// Adds the files of an origin. The runs must be added one after the other.
    fn add(
        &mut self,
        run: usize,
        offset: u64,
        execution: u64,
        files: &[FileVersion],
        places: &Places,
    ) {
        for (position, file) in files.iter().enumerate() {
            let place = Place {
                offset,
                execution,
                run: run as u32,
                position: position as u32,
                next: None,
            };

            let key = if file.kind == VersionKind::Wanted {
                Key::Wanted
            } else {
                Key::Path
            };
            self.insert(key.hash(&places.normalize(&file.path).0), place);
            if let VersionKind::Output(state) | VersionKind::Scratch(state) = file.kind {
                self.insert(hash_stamp(state.stamp), place);
            }
        }
    }

    fn insert(&mut self, key: u64, place: Place) {
        let first = self.first.get(&key).copied();

        match first
            .map(|at| &mut self.places[at as usize])
            .filter(|known| known.run == place.run)
        {
            Some(known) => {
                *known = Place {
                    next: known.next,
                    ..place
                }
            }
            None => {
                self.first.insert(key, self.places.len() as u32);
                self.places.push(Place {
                    next: first,
                    ..place
                });
            }
        }
    }

    fn list(&self, key: u64) -> impl Iterator<Item = Place> {
        let read = |at: Option<u32>| at.map(|at| self.places[at as usize]);
        std::iter::successors(read(self.first.get(&key).copied()), move |place| {
            read(place.next)
        })
    }
}

fn hash_stamp(stamp: u64) -> u64 {
    Key::Stamp.hash(&(stamp & WRITE_BITS).to_le_bytes())
}

/// Returns a number that changes when a piece runs again, and when `--keep-results` keeps its result despite a change.
pub(super) fn identify_execution(start: Start, kept_changes: u32) -> u64 {
    start ^ u64::from(kept_changes).rotate_right(16)
}

/// The origins of all runs of a working folder. Threads may share it.
pub(super) struct Origins {
    places: Arc<Places>,
    runs: Vec<FolderRun>,
    index: Mutex<Index>,
    /// The first error of [`Origins::add`].
    error: Mutex<Option<Error>>,
}

impl Origins {
    /// Reads the origins of a run and of its neighbors.
    pub fn read(folder: &RunFolder, places: Arc<Places>) -> Self {
        let describe = |run: &RunFolder| run.read_description().ok().flatten().unwrap_or_default();
        let own = describe(folder);

        // After a move, the other runs follow the folder only at their next start.
        let earlier = own
            .earlier_folder
            .iter()
            .chain([&own.working_folder])
            .map(RawText::as_path);
        let here = std::env::current_dir().unwrap_or_default();
        let working_folders: Vec<&Path> = earlier
            .filter(|earlier| !earlier.exists())
            .chain([&*here])
            .collect();
        let folders: Vec<RunFolder> = [folder.clone()]
            .into_iter()
            .chain(folder.list_neighbors(&working_folders))
            .collect();

        let mut index = Index::default();
        // The own run comes last, because this start adds to it.
        let mut runs: Vec<FolderRun> = folders
            .into_iter()
            .enumerate()
            .rev()
            .map(|(run, folder)| {
                let log = OriginLog::open(&folder, |offset, head| {
                    index.add(
                        run,
                        offset,
                        identify_execution(head.start, head.kept_changes),
                        &head.files,
                        &places,
                    );
                });
                let description = describe(&folder);
                FolderRun {
                    name: description.name,
                    start: description.start,
                    folder,
                    log: log.into(),
                    sets: OnceLock::new(),
                    pieces: OnceLock::new(),
                }
            })
            .collect();
        runs.reverse();

        Self {
            places,
            runs,
            index: index.into(),
            error: Mutex::default(),
        }
    }

    pub fn run(&self, run: usize) -> &FolderRun {
        &self.runs[run]
    }

    /// Returns the first of the versions of a path that another run has made, if the pieces of all are still listed.
    fn find_maker(&self, path: &RawText) -> Option<Version> {
        let mut outputs = self.list_versions(path);
        outputs.retain(|version| version.run != OWN_RUN && version.is_output());
        outputs
            .iter()
            .all(|version| self.is_listed(version))
            .then(|| outputs.pop())
            .flatten()
    }

    /// Returns true if a piece has written a path, and its run no longer lists that piece.
    fn is_abandoned(&self, path: &RawText) -> bool {
        self.list_versions(path)
            .iter()
            .any(|version| version.is_output() && !self.is_listed(version))
    }

    fn is_listed(&self, version: &Version) -> bool {
        let run = &self.runs[version.run];
        run.pieces
            .get_or_init(|| {
                let plan = Plan::open(&run.folder).ok()?;
                let numbers = plan
                    .read_pieces()
                    .map(|planned| Some(planned.ok()?.listed.id.to_number()));
                numbers.chain([Some(PieceId::JOIN.to_number())]).collect()
            })
            .as_ref()
            .is_none_or(|pieces| pieces.contains(&version.origin.piece))
    }

    /// Returns the runs that have written a version, in their order.
    fn list_editors(&self, version: &Version) -> Vec<String> {
        let editors = &version.file().editors;
        if editors.is_empty() {
            vec![self.runs[version.run].name.clone()]
        } else {
            editors.clone()
        }
    }

    /// Returns true if the run of a version comes after another run, among those that write its file.
    fn is_later(&self, version: &Version, run: usize) -> bool {
        let find = |run: usize| {
            version
                .file()
                .editors
                .iter()
                .position(|name| *name == self.runs[run].name)
        };
        version.run != run && find(run) <= find(version.run)
    }

    /// Returns a set of another run.
    fn find_foreign_set(&self, run: usize, id: SetId) -> Option<Arc<PathSet>> {
        let run = &self.runs[run];
        run.sets
            .get_or_init(|| PathSets::read(&run.folder).unwrap_or_default())
            .find(id)
    }

    /// Stores an origin of the own run.
    fn add(&self, origin: Origin) {
        let mut index = self.index.lock();
        match self.runs[OWN_RUN].log.lock().append(&origin) {
            Ok(offset) => {
                let execution = identify_execution(origin.start, origin.kept_changes);
                index.add(OWN_RUN, offset, execution, &origin.files, &self.places);
            }
            Err(error) => _ = self.error.lock().get_or_insert(error),
        }
    }

    /// Fails if an origin could not be stored.
    pub fn check_stored(&self) -> Result<()> {
        self.error.lock().take().map_or(Ok(()), Err)
    }

    fn hash_path(&self, key: Key, path: &RawText) -> u64 {
        key.hash(&self.places.normalize(path).0)
    }

    /// Returns true if a piece may have written a file with this path or stamp.
    pub fn may_know(&self, path: &RawText, stamp: u64) -> bool {
        let index = self.index.lock();
        !index.first.is_empty()
            && [self.hash_path(Key::Path, path), hash_stamp(stamp)]
                .iter()
                .any(|key| index.first.contains_key(key))
    }

    /// Returns which execution has made the own run's latest version of a path.
    fn find_own_execution(&self, path: &RawText) -> Option<u64> {
        let own = self
            .index
            .lock()
            .list(self.hash_path(Key::Path, path))
            .find(|place| place.run as usize == OWN_RUN);
        own.map(|place| place.execution)
    }

    /// Returns the versions with a key, the latest first.
    fn list_by_key(&self, key: u64) -> Vec<Version> {
        let mut index = self.index.lock();
        let places: Vec<Place> = index.list(key).collect();
        if index.decoded.len() > MAX_DECODED {
            index.decoded.clear();
        }

        let mut versions: Vec<Version> = places
            .into_iter()
            .filter_map(|place| {
                let (run, offset) = (place.run as usize, place.offset);
                let known = index.decoded.get(&(run, offset)).cloned();
                let origin =
                    known.or_else(|| self.runs[run].log.lock().read(offset).map(Arc::new))?;
                index.decoded.insert((run, offset), Arc::clone(&origin));
                Some(Version {
                    run,
                    offset,
                    origin,
                    position: place.position as usize,
                })
            })
            .collect();

        versions.sort_by_key(|version| std::cmp::Reverse(version.origin.ended));
        versions
    }

    /// Returns each run's latest version of a path, the latest first.
    pub fn list_versions(&self, path: &RawText) -> Vec<Version> {
        self.list_by_key(self.hash_path(Key::Path, path))
    }

    /// Returns true if a piece has created the file at a path. Only then may Marea advise deleting it.
    fn is_created(&self, path: &RawText) -> bool {
        let versions = self.list_versions(path);
        versions
            .iter()
            .find(|version| version.file().kind.state().is_some())
            .is_some_and(|latest| latest.file().is_created())
    }

    /// Returns the verb for getting rid of what pieces have written to a file.
    fn advise_removal(&self, path: &RawText) -> &'static str {
        if self.is_created(path) {
            "delete"
        } else {
            "restore"
        }
    }

    /// Returns the version that a file is now. Its path may lead there through links.
    pub fn find_current(&self, path: &RawText, now: Fingerprint) -> Option<Version> {
        let named = self
            .list_versions(path)
            .into_iter()
            .find(|version| version.matches(now));
        named.or_else(|| {
            self.list_by_key(hash_stamp(now.stamp))
                .into_iter()
                .find(|version| {
                    let resolve = |path: &RawText| std::fs::canonicalize(path.as_path()).ok();
                    version.matches(now) && resolve(path) == resolve(&version.file().path)
                })
        })
    }

    /// Returns the version that a file was when it had this stamp.
    pub fn find_earlier(&self, path: &RawText, stamp: u64) -> Option<Version> {
        self.list_versions(path)
            .into_iter()
            .find(|version| version.has_stamp(stamp))
    }

    /// Returns the removal of a path or of a folder above it, if nothing has written there since.
    fn find_removal(&self, path: &RawText) -> Option<Version> {
        let latest = path
            .as_path()
            .ancestors()
            .filter_map(|path| self.list_versions(&path.into()).into_iter().next());
        // Of equal ones, that of the path itself.
        let latest = latest
            .filter(|version| version.file().kind.state().is_none() || self.is_of(version, path))
            .min_by_key(|version| std::cmp::Reverse(version.origin.ended))?;
        latest.file().kind.state().is_none().then_some(latest)
    }

    fn is_of(&self, version: &Version, path: &RawText) -> bool {
        self.places.normalize(&version.file().path) == self.places.normalize(path)
    }

    /// Returns true if a piece has missed a file after this time. A run other than that of the file's editor fails for it, and asks
    /// again at each start until it has the file.
    fn is_wanted(&self, path: &RawText, since: u64, editor: usize) -> bool {
        [path, &locate_parent(path)]
            .into_iter()
            .flat_map(|path| self.list_by_key(self.hash_path(Key::Wanted, path)))
            .filter(|mark| mark.run == editor || mark.origin.start == self.runs[mark.run].start)
            .any(|mark| mark.origin.ended > since)
    }
}

/// Returns the folder of a path, as records have it.
fn locate_parent(path: &RawText) -> RawText {
    path.as_path()
        .parent()
        .filter(|parent| !parent.is_empty())
        .map_or_else(|| ".".into(), RawText::from)
}
