//! A temporary folder with those files of a commit that one task uses, and nothing else.
//!
//! Paths are resolved in the commit, not on the disk. So no link that leads out of the repository is ever written, and
//! only the submodules on the way are downloaded. The checkout also collects the paths whose changes matter.

use std::{
    collections::BTreeSet,
    ffi::OsString,
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use cli_base::{CommandResult, failure::Failure};
use tempfile::TempDir;

use super::{
    snapshot::{Snapshot, TreeEntry},
    trust::Trust,
};
use crate::program::{create_private_folder, describe_file_error};

/// Maximum number of links in one path, as in Linux.
const MAX_LINKS: usize = 40;

/// Files of a commit. All paths are relative to the top of the repository.
pub(super) struct Checkout {
    folder: TempDir,
    /// The repository and the downloaded submodules, with their paths. Inner ones come later.
    snapshots: Vec<(PathBuf, Arc<Snapshot>)>,
    /// Files, links and folders that are written.
    written: BTreeSet<PathBuf>,
    pathspecs: BTreeSet<String>,
    /// The other repositories that the files may name.
    pub trust: Trust,
}

impl Checkout {
    pub(super) fn new(snapshot: Arc<Snapshot>, trust: Trust) -> Result<Self, Failure> {
        let snapshots = vec![(PathBuf::new(), snapshot)];
        Ok(Self {
            folder: create_private_folder()?,
            snapshots,
            written: BTreeSet::new(),
            pathspecs: BTreeSet::new(),
            trust,
        })
    }

    /// Returns the place of a path on the disk.
    pub(super) fn locate(&self, path: &Path) -> PathBuf {
        self.folder
            .path()
            .components()
            .chain(path.components())
            .collect()
    }

    /// Removes the temporary folder from the paths in a text.
    pub(super) fn shorten_paths(&self, text: &str) -> String {
        let root = self.folder.path().display().to_string();
        text.replace(&format!("{root}/"), "").replace(&root, ".")
    }

    /// Notes that changes of a file or a folder matter, even if it does not exist.
    pub(super) fn watch(&mut self, path: &Path) {
        self.pathspecs
            .insert(format!(":(top,literal){}", path.display()));
    }

    /// Does the same for the files in a folder that match a pattern. With `exclude`, their changes do not matter.
    pub(super) fn watch_matching(&mut self, folder: &Path, pattern: &str, magic: &str) {
        let mut escaped = folder.join("").to_string_lossy().into_owned();
        for special in ['\\', '*', '?', '['] {
            escaped = escaped.replace(special, &format!("\\{special}"));
        }
        self.pathspecs
            .insert(format!(":(top,{magic}){escaped}{pattern}"));
    }

    /// Watches the same paths as another checkout of this commit.
    pub(super) fn watch_like(&mut self, other: &Self) {
        self.pathspecs.extend(other.list_pathspecs());
    }

    /// Returns the watched paths as pathspecs of Git.
    pub(super) fn list_pathspecs(&self) -> Vec<String> {
        self.pathspecs.iter().cloned().collect()
    }

    /// Returns the entry with this resolved path, or those in the folder with this path.
    pub(super) fn list_entries(&self, path: &Path) -> Vec<(PathBuf, TreeEntry)> {
        let (top, snapshot) = self.find_snapshot(path);
        let entries = snapshot.list_entries(path.strip_prefix(top).unwrap_or(path));
        entries
            .map(|(inner, entry)| (top.join(inner), entry.clone()))
            .collect()
    }

    pub(super) fn exists(&self, path: &Path) -> bool {
        let (top, snapshot) = self.find_snapshot(path);
        snapshot
            .list_entries(path.strip_prefix(top).unwrap_or(path))
            .next()
            .is_some()
    }

    pub(super) fn is_folder(&self, path: &Path) -> bool {
        self.exists(path) && self.find_entry(path).is_none()
    }

    /// Returns true for a file that is no link.
    pub(super) fn is_file(&self, path: &Path) -> bool {
        self.find_entry(path) == Some(TreeEntry::File)
    }

    fn find_entry(&self, path: &Path) -> Option<TreeEntry> {
        let (top, snapshot) = self.find_snapshot(path);
        let inner = path.strip_prefix(top).unwrap_or(path);
        let (first, entry) = snapshot.list_entries(inner).next()?;
        (first == inner).then(|| entry.clone())
    }

    fn find_snapshot(&self, path: &Path) -> &(PathBuf, Arc<Snapshot>) {
        self.snapshots
            .iter()
            .rfind(|(top, _)| path.starts_with(top))
            .unwrap_or(&self.snapshots[0])
    }

    /// Returns a path without links and `..`, which need not exist. Writes and watches the links on the way.
    ///
    /// # Errors
    /// If it leads out of the repository or into `.git`, or if a submodule on the way cannot be read.
    pub(super) async fn resolve(&mut self, path: &Path) -> Result<PathBuf, Failure> {
        let mut open: Vec<OsString> = path.iter().rev().map(ToOwned::to_owned).collect();
        let mut resolved = PathBuf::new();
        let mut links: Vec<(PathBuf, PathBuf)> = vec![];

        while let Some(part) = open.pop() {
            let is_outside = part == "/"
                || part.eq_ignore_ascii_case(".git")
                || (part == ".." && !resolved.pop());
            if is_outside || links.len() > MAX_LINKS {
                return Err(match links.first() {
                    Some((link, _)) => refuse_link(link),
                    None => Failure::failed(format!(
                        "`{}` leads out of the repository, or into .git",
                        path.display()
                    )),
                });
            }
            if part == ".." || part == "." {
                continue;
            }

            resolved.push(part);
            let (top, snapshot) = self.find_snapshot(&resolved).clone();
            match self.find_entry(&resolved) {
                Some(TreeEntry::Link(id)) => {
                    self.watch(&resolved);
                    let target = snapshot.read_link(&id).await?;
                    open.extend(target.iter().rev().map(ToOwned::to_owned));
                    links.push((resolved.clone(), target));
                    resolved.pop();
                }
                Some(TreeEntry::Submodule(commit)) => {
                    self.watch(&resolved);
                    let address = snapshot
                        .find_submodule(resolved.strip_prefix(&top).unwrap_or(&resolved))
                        .await?;
                    self.trust.require(
                        &address.0,
                        format_args!("the submodule {}", resolved.display()),
                    )?;
                    let submodule = Snapshot::read_submodule(address, &commit).await?;
                    self.snapshots.push((resolved.clone(), submodule));
                }
                Some(TreeEntry::File) | None => {}
            }
        }

        for (link, target) in links {
            if self.written.insert(link.clone()) {
                let place = self.locate(&link);
                fs::create_dir_all(place.parent().unwrap_or(&place))
                    .map_err(describe_file_error)?;
                std::os::unix::fs::symlink(target, place).map_err(describe_file_error)?;
            }
        }
        Ok(resolved)
    }

    /// Writes the files and folders with these paths, and everything that their links lead to. Missing ones are left out.
    ///
    /// # Errors
    /// Like [`Self::resolve`], and for a link to nothing.
    pub(super) async fn provide(&mut self, paths: &[PathBuf]) -> CommandResult {
        let mut open = paths.to_vec();
        let mut files = vec![];
        while let Some(path) = open.pop() {
            let is_link = matches!(self.find_entry(&path), Some(TreeEntry::Link(_)));
            let resolved = self.resolve(&path).await?;
            if resolved != path {
                self.watch(&resolved);
            }
            if is_link && !self.exists(&resolved) {
                return Err(refuse_link(&path));
            }
            if self.is_folder(&resolved) && !self.written.insert(resolved.clone()) {
                continue;
            }

            for (inner, entry) in self.list_entries(&resolved) {
                match entry {
                    TreeEntry::File if self.written.insert(inner.clone()) => files.push(inner),
                    TreeEntry::File => {}
                    TreeEntry::Link(_) | TreeEntry::Submodule(_) => open.push(inner),
                }
            }
        }

        for (top, snapshot) in &self.snapshots {
            let own = files
                .iter()
                .filter(|file| self.find_snapshot(file).0 == *top);
            let own: Vec<_> = own.filter_map(|file| file.strip_prefix(top).ok()).collect();
            snapshot.write_files(&self.locate(top), &own).await?;
        }
        Ok(())
    }

    /// Writes and watches files and folders.
    pub(super) async fn include(&mut self, paths: &[PathBuf]) -> CommandResult {
        let mut resolved = vec![];
        for path in paths {
            let target = self.resolve(path).await?;
            self.watch(&target);
            resolved.push(target);
        }
        self.provide(&resolved).await
    }
}

fn refuse_link(link: &Path) -> Failure {
    Failure::failed(format!(
        "the link {} leads to no file of the repository; remove it",
        link.display()
    ))
}
