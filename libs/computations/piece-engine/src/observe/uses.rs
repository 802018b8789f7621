//! Classifies each path in the trace of a piece as an input, an output, a log or irrelevant.

mod caches;
mod carriers;
mod checks;
mod found;
mod written;

use std::{
    collections::{HashMap, HashSet},
    ffi::OsStr,
    fs,
    ops::Range,
    path::{Path, PathBuf},
};

use observer::{Access, FileKind, FileStat, FileUse, LOCK_ENDING};
use pieces::{
    Fingerprint, PieceId, RawText,
    observed::{Listing, ObservedPath, PathState},
};

pub(super) use self::{caches::TraceCaches, found::ReadUses};
use self::{
    checks::TimeChecks,
    written::{has_lock_name, has_written, is_lock},
};
use super::{
    ObservedFiles, hash_quickly,
    links::{Links, hash_link},
    listings::ListedFolders,
    lookups::Lookups,
    places::{PathClass, is_in_hidden_folder},
    races::SharedUse,
    states::{MAX_INSPECTED_BYTES, read_stat},
};
use crate::follow::{
    fingerprint::{MAX_COMPARED_BYTES, describe_attributes, stamp_file},
    is_executable,
};

const WRITES: [Access; 4] = [
    Access::Write,
    Access::Append,
    Access::MakeFolder,
    Access::Remove,
];
/// Maximum number of interpreters that are scripts themselves, as in Linux.
const MAX_INTERPRETERS: usize = 4;

/// If a piece reads only the attributes of more files in the folders that it lists, as `find` and `du` do, they are
/// compared by size and time. Reading their contents would take longer than the piece.
const MAX_SURVEYED_FILES: usize = 1_000;

/// Whose trace it is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TraceOwner {
    /// Processes that have ended.
    Command,
    /// A resident process before its first piece. Its writes belong to no piece.
    Opening,
    /// A resident process during a piece.
    Resident,
}

/// Reads the uses of one trace.
pub(super) struct UseReader<'r, 'f> {
    pub files: &'r ObservedFiles,
    pub piece: PieceId,
    pub owner: TraceOwner,
    /// The absolute paths that the command names.
    pub named: &'r HashSet<PathBuf>,
    /// Those of them that it names by a path that begins with `..`.
    pub named_above: &'r [PathBuf],
    /// Returns the parts of the command's patterns for a folder that its shell has listed.
    pub find_patterns: &'r dyn Fn(&RawText) -> Vec<RawText>,
    pub folders: &'r mut ListedFolders<'f>,
    /// Returns true if a value of the piece is in a path.
    pub has_value: &'r dyn Fn(&RawText) -> bool,
    /// Returns true if a secret is in a path.
    pub has_secret: &'r dyn Fn(&RawText) -> bool,
    /// When the starts ran that were killed.
    pub killed: &'r [Range<u64>],
    /// The order of the use that is being read.
    pub order: u32,
    /// True if that use is one of very many looks at the attributes of listed files.
    pub is_surveyed: bool,
    pub caches: TraceCaches,
    /// True if that use concerns a tagged cache.
    pub is_cache_use: bool,
    /// The links that were added.
    pub links: HashSet<PathBuf>,
    pub found: ReadUses,
}

/// What the other paths of a trace say about one of them.
struct Neighbors<'t> {
    /// Folders with anything in them that the piece has found or written.
    parents: HashSet<&'t [u8]>,
    /// Folders that the piece has reached by a relative path, such as `../data`. Paths in them count as relative, too.
    relative_folders: Vec<&'t Path>,
    created_folders: HashSet<&'t Path>,
    /// The sources of Python that the piece has opened.
    sources: HashSet<&'t Path>,
    /// Names of the modules whose bytecode it has opened.
    compiled: HashSet<&'t OsStr>,
    /// The last state of each lock that was renamed, by the path without `.lock`.
    renamed_locks: HashMap<&'t [u8], FileStat>,
    /// The locks that it has created.
    locks: Vec<&'t FileUse>,
    /// The files that existed and were removed or renamed, by their inodes.
    moved: HashMap<u64, FileStat>,
    /// State now of each path that was opened for writing.
    written: HashMap<&'t Path, Option<FileStat>>,
}

impl<'t> Neighbors<'t> {
    fn new(uses: &'t [FileUse]) -> Self {
        let mut parents = HashSet::new();
        for used in uses
            .iter()
            .filter(|used| used.found.is_some() || used.has_any(&WRITES))
        {
            let path = used.path.as_os_str().as_encoded_bytes();
            memchr::memrchr_iter(b'/', path).all(|end| parents.insert(&path[..end]));
        }

        let select = |is_wanted: fn(&FileUse) -> bool| {
            uses.iter()
                .filter(move |used| is_wanted(used))
                .map(|used| &*used.path)
        };
        Self {
            parents,
            relative_folders: select(|used| {
                used.is_relative && used.found.is_some_and(|stat| stat.kind == FileKind::Folder)
            })
            .collect(),
            created_folders: select(|used| {
                used.before.is_none() && used.has_any(&[Access::MakeFolder])
            })
            .collect(),
            sources: select(|used| {
                used.has_any(&[Access::Read])
                    && used.path.extension().is_some_and(|own| own == "py")
            })
            .collect(),
            compiled: select(|used| {
                used.found.is_some() && used.path.as_os_str().as_encoded_bytes().ends_with(b".pyc")
            })
            .filter_map(Path::file_prefix)
            .collect(),
            renamed_locks: uses
                .iter()
                .filter(|used| used.writer.is_some() && used.has_any(&[Access::Remove]))
                .filter_map(|used| {
                    let file = used
                        .path
                        .as_os_str()
                        .as_encoded_bytes()
                        .strip_suffix(LOCK_ENDING)?;
                    Some((file, **used.last_read.as_ref()?))
                })
                .collect(),
            locks: uses
                .iter()
                .filter(|used| {
                    used.before.is_none() && used.has_any(&WRITES) && has_lock_name(&used.path)
                })
                .collect(),
            moved: uses
                .iter()
                .filter(|used| used.has_any(&[Access::Remove]))
                .filter_map(|used| Some((used.before?.inode, used.before?)))
                .collect(),
            written: select(|used| used.has_any(&WRITES))
                .map(|path| (path, read_stat(path)))
                .collect(),
        }
    }

    /// Returns true for a source of Python whose bytecode the piece has opened. Python only inspects such a source.
    fn is_imported(&self, path: &Path) -> bool {
        path.extension().is_some_and(|extension| extension == "py")
            && path
                .file_prefix()
                .is_some_and(|module| self.compiled.contains(module))
    }

    fn has_children(&self, folder: &Path) -> bool {
        self.parents.contains(folder.as_os_str().as_encoded_bytes())
    }
}

impl UseReader<'_, '_> {
    pub fn read_all(mut self, uses: &[FileUse]) -> ReadUses {
        let mut neighbors = Neighbors::new(uses);
        neighbors
            .relative_folders
            .extend(self.named_above.iter().map(PathBuf::as_path));

        let listed = uses
            .iter()
            .filter(|used| used.has_any(&[Access::List, Access::Expand]));
        let listed: HashSet<&OsStr> = listed.map(|used| used.path.as_os_str()).collect();
        let is_surveyed = |used: &FileUse| {
            used.has_only(Access::Stat)
                && used.found.is_some_and(|stat| stat.kind == FileKind::File)
                && used
                    .path
                    .parent()
                    .is_some_and(|folder| listed.contains(folder.as_os_str()))
        };
        let is_survey = !listed.is_empty()
            && uses
                .iter()
                .filter(|used| is_surveyed(used))
                .nth(MAX_SURVEYED_FILES)
                .is_some();

        for used in uses {
            self.order = used.order;
            self.is_surveyed = is_survey && is_surveyed(used);
            self.read_lookups(used);
            self.read_use(used, &neighbors);
        }

        // Programs that lock a file take turns.
        if uses.iter().any(|used| used.has_any(&[Access::Lock])) {
            self.found.shared.clear();
        }

        let time_checks = if self.found.carriers.is_empty() {
            TimeChecks::default()
        } else {
            TimeChecks::new(uses, &self.files.places)
        };
        ReadUses {
            own_paths: self.found.paths.len(),
            time_checks,
            ..self.found
        }
    }

    fn add(&mut self, path: RawText, state: PathState) {
        self.found.add(self.order, ObservedPath(path, state));
    }

    fn read_state(&self, used: &FileUse, stat: FileStat) -> Fingerprint {
        self.files
            .states
            .read(&used.path, stat, None, MAX_COMPARED_BYTES)
    }

    /// Adds the search in `PATH` that an access begins, and what a program needs without a call of its own.
    fn read_lookups(&mut self, used: &FileUse) {
        let ObservedFiles {
            lookups, places, ..
        } = self.files;

        let may_search =
            used.has_any(&[Access::Run, Access::Stat, Access::Probe, Access::ProbeRun])
                && !used.has_any(&WRITES);
        if may_search && let Some(name) = lookups.find_searched_name(&used.path) {
            let program = lookups.locate_program(&name, places);
            self.add(name, PathState::Program(program));
        }

        let is_loaded = used.has_any(&[Access::Read]) && !used.has_any(&WRITES);
        if let Some(name) = is_loaded
            .then(|| Lookups::find_library_name(&used.path))
            .flatten()
        {
            let library = lookups.locate_library(&name, places);
            self.add(name, PathState::Library(library));
        }

        let mut variables: Vec<&str> = vec![];
        let mut next = if used.has_any(&[Access::Run]) {
            used.found.map(|stat| (used.path.clone(), stat))
        } else {
            None
        };
        for _ in 0..=MAX_INTERPRETERS {
            let Some((program, stat)) = next.take().filter(|(_, stat)| stat.kind == FileKind::File)
            else {
                break;
            };

            variables.extend(Lookups::list_module_variables(&program));
            let head = lookups.read_head(&program, stamp_file(stat));
            if head.is_foreign {
                self.found.blind_spot = Some(format!(
                    "it runs `{}`, a 32-bit program",
                    places.shorten(&program)
                ));
            }

            let Some(interpreter) = head.interpreter.map(|path| places.locate(&path)) else {
                break;
            };
            let stat = read_stat(&interpreter);
            self.read_use(
                &FileUse::new(interpreter.clone(), Access::Run, stat),
                &Neighbors::new(&[]),
            );
            next = stat.map(|stat| (interpreter, stat));
        }

        for name in variables {
            self.add(
                name.into(),
                PathState::Variable(lookups.hash_variable(name, places)),
            );
        }
    }

    fn read_use(&mut self, used: &FileUse, neighbors: &Neighbors<'_>) {
        let places = &self.files.places;
        let is_named = self.named.contains(&used.path) && !places.is_in_state(&used.path);
        if !is_named && used.has_only(Access::Stat) && places.is_previous_folder(&used.path) {
            return;
        }

        let mut class = if is_named {
            PathClass::Plain
        } else {
            places.classify(&used.path)
        };
        self.is_cache_use = !is_named
            && matches!(class, PathClass::Plain | PathClass::Cache)
            && self.caches.is_cache_use(used, places);
        if self.is_cache_use {
            class = PathClass::Cache;
        }

        let is_relative = used.is_relative
            || neighbors
                .relative_folders
                .iter()
                .any(|folder| used.path.starts_with(folder));
        let name = || {
            if is_relative {
                places.shorten_relative(&used.path)
            } else {
                places.shorten(&used.path)
            }
        };
        if class == PathClass::Plain && !self.is_surveyed {
            self.read_links(used, is_relative);
        }
        match (class, neighbors.written.get(&*used.path)) {
            (PathClass::Incidental, after) => self.read_bytecode(used, after.copied(), neighbors),
            (PathClass::System, _) => {
                let read = used.found.filter(|stat| {
                    stat.kind == FileKind::File && used.has_any(&[Access::Read, Access::Run])
                });
                if let Some(stat) = read {
                    let state = self.read_state(used, stat);
                    self.add(name(), PathState::System(state));
                }
            }
            (_, Some(after)) if has_written(used, *after) => {
                self.read_write(used, name(), *after, class, neighbors)
            }
            (_, Some(after)) if used.has_any(&[Access::AppendOrRead]) => {
                self.files.writes.lock().note_entry(&name());
                self.read_input(
                    &FileUse::new(used.path.clone(), Access::Read, *after),
                    name(),
                    class,
                    neighbors,
                );
            }
            (_, Some(_))
                if !used.has_any(&[
                    Access::Read,
                    Access::Run,
                    Access::List,
                    Access::Expand,
                    Access::Search,
                ]) => {}
            _ => self.read_input(used, name(), class, neighbors),
        }
    }

    fn read_input(
        &mut self,
        used: &FileUse,
        name: RawText,
        class: PathClass,
        neighbors: &Neighbors<'_>,
    ) {
        let places = &self.files.places;
        if used.has_any(&[Access::ReadLink])
            && !places.contains_working_folder(&used.path)
            && let Some(target) = hash_link(&used.path)
        {
            self.add(name.clone(), PathState::Link(target));
        }

        match used.found {
            None if class == PathClass::Cache
                || used.has_any(&[Access::ReadLink])
                || neighbors.has_children(&used.path) => {}
            None if used.has_any(&[Access::List]) && used.path.is_dir() => {
                self.read_folder(used, name, neighbors)
            }
            None => self.add(name, PathState::Missing),
            Some(stat) if stat.kind == FileKind::File => {
                self.read_file(used, name, stat, class, neighbors)
            }
            Some(stat) if stat.kind == FileKind::Folder && class != PathClass::Cache => {
                self.read_folder(used, name, neighbors)
            }
            Some(_) => {}
        }
    }

    fn read_folder(&mut self, used: &FileUse, name: RawText, neighbors: &Neighbors<'_>) {
        let places = &self.files.places;
        let mut is_listed = used.has_any(&[Access::List]);

        if used.has_any(&[Access::Search]) {
            let modules = self.folders.find_names(&used.path, &name, true);
            // Other code may make the same calls as an import, but hardly for a folder with modules.
            let is_empty = self
                .files
                .sets
                .lock()
                .find(modules)
                .is_some_and(|set| set.paths.is_empty());
            is_listed |= is_empty && name.0 != b"." && !name.0.ends_with(b"-packages");
            self.add(name.clone(), PathState::Searched(modules));
        }

        if (is_listed || used.has_any(&[Access::Expand])) && !places.is_temporary_folder(&used.path)
        {
            let names = self.folders.find_names(&used.path, &name, false);
            let patterns = if is_listed {
                vec![]
            } else {
                (self.find_patterns)(&name)
            };
            self.add(
                name,
                PathState::Listed(Listing {
                    names,
                    start: self.files.start.time,
                    patterns,
                }),
            );
        } else if !neighbors.has_children(&used.path)
            && !places.contains_working_folder(&used.path)
            && !used.has_any(&[Access::Search, Access::MakeFolder])
        {
            self.add(name, PathState::FolderExists);
        }
    }

    /// Adds the links on the way to a path, unless they lead to the working folder, which a move renames.
    fn read_links(&mut self, used: &FileUse, is_relative: bool) {
        let ObservedFiles { places, links, .. } = self.files;
        let follows =
            used.found.is_some() && !used.has_any(&WRITES) && !used.has_only(Access::ReadLink);
        let found: Links = match used.path.parent() {
            Some(folder) if !follows => links.recall_links(folder),
            _ => links.list_links(&used.path),
        };

        for (link, target) in found.iter() {
            if self.links.insert(link.clone())
                && places.classify(link) == PathClass::Plain
                && !places.contains_working_folder(link)
            {
                self.add(
                    if is_relative {
                        places.shorten_relative(link)
                    } else {
                        places.shorten(link)
                    },
                    PathState::Link(*target),
                );
            }
        }
    }

    fn read_file(
        &mut self,
        used: &FileUse,
        name: RawText,
        stat: FileStat,
        class: PathClass,
        neighbors: &Neighbors<'_>,
    ) {
        let is_read = used.has_any(&[Access::Read, Access::Run]);
        if used.has_any(&[Access::Run, Access::ProbeRun]) && !is_executable(&used.path) {
            self.add(name.clone(), PathState::NotExecutable);
        }
        let is_glanced = !is_read && !neighbors.is_imported(&used.path);
        if is_glanced {
            self.found.glanced.insert(hash_quickly(&name));
        }
        if !is_read && !used.has_any(&[Access::Stat]) {
            if used.has_any(&[Access::Probe, Access::ProbeRun]) {
                self.add_carrier(used, &name, class, Some(describe_stamp(stat)));
                (class != PathClass::Cache).then(|| self.add(name, PathState::FileExists));
            }
            return;
        }

        if self.is_surveyed
            && class == PathClass::Plain
            && !self.files.places.own.may_be_redirected(stat.inode)
        {
            return self.add(name, PathState::Inspected(describe_attributes(stat)));
        }
        let about = fs::metadata(&used.path).ok();
        let now = about.as_ref().map(FileStat::from);
        let is_own = about
            .as_ref()
            .is_some_and(|about| self.files.places.own.is_redirected(about));
        if is_own
            || (stat.bytes == 0
                && used.has_any(&[Access::Lock, Access::Write])
                && is_lock(used, stat))
        {
            return;
        }
        let state = match now.filter(|now| now.has_same_content(stat)) {
            // The piece has written it under another name, through a link.
            None if now.is_some() && neighbors.written.values().any(|written| *written == now) => {
                return;
            }
            None if class == PathClass::Cache && now.is_none() => return,
            None if let Some(now) = now
                && class == PathClass::Plain
                && self.is_confirmed(&name, stat, now) =>
            {
                return self.read_output(used, name, now, neighbors);
            }
            // The next start knows whether a piece has changed it.
            None if self.is_cache_use => {
                return self.add(name, PathState::Cached(describe_stamp(stat)));
            }
            None => PathState::Disturbed,
            Some(now) if class == PathClass::Cache => PathState::Cached(self.read_state(used, now)),
            Some(now) if is_read => PathState::Read(self.read_state(used, now)),
            // The piece may report the time of its own file.
            Some(now)
                if is_glanced && self.named.contains(&used.path) && (self.has_value)(&name) =>
            {
                PathState::Inspected(describe_attributes(now))
            }
            Some(now) => PathState::Inspected(self.files.states.read(
                &used.path,
                now,
                None,
                MAX_INSPECTED_BYTES,
            )),
        };
        self.found
            .writable
            .extend(used.writer.map(|_| (name.clone(), stat)));
        match state.fingerprint() {
            Some(now) => self.add_carrier(used, &name, class, Some(now)),
            None => {
                let shared = SharedUse {
                    overwrites: false,
                    reads: is_read && class == PathClass::Plain,
                    updates: false,
                };
                self.found.shared.push((name.clone(), shared));

                // Another piece may have refreshed it. Then the stamp shows which version this one has read.
                let is_replaced = now.is_some_and(|now| now.inode != stat.inode);
                if is_replaced && class == PathClass::Plain && is_in_hidden_folder(&name) {
                    return self.add(name, PathState::Read(describe_stamp(stat)));
                }
            }
        }
        self.add(name, state);
    }
}

/// Returns a fingerprint without the content, which only recognizes the unchanged file.
fn describe_stamp(stat: FileStat) -> Fingerprint {
    Fingerprint {
        bytes: stat.bytes,
        stamp: stamp_file(stat),
        ..Fingerprint::default()
    }
}
