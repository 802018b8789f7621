//! `--collect`: finds the files that an attempt has written below the working folder, and copies them into its `{out}`.

use std::{
    collections::HashMap,
    fs,
    path::{Path, PathBuf},
};

use observer::{FileKind, FileStat, Trace};
use pieces::{
    OBJECT_FOLDER, Parsed, RawText, RunOptions, pattern::PathPattern, template::names::remove_dots,
};
use walkdir::WalkDir;

/// Files by their paths from the working folder.
pub(super) type MatchingFiles = HashMap<PathBuf, FileStat>;

/// A file that an attempt has written.
pub(super) struct WrittenMatch {
    path: PathBuf,
    is_new: bool,
}

pub(super) struct Collector {
    patterns: Vec<PathPattern>,
    /// True if new files leave the working folder, so that they do not fill the disk of a pod.
    removes: bool,
}

impl Collector {
    pub fn new(options: &RunOptions, removes: bool) -> Self {
        Self {
            patterns: options
                .collect
                .iter()
                .filter_map(Parsed::value)
                .map(|pattern| pattern.0.clone())
                .collect(),
            removes,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.patterns.is_empty()
    }

    pub fn matches(&self, path: &Path) -> bool {
        let is_own =
            path.starts_with(OBJECT_FOLDER) || path.iter().any(|name| name == "__pycache__");
        !is_own && self.patterns.iter().any(|pattern| pattern.matches(path))
    }

    fn list_roots(&self) -> impl Iterator<Item = (PathBuf, usize)> {
        self.patterns.iter().flat_map(PathPattern::list_roots)
    }

    /// Returns all files that match.
    pub fn list_matches(&self) -> MatchingFiles {
        let mut files = HashMap::new();
        for (root, depth) in self.list_roots() {
            let entries = WalkDir::new(Path::new(".").join(root))
                .into_iter()
                .filter_entry(|entry| {
                    let path = remove_dots(entry.path());
                    path.iter().count() < depth || self.matches(&path)
                })
                .flatten();
            let paths = entries
                .map(|entry| remove_dots(entry.path()))
                .filter(|path| self.matches(path));
            files.extend(paths.filter_map(|path| read_file_stat(&path).map(|stat| (path, stat))));
        }
        files
    }

    /// Returns the matches that differ from those before an unobserved attempt.
    pub fn select_changed(&self, before: &MatchingFiles) -> Vec<WrittenMatch> {
        let mut now = self.list_matches();
        now.retain(|path, stat| before.get(path) != Some(stat));
        now.into_keys()
            .map(|path| WrittenMatch {
                is_new: !before.contains_key(&path),
                path,
            })
            .collect()
    }

    /// Returns the matches that an observed attempt has written.
    pub fn select_written(&self, trace: &Trace) -> Vec<WrittenMatch> {
        // A program may have resolved a link on the way to the files.
        let roots = [PathBuf::new()]
            .into_iter()
            .chain(self.list_roots().map(|(root, _)| root));
        let mut roots: Vec<(PathBuf, PathBuf)> = roots
            .filter_map(|root| Some((fs::canonicalize(Path::new(".").join(&root)).ok()?, root)))
            .collect();
        roots.extend(
            crate::working_folder::find_logical_folder().map(|folder| (folder, PathBuf::new())),
        );

        let mut written: Vec<WrittenMatch> = trace
            .files
            .iter()
            .filter(|used| used.writer.is_some())
            .filter_map(|used| {
                let path = roots
                    .iter()
                    .filter_map(|(real, root)| {
                        Some(remove_dots(&root.join(used.path.strip_prefix(real).ok()?)))
                    })
                    .find(|path| self.matches(path))?;
                let stat = read_file_stat(&path)?;
                (used.before != Some(stat)).then_some(WrittenMatch {
                    path,
                    is_new: used.before.is_none(),
                })
            })
            .collect();

        written.sort_by(|a, b| a.path.cmp(&b.path));
        written.dedup_by(|a, b| a.path == b.path);
        written
    }

    /// Copies files into a folder, under the same paths. The error is the failure of the piece.
    pub fn copy_files(&self, files: &[WrittenMatch], out: &Path) -> Result<(), String> {
        for WrittenMatch { path, is_new } in files {
            let copy = out.join(path);
            let shown = RawText::from(&**path);
            if copy.symlink_metadata().is_ok() {
                return Err(format!(
                    "it wrote {shown} both into {{out}} and where --collect takes it from"
                ));
            }

            fs::create_dir_all(copy.parent().unwrap_or(out))
                .and_then(|()| {
                    let is_moved = self.removes
                        && *is_new
                        && !path.is_symlink()
                        && fs::rename(path, &copy).is_ok();
                    if is_moved {
                        Ok(())
                    } else {
                        fs::copy(path, &copy).map(drop)
                    }
                })
                .map_err(|error| format!("--collect cannot take {shown}: {}", error.kind()))?;
        }
        Ok(())
    }
}

fn read_file_stat(path: &Path) -> Option<FileStat> {
    fs::metadata(path)
        .ok()
        .as_ref()
        .map(FileStat::from)
        .filter(|stat| stat.kind == FileKind::File)
}
