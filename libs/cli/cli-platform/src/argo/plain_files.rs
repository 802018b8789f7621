//! Reads a folder that is neither a chart nor an overlay, with Argo CD's rules for skipped files.

use std::{fs, path::Path};

use cli_base::failure::Failure;
use globset::Glob;
use task_model::{Problem, SourceFile};
use walkdir::WalkDir;

use crate::{program::describe_file_error, sources::EXTENSIONS};

/// Text anywhere in a file that makes Argo CD skip it.
const SKIP_MARKER: &str = "+argocd:skip-file-rendering";
/// Argo CD takes a file with all of these texts for a manifest, even if it cannot read an object from it.
const MANIFEST_WORDS: [&str; 3] = ["apiVersion:", "kind:", "metadata:"];

/// Values of `directory.include` and `directory.exclude`; empty without one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FileFilter {
    pub(super) include: String,
    pub(super) exclude: String,
}

impl FileFilter {
    pub(super) fn is_valid(pattern: &str) -> bool {
        Glob::new(pattern).is_ok()
    }

    /// Returns a test for paths within the folder. As in Argo CD, `*` also matches `/`.
    pub fn compile(&self) -> impl Fn(&Path) -> bool + use<> {
        let [include, exclude] = [&self.include, &self.exclude].map(|pattern| {
            if pattern.is_empty() {
                None
            } else {
                Glob::new(&join_stars(pattern))
                    .ok()
                    .map(|glob| glob.compile_matcher())
            }
        });
        move |path| {
            include.as_ref().is_none_or(|glob| glob.is_match(path))
                && !exclude.as_ref().is_some_and(|glob| glob.is_match(path))
        }
    }
}

/// In Argo CD's patterns, `**` means the same as `*`.
pub(super) fn join_stars(pattern: &str) -> String {
    let mut characters: Vec<_> = pattern.chars().collect();
    characters.dedup_by(|next, previous| *next == '*' && *previous == '*');
    characters.into_iter().collect()
}

/// Returns the files with manifests, named by their paths in the folder. Hidden ones count, links to folders do not.
///
/// # Errors
/// If the folder cannot be read. A file that is not text is an error of its own.
pub fn read_plain_files(
    folder: &Path,
    recursive: bool,
    filter: &FileFilter,
) -> Result<Vec<Result<SourceFile, Box<Problem>>>, Failure> {
    let depth = if recursive { usize::MAX } else { 1 };
    let is_wanted = filter.compile();
    let mut files = vec![];
    for entry in WalkDir::new(folder).max_depth(depth).sort_by_file_name() {
        let entry = entry.map_err(|error| describe_file_error(error.into()))?;
        let path = entry.path();
        let extension = path.extension().unwrap_or_default();
        if !path.is_file() || !EXTENSIONS.iter().any(|known| extension == *known) {
            continue;
        }

        let name = match path.strip_prefix(folder) {
            Ok(inner) if entry.depth() > 0 => inner.as_os_str(),
            _ => entry.file_name(),
        };
        if !is_wanted(Path::new(name)) {
            continue;
        }

        let bytes = fs::read(path).map_err(describe_file_error)?;
        let file = manifests::decode_source(&name.to_string_lossy(), &bytes);
        if !file.as_ref().is_ok_and(is_skipped) {
            files.push(file);
        }
    }
    Ok(files)
}

pub(super) fn is_skipped(file: &SourceFile) -> bool {
    let has_word = |word: &str| file.content.contains(word);
    if has_word(SKIP_MARKER) {
        return true;
    }
    if file.name.ends_with(".json") || MANIFEST_WORDS.into_iter().all(has_word) {
        return false;
    }

    // The parser refuses the names of Helm's and kustomize's own files.
    let parsed = manifests::parse_objects(&SourceFile {
        name: "file.yaml".to_owned(),
        content: file.content.clone(),
    });
    if parsed.is_complete {
        let mut documents = parsed.objects.iter();
        !documents.any(|document| document["kind"].is_string())
    } else {
        // Skipping a damaged manifest would delete its objects.
        !has_word("apiVersion:") && !has_word("kind:")
    }
}
