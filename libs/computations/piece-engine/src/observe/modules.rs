//! Decides whether a new module of Python concerns a piece.
//!
//! Python lists a folder once, and then looks for modules in that list, so its searches in vain are not seen. A new
//! module counts if the piece may have asked for it: its code imports that name, one of its values or small files has
//! the name, or the user's own code computes the name of an import. A new `.pth` file always counts.

#[cfg(test)]
mod tests;

use std::{
    collections::HashSet,
    fs,
    path::{Path, PathBuf},
};

use observer::FolderEntry;
use pieces::{
    RawText,
    observed::{ObservedPath, PathState},
};

/// Functions that import the module whose name is their first argument.
const IMPORT_CALLS: [&str; 6] = [
    "importorskip(",
    "run_module(",
    "import_module(",
    "__import__(",
    "find_spec(",
    "import_optional_dependency(",
];

/// Parts of the paths of installed code. The last is Marea's own, which may be in `PYTHONPATH`.
const INSTALLED_PARTS: [&str; 4] = [
    "/site-packages/",
    "/dist-packages/",
    "/lib/python3",
    "/marea/_",
];
/// Size up to which a file may be a setting that names a module.
const MAX_SETTING_BYTES: u64 = 64 << 10;

/// Returns the sorted names of the modules and packages in a folder, and of the files `.pth`.
pub(super) fn list_modules(folder: &Path, entries: &[FolderEntry]) -> Vec<RawText> {
    let mut names: Vec<RawText> = entries
        .iter()
        .filter(|entry| {
            [&b".py"[..], b".so", b".pth"]
                .iter()
                .any(|ending| entry.name.ends_with(ending))
                || (!entry.is_file
                    && folder
                        .join(RawText(entry.name.clone()).as_path())
                        .join("__init__.py")
                        .exists())
        })
        .map(|entry| RawText(entry.name.clone()))
        .collect();
    names.sort_unstable();
    names
}

/// The names that some code imports.
#[derive(Debug, Default)]
pub(super) struct ImportedNames {
    /// Those that Python looks for in `sys.path`.
    top: HashSet<String>,
    /// All words of its imports, which may be modules within packages.
    inner: HashSet<String>,
    /// True if the user's code computes the name of a module.
    is_computed: bool,
    /// The user's other files, which may name a module for installed code to import.
    settings: Vec<PathBuf>,
}

fn split_words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && letter != '_')
        .filter(|word| !word.is_empty())
}

impl ImportedNames {
    /// Reads the sources among some paths.
    pub fn read(paths: &[ObservedPath]) -> Self {
        let mut names = Self::default();
        for ObservedPath(path, state) in paths {
            let path = path.as_path();
            if !matches!(
                state,
                PathState::Read(_) | PathState::Inspected(_) | PathState::Cached(_)
            ) {
                continue;
            }

            let text = path.to_string_lossy();
            let is_own = !INSTALLED_PARTS.iter().any(|part| text.contains(part));
            let extension = path.extension().unwrap_or_default();
            // A script may have no extension.
            if extension == "py" || (extension.is_empty() && is_python_script(path)) {
                names.add_source(&read_text(path), is_own);
            } else if is_own
                && path.is_relative()
                && state
                    .fingerprint()
                    .is_some_and(|state| state.bytes <= MAX_SETTING_BYTES)
            {
                names.settings.push(path.to_owned());
            }
        }
        names
    }

    pub fn add_source(&mut self, source: &str, is_own: bool) {
        let statements = source.split(['\n', ';', ':']).filter(|text| {
            text.contains("import") || IMPORT_CALLS.iter().any(|call| text.contains(call))
        });
        for statement in
            statements.map(|statement| statement.trim_start_matches([' ', '\t', '\'', '"']))
        {
            let mut modules: Vec<&str> = match (
                statement.strip_prefix("import "),
                statement.strip_prefix("from "),
            ) {
                (Some(list), _) => list.split(',').collect(),
                (_, Some(rest)) => vec![rest],
                _ => vec![],
            };
            let arguments = IMPORT_CALLS
                .iter()
                .filter_map(|call| statement.split_once(call))
                .map(|(_, rest)| rest);
            for argument in arguments {
                self.is_computed |= is_own && !is_literal(argument);
                modules.extend(argument.strip_prefix(['"', '\'']));
            }
            self.is_computed |= is_own && statement.contains("exec(");

            let absolute = modules
                .iter()
                .filter(|module| !module.trim_start().starts_with('.'));
            self.top.extend(
                absolute
                    .filter_map(|module| split_words(module).next())
                    .map(str::to_owned),
            );
            self.inner
                .extend(modules.into_iter().flat_map(split_words).map(str::to_owned));
        }
    }

    /// Takes a text for the name of a module, as a value of a piece may be.
    pub fn add_name(&mut self, name: &str) {
        self.top.extend(split_words(name).next().map(str::to_owned));
        self.inner.extend(split_words(name).map(str::to_owned));
    }

    /// Returns true if the code would import this new file or package.
    pub fn would_import(&self, module: &Path) -> bool {
        let file_name = module.file_name().unwrap_or_default().to_string_lossy();
        let name = file_name.split('.').next().unwrap_or_default();
        self.is_computed
            || file_name.ends_with(".pth")
            || ["__init__", "sitecustomize", "usercustomize"].contains(&name)
            || self.top.contains(name)
            || (self.inner.contains(name) && module.with_file_name("__init__.py").exists())
            || self
                .settings
                .iter()
                .any(|path| split_words(&read_text(path)).any(|word| word == name))
    }
}

/// Returns true if the arguments of a call begin with a whole string.
fn is_literal(arguments: &str) -> bool {
    let rest = arguments
        .strip_prefix(['"', '\''])
        .and_then(|text| text.split_once(['"', '\'']));
    rest.is_some_and(|(_, rest)| rest.trim_start().starts_with([')', ',']))
}

fn read_text(path: &Path) -> String {
    String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned()
}

fn is_python_script(path: &Path) -> bool {
    use std::io::Read as _;
    /// Longest line `#!`.
    const HEAD_BYTES: u64 = 256;
    let mut head = vec![];
    let _ = fs::File::open(path).and_then(|file| file.take(HEAD_BYTES).read_to_end(&mut head));
    head.starts_with(b"#!") && memchr::memmem::find(&head, b"python").is_some()
}
