//! Finds the files that paths and patterns name.

use std::{
    cell::Cell,
    collections::{BTreeMap, HashSet},
    ffi::OsStr,
    fs,
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
};

use pieces::{
    Error, IoContext as _, Piece, PieceKind, PieceList, RawText, Result, check_count,
    format::format_count,
    pattern::{PathPattern, PatternMatch, is_pattern, visit_matches},
    template::names::remove_dots,
};
use walkdir::{DirEntry, WalkDir};

use super::OwnOutputs;

/// Hint for an argument whose files may all have been skipped.
const SKIPPED_HINT: &str = "the folder of --save is skipped; save the results somewhere else";

/// Search for the files of an option.
pub struct FileSearch<'s> {
    /// Name of the option, for messages.
    pub option: &'s str,
    /// Maximum number of files.
    pub limit: u32,
    /// Returns true for a folder that is skipped. Gets its path without links.
    pub is_skipped: &'s dyn Fn(&Path) -> bool,
    /// Files that are skipped.
    pub own: &'s OwnOutputs,
    /// Files that count although they are gone.
    pub removed: &'s RemovedFiles,
}

/// The files of an earlier start that one run has made, and that a later run has packed or removed.
#[derive(Debug, Default)]
pub struct RemovedFiles {
    /// Their paths. They stay pieces, because the run that made them does not make them again.
    pub paths: Vec<PathBuf>,
    /// The files that they were packed into, which become no pieces.
    pub archives: HashSet<PathBuf>,
}

/// Why an entry is left out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Omission {
    Hidden,
    BrokenLink,
    FolderLink,
    Device,
    Missing,
    OwnOutput,
    Archive,
    Removed,
}

impl Omission {
    fn of(path: &Path) -> Self {
        match path.is_symlink() {
            _ if path
                .file_name()
                .is_some_and(|name| name.as_bytes().starts_with(b".")) =>
            {
                Self::Hidden
            }
            _ if path.is_dir() => Self::FolderLink,
            true if !path.exists() => Self::BrokenLink,
            _ => Self::Device,
        }
    }

    fn describe(self) -> &'static str {
        match self {
            Self::Hidden => "hidden files and folders count only if you name them",
            Self::BrokenLink => "the target of the link does not exist",
            Self::FolderLink => "links to folders count only if you name them",
            Self::Device => "devices and pipes are no files",
            Self::Missing => "it does not exist",
            Self::OwnOutput => "it is the output of this command",
            Self::Archive => "a later run has packed the files of earlier pieces into it",
            Self::Removed => {
                "a later run has removed it; to keep its result, put the pattern in quotes"
            }
        }
    }
}

/// Files in sorted order, each once.
#[derive(Default)]
pub struct FoundFiles {
    /// All paths, one after the other. A million separate ones would need twice the memory.
    bytes: Vec<u8>,
    /// Start and length of each path.
    places: Vec<(usize, u32)>,
    /// Number of entries that were left out for each reason, and the first of them.
    left_out: BTreeMap<Omission, (u32, RawText)>,
    has_skipped_folder: bool,
}

impl FileSearch<'_> {
    /// Finds the files. Folders include their subfolders, without hidden entries. Fails if an argument has no file.
    pub fn find(&self, arguments: &[PathBuf]) -> Result<FoundFiles> {
        let mut found = FoundFiles::default();
        let mut removed: Vec<&PathBuf> = self.removed.paths.iter().collect();

        for argument in arguments {
            let before = found.places.len();
            // A shell may have turned a pattern into many thousand files.
            if !self.removed.paths.is_empty() && !argument.is_file() {
                let pattern =
                    PathPattern::parse(argument.as_os_str().as_bytes(), false).unwrap_or_default();
                let mut matches = self
                    .removed
                    .paths
                    .iter()
                    .filter(|path| pattern.matches(path));
                matches.try_for_each(|path| self.add_file(path, &mut found))?;
                removed.retain(|path| !pattern.matches(path));
            }

            let is_pattern = is_pattern(argument.as_os_str().as_bytes());
            match fs::metadata(argument) {
                Ok(about) if about.is_dir() => self.add_folder(argument, &mut found)?,
                Ok(about) if about.is_file() => self.add_named_file(argument, &mut found)?,
                Ok(_) => return Err(self.refuse(argument, "is neither a file nor a folder", "")),
                Err(_) if is_pattern => self.add_matches(argument, &mut found)?,
                Err(_) if found.places.len() > before => {}
                Err(error) => {
                    return Err(self.refuse(
                        argument,
                        &format!("cannot be read: {}", describe(&error)),
                        "",
                    ));
                }
            }

            // A shell turns `*` into many arguments, of which some may be empty folders.
            if found.places.len() == before && is_pattern && !argument.exists() {
                if found.has_skipped_folder {
                    return Err(self.refuse(
                        argument,
                        "matches no file outside the folder of --save",
                        SKIPPED_HINT,
                    ));
                }
                let hint = "patterns start in the working folder; `*` stays in one folder, and `**` includes subfolders";
                return Err(self.refuse(
                    argument,
                    "matches no file",
                    &found.describe_left_out().next().unwrap_or(hint.to_owned()),
                ));
            }
        }

        if found.places.is_empty()
            && let Some(first) = arguments.first()
        {
            return Err(if found.has_skipped_folder {
                self.refuse(
                    first,
                    "has no file outside the folder of --save",
                    SKIPPED_HINT,
                )
            } else {
                self.refuse(
                    first,
                    "contains no file",
                    "hidden files count only if you name them",
                )
            });
        }

        removed
            .into_iter()
            .for_each(|path| found.leave_out(path, Omission::Removed));
        let FoundFiles { bytes, places, .. } = &mut found;
        let path = |(start, length): &(usize, u32)| &bytes[*start..][..*length as usize];
        places.sort_unstable_by(|a, b| path(a).cmp(path(b)));
        places.dedup_by(|a, b| path(a) == path(b));
        Ok(found)
    }

    fn refuse(&self, argument: &Path, fault: &str, hint: &str) -> Error {
        Error::invalid(
            format!("{}: `{}` {fault}", self.option, RawText::from(argument)),
            hint,
        )
    }

    fn skips(&self, folder: &Path, found: &mut FoundFiles) -> bool {
        let is_skipped = fs::canonicalize(folder).is_ok_and(|folder| (self.is_skipped)(&folder));
        found.has_skipped_folder |= is_skipped;
        is_skipped
    }

    /// Adds a file unless it is in a skipped folder, where a shell's pattern may have found it.
    fn add_named_file(&self, path: &Path, found: &mut FoundFiles) -> Result<()> {
        let mut folders = path
            .ancestors()
            .skip(1)
            .filter(|folder| folder.file_name().is_some());
        if folders.any(|folder| self.skips(folder, found)) {
            Ok(())
        } else {
            self.add_file(path, found)
        }
    }

    fn add_file(&self, path: &Path, found: &mut FoundFiles) -> Result<()> {
        if self.own.is_redirected_path(path) {
            found.leave_out(path, Omission::OwnOutput);
            return Ok(());
        }
        let path = remove_dots(path);
        if self.removed.archives.contains(&path) {
            found.leave_out(&path, Omission::Archive);
            return Ok(());
        }
        check_count(found.places.len() as u64 + 1, self.limit)?;
        found
            .places
            .push((found.bytes.len(), path.as_os_str().len() as u32));
        found.bytes.extend_from_slice(path.as_os_str().as_bytes());
        Ok(())
    }

    fn add_folder(&self, folder: &Path, found: &mut FoundFiles) -> Result<()> {
        let mut entries = WalkDir::new(folder).into_iter();
        while let Some(entry) = entries.next() {
            let entry = read_entry(entry, folder)?;
            let is_folder = entry.file_type().is_dir() || entry.depth() == 0;
            let is_hidden = is_hidden(&entry);
            if is_hidden || !(is_folder || is_file(&entry)) {
                found.leave_out(entry.path(), Omission::of(entry.path()));
            } else if !is_folder {
                self.add_file(entry.path(), found)?;
            }
            if is_folder && (is_hidden || self.skips(entry.path(), found)) {
                entries.skip_current_dir();
            }
        }
        Ok(())
    }

    fn add_matches(&self, pattern: &Path, found: &mut FoundFiles) -> Result<()> {
        let has_skipped = Cell::new(false);
        let is_skipped = |folder: &Path| {
            let is_skipped =
                fs::canonicalize(folder).is_ok_and(|folder| (self.is_skipped)(&folder));
            has_skipped.set(has_skipped.get() || is_skipped);
            is_skipped
        };

        // `**` also matches the contents of a folder that it has matched.
        let mut folders: HashSet<PathBuf> = HashSet::new();
        visit_matches(
            pattern.as_os_str().as_bytes(),
            &is_skipped,
            &mut |matched| {
                let (PatternMatch::Found(path)
                | PatternMatch::LeftOut(path)
                | PatternMatch::Missing(path)) = &matched;
                match &matched {
                    _ if !folders.is_empty()
                        && path.ancestors().any(|folder| folders.contains(folder)) => {}
                    PatternMatch::Found(_) if path.is_file() => self.add_file(path, found)?,
                    PatternMatch::Found(_) if path.is_dir() => {
                        folders.insert(path.clone());
                        self.add_folder(path, found)?;
                    }
                    PatternMatch::Missing(_) => found.leave_out(path, Omission::Missing),
                    _ => found.leave_out(path, Omission::of(path)),
                }
                Ok(())
            },
        )?;

        found.has_skipped_folder |= has_skipped.get();
        Ok(())
    }
}

impl FoundFiles {
    /// Returns the paths.
    pub fn paths(&self) -> impl ExactSizeIterator<Item = &Path> + Clone {
        self.places.iter().map(|(start, length)| {
            Path::new(OsStr::from_bytes(&self.bytes[*start..][..*length as usize]))
        })
    }

    /// Lists one piece per file.
    pub fn list(&self, limit: u32) -> Result<PieceList> {
        let mut list = PieceList::new(PieceKind::Files, limit)?;
        self.paths()
            .try_for_each(|path| list.push(&Piece(vec![path.into()])))?;
        Ok(list)
    }

    /// Returns a sentence for each kind of entries that were left out.
    pub fn describe_left_out(&self) -> impl Iterator<Item = String> {
        self.left_out.iter().map(|(omission, (count, first))| {
            format!(
                "left out {} such as `{first}`: {}",
                format_count(*count, "item"),
                omission.describe()
            )
        })
    }

    fn leave_out(&mut self, path: &Path, omission: Omission) {
        self.left_out
            .entry(omission)
            .or_insert_with(|| (0, remove_dots(path).as_path().into()))
            .0 += 1;
    }
}

fn read_entry(
    entry: std::result::Result<DirEntry, walkdir::Error>,
    folder: &Path,
) -> Result<DirEntry> {
    entry.or_else(|error| {
        let path = error.path().unwrap_or(folder).to_owned();
        Err(error
            .into_io_error()
            .unwrap_or_else(|| std::io::Error::other("links form a loop")))
        .on_path("read", &path)
    })
}

fn describe(error: &std::io::Error) -> String {
    if error.kind() == std::io::ErrorKind::NotFound {
        "it does not exist".to_owned()
    } else {
        error.kind().to_string()
    }
}

fn is_hidden(entry: &DirEntry) -> bool {
    entry.depth() > 0 && entry.file_name().as_bytes().starts_with(b".")
}

/// Returns true for a file, or a link to one.
fn is_file(entry: &DirEntry) -> bool {
    entry.file_type().is_file() || (entry.path_is_symlink() && entry.path().is_file())
}
