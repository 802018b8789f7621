//! Reads the folder of contests and detects changed files.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::{self, Read as _},
    path::{Path, PathBuf},
};

use contests::{Definition, definition::MAX_FILE_BYTES, samples};
use task_model::{Problem, encoding};

#[cfg(test)]
mod tests;

/// Maximum size of a file that is read, in bytes. The text of a larger one exceeds [`MAX_FILE_BYTES`] in any encoding:
/// UTF-16 has a mark of two bytes, and at most twice as many bytes as UTF-8.
const MAX_READ_BYTES: u64 = 2 * MAX_FILE_BYTES as u64 + 2;

/// A folder that is read repeatedly. Files are parsed only when their content changes.
pub(super) struct ContestFolder {
    path: Option<PathBuf>,
    /// Sample contests, if enabled.
    samples: Vec<Definition>,
    files: BTreeMap<String, ContestFile>,
}

/// A file as last read.
#[derive(Default)]
struct ContestFile {
    /// Content at the last read; `None` if it could not be read.
    text: Option<String>,
    /// Last valid definition.
    valid: Option<Definition>,
    /// True once the stored definition was looked up, because the file was invalid from the start.
    uses_stored: bool,
    problem: Option<String>,
    /// True if the file was missing at the last read. It counts as removed only if the next read does not find it
    /// either, because editors may remove a file before saving it.
    absent: bool,
}

/// Contents of the folder.
#[derive(Default)]
pub(super) struct FolderContents {
    pub(super) definitions: Vec<Definition>,
    /// Errors by file.
    pub(super) problems: BTreeMap<String, String>,
    /// True if the folder could not be read, so that no contest may be treated as removed.
    pub(super) unreadable: bool,
    /// Contests whose files were invalid from the start. [`ContestFolder::use_stored`] expects their stored
    /// definitions.
    pub(super) never_valid: Vec<String>,
}

impl ContestFolder {
    /// Creates a folder; `samples` adds the sample contests.
    pub(super) fn new(path: Option<PathBuf>, samples: bool) -> Self {
        let samples = if samples {
            samples::all().into()
        } else {
            vec![]
        };
        Self {
            path,
            samples,
            files: BTreeMap::new(),
        }
    }

    /// Reads all definitions; invalid files keep their last valid one.
    pub(super) fn read_definitions(&mut self) -> FolderContents {
        let mut read = FolderContents::default();
        if let Some(path) = self.path.clone()
            && let Err(error) = self.read_files(&path)
        {
            read.problems.insert(
                path.display().to_string(),
                format!("the folder cannot be read: {error}"),
            );
            read.unreadable = true;
        }

        let mut names = BTreeSet::new();
        for (name, file) in &self.files {
            // If songs.yaml and songs.yml exist, the second is ignored. Otherwise it could replace the first, and the
            // public log could show fields that the first lists under `hidden`.
            if !names.insert(file_stem(name)) {
                let problem = format!(
                    "ignored because {}.yaml exists too; remove one of them",
                    file_stem(name)
                );
                read.problems.insert(name.clone(), problem);
                continue;
            }

            if let Some(definition) = &file.valid {
                read.definitions.push(definition.clone());
            }
            if let Some(problem) = &file.problem {
                read.problems.insert(name.clone(), problem.clone());
            }

            let contest = file_stem(name);
            if file.valid.is_none()
                && !file.uses_stored
                && contests::definition::is_contest_name(contest)
            {
                read.never_valid.push(contest.to_owned());
            }
        }

        for sample in &self.samples {
            let has_file = read
                .definitions
                .iter()
                .any(|definition| definition.name == sample.name);
            if !has_file && !read.never_valid.contains(&sample.name) {
                read.definitions.push(sample.clone());
            }
        }

        read
    }

    /// Applies the stored definition to a contest whose file is invalid. Returns the definition that applies now: the
    /// stored one, else a sample, else none.
    pub(super) fn use_stored(
        &mut self,
        contest: &str,
        stored: Option<Definition>,
    ) -> Option<Definition> {
        let file = self
            .files
            .iter_mut()
            .find(|(name, _)| file_stem(name) == contest);
        if let Some((name, file)) = file {
            file.uses_stored = true;
            if stored.is_some() {
                tracing::warn!(
                    file = name,
                    "contest file invalid; using the stored definition"
                );
            }
            file.valid.clone_from(&stored);
        }

        stored.or_else(|| {
            self.samples
                .iter()
                .find(|sample| sample.name == contest)
                .cloned()
        })
    }

    fn read_files(&mut self, folder: &Path) -> io::Result<()> {
        let mut found = BTreeMap::new();
        for entry in fs::read_dir(folder)? {
            let path = entry?.path();
            let Some(name) = path.file_name().and_then(|name| name.to_str()) else {
                continue;
            };
            let is_yaml = path
                .extension()
                .is_some_and(|extension| extension == "yaml" || extension == "yml");
            // Editors and macOS create hidden files next to the real ones, such as `.#songs.yaml` and `._songs.yaml`.
            if is_yaml && !name.starts_with('.') {
                found.insert(name.to_owned(), read_file(&path));
            }
        }

        self.files.retain(|name, file| {
            found.contains_key(name) || !std::mem::replace(&mut file.absent, true)
        });
        for (name, content) in found {
            self.files
                .entry(name.clone())
                .or_default()
                .update_content(&name, content);
        }

        Ok(())
    }
}

/// Number of problems of one file that are named.
const MAX_NAMED_PROBLEMS: usize = 50;

fn read_file(path: &Path) -> Result<String, String> {
    let metadata = fs::metadata(path).map_err(|e| e.to_string())?;
    // Opening a pipe would block.
    if !metadata.is_file() {
        return Err("not a regular file".to_owned());
    }

    let mut bytes = Vec::new();
    let file = fs::File::open(path).map_err(|e| e.to_string())?;
    file.take(MAX_READ_BYTES + 1)
        .read_to_end(&mut bytes)
        .map_err(|e| e.to_string())?;
    if bytes.len() as u64 > MAX_READ_BYTES {
        return Err(format!(
            "the file has {} bytes; expected at most {MAX_FILE_BYTES}",
            metadata.len()
        ));
    }

    let text = encoding::decode_text(&bytes).map_err(|e| format!("line {}: {e}", e.line))?;
    Ok(encoding::strip_byte_order_mark(&text).to_owned())
}

impl ContestFile {
    fn update_content(&mut self, name: &str, content: Result<String, String>) {
        self.absent = false;
        let text = match content {
            Ok(text) if self.text.as_ref() == Some(&text) => return,
            Ok(text) => text,
            Err(problem) => {
                (self.problem, self.text) = (Some(problem), None);
                return;
            }
        };

        match parse_definition(name, &text) {
            Ok(definition) => (self.valid, self.problem) = (Some(definition), None),
            Err(problem) => self.problem = Some(problem),
        }
        self.text = Some(text);
    }
}

fn parse_definition(name: &str, text: &str) -> Result<Definition, String> {
    let definition = Definition::parse(text).map_err(|problems| {
        problems
            .iter()
            .take(MAX_NAMED_PROBLEMS)
            .map(describe_problem)
            .collect::<Vec<_>>()
            .join("; ")
    })?;

    if definition.name != file_stem(name) {
        return Err(format!(
            "the file of the contest `{0}` must be named {0}.yaml",
            definition.name
        ));
    }
    Ok(definition)
}

/// Returns the message with its line and field, if the problem has them.
fn describe_problem(problem: &Problem) -> String {
    let Problem {
        line,
        field,
        message,
        ..
    } = problem;
    let line = if *line > 0 {
        format!("line {line}: ")
    } else {
        String::new()
    };
    let field = if field.is_empty() {
        String::new()
    } else {
        format!("{field}: ")
    };
    format!("{line}{field}{message}")
}

/// Returns a file's name without its extension.
fn file_stem(name: &str) -> &str {
    name.rsplit_once('.').map_or(name, |(stem, _)| stem)
}
