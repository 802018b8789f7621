//! Finds the code that a command runs: programs, scripts, and the local files that those load.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    env,
    fs::{self, File},
    io::Read as _,
    os::unix::{ffi::OsStringExt as _, fs::PermissionsExt as _},
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;
use pieces::{
    GPU_VARIABLE, RawText, Template, WORKER_VARIABLE,
    pattern::{PatternMatch, visit_matches},
    template::names::{Language, Name, NameKind, Names, remove_dots},
};

use super::imports::{find_module, find_python_imports, find_r_sources};

/// Beginning of the name of a program that was found in `PATH`.
pub(crate) const PROGRAM_PREFIX: &[u8] = b"the program ";
/// Folders that are searched without the variable `PATH`.
const DEFAULT_PATH: &[u8] = b"/usr/local/bin:/usr/bin:/bin";
/// Folders of installed programs. Such a program counts, but its text is not searched for further code.
const SYSTEM_FOLDERS: [&str; 5] = ["/bin", "/sbin", "/usr/bin", "/usr/sbin", "/usr/lib"];
/// Longest script whose text is searched.
const MAX_SCRIPT_BYTES: u64 = 4 << 20;
/// Maximum number of files that one script may load.
const MAX_FILES: usize = 5_000;
/// Maximum depth of scripts for a shell that start each other.
const MAX_DEPTH: usize = 30;
/// Maximum number of remembered searches. All are forgotten then.
const MAX_REMEMBERED: usize = 10_000;

/// A file with code.
#[derive(Debug, Clone)]
pub(super) struct CodeFile {
    /// Its path from the working folder if it is below that; for a program in `PATH`, the name of the program.
    pub name: RawText,
    pub path: PathBuf,
    /// True if the command itself names it.
    pub is_named: bool,
}

/// Returns true for a file that somebody may execute.
pub fn is_executable(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|about| about.is_file() && about.permissions().mode() & 0o111 != 0)
}

/// Finds a program in the folders of a value of `PATH`.
pub(crate) fn search_program(name: &Path, folders: &[u8]) -> Option<PathBuf> {
    let folders = if folders.is_empty() {
        DEFAULT_PATH
    } else {
        folders
    };
    split_folders(folders)
        .map(|folder| Path::new(".").join(folder).join(name))
        .find(|path| is_executable(path))
}

/// Returns what a pattern matches, as far as it can be read.
pub fn list_matches(pattern: &RawText) -> Vec<PathBuf> {
    let mut paths = vec![];
    // The shell cannot read the rest either.
    let _ = visit_matches(&pattern.0, &|_| false, &mut |found| {
        if let PatternMatch::Found(path) = found {
            paths.push(remove_dots(&path));
        }
        Ok(())
    });
    paths
}

fn split_folders(list: &[u8]) -> impl Iterator<Item = PathBuf> {
    list.split(|byte| *byte == b':')
        .map(|folder| RawText(folder.to_vec()).as_path().to_owned())
}

/// Kind, working folder and text of a word.
type SearchKey = (NameKind, PathBuf, RawText);

/// Finds code. Threads may share it.
pub(super) struct CodeFinder {
    /// Variables of `--set` and `--secret`.
    variables: BTreeMap<String, String>,
    /// False if the commands run elsewhere, in another environment.
    is_here: bool,
    working_folder: PathBuf,
    remembered: Mutex<HashMap<SearchKey, Arc<[CodeFile]>>>,
    /// Code that cannot be followed, and why. It matters only for an upload.
    unfollowed: Mutex<BTreeMap<RawText, String>>,
}

impl CodeFinder {
    pub fn new(variables: BTreeMap<String, String>, is_here: bool) -> Self {
        let working_folder = fs::canonicalize(".").unwrap_or_default();
        Self {
            variables,
            is_here,
            working_folder,
            remembered: Mutex::default(),
            unfollowed: Mutex::default(),
        }
    }

    fn read_variable(&self, name: &str) -> Option<Vec<u8>> {
        let own = self
            .variables
            .get(name)
            .map(|value| value.clone().into_bytes());
        own.or_else(|| {
            env::var_os(Some(name).filter(|name| self.is_here && !name.is_empty())?)
                .map(|value| value.into_vec())
        })
        // Each worker has its own value, which names no file.
        .or_else(|| {
            [WORKER_VARIABLE, GPU_VARIABLE]
                .contains(&name)
                .then(|| b"0".to_vec())
        })
    }

    pub fn list_names(&self, template: &Template) -> Names {
        template.list_names(&|name| self.read_variable(name))
    }

    pub fn note_unfollowed(&self, what: &RawText, reason: &str) {
        self.unfollowed
            .lock()
            .insert(what.clone(), reason.to_owned());
    }

    pub fn take_unfollowed(&self) -> BTreeMap<RawText, String> {
        std::mem::take(&mut self.unfollowed.lock())
    }

    /// Returns the code that a word stands for. `values` has the text of each placeholder.
    pub fn find(&self, name: &Name, values: &[Vec<u8>]) -> Arc<[CodeFile]> {
        let key = (name.kind, name.fill_folder(values), name.fill_text(values));
        if let Some(files) = self.remembered.lock().get(&key) {
            return Arc::clone(files);
        }
        let mut search = CodeSearch {
            finder: self,
            files: vec![],
            visited: HashSet::new(),
            depth: 0,
        };
        search.add_name(name, values);
        let files: Arc<[CodeFile]> = search.files.into();
        let mut remembered = self.remembered.lock();
        if remembered.len() == MAX_REMEMBERED {
            remembered.clear();
        }
        remembered.insert(key, Arc::clone(&files));
        files
    }
}

/// The search that begins at one word of a command.
struct CodeSearch<'s> {
    finder: &'s CodeFinder,
    files: Vec<CodeFile>,
    /// Scripts whose text has been searched, without links.
    visited: HashSet<PathBuf>,
    /// Number of scripts for a shell between the command and the current word.
    depth: usize,
}

impl CodeSearch<'_> {
    fn add_name(&mut self, name: &Name, values: &[Vec<u8>]) {
        let text = name.fill_text(values);
        let path = name.fill_path(values);
        let folder = name.fill_folder(values);
        let is_named = self.depth == 0 && name.is_whole && folder.as_os_str().is_empty();
        let pattern = name.fill_pattern(values);

        match name.kind {
            // As in `for part in lib/*.sh; do . "$part"; done`.
            NameKind::Sourced | NameKind::Script(_) if pattern.is_some() => {
                let language = if let NameKind::Script(language) = name.kind {
                    language
                } else {
                    Language::Shell
                };
                for path in pattern.iter().flat_map(list_matches) {
                    self.add_file(&path, false);
                    self.search_script(&path, Some(language), name, &folder);
                }
            }
            NameKind::Program if !text.0.contains(&b'/') => {
                if self.finder.is_here
                    && let Some(path) = search_program(text.as_path(), &name.program_path)
                {
                    self.add_program(text.clone(), &path, name, &folder);
                }
            }
            NameKind::Program if is_executable(&path) => {
                self.add_file(&path, is_named);
                self.search_script(&path, None, name, &folder);
            }
            NameKind::Script(language) if path.is_file() => {
                self.add_file(&path, is_named);
                self.search_script(&path, Some(language), name, &folder);
            }
            NameKind::Script(Language::Python) => {
                self.add_python(vec![path.join("__main__.py")], vec![path])
            }
            NameKind::Sourced => {
                let in_path =
                    split_folders(&name.program_path).map(|folder| folder.join(text.as_path()));
                if let Some(path) = [path]
                    .into_iter()
                    .chain(in_path)
                    .find(|path| path.is_file())
                {
                    self.add_file(&path, is_named);
                    self.search_script(&path, Some(Language::Shell), name, &folder);
                }
            }
            NameKind::Importer if Language::of_file(&path).is_some() => {
                // In the command, the file itself is followed as data.
                if self.depth > 0 {
                    self.add_file(&path, false);
                }
                self.search_script(&path, Language::of_file(&path), name, &folder);
            }
            NameKind::Module => {
                let roots = self.list_python_roots(&folder, name, &folder);
                let module = format!("{text}.__main__");
                let files = find_module(&module, &roots);
                files
                    .iter()
                    .filter(|file| file.file_stem() == Some(text.as_path().as_os_str()))
                    .for_each(|file| self.add_file(file, is_named));
                self.add_python(files, roots);
            }
            NameKind::Inline(Language::Python) => {
                let mut roots = self.list_python_roots(&folder, name, &folder);
                let imports =
                    find_python_imports(&String::from_utf8_lossy(&text.0), &folder, &mut roots);
                self.add_python(imports.files, roots);
            }
            NameKind::Inline(Language::R) => self.add_r_sources(&text.0, &folder, name, &folder),
            _ => {}
        }
    }

    fn shorten(&self, path: &Path) -> PathBuf {
        remove_dots(
            path.strip_prefix(&self.finder.working_folder)
                .unwrap_or(path),
        )
    }

    fn add_file(&mut self, path: &Path, is_named: bool) {
        let name = self.shorten(path).as_path().into();
        if path.is_file() && !self.files.iter().any(|file| file.name == name) {
            self.files.push(CodeFile {
                name,
                path: remove_dots(path),
                is_named,
            });
        }
    }

    fn add_program(&mut self, program: RawText, path: &Path, name: &Name, folder: &Path) {
        let program = RawText([PROGRAM_PREFIX, &program.0[..]].concat());
        self.files.push(CodeFile {
            name: program,
            path: path.to_owned(),
            is_named: false,
        });
        self.search_script(path, None, name, folder);
    }

    fn note_unfollowed(&self, script: &Path, what: &str, reason: &str) {
        // Installed scripts do much that says nothing about the user's work.
        if fs::canonicalize(script).is_ok_and(|real| real.starts_with(&self.finder.working_folder))
        {
            let reason = format!("{} {reason}", RawText::from(&*self.shorten(script)));
            self.finder.note_unfollowed(&what.into(), &reason);
        }
    }

    /// Returns the text of a script that has not been searched yet.
    fn read_script(&mut self, path: &Path) -> Option<Vec<u8>> {
        let real = fs::canonicalize(path).ok().filter(|real| real.is_file())?;
        let is_installed = SYSTEM_FOLDERS.iter().any(|folder| real.starts_with(folder));
        if is_installed || !self.visited.insert(real) {
            return None;
        }
        if self.visited.len() > MAX_FILES || self.depth > MAX_DEPTH {
            self.note_unfollowed(path, "further scripts", "is loaded after too many others");
            return None;
        }
        let mut file = File::open(path).ok()?;
        let mut text = vec![];
        (&mut file).take(4).read_to_end(&mut text).ok()?;
        (text != b"\x7fELF").then(|| file.take(MAX_SCRIPT_BYTES).read_to_end(&mut text).ok())??;
        Some(text)
    }

    /// Adds what a script loads. Without a language, its first line or its extension names one.
    fn search_script(
        &mut self,
        path: &Path,
        language: Option<Language>,
        name: &Name,
        folder: &Path,
    ) {
        let Some(text) = self.read_script(path) else {
            return;
        };
        let language = language.or_else(|| self.add_interpreter(&text, name, folder));
        let Some(language) = language.or_else(|| Language::of_file(path)) else {
            return;
        };

        let is_link = path.is_symlink();
        let real = if is_link {
            self.shorten(&fs::canonicalize(path).unwrap_or_default())
        } else {
            path.to_owned()
        };
        let home = real.parent().unwrap_or(Path::new(""));

        match language {
            Language::Python => {
                let mut roots = self.list_python_roots(home, name, folder);
                let files = self.find_imports(path, &text, home, &mut roots);
                self.add_python(files, roots);
            }
            Language::Shell => self.add_shell_script(path, &text, folder),
            Language::R => self.add_r_sources(&text, path, name, folder),
            Language::Other => {}
        }
    }

    /// Adds the program that the line `#!…` names, and returns its language.
    fn add_interpreter(&mut self, text: &[u8], name: &Name, folder: &Path) -> Option<Language> {
        let line = text
            .strip_prefix(b"#!")?
            .split(|byte| *byte == b'\n')
            .next()?;
        let line = String::from_utf8_lossy(line);
        let program = line.split_whitespace().find(|word| {
            !word.ends_with("/env") && !word.starts_with('-') && !word.contains('=')
        })?;
        if self.finder.is_here
            && let Some(path) = search_program(Path::new(program), &name.program_path)
        {
            self.add_program(program.into(), &path, name, folder);
        }
        Language::of_interpreter(program.rsplit('/').next()?)
    }

    fn add_shell_script(&mut self, path: &Path, text: &[u8], folder: &Path) {
        let home = std::path::absolute(
            path.parent()
                .filter(|home| !home.is_empty())
                .unwrap_or(Path::new(".")),
        );
        let names = Names::of_script(text, &home.unwrap_or_default(), folder, &|name| {
            self.finder.read_variable(name)
        });
        let Ok(names) = names else {
            return self.note_unfollowed(
                path,
                "what it loads",
                "has syntax that Marea cannot read",
            );
        };

        for name in names
            .unknown
            .iter()
            .filter(|name| name.kind == NameKind::Sourced)
        {
            self.note_unfollowed(path, &name.source.to_string(), "computes that name");
        }

        // Of a script elsewhere, such as the starter of a version manager, only `source` counts.
        let is_own =
            fs::canonicalize(path).is_ok_and(|real| real.starts_with(&self.finder.working_folder));
        self.depth += 1;
        names
            .known
            .iter()
            .filter(|name| match name.kind {
                NameKind::Data(_) => false,
                NameKind::Program | NameKind::Importer => is_own,
                _ => true,
            })
            .for_each(|name| self.add_name(name, &[]));
        self.depth -= 1;
    }

    fn add_r_sources(&mut self, text: &[u8], script: &Path, name: &Name, folder: &Path) {
        for source in find_r_sources(&String::from_utf8_lossy(text)) {
            let homes = [folder, script.parent().unwrap_or(folder)];
            match source
                .iter()
                .flat_map(|source| homes.map(|home| home.join(source)))
                .find(|path| path.is_file())
            {
                Some(path) => {
                    self.add_file(&path, false);
                    self.search_script(&path, Some(Language::R), name, folder);
                }
                None => {
                    self.note_unfollowed(script, "source(…)", "names no file that Marea can find")
                }
            }
        }
    }

    /// Returns the folders in which Python finds local modules.
    fn list_python_roots(&self, home: &Path, name: &Name, folder: &Path) -> Vec<PathBuf> {
        let mut roots = vec![home.to_owned()];
        if !name.module_path.is_empty() {
            // A path that was built from `$PWD` starts in the folder of the run.
            roots.extend(
                split_folders(&name.module_path).flat_map(|root| [folder.join(&root), root]),
            );
        }

        // `--call` loads a file of a package as a part of it.
        let packages = home
            .ancestors()
            .take_while(|folder| !folder.is_empty() && folder.join("__init__.py").is_file());
        roots.extend(packages.last().and_then(Path::parent).map(Path::to_owned));

        // The project may be installed in place.
        if ["pyproject.toml", "setup.py"]
            .iter()
            .any(|file| Path::new(file).is_file())
        {
            roots.extend(["", "src"].map(PathBuf::from));
        }
        roots
    }

    fn find_imports(
        &self,
        script: &Path,
        text: &[u8],
        home: &Path,
        roots: &mut Vec<PathBuf>,
    ) -> Vec<PathBuf> {
        let imports = find_python_imports(&String::from_utf8_lossy(text), home, roots);
        imports
            .computed
            .iter()
            .for_each(|call| self.note_unfollowed(script, call, "computes that name"));
        imports.files
    }

    /// Adds modules, and those that they import.
    fn add_python(&mut self, mut pending: Vec<PathBuf>, mut roots: Vec<PathBuf>) {
        while let Some(path) = pending.pop() {
            self.add_file(&path, false);
            if let Some(text) = self.read_script(&path) {
                pending.extend(self.find_imports(
                    &path,
                    &text,
                    path.parent().unwrap_or(Path::new("")),
                    &mut roots,
                ));
            }
        }
    }
}
