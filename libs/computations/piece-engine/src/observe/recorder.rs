//! Turns the traces of one worker into the observations of its records.

use std::{
    cell::LazyCell,
    collections::{HashMap, HashSet},
    ops::Range,
    path::PathBuf,
};

use observer::{FileStat, FileUse, Trace};
use pieces::{
    ListedPiece, PieceId, RawText, SeenPath,
    local::VersionKind,
    observed::{Observation, ObservedPath, PathState},
    template::names::remove_dots,
};

use super::{
    ObservedFiles,
    call_files::list_shared_files,
    companions::Companions,
    hash_quickly,
    kept::KeptFiles,
    listings::ListedFolders,
    origins::{Execution, WrittenFile},
    races::Period,
    states::read_stat,
    uses::{ReadUses, TraceCaches, TraceOwner, UseReader},
    value_paths::ValueTexts,
};
use crate::{clock::read_clock, execute::PieceTrace};

/// A piece or a batch that has run observed.
pub(crate) struct RecordedPiece<'p> {
    /// The piece, or the first of the batch.
    pub listed: &'p ListedPiece,
    /// The other pieces that its function handles at the same time, and that have no record yet.
    pub companions: Vec<&'p ListedPiece>,
    /// The paths that the command names, in their states before it ran.
    pub named: Vec<&'p SeenPath>,
    /// Those of them that are files of `--each`.
    pub own_files: Vec<&'p SeenPath>,
    /// The program that Marea has looked up in `PATH` for it.
    pub program: Option<&'p RawText>,
    /// Returns all patterns that the shell of the command expands; none if they are not known.
    pub list_patterns: &'p dyn Fn() -> Vec<RawText>,
    /// Returns the observation of its last success.
    pub read_earlier: &'p dyn Fn() -> Option<Box<Observation>>,
    /// Returns true if a text contains a secret.
    pub finds_secret: &'p dyn Fn(&[u8]) -> bool,
    /// Time at which it began, in microseconds since 1970.
    pub began: u64,
    /// True if it has failed or was stopped.
    pub has_failed: bool,
}

pub(crate) struct Recorder<'f> {
    files: &'f ObservedFiles,
    listed: ListedFolders<'f>,
    /// What the resident process may have kept; `None` for other commands.
    kept: Option<KeptFiles>,
    /// Inputs that the resident process has opened for writing, too.
    writable: HashMap<RawText, FileStat>,
    /// Files that companions have written, until their pieces end.
    deferred: HashMap<PieceId, Vec<FileUse>>,
    /// Hashes of the paths that the resident process has used.
    known: HashSet<u64>,
    /// When the starts ran that were killed.
    killed: Vec<Range<u64>>,
    /// Time at which the last trace with a written file was read.
    ended: u64,
}

impl<'f> Recorder<'f> {
    pub fn new(files: &'f ObservedFiles, is_resident: bool) -> Self {
        let listed = ListedFolders::new(files);
        Self {
            files,
            listed,
            kept: is_resident.then(KeptFiles::default),
            writable: HashMap::new(),
            deferred: HashMap::new(),
            known: HashSet::new(),
            killed: files.writes.lock().list_killed(),
            ended: 0,
        }
    }

    /// Returns what a piece has used.
    pub fn record(
        &mut self,
        piece: &RecordedPiece<'_>,
        PieceTrace {
            opening,
            mut own,
            call,
        }: PieceTrace,
    ) -> Observation {
        let files = self.files;
        let program = || {
            let name = piece.program?.clone();
            let found = files.lookups.locate_program(&name, &files.places);
            Some(ObservedPath(name, PathState::Program(found)))
        };
        let number = files.count_piece();

        if let Some(opening) = opening {
            self.end_process();
            let ReadUses {
                mut paths,
                sets,
                blind_spot,
                ..
            } = self.read_trace(piece, opening, TraceOwner::Opening, number);
            paths.extend(program());
            self.kept
                .insert(KeptFiles::new(files, paths, blind_spot))
                .add_sets(files, &sets);
        }

        let owner = if self.kept.is_some() {
            TraceOwner::Resident
        } else {
            TraceOwner::Command
        };
        let (companions, unclaimed) = self.separate_writes(piece, &mut own);
        let ReadUses {
            mut paths,
            mut sets,
            mut blind_spot,
            written,
            ..
        } = self.read_trace(piece, own, owner, number);
        let sought_output = self.find_sought_output(piece, &written);
        self.turn_into_logs(&mut paths, &unclaimed);

        let mut inherited = None;
        match &mut self.kept {
            Some(kept) => {
                kept.add_piece(
                    files,
                    &piece.listed.piece,
                    &companions,
                    &mut paths,
                    &mut blind_spot,
                );
                kept.add_sets(files, &std::mem::take(&mut sets));
                inherited = kept.share(files, &list_shared_files(&call, &files.places));
            }
            None => paths.extend(program()),
        }

        // The file of `--each` counts even if only its name was used.
        for seen in &piece.own_files {
            let Some(state) = seen.state else { continue };
            let is_seen = paths.iter().any(|ObservedPath(path, state)| {
                !matches!(state, PathState::FileExists | PathState::Link(_)) && *path == seen.path
            });
            if !is_seen {
                paths.push(ObservedPath(seen.path.clone(), PathState::Read(state)));
            }
        }

        if let Some(reason) = &blind_spot {
            files.add_note("blind spot", || {
                format!("Marea cannot observe all that the command does, because {reason}; for that part, it follows only the files that the command names")
            });
        }

        let mut observation = Observation {
            blind_spot,
            sought_output,
            ..files.share_paths(paths, number)
        };
        observation
            .sets
            .extend(sets.into_iter().map(|(id, _)| id).chain(inherited));
        observation
    }

    /// Returns an output that the piece would have found in a second pass. One that the command does not name comes first.
    fn find_sought_output(
        &self,
        piece: &RecordedPiece<'_>,
        written: &[WrittenFile],
    ) -> Option<RawText> {
        written
            .iter()
            .filter(|file| {
                file.is_sought
                    && matches!(file.kind, VersionKind::Output(_))
                    && self.files.places.is_in_working_folder(&file.path)
            })
            .min_by_key(|file| piece.named.iter().any(|seen| seen.path == file.path))
            .map(|file| file.path.clone())
    }

    /// Leaves the files that companions have written to them, and takes those of this piece. Also returns the files to
    /// which no values lead.
    fn separate_writes(
        &mut self,
        piece: &RecordedPiece<'_>,
        trace: &mut Trace,
    ) -> (Companions, HashSet<RawText>) {
        let places = &self.files.places;
        let mut companions = Companions::default();
        let mut unclaimed = HashSet::new();

        if !piece.companions.is_empty() {
            let all = piece.companions.iter().chain([&piece.listed]);
            companions = Companions::new(
                all.map(|listed| ValueTexts::new(&listed.piece, places))
                    .collect(),
            );
            trace.files.retain(|used| {
                let Some(path) = used.writer.map(|_| places.shorten(&used.path)) else {
                    return true;
                };
                let writer = companions.find_writer(&path.0);
                unclaimed.extend(writer.is_none().then_some(path));
                let Some(other) = writer.and_then(|position| piece.companions.get(position)) else {
                    return true;
                };
                self.deferred
                    .entry(other.id)
                    .or_default()
                    .push(used.clone());
                false
            });
        }

        if let Some(files) = self.deferred.remove(&piece.listed.id) {
            let later = std::mem::take(&mut trace.files);
            trace.files = files;
            trace.extend(Trace {
                files: later,
                ..Trace::default()
            });
        }
        (companions, unclaimed)
    }

    /// Takes the outputs that belong to no known piece for logs.
    fn turn_into_logs(&self, paths: &mut [ObservedPath], unclaimed: &HashSet<RawText>) {
        if unclaimed.is_empty() {
            return;
        }
        for ObservedPath(path, state) in paths {
            let absolute = self.files.places.locate(path.as_path());
            if matches!(state, PathState::Output(_))
                && unclaimed.contains(&self.files.places.shorten(&absolute))
            {
                *state = PathState::Log;
                self.files.writes.lock().note_log(path, false);
                self.files.add_note("unclaimed output", || {
                    format!("warning: any of the simultaneous pieces may have written {path}, so none runs again if it is lost; put a value of the piece into its name, or write it to `out`")
                });
            }
        }
    }

    fn read_trace(
        &mut self,
        piece: &RecordedPiece<'_>,
        trace: Trace,
        owner: TraceOwner,
        number: u32,
    ) -> ReadUses {
        if trace.files.is_empty() && trace.folders.is_empty() {
            return ReadUses::new(trace.blind_spot);
        }

        let files = self.files;
        self.listed.add(trace.folders);
        let named: HashSet<PathBuf> = piece
            .named
            .iter()
            .map(|seen| files.places.locate(seen.path.as_path()))
            .collect();
        let above = piece
            .named
            .iter()
            .map(|seen| seen.path.as_path())
            .filter(|path| path.starts_with(".."));
        let named_above: Vec<PathBuf> = above.map(|path| files.places.locate(path)).collect();

        let texts = LazyCell::new(|| ValueTexts::new(&piece.listed.piece, &files.places));
        let has_value = &|path: &RawText| texts.find_form(&path.0).is_some();
        let mut found = UseReader {
            files,
            piece: piece.listed.id,
            owner,
            named: &named,
            named_above: &named_above,
            find_patterns: &|folder| select_patterns(&(piece.list_patterns)(), folder),
            folders: &mut self.listed,
            has_value,
            has_secret: &|path| (piece.finds_secret)(&path.0),
            killed: &self.killed,
            order: 0,
            is_surveyed: false,
            caches: TraceCaches::new(&trace.files, &files.places),
            is_cache_use: false,
            links: HashSet::new(),
            found: ReadUses::new(trace.blind_spot),
        }
        .read_all(&trace.files);

        found.keeps_caches |= trace.has_connected;
        if trace.has_forgotten_folders {
            self.listed.clear();
        }

        self.find_races(piece, &mut found);
        self.follow_origins(piece, has_value, &mut found, owner, number);

        let mut writes = files.writes.lock();
        found.paths.iter().for_each(|path| writes.note_path(path));
        if owner != TraceOwner::Command {
            found
                .writable
                .drain(..)
                .for_each(|(path, stat)| _ = self.writable.entry(path).or_insert(stat));
        }
        found
    }

    /// Reports the files that simultaneous pieces have overwritten and read.
    fn find_races(&mut self, piece: &RecordedPiece<'_>, found: &mut ReadUses) {
        if found.shared.is_empty() {
            return;
        }

        // A function gets its next pieces before it has ended this one.
        let began = piece.began.max(self.ended);
        let mut races = self.files.races.lock();
        self.ended = read_clock();
        let period = Period {
            piece: piece.listed.id,
            began,
            ended: self.ended,
        };

        for (path, used) in found.shared.drain(..) {
            if !self.files.is_ignored(path.as_path()) && races.add(&path, period, used) {
                self.files.add_fault("race", &path, || {
                    format!("simultaneous pieces have overwritten and read {path}, so their results may be mixed up; give each piece a file of its own, or use --workers 1, and start again")
                });
            }
        }
    }

    /// Adds the paths that the piece inherits, and stores the origin of the files that it has written.
    fn follow_origins(
        &mut self,
        piece: &RecordedPiece<'_>,
        has_value: &dyn Fn(&RawText) -> bool,
        found: &mut ReadUses,
        owner: TraceOwner,
        number: u32,
    ) {
        let files = self.files;
        let RecordedPiece {
            read_earlier,
            has_failed,
            ..
        } = *piece;
        let execution = Execution {
            piece: piece.listed.id,
            has_failed,
            read_earlier,
            has_value,
            known: &self.known,
        };

        files.read_carriers(&execution, found);
        for (path, state, source) in found.bytecode.drain(..) {
            files.add_bytecode(&execution, &path, state, source);
        }

        if !found.written.is_empty() || !found.wanted.is_empty() {
            let kept = match &self.kept {
                Some(kept) if owner == TraceOwner::Resident => {
                    kept.select(files, &piece.listed.piece)
                }
                _ => Observation::default(),
            };
            files.add_origin(&execution, found, kept, number);
        }

        // The next start fails as long as such a file is outdated.
        for (path, order) in std::mem::take(&mut found.continued) {
            let state = files
                .states
                .read_path(path.as_path())
                .map_or(PathState::Tainted, PathState::Outdated);
            found.add(order, ObservedPath(path, state));
        }

        if owner != TraceOwner::Command {
            self.known
                .extend(found.paths.iter().map(|path| hash_quickly(&path.0)));
        }
    }

    /// Notes the files that the resident process has written since it opened them, such as a database.
    pub fn end_process(&mut self) {
        self.known.clear();
        for (path, stat) in self.writable.drain() {
            if read_stat(path.as_path()).is_some_and(|now| !now.has_same_content(stat)) {
                self.files.writes.lock().note_log(&path, true);
            }
        }
    }
}

/// Returns the parts of patterns that the entries of a folder are compared with; none if any entry may match.
fn select_patterns(patterns: &[RawText], folder: &RawText) -> Vec<RawText> {
    let folder = remove_dots(folder.as_path());
    let mut parts = vec![];
    for pattern in patterns {
        let path = remove_dots(pattern.as_path());
        if pattern.0.contains(&b'{') || path.iter().any(|part| part == "**") {
            return vec![];
        }
        let mut own = path.iter().map(|part| part.as_encoded_bytes());
        let leads_here = folder.iter().all(|name| {
            own.next()
                .is_some_and(|part| pieces::pattern::matches_part(part, name.as_encoded_bytes()))
        });
        if leads_here && let Some(part) = own.next() {
            parts.push(RawText(part.to_vec()));
        }
    }
    parts
}
