//! Lists the files that the pieces of a stored run have used, and their changes since. Needs neither the run's command
//! nor its lock.

use std::{collections::HashSet, ffi::OsString, path::PathBuf};

use pieces::{
    Change, Error, Fingerprint, MAX_PIECES, Piece, PieceInput, RawText, Record, Result, SeenPath,
    Usage,
    local::{LocalRuns, Plan, RunFolder},
    observed::{ObservedPath, PathState},
    plan::{Cause, CauseKind},
    results::{PieceState, RunData as _},
};
use serde::Serialize;

use super::memory::Memory;
use crate::{
    follow::{PROGRAM_PREFIX, fingerprint::read_path},
    observe::{ObservedFiles, StartFacts, Surroundings},
    sources::{FileSearch, OwnOutputs, RemovedFiles},
};

/// What a piece has done with a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum PathUse {
    /// It has read or executed the file, or has read its attributes.
    Read,
    /// It has listed the folder.
    Listed,
    /// Python has searched the folder for modules.
    Searched,
    /// It has found that the path exists.
    Found,
    /// It has looked for the path in vain.
    Missing,
    /// It has looked up the program in `PATH`, or depends on the variable.
    LookedUp,
    /// It has read a library or a setting of the system.
    System,
    /// It has written the file or created the folder.
    Wrote,
    /// It has removed the file.
    Removed,
    /// It has written to a log.
    Logged,
    /// It was not observed, and its command names the path.
    Named,
}

/// A path of a piece.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct ExplainedPath {
    /// What the piece has done with it.
    #[serde(rename = "use")]
    pub usage: PathUse,
    /// The path, or the name of a program or a variable.
    pub path: RawText,
    /// Changes to the path since the piece ran.
    pub changes: Vec<String>,
}

impl ExplainedPath {
    /// Returns true if it concerns installed software rather than the user's work. Those are most paths of a piece.
    pub fn is_installed(&self) -> bool {
        const INSTALLED: [&str; 6] = ["/bin", "/etc", "/lib", "/opt", "/sbin", "/usr"];
        const PACKAGES: [&str; 4] = [
            "site-packages",
            "dist-packages",
            "node_modules",
            "pyvenv.cfg",
        ];

        let path = self.path.as_path();
        let is_installed = INSTALLED.iter().any(|folder| path.starts_with(folder))
            || path
                .iter()
                .any(|name| PACKAGES.iter().any(|folder| name == *folder))
            || (path.is_absolute() && path.iter().any(|name| name == "bin" || name == "lib"));

        match self.usage {
            PathUse::System | PathUse::Searched => true,
            PathUse::LookedUp => !self.path.0.contains(&b'>') && !self.path.0.starts_with(b"$"),
            PathUse::Wrote | PathUse::Removed | PathUse::Logged | PathUse::Named => false,
            // `--call` looks for modules that would hide those of Python.
            PathUse::Missing => {
                path.is_absolute() || path.extension().is_some_and(|extension| extension == "py")
            }
            _ => is_installed,
        }
    }
}

/// A stored run, with the files of now.
pub struct RunInspector {
    folder: RunFolder,
    memory: Memory,
    files: ObservedFiles,
    own: OwnOutputs,
}

impl RunInspector {
    /// Opens a run of this working folder. `own` has the files that this process writes, and `ignored` further
    /// arguments of `--ignore`.
    pub fn open(folder: &RunFolder, own: OwnOutputs, ignored: &[RawText]) -> Result<Self> {
        let description = folder
            .read_description()?
            .ok_or_else(|| Error::invalid("the run has no pieces yet", ""))?;
        let memory = Memory::read(folder, &description)?;

        let given = &memory.last_start;
        let start = StartFacts {
            ignored: [&given.ignored, ignored].concat(),
            ..StartFacts::default()
        };
        let command = folder.read_status()?.command;
        let surroundings = Surroundings {
            folder,
            own: own.clone(),
            start,
            command,
            read_variable: &|name| match given.variables.get(name) {
                Some(value) => Some(OsString::from(value.as_path())),
                None => std::env::var_os(name),
            },
            given: given.given.clone(),
            key: memory.key.unwrap_or_default(),
        };

        let files = ObservedFiles::open(surroundings, memory.writes.clone())?;
        Ok(Self {
            folder: folder.clone(),
            memory,
            files,
            own,
        })
    }

    /// Returns the Git commit at the start of a record.
    pub fn find_commit(&self, record: &Record) -> Option<&str> {
        self.memory.commits.get(&record.start).map(String::as_str)
    }

    /// Returns the name of the run of `--from`.
    pub fn find_earlier_run(&self) -> Option<&str> {
        self.memory.last_start.earlier_run.as_deref()
    }

    /// Returns the paths of a piece, sorted by their use.
    pub fn explain_piece(&self, piece: &Piece, record: &Record) -> Vec<ExplainedPath> {
        let observed = record
            .observed
            .iter()
            .flat_map(|observed| self.files.explain(piece, observed));
        let named = self
            .compare_named(record)
            .map(|(path, cause)| ExplainedPath {
                usage: PathUse::Named,
                path,
                changes: cause.iter().map(|cause| cause.describe(false)).collect(),
            });
        let mut paths: Vec<ExplainedPath> = observed
            // Records before stored format 8 have words of their scripts as unset variables.
            .filter(|(path, changes)| path.1 != PathState::Variable(0) || !changes.is_empty())
            .map(|(ObservedPath(path, state), changes)| {
                let path = match &state {
                    PathState::Program(Some(found)) | PathState::Library(Some(found)) => {
                        RawText([&path.0[..], b" -> ", &found.0].concat())
                    }
                    PathState::Variable(_) => RawText([b"$", &path.0[..]].concat()),
                    _ => path,
                };
                ExplainedPath {
                    usage: name_use(&state),
                    path,
                    changes,
                }
            })
            .chain(named)
            .collect();
        if let Some(cause) = self
            .files
            .find_changed_variables(record.environment, record.is_fully_observed())
        {
            paths.push(ExplainedPath {
                usage: PathUse::LookedUp,
                path: "variables".into(),
                changes: vec![cause.describe(false)],
            });
        }

        paths.sort_unstable();
        paths.dedup();
        paths
    }

    /// Compares the files that an unobserved piece names. Folders and patterns would need its command.
    fn compare_named<'i>(
        &'i self,
        record: &'i Record,
    ) -> impl Iterator<Item = (RawText, Option<Cause>)> + 'i {
        let code = (!record.is_fully_observed()).then(|| self.memory.shared.list_code());
        let code = code
            .into_iter()
            .flatten()
            .map(|(path, state)| (path.clone(), self.compare_file(&path, state)));
        record
            .seen
            .iter()
            .map(move |seen| (seen.path.clone(), self.compare_seen(record, seen)))
            .chain(code)
    }

    fn compare_seen(&self, record: &Record, seen: &SeenPath) -> Option<Cause> {
        if self.memory.history.has_log(record.edition, &seen.path) {
            return None;
        }
        if seen.change == Change::Unexplained {
            return Some(Cause::new(CauseKind::ChangedMeanwhile, &seen.path));
        }

        let is_file = seen.usage.has_content()
            && seen.usage != Usage::SharedFolder
            && !seen.path.as_path().is_dir();
        let is_comparable = is_file
            && !pieces::pattern::is_pattern(&seen.path.0)
            && !seen.path.0.starts_with(PROGRAM_PREFIX);
        if is_comparable {
            self.compare_file(&seen.path, seen.state?)
        } else {
            None
        }
    }

    fn compare_file(&self, path: &RawText, state: Fingerprint) -> Option<Cause> {
        let kind = match read_path(path.as_path(), Some(state)) {
            _ if self.files.is_ignored(path.as_path()) => return None,
            Some(now) if now.identify() == state.identify() => return None,
            Some(_) => CauseKind::Changed,
            None => CauseKind::Gone,
        };
        Some(Cause::new(kind, path))
    }

    /// Returns a reason for which the same command would run pieces again, or other pieces. Each step of a pipeline may
    /// have search paths and variables of its own, so these do not count.
    pub fn find_change(mut self) -> Result<Option<Cause>> {
        self.files.skips_lookups = true;

        let list = self
            .memory
            .last_start
            .list
            .as_ref()
            .filter(|(path, _)| path.as_path().exists());
        if let Some(cause) = list.and_then(|(path, state)| self.compare_file(path, *state)) {
            return Ok(Some(cause));
        }

        let mut unlisted = self.find_each_files()?;
        for state in self.folder.open_data()?.read_pieces() {
            let PieceState {
                listed,
                record: Some(record),
            } = state?
            else {
                continue;
            };
            unlisted.remove(listed.piece.value());

            let observed = record
                .observed
                .as_ref()
                .and_then(|observed| self.files.check(&listed.piece, observed, false).err());
            if let Some(cause) =
                observed.or_else(|| self.compare_named(&record).find_map(|(_, cause)| cause))
            {
                return Ok(Some(cause));
            }
        }
        let kind = CauseKind::Appeared;
        Ok(unlisted.into_iter().min().map(|path| Cause { kind, path }))
    }

    /// Returns the files of the latest start that another run has made, and that a later one has packed or removed.
    pub fn find_removed_files(&self) -> Result<RemovedFiles> {
        let plan = Plan::open(&self.folder)?;
        if self.memory.last_start.each.is_empty() {
            return Ok(RemovedFiles::default());
        }
        Ok(self.files.find_removed(
            plan.read_pieces()
                .flatten()
                .map(|planned| planned.listed.piece.value().clone()),
        ))
    }

    /// Returns the files that `--each` would find now.
    fn find_each_files(&self) -> Result<HashSet<RawText>> {
        let name = self.folder.read_description()?.unwrap_or_default().name;
        let runs = LocalRuns::new(self.folder.locate_state().to_owned());
        let search = FileSearch {
            option: "--each",
            limit: MAX_PIECES,
            is_skipped: &|folder| runs.holds_outputs(&name, folder),
            own: &self.own,
            removed: &self.find_removed_files()?,
        };

        let arguments: Vec<PathBuf> = self
            .memory
            .last_start
            .each
            .iter()
            .map(|path| path.as_path().to_owned())
            .collect();

        // The records show which files are gone.
        Ok(search
            .find(&arguments)
            .unwrap_or_default()
            .paths()
            .map(RawText::from)
            .collect())
    }

    /// Returns true if the pieces have read exactly the results that the run of their `--from` has now.
    pub fn follows(&self, earlier: &RunFolder) -> Result<bool> {
        let mut results = HashSet::new();
        for state in earlier.open_data()?.read_pieces() {
            let record = state?.record.filter(|record| !record.follows_in_batch());
            results.extend(record.as_ref().map(Record::identify_result));
        }
        let mut read = HashSet::new();
        for state in self.folder.open_data()?.read_pieces() {
            let input = state?.listed.input;
            read.extend(
                input
                    .iter()
                    .flat_map(PieceInput::list_records)
                    .map(Record::identify_result),
            );
        }
        Ok(read == results)
    }
}

fn name_use(state: &PathState) -> PathUse {
    match state {
        PathState::Read(_)
        | PathState::Inspected(_)
        | PathState::Cached(_)
        | PathState::Outdated(_)
        | PathState::Unconfirmed(_)
        | PathState::Replaced(_)
        | PathState::Tainted
        | PathState::Unsettled(_)
        | PathState::Disturbed
        | PathState::Link(_) => PathUse::Read,
        PathState::Listed(_) => PathUse::Listed,
        PathState::Searched(_) => PathUse::Searched,
        PathState::FileExists | PathState::NotExecutable | PathState::FolderExists => {
            PathUse::Found
        }
        PathState::Missing => PathUse::Missing,
        PathState::Program(_) | PathState::Library(_) | PathState::Variable(_) => PathUse::LookedUp,
        PathState::System(_) => PathUse::System,
        PathState::Output(_) | PathState::OutputFolder => PathUse::Wrote,
        PathState::Removed => PathUse::Removed,
        PathState::Log => PathUse::Logged,
    }
}
