//! Says by its path what kind of file something is: a part of the system, a cache, a temporary file or a plain one.

use std::{
    borrow::Cow,
    fs,
    io::Read as _,
    path::{Path, PathBuf},
};

use pieces::{OBJECT_FOLDER, RawText, pattern::PathPattern, template::names::remove_dots};

use super::Surroundings;
use crate::{sources::OwnOutputs, working_folder::find_logical_folder};

/// Folders with the libraries of the operating system.
const LIBRARY_FOLDERS: [&str; 4] = ["/lib/", "/lib64/", "/usr/lib/", "/usr/lib64/"];
/// Beginnings of the paths of its languages, fonts, terminals and certificates.
const SYSTEM_DATA: [&str; 14] = [
    "/etc/fonts",
    "/etc/locale",
    "/etc/pki",
    "/etc/ssl",
    "/etc/terminfo",
    "/lib/terminfo",
    "/usr/lib/locale",
    "/usr/lib/ssl",
    "/usr/lib64/gconv",
    "/usr/share/ca-certificates",
    "/usr/share/fonts",
    "/usr/share/locale",
    "/usr/share/terminfo",
    "/usr/share/zoneinfo",
];
/// Beginnings of the paths that describe this computer, its users and its network. They change all the time.
const MACHINE_FILES: [&str; 14] = [
    "/etc/gai.conf",
    "/etc/group",
    "/etc/host",
    "/etc/ld.so.",
    "/etc/machine-id",
    "/etc/mtab",
    "/etc/nsswitch.conf",
    "/etc/passwd",
    "/etc/resolv.conf",
    "/run/mount",
    "/run/systemd",
    "/var/lib/sss",
    "/var/run/nscd",
    "/var/run/utmp",
];
/// Entries that programs and file managers create by themselves.
const INCIDENTAL_NAMES: [&[u8]; 4] = [
    b"__pycache__",
    b".DS_Store",
    b".ipynb_checkpoints",
    OBJECT_FOLDER.as_bytes(),
];
const TEMPORARY_FOLDERS: [&str; 3] = ["/tmp", "/var/tmp", "/dev/shm"];
/// Variables that name caches.
const CACHE_VARIABLES: [&str; 3] = ["XDG_CACHE_HOME", "MPLCONFIGDIR", "PYTHONPYCACHEPREFIX"];
/// File by which programs mark their caches, and its beginning; see <https://bford.info/cachedir/>.
pub(super) const CACHE_TAG: &str = "CACHEDIR.TAG";
const CACHE_SIGNATURE: &[u8; 43] = b"Signature: 8a477f597d28d172789f06886806bc55";

/// Kind of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PathClass {
    /// It never counts.
    Incidental,
    /// It counts only if it is read, and makes no other file outdated.
    System,
    /// It counts only as long as it exists, and only if no piece writes it.
    Cache,
    Plain,
}

/// Why a written file is no output.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Scratch {
    /// It is directly in a temporary folder, or in a folder that its piece has created there.
    Temporary,
    /// It is in a folder that `TMPDIR` already had.
    Stored,
    /// It is in a cache, or in a hidden entry of the home folder.
    Setting,
}

pub(super) struct Places {
    /// The working folder without links.
    here: PathBuf,
    /// The same as the shell has it, if that differs.
    logical: Option<PathBuf>,
    /// The state folder, as it is named and without links.
    state: [PathBuf; 2],
    home: Option<PathBuf>,
    /// The shell's previous folder, if that is not in the working folder.
    previous: Option<PathBuf>,
    caches: Vec<PathBuf>,
    temporary: Vec<PathBuf>,
    ignored: Vec<PathPattern>,
    pub own: OwnOutputs,
}

/// Returns the rest of a path after a folder. Both are without `.` and double slashes, so their bytes can be compared.
fn strip_folder<'p>(path: &'p Path, folder: &Path) -> Option<&'p [u8]> {
    let folder = folder.as_os_str().as_encoded_bytes();
    match path
        .as_os_str()
        .as_encoded_bytes()
        .strip_prefix(folder.strip_suffix(b"/").unwrap_or(folder))?
    {
        [] => Some(&[]),
        rest => rest.strip_prefix(b"/"),
    }
}

/// Returns true for an entry of a folder that says nothing about its content, such as the backup of an editor.
pub(crate) fn is_incidental_entry(name: &[u8]) -> bool {
    let is_swap_file =
        name.starts_with(b".") && (name.ends_with(b".swp") || name.ends_with(b".swo"));
    INCIDENTAL_NAMES.contains(&name)
        || name.starts_with(b".nfs")
        || name.ends_with(b"~")
        || is_swap_file
        || is_cache_name(name)
}

/// Returns true for the write-ahead log of an SQLite database. Readers create an empty one.
pub(super) fn is_sqlite_log(path: &RawText) -> bool {
    path.0.ends_with(b"-wal")
}

/// Returns true for a file that says by its name that it is no result.
pub(super) fn is_named_log(path: &RawText) -> bool {
    path.0.ends_with(b".log")
}

/// Returns the source of a file with Python's bytecode, unless that belongs to an installed package.
pub(super) fn locate_source(bytecode: &Path) -> Option<PathBuf> {
    let folder = bytecode
        .parent()
        .filter(|folder| folder.ends_with("__pycache__"))?;
    let (module, _) = bytecode
        .file_name()?
        .to_str()?
        .strip_suffix(".pyc")?
        .split_once('.')?;
    let is_installed =
        memchr::memmem::find(folder.as_os_str().as_encoded_bytes(), b"/lib/python").is_some();
    (!is_installed).then(|| folder.with_file_name(format!("{module}.py")))
}

/// Returns true if a folder is marked as a cache. Some tools also mark virtual environments, to keep them out of backups.
pub(super) fn has_cache_tag(folder: &Path) -> bool {
    let mut beginning = [0; CACHE_SIGNATURE.len()];
    let read =
        fs::File::open(folder.join(CACHE_TAG)).and_then(|mut file| file.read_exact(&mut beginning));
    read.is_ok() && beginning == *CACHE_SIGNATURE && !folder.join("pyvenv.cfg").exists()
}

/// Returns true if a path of records is in a hidden folder.
pub(super) fn is_in_hidden_folder(path: &RawText) -> bool {
    path.0
        .split(|byte| *byte == b'/')
        .rev()
        .skip(1)
        .any(|name| name.starts_with(b".") && name != b"..")
}

fn is_cache_name(name: &[u8]) -> bool {
    let ends_with = |end: &[u8]| {
        name.len() >= end.len() && name[name.len() - end.len()..].eq_ignore_ascii_case(end)
    };
    ends_with(b"cache") || ends_with(b"caches") || ends_with(b"cache__")
}

fn is_system(path: &[u8]) -> bool {
    let is_library = LIBRARY_FOLDERS.iter().any(|folder| {
        path.strip_prefix(folder.as_bytes())
            .is_some_and(is_system_library)
    });
    is_library
        || SYSTEM_DATA
            .iter()
            .any(|start| path.starts_with(start.as_bytes()))
}

/// Takes the part of a path that follows one of the library folders.
fn is_system_library(rest: &[u8]) -> bool {
    let mut names = rest.split(|byte| *byte == b'/');
    let first = names.next().unwrap_or_default();
    let second = names.next();
    // Debian has them in a folder such as `x86_64-linux-gnu`, next to the packages of some languages.
    let is_architecture = memchr::memmem::find(first, b"-linux-").is_some();
    let is_package = second.is_some_and(|name| name.starts_with(b"perl") || name == b"ruby");
    (is_architecture && !is_package)
        || (second.is_none() && memchr::memmem::find(first, b".so").is_some())
}

impl Places {
    pub fn new(surroundings: &Surroundings<'_>) -> Self {
        let here = fs::canonicalize(".").unwrap_or_default();
        let read_folder = |name: &str| {
            let value = (surroundings.read_variable)(name).filter(|value| !value.is_empty())?;
            Some(remove_dots(&here.join(value))).filter(|folder| *folder != here)
        };
        let state = remove_dots(surroundings.folder.locate_state());

        Self {
            logical: find_logical_folder(),
            state: [
                fs::canonicalize(&state).unwrap_or_else(|_| state.clone()),
                state,
            ],
            home: (surroundings.read_variable)("HOME").map(|home| remove_dots(home.as_ref())),
            previous: read_folder("OLDPWD").filter(|folder| !folder.starts_with(&here)),
            caches: CACHE_VARIABLES
                .into_iter()
                .filter_map(read_folder)
                .collect(),
            temporary: TEMPORARY_FOLDERS
                .into_iter()
                .map(PathBuf::from)
                .chain(read_folder("TMPDIR"))
                .collect(),
            ignored: parse_ignored(&surroundings.start.ignored),
            own: surroundings.own.clone(),
            here,
        }
    }

    fn list_working_folders(&self) -> impl Iterator<Item = &PathBuf> {
        [&self.here].into_iter().chain(&self.logical)
    }

    fn strip_working_folder<'p>(&self, path: &'p Path) -> Option<&'p [u8]> {
        self.list_working_folders()
            .find_map(|folder| strip_folder(path, folder))
    }

    /// Returns the absolute form of a path from the working folder.
    pub fn locate(&self, path: &Path) -> PathBuf {
        let steps = path.iter().take_while(|name| *name == "..").count();
        let folder = self.here.ancestors().nth(steps).unwrap_or(Path::new("/"));
        remove_dots(&folder.join(path.iter().skip(steps).collect::<PathBuf>()))
    }

    /// Returns an absolute path as records have it, so that a moved project finds its own files.
    pub fn shorten(&self, path: &Path) -> RawText {
        match self.strip_working_folder(path) {
            Some([]) => ".".into(),
            Some(rest) => RawText(rest.to_vec()),
            None => path.into(),
        }
    }

    /// Returns the same for a path that was named from the working folder, even if it leaves that.
    pub fn shorten_relative(&self, path: &Path) -> RawText {
        let shared = self
            .here
            .ancestors()
            .enumerate()
            .find_map(|(steps, folder)| Some((steps, strip_folder(path, folder)?)));
        match shared {
            Some((steps @ 1.., [])) => RawText(vec![".."; steps].join("/").into_bytes()),
            Some((steps @ 1.., rest)) => RawText([&b"../".repeat(steps), rest].concat()),
            _ => self.shorten(path),
        }
    }

    /// Returns the one form that a path of records has, wherever it was named from.
    pub fn normalize<'p>(&self, path: &'p RawText) -> Cow<'p, RawText> {
        if path.0.starts_with(b"..") {
            Cow::Owned(self.shorten(&self.locate(path.as_path())))
        } else {
            Cow::Borrowed(path)
        }
    }

    /// Returns true for a path of records that is below the working folder.
    pub fn is_in_working_folder(&self, path: &RawText) -> bool {
        self.normalize(path).as_path().is_relative()
    }

    /// Returns true for a path of records that is a folder with a `CACHEDIR.TAG`, or is in one.
    fn is_in_tagged_cache(&self, path: &RawText) -> bool {
        let absolute = self.locate(path.as_path());
        absolute
            .ancestors()
            .take_while(|folder| !self.contains_working_folder(folder))
            .any(has_cache_tag)
    }

    /// Returns true for a cache that is hardly made from the input of the piece that happened to write it: compiled code,
    /// a tagged one, or one that many projects share.
    pub fn is_tool_cache(&self, path: &RawText) -> bool {
        !self.is_in_working_folder(path)
            || path
                .as_path()
                .parent()
                .is_some_and(|folder| folder.ends_with("__pycache__"))
            || self.is_in_tagged_cache(path)
    }

    /// Returns a text without the working folder.
    pub fn remove_working_folder(&self, text: &[u8]) -> String {
        self.list_working_folders()
            .filter(|folder| *folder != "/")
            .fold(
                String::from_utf8_lossy(text).into_owned(),
                |text, folder| text.replace(&*folder.to_string_lossy(), "."),
            )
    }

    /// Returns true for the working folder and those above it, which a move renames.
    pub fn contains_working_folder(&self, folder: &Path) -> bool {
        self.list_working_folders()
            .chain(&self.state)
            .any(|own| strip_folder(own, folder).is_some())
    }

    /// Returns true for an absolute path that is not the project's. A run in `/`, where many containers start, does not
    /// own the system.
    pub fn is_foreign(&self, path: &Path) -> bool {
        self.strip_working_folder(path).is_none() || self.here == Path::new("/")
    }

    /// Returns an absolute path without the folders that it shares with the project. Their names say nothing about it.
    fn strip_common_folders<'p>(&self, path: &'p Path) -> &'p [u8] {
        self.strip_working_folder(path)
            .or_else(|| {
                self.here
                    .ancestors()
                    .find_map(|folder| strip_folder(path, folder))
            })
            .unwrap_or(path.as_os_str().as_encoded_bytes())
    }

    /// Returns true for the folder in `OLDPWD`, which bash looks at when it starts.
    pub fn is_previous_folder(&self, path: &Path) -> bool {
        self.previous.as_deref() == Some(path)
    }

    pub fn is_in_state(&self, path: &Path) -> bool {
        self.state
            .iter()
            .any(|state| strip_folder(path, state).is_some())
    }

    /// Returns the kind of the file with this absolute path.
    pub fn classify(&self, path: &Path) -> PathClass {
        let bytes = path.as_os_str().as_encoded_bytes();
        let rest = self.strip_common_folders(path);
        let names = || rest.split(|byte| *byte == b'/');
        let is_foreign = self.is_foreign(path);
        let is_machine = is_foreign
            && MACHINE_FILES
                .iter()
                .any(|start| bytes.starts_with(start.as_bytes()));
        // Other programs keep compiled code next to Python's bytecode, and it may be made from any file.
        let is_incidental =
            names().any(|name| INCIDENTAL_NAMES.contains(&name)) && !is_next_to_bytecode(rest);

        if is_machine || self.is_in_state(path) || is_incidental {
            PathClass::Incidental
        } else if is_foreign && is_system(bytes) {
            PathClass::System
        } else if names().rev().skip(1).any(is_cache_name)
            || (rest.ends_with(b".cache") && path.is_dir())
            || self
                .caches
                .iter()
                .any(|cache| strip_folder(path, cache).is_some() && !self.here.starts_with(cache))
        {
            PathClass::Cache
        } else {
            PathClass::Plain
        }
    }

    /// Recognizes temporary files and caches among written files. `is_created` is true for folders that the piece created.
    pub fn find_scratch(&self, path: &Path, is_created: impl Fn(&Path) -> bool) -> Option<Scratch> {
        let is_setting = self.home.iter().any(|home| {
            let first = path
                .strip_prefix(home)
                .ok()
                .and_then(|rest| rest.iter().next());
            first.is_some_and(|name| {
                name.as_encoded_bytes().starts_with(b".") && !self.here.starts_with(home.join(name))
            })
        });
        if is_setting {
            return Some(Scratch::Setting);
        }

        let is_inside = self.strip_working_folder(path).is_some();
        self.temporary.iter().find_map(|folder| {
            let below = path.strip_prefix(folder).ok()?;
            let top = folder.join(below.iter().next().unwrap_or_default());
            // A project and its neighbors may be in a temporary folder, too.
            let has_project = self.here.starts_with(folder);
            let is_common = has_project
                || TEMPORARY_FOLDERS
                    .iter()
                    .any(|common| folder == Path::new(common));

            if has_project && is_inside {
                None
            } else if top == path || is_created(&top) {
                Some(Scratch::Temporary)
            } else {
                (!is_common).then_some(Scratch::Stored)
            }
        })
    }

    /// Returns true for a folder such as `/tmp` itself.
    pub fn is_temporary_folder(&self, folder: &Path) -> bool {
        *folder != self.here && self.temporary.iter().any(|temporary| temporary == folder)
    }

    /// Returns true for a path of records that is below such a folder, and not in the working folder.
    pub fn is_in_temporary_folder(&self, path: &RawText) -> bool {
        let absolute = self.locate(path.as_path());
        !self.is_in_working_folder(path)
            && self
                .temporary
                .iter()
                .any(|folder| absolute.starts_with(folder))
    }

    /// Returns true if `--ignore` matches a path, which may start in the working folder.
    pub fn is_ignored(&self, path: &Path) -> bool {
        self.matches_any(&self.ignored, path)
    }

    /// Returns the same for other patterns.
    pub fn matches_any(&self, patterns: &[PathPattern], path: &Path) -> bool {
        if patterns.is_empty() {
            return false;
        }
        let absolute = self.locate(path);
        let relative = self.shorten_relative(&absolute);
        // A name alone must not match the folders above the project.
        patterns.iter().any(|pattern| {
            pattern.matches(if pattern.is_absolute() {
                &absolute
            } else {
                relative.as_path()
            })
        })
    }
}

/// Whether the file is in `__pycache__` without being bytecode.
fn is_next_to_bytecode(path: &[u8]) -> bool {
    let mut names = path.rsplit(|byte| *byte == b'/');
    let name = names.next().unwrap_or_default();
    names.next() == Some(b"__pycache__") && memchr::memmem::find(name, b".pyc").is_none()
}

/// Parses the values of `--ignore`.
pub(super) fn parse_ignored(texts: &[RawText]) -> Vec<PathPattern> {
    texts
        .iter()
        .filter_map(|text| PathPattern::parse(&text.0, true))
        .collect()
}
