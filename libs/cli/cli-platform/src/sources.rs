//! Reads the files that the user names, and maps problems back to their paths.

mod default_name;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::Read as _,
    path::{Path, PathBuf},
};

use cli_base::failure::Failure;
use serde_json::Value;
use task_model::{Problem, Revision, SourceFile, limits};

pub use self::default_name::DefaultName;

#[cfg(test)]
mod tests;

/// Extensions of the files that are read from a folder.
pub(crate) const EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];
/// The only name of kustomize's file that has no extension. It is read so that the check refuses it. Otherwise the
/// manifests of its folder would be applied without its changes.
const KUSTOMIZATION: &str = "Kustomization";

/// Files to send, with their paths on this computer.
#[derive(Debug, Default)]
pub struct Sources {
    /// The files.
    pub files: Vec<SourceFile>,
    /// Problems of files that are not readable as text.
    pub problems: Vec<Problem>,
    /// Path of each file by the name that it is sent under.
    paths: BTreeMap<String, String>,
    /// Warnings about charts.
    pub warnings: Vec<Problem>,
    /// True if the next rendering gives other objects.
    pub varies: bool,
    /// True if the server has said that the tenant may apply every kind.
    pub is_cluster_wide: bool,
    /// True if a chart may use `.Release.Revision`.
    pub counts_revisions: bool,
    /// Value of `.Release.Revision`, if a chart may use it.
    pub revision: Revision,
    /// Paths of the sources from which a program has rendered files.
    rendered: BTreeSet<String>,
}

impl Sources {
    /// Reads files, folders (with subfolders if `recursive`) and `-` for stdin.
    pub fn read(arguments: &[PathBuf], recursive: bool) -> Result<Self, Failure> {
        let mut sources = Self::default();
        arguments
            .iter()
            .try_for_each(|argument| sources.read_path(argument, recursive))?;
        Ok(sources)
    }

    /// Adds one such argument.
    pub(crate) fn read_path(&mut self, argument: &Path, recursive: bool) -> Result<(), Failure> {
        let before = self.paths.len();
        self.read_argument(argument, recursive)?;
        // An empty folder is probably a mistake, even next to others.
        if self.paths.len() == before {
            return Err(Failure::usage(format!(
                "no .yaml, .yml or .json file in {}",
                argument.display()
            ))
            .hint("give a file, or include subfolders with --recursive"));
        }
        Ok(())
    }

    /// Adds the objects that a program has rendered from the file at `path`.
    pub(crate) fn add_rendered(&mut self, name: &str, path: &Path, content: &str) {
        let path = path.display().to_string();
        self.rendered.insert(path.clone());
        // The server refuses the names of kustomize's own file, whose generators also define objects.
        let mut name = PathBuf::from(name);
        if name
            .file_stem()
            .is_some_and(|stem| stem.eq_ignore_ascii_case(KUSTOMIZATION))
        {
            name.set_file_name("generated-by-kustomize.yaml");
        }
        self.add(&name.to_string_lossy(), path, content.as_bytes());
    }

    fn read_argument(&mut self, argument: &Path, recursive: bool) -> Result<(), Failure> {
        if argument == Path::new("-") {
            let mut bytes = Vec::new();
            // Enough to report that the input is too large. UTF-16 needs up to twice as many bytes as UTF-8.
            let bound = 2 * limits::MAX_BODY_BYTES as u64 + 4;
            std::io::stdin()
                .lock()
                .take(bound)
                .read_to_end(&mut bytes)
                .map_err(|e| read_failure(argument, &e))?;
            self.add("stdin.yaml", "stdin".to_owned(), &bytes);
            return Ok(());
        }

        if !argument.is_dir() {
            let name = argument
                .file_name()
                .unwrap_or_default()
                .to_string_lossy()
                .into_owned();
            return self.add_file(&name, argument);
        }

        let mut found = Vec::new();
        collect_files(argument, recursive, &mut found).map_err(|e| read_failure(argument, &e))?;
        found.sort();
        for path in found {
            let relative = path.strip_prefix(argument).unwrap_or(&path);
            self.add_file(&relative.to_string_lossy().replace('\\', "/"), &path)?;
        }
        Ok(())
    }

    fn add_file(&mut self, name: &str, path: &Path) -> Result<(), Failure> {
        let bytes = fs::read(path).map_err(|e| read_failure(path, &e))?;
        self.add(name, path.display().to_string(), &bytes);
        Ok(())
    }

    /// Adds a file. Files with the same name from two folders get different names.
    fn add(&mut self, name: &str, path: String, bytes: &[u8]) {
        let mut unique = name.to_owned();
        for n in 2.. {
            if !self.paths.contains_key(&unique) {
                break;
            }
            unique = format!("{n}-{name}");
        }
        self.paths.insert(unique.clone(), path);
        match manifests::decode_source(&unique, bytes) {
            Ok(file) => self.files.push(file),
            Err(problem) => self.problems.push(*problem),
        }
    }

    /// Replaces the names of files in a problem by their paths on this computer.
    pub fn locate(&self, mut problem: Problem) -> Problem {
        if let Some(path) = self.paths.get(&problem.file) {
            problem.file.clone_from(path);
            // The lines of the output are not those of the source.
            if self.rendered.contains(path) {
                (problem.line, problem.column) = (0, 0);
            }
        }

        if problem.code == manifests::DUPLICATE_OBJECT {
            // The message names the other file as `name:line`. One name may be the end of another, so the longest counts.
            let named = self
                .paths
                .iter()
                .filter(|(name, _)| problem.message.contains(&format!(" {name}:")));
            if let Some((name, path)) = named.max_by_key(|(name, _)| name.len()) {
                problem.message =
                    problem
                        .message
                        .replacen(&format!(" {name}:"), &format!(" {path}:"), 1);
            }
        }
        problem
    }
}

/// Returns the documents of a YAML file.
///
/// # Errors
/// If it cannot be read or parsed. The message names the line, but quotes nothing.
pub(crate) fn read_documents(path: &Path) -> Result<Vec<Value>, Failure> {
    let bytes = fs::read(path).map_err(|error| read_failure(path, &error))?;
    let locate = |problem| {
        Failure::failed(Problem {
            file: path.display().to_string(),
            ..problem
        })
    };

    let file = manifests::decode_source("file.yaml", &bytes).map_err(|problem| locate(*problem))?;
    let parsed = manifests::parse_objects(&file);
    if !parsed.is_complete
        && let Some(problem) = manifests::check_syntax(&[file])
            .into_iter()
            .find(Problem::is_error)
    {
        return Err(locate(problem));
    }
    Ok(parsed.objects)
}

fn read_failure(path: &Path, error: &std::io::Error) -> Failure {
    Failure::usage(format!("cannot read {}: {error}", path.display()))
}

/// Returns true for a file that is read from a folder, unless it is hidden.
pub(crate) fn has_known_name(path: &Path) -> bool {
    path.ends_with(KUSTOMIZATION)
        || path
            .extension()
            .is_some_and(|e| EXTENSIONS.iter().any(|known| e == *known))
}

fn collect_files(folder: &Path, recursive: bool, found: &mut Vec<PathBuf>) -> std::io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        let hidden = path
            .file_name()
            .is_some_and(|n| n.to_string_lossy().starts_with('.'));
        if hidden {
            continue;
        }
        if path.is_dir() && recursive {
            collect_files(&path, recursive, found)?;
        } else if path.is_file() && has_known_name(&path) {
            found.push(path);
        }
    }
    Ok(())
}
