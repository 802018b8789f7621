//! What a piece depends on besides files: where the search paths lead.

use std::{
    collections::{BTreeMap, HashMap},
    ffi::OsString,
    fs::{self, File},
    io::Read as _,
    path::{Path, PathBuf},
};

use parking_lot::Mutex;
use pieces::{RawText, hash_value, template::names::remove_dots};

use super::{
    places::Places,
    variable_hash::{VariableKey, hash_variable},
};
use crate::follow::search_program;

/// Interpreters and their starters, without versions, with the variables by which they find modules.
const MODULE_VARIABLES: [(&str, &[&str]); 16] = [
    ("uv", &["VIRTUAL_ENV"]),
    ("pyenv", &["PYENV_VERSION"]),
    ("rbenv", &["RBENV_VERSION"]),
    ("python", &["PYTHONPATH", "PYTHONHOME"]),
    ("node", &["NODE_PATH"]),
    ("nodejs", &["NODE_PATH"]),
    ("perl", &["PERL5LIB"]),
    ("R", &["R_LIBS", "R_LIBS_USER", "R_LIBS_SITE"]),
    ("ruby", &["RUBYLIB", "GEM_PATH"]),
    ("java", &["CLASSPATH"]),
    ("julia", &["JULIA_PROJECT", "JULIA_LOAD_PATH"]),
    ("cc", COMPILER_VARIABLES),
    ("gcc", COMPILER_VARIABLES),
    ("g++", COMPILER_VARIABLES),
    ("clang", COMPILER_VARIABLES),
    ("gfortran", COMPILER_VARIABLES),
];
const COMPILER_VARIABLES: &[&str] = &[
    "CPATH",
    "C_INCLUDE_PATH",
    "CPLUS_INCLUDE_PATH",
    "LIBRARY_PATH",
];
const LIBRARY_VARIABLE: &str = "LD_LIBRARY_PATH";
/// Linux reads this much of a program for its line `#!`.
const HEAD_BYTES: u64 = 256;

/// Returns the names of the variables by which programs, libraries and modules are found.
pub(crate) fn list_lookup_variables() -> impl Iterator<Item = &'static str> {
    MODULE_VARIABLES
        .iter()
        .flat_map(|(_, names)| *names)
        .copied()
        .chain(["PATH", LIBRARY_VARIABLE])
}

/// What the kernel does for a program without a call that could be seen.
#[derive(Clone, Default)]
pub(super) struct ProgramHead {
    /// The program of its line `#!`.
    pub interpreter: Option<PathBuf>,
    /// True for a 32-bit program, whose calls the filter lets pass.
    pub is_foreign: bool,
}

/// Threads may share it.
pub(super) struct Lookups {
    variables: BTreeMap<&'static str, OsString>,
    key: VariableKey,
    /// Every search for a program begins in this folder.
    first_folder: PathBuf,
    programs: Mutex<HashMap<RawText, Option<RawText>>>,
    libraries: Mutex<HashMap<RawText, Option<RawText>>>,
    /// By the stamps of the programs.
    heads: Mutex<HashMap<u64, ProgramHead>>,
}

impl Lookups {
    pub fn new(read_variable: &dyn Fn(&str) -> Option<OsString>, key: VariableKey) -> Self {
        let variables: BTreeMap<_, _> = list_lookup_variables()
            .filter_map(|name| Some((name, read_variable(name).filter(|value| !value.is_empty())?)))
            .collect();
        let first = variables
            .get("PATH")
            .and_then(|path| std::env::split_paths(path).next())
            .unwrap_or_default();
        let first_folder = remove_dots(&std::env::current_dir().unwrap_or_default().join(first));
        Self {
            variables,
            first_folder,
            programs: Mutex::default(),
            libraries: Mutex::default(),
            key,
            heads: Mutex::default(),
        }
    }

    /// Returns the name of the program if a look at this path begins a search in `PATH`.
    pub fn find_searched_name(&self, path: &Path) -> Option<RawText> {
        let rest = path
            .as_os_str()
            .as_encoded_bytes()
            .strip_prefix(self.first_folder.as_os_str().as_encoded_bytes())?;
        rest.strip_prefix(b"/")
            .filter(|name| !name.contains(&b'/'))
            .map(|name| RawText(name.to_vec()))
    }

    /// Returns the program that `PATH` leads to. Its own link stays, because that selects a virtual environment.
    pub fn locate_program(&self, name: &RawText, places: &Places) -> Option<RawText> {
        self.programs
            .lock()
            .entry(name.clone())
            .or_insert_with(|| {
                let folders = self
                    .variables
                    .get("PATH")
                    .map(|path| path.as_encoded_bytes())
                    .unwrap_or_default();
                let found = search_program(name.as_path(), folders)?;
                let path = fs::canonicalize(found.parent()?).ok()?.join(name.as_path());
                Some(if places.is_in_state(&path) {
                    "the packages of the run".into()
                } else {
                    places.shorten(&path)
                })
            })
            .clone()
    }

    /// Returns a hash of a search path; 0 if it is not set.
    pub fn hash_variable(&self, name: &str, places: &Places) -> u64 {
        self.variables
            .get(name)
            .map_or(0, |value| hash_variable(self.key, value, places))
    }

    /// Returns the hash of a search path if it differs from a recorded one. Records before stored format 8 have hashes
    /// without a key, and also other variables.
    pub fn find_changed_variable(
        &self,
        name: &RawText,
        recorded: u64,
        places: &Places,
    ) -> Option<u64> {
        let name = list_lookup_variables().find(|own| own.as_bytes() == name.0)?;
        let now = self.hash_variable(name, places);
        if now == recorded {
            return None;
        }
        let without_key = self
            .variables
            .get(name)
            .map(|value| hash_value(&places.remove_working_folder(value.as_encoded_bytes())));
        (without_key != Some(recorded)).then_some(now)
    }

    /// Returns the variables by which a program finds modules.
    pub fn list_module_variables(program: &Path) -> &'static [&'static str] {
        let name = program
            .file_name()
            .and_then(|name| name.to_str())
            .unwrap_or_default();
        let name = name.trim_end_matches(|last: char| last.is_ascii_digit() || last == '.');
        MODULE_VARIABLES
            .iter()
            .find(|(own, _)| *own == name)
            .map_or(&[], |(_, names)| names)
    }

    /// Returns the name of a shared library, by which the loader may have looked for it.
    pub fn find_library_name(path: &Path) -> Option<RawText> {
        let name = path.file_name()?.as_encoded_bytes();
        let is_library = name.starts_with(b"lib")
            && (name.ends_with(b".so") || memchr::memmem::find(name, b".so.").is_some());
        is_library.then(|| RawText(name.to_vec()))
    }

    /// Returns the library that `LD_LIBRARY_PATH` leads to.
    pub fn locate_library(&self, name: &RawText, places: &Places) -> Option<RawText> {
        let folders = self.variables.get(LIBRARY_VARIABLE)?;
        self.libraries
            .lock()
            .entry(name.clone())
            .or_insert_with(|| {
                std::env::split_paths(folders)
                    .find_map(|folder| fs::canonicalize(folder.join(name.as_path())).ok())
                    .map(|path| places.shorten(&path))
            })
            .clone()
    }

    pub fn read_head(&self, program: &Path, stamp: u64) -> ProgramHead {
        self.heads
            .lock()
            .entry(stamp)
            .or_insert_with(|| read_program_head(program))
            .clone()
    }
}

fn read_program_head(program: &Path) -> ProgramHead {
    let mut head = vec![];
    // A program that may only be executed has no line that an interpreter could read.
    let _ = File::open(program).and_then(|file| file.take(HEAD_BYTES).read_to_end(&mut head));
    let line = head
        .strip_prefix(b"#!")
        .and_then(|rest| rest.split(|byte| *byte == b'\n').next());
    let word = line.and_then(|line| {
        line.split(u8::is_ascii_whitespace)
            .find(|word| !word.is_empty())
    });
    let interpreter = word.map(|word| RawText(word.to_vec()).as_path().to_owned());
    ProgramHead {
        interpreter,
        is_foreign: head.starts_with(b"\x7fELF\x01"),
    }
}
