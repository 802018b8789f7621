//! Decides what each path of a trace is for its piece: an input, an output, a log or nothing.

mod written;

use std::{
    collections::{HashMap, HashSet},
    fs,
    path::{Path, PathBuf},
};

use observer::{Access, FileKind, FileStat, FileUse};
use pieces::{
    PieceId, RawText, Start,
    observed::{Listing, ObservedPath, PathState},
};

use self::written::{has_written, is_lock};
use super::{
    ObservedFiles, hash_link,
    listings::ListedFolders,
    lookups::{LIBRARY_VARIABLE, Lookups},
    places::PathClass,
    states::{MAX_INSPECTED_BYTES, describe_system_file, read_stat},
};
use crate::follow::{
    fingerprint::{MAX_COMPARED_BYTES, stamp_file},
    is_executable,
};

const WRITES: [Access; 4] = [Access::Write, Access::Append, Access::MakeFolder, Access::Remove];
/// Maximum number of interpreters that are scripts themselves, as in Linux.
const MAX_INTERPRETERS: usize = 4;

/// Whose trace it is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TraceOwner {
    /// Processes that have ended.
    Command,
    /// A resident process before its first piece. What it writes belongs to no piece.
    Opening,
    /// A resident process during a piece.
    Resident,
}

/// Reads the uses of one trace.
pub(super) struct UseReader<'r, 'f> {
    pub files: &'r ObservedFiles,
    pub piece: PieceId,
    pub start: Start,
    pub owner: TraceOwner,
    /// The absolute paths that the command names.
    pub named: &'r HashSet<PathBuf>,
    /// Those of them that it names by a path that begins with `..`.
    pub named_above: &'r [PathBuf],
    /// Returns the parts of the command's patterns for a folder that its shell has listed.
    pub find_patterns: &'r dyn Fn(&RawText) -> Vec<RawText>,
    pub folders: &'r mut ListedFolders<'f>,
    pub found: ReadUses,
}

/// What a trace means.
#[derive(Default)]
pub(super) struct ReadUses {
    pub paths: Vec<ObservedPath>,
    /// Inputs that were opened for writing, too, with their states.
    pub writable: Vec<(RawText, FileStat)>,
    pub blind_spot: Option<String>,
}

/// What the other paths of a trace say about one of them.
struct Neighbors<'t> {
    /// Folders with anything in them that the piece has found or written.
    parents: HashSet<&'t [u8]>,
    /// Folders above the working folder, or beside it, that were named from there.
    relative_folders: Vec<&'t Path>,
    created_folders: HashSet<&'t Path>,
    /// State now of each path that was opened for writing.
    written: HashMap<&'t Path, Option<FileStat>>,
}

impl<'t> Neighbors<'t> {
    fn new(uses: &'t [FileUse]) -> Self {
        let mut parents = HashSet::new();
        for used in uses.iter().filter(|used| used.found.is_some() || used.has_any(&WRITES)) {
            let path = used.path.as_os_str().as_encoded_bytes();
            memchr::memrchr_iter(b'/', path).all(|end| parents.insert(&path[..end]));
        }
        let select =
            |is_wanted: fn(&FileUse) -> bool| uses.iter().filter(move |used| is_wanted(used)).map(|used| &*used.path);
        let is_relative_folder =
            |used: &FileUse| used.is_relative && used.found.is_some_and(|stat| stat.kind == FileKind::Folder);
        Self {
            parents,
            relative_folders: select(is_relative_folder).collect(),
            created_folders: select(|used| used.before.is_none() && used.has_any(&[Access::MakeFolder])).collect(),
            written: select(|used| used.has_any(&WRITES)).map(|path| (path, read_stat(path))).collect(),
        }
    }

    fn has_children(&self, folder: &Path) -> bool {
        self.parents.contains(folder.as_os_str().as_encoded_bytes())
    }
}

impl UseReader<'_, '_> {
    pub fn read_all(mut self, uses: &[FileUse]) -> ReadUses {
        let mut neighbors = Neighbors::new(uses);
        neighbors.relative_folders.extend(self.named_above.iter().map(PathBuf::as_path));
        for used in uses {
            self.read_lookups(used);
            self.read_use(used, &neighbors);
        }
        self.found
    }

    fn add(&mut self, path: RawText, state: PathState) {
        self.found.paths.push(ObservedPath(path, state));
    }

    /// Adds the search in `PATH` that an access begins, and what a program needs without a call of its own.
    fn read_lookups(&mut self, used: &FileUse) {
        let ObservedFiles { lookups, places, .. } = self.files;
        let may_search =
            used.has_any(&[Access::Run, Access::Stat, Access::Probe, Access::ProbeRun]) && !used.has_any(&WRITES);
        if let Some(name) = lookups.find_searched_name(&used.path).filter(|_| may_search) {
            let program = lookups.locate_program(&name, places);
            self.add(name, PathState::Program(program));
        }
        let mut variables =
            Vec::from_iter((used.found.is_some() && lookups.is_chosen_library(&used.path)).then_some(LIBRARY_VARIABLE));
        let mut next = used.found.filter(|_| used.has_any(&[Access::Run])).map(|stat| (used.path.clone(), stat));
        for _ in 0..=MAX_INTERPRETERS {
            let Some((program, stat)) = next.take().filter(|(_, stat)| stat.kind == FileKind::File) else { break };
            variables.extend(Lookups::list_module_variables(&program));
            let head = lookups.read_head(&program, stamp_file(stat));
            if head.is_foreign {
                self.found.blind_spot = Some(format!("it runs `{}`, a 32-bit program", places.shorten(&program)));
            }
            let Some(interpreter) = head.interpreter.map(|path| places.locate(&path)) else { break };
            let stat = read_stat(&interpreter);
            self.read_use(&FileUse::new(interpreter.clone(), Access::Run, stat), &Neighbors::new(&[]));
            next = stat.map(|stat| (interpreter, stat));
        }
        for name in variables {
            self.add(name.into(), PathState::Variable(lookups.hash_variable(name, places)));
        }
    }

    fn read_use(&mut self, used: &FileUse, neighbors: &Neighbors<'_>) {
        let places = &self.files.places;
        let class = match places.classify(&used.path) {
            _ if self.named.contains(&used.path) && !places.is_in_state(&used.path) => PathClass::Plain,
            class => class,
        };
        let is_relative =
            used.is_relative || neighbors.relative_folders.iter().any(|folder| used.path.starts_with(folder));
        let name = || if is_relative { places.shorten_relative(&used.path) } else { places.shorten(&used.path) };
        match (class, neighbors.written.get(&*used.path)) {
            (PathClass::Incidental, _) => {}
            (PathClass::System, _) => {
                let read =
                    used.found.filter(|stat| stat.kind == FileKind::File && used.has_any(&[Access::Read, Access::Run]));
                read.into_iter().for_each(|stat| self.add(name(), PathState::System(describe_system_file(stat))));
            }
            (_, Some(after)) if has_written(used, *after) => self.read_write(used, name(), *after, class, neighbors),
            (_, Some(_))
                if !used.has_any(&[Access::Read, Access::Run, Access::List, Access::Expand, Access::Search]) => {}
            _ => self.read_input(used, name(), class, neighbors),
        }
    }

    fn read_input(&mut self, used: &FileUse, name: RawText, class: PathClass, neighbors: &Neighbors<'_>) {
        let places = &self.files.places;
        if used.has_any(&[Access::ReadLink]) && !places.contains_working_folder(&used.path) {
            hash_link(&used.path).into_iter().for_each(|target| self.add(name.clone(), PathState::Link(target)));
        }
        match used.found {
            None if class == PathClass::Cache
                || used.has_any(&[Access::ReadLink])
                || neighbors.has_children(&used.path) => {}
            None if used.has_any(&[Access::List]) && used.path.is_dir() => self.read_folder(used, name, neighbors),
            None => self.add(name, PathState::Missing),
            Some(stat) if stat.kind == FileKind::File => self.read_file(used, name, stat, class, neighbors),
            Some(stat) if stat.kind == FileKind::Folder && class != PathClass::Cache => {
                self.read_folder(used, name, neighbors)
            }
            Some(_) => {}
        }
    }

    fn read_folder(&mut self, used: &FileUse, name: RawText, neighbors: &Neighbors<'_>) {
        let places = &self.files.places;
        if !used.has_any(&[Access::Search]) && used.has_any(&[Access::Probe, Access::Read]) {
            self.read_links(&used.path);
        }
        let mut is_listed = used.has_any(&[Access::List]);
        if used.has_any(&[Access::Search]) {
            let modules = self.folders.find_names(&used.path, &name, true);
            // Other code may make the same calls as an import, but hardly for a folder with modules.
            let is_empty = self.files.sets.lock().find(modules).is_some_and(|set| set.paths.is_empty());
            is_listed |= is_empty && name.0 != b"." && !name.0.ends_with(b"-packages");
            self.add(name.clone(), PathState::Searched(modules));
        }
        if (is_listed || used.has_any(&[Access::Expand])) && !places.is_temporary_folder(&used.path) {
            let names = self.folders.find_names(&used.path, &name, false);
            let patterns = if is_listed { vec![] } else { (self.find_patterns)(&name) };
            self.add(name, PathState::Listed(Listing { names, start: self.start, patterns }));
        } else if !neighbors.has_children(&used.path)
            && !places.contains_working_folder(&used.path)
            && !used.has_any(&[Access::Search, Access::MakeFolder])
        {
            self.add(name, PathState::FolderExists);
        }
    }

    /// Adds the links on the way to a folder. After `cd`, the paths of a process have their targets instead.
    fn read_links(&mut self, folder: &Path) {
        let places = &self.files.places;
        for path in folder.ancestors().take_while(|path| !places.contains_working_folder(path)) {
            self.found
                .paths
                .extend(hash_link(path).map(|target| ObservedPath(places.shorten(path), PathState::Link(target))));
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
        if !is_read && !used.has_any(&[Access::Stat]) {
            if used.has_any(&[Access::Probe, Access::ProbeRun]) && class != PathClass::Cache {
                self.add(name, PathState::FileExists);
            }
            return;
        }
        let about = fs::metadata(&used.path).ok();
        let now = about.as_ref().map(FileStat::from);
        let is_own = about.as_ref().is_some_and(|about| self.files.places.own.is_redirected(about));
        if is_own || (stat.bytes == 0 && used.has_any(&[Access::Lock, Access::Write]) && is_lock(used, stat)) {
            return;
        }
        let state = match now.filter(|now| now.has_same_content(stat)) {
            // The piece has written it under another name, through a link.
            None if now.is_some() && neighbors.written.values().any(|written| *written == now) => return,
            None if class == PathClass::Cache && now.is_none() => return,
            None => PathState::Disturbed,
            Some(now) if class == PathClass::Cache => {
                PathState::Cached(self.files.states.read(&used.path, now, None, MAX_COMPARED_BYTES))
            }
            Some(now) if is_read => PathState::Read(self.files.states.read(&used.path, now, None, MAX_COMPARED_BYTES)),
            Some(now) => PathState::Inspected(self.files.states.read(&used.path, now, None, MAX_INSPECTED_BYTES)),
        };
        self.found.writable.extend(used.writer.map(|_| (name.clone(), stat)));
        self.add(name, state);
    }
}
