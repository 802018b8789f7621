//! Temporary folders that are removed even if the test process is killed.

use std::path::{Path, PathBuf};

use tempfile::TempDir;

use crate::reaper;

/// A temporary folder, removed when dropped and when the test process dies. `TESTKIT_KEEP` keeps it, so that you can
/// read the logs.
#[derive(Debug)]
pub struct Folder {
    path: PathBuf,
    removed_on_drop: Option<TempDir>,
}

impl Folder {
    /// Creates a folder whose name contains its purpose.
    ///
    /// # Panics
    /// If temporary files cannot be written.
    pub fn new(purpose: &str) -> Self {
        Self::create_in(&std::env::temp_dir(), purpose)
    }

    /// Creates the folder of a server that syncs its writes. `.ci/test` puts it into memory with `TESTKIT_DATA`;
    /// benchmarks leave it on the disk.
    pub(crate) fn for_server(name: &str) -> Self {
        match std::env::var_os("TESTKIT_DATA") {
            Some(parent) => Self::create_in(Path::new(&parent), name),
            None => Self::new(name),
        }
    }

    fn create_in(parent: &Path, purpose: &str) -> Self {
        let created = tempfile::Builder::new()
            .prefix(&format!("marea-test-{purpose}-"))
            .tempdir_in(parent);
        let created = created
            .expect("the folder of temporary files is writable (set TMPDIR and TESTKIT_DATA)");
        if std::env::var_os("TESTKIT_KEEP").is_some() {
            return Self {
                path: created.keep(),
                removed_on_drop: None,
            };
        }
        reaper::remove_at_end(created.path());
        Self {
            path: created.path().to_owned(),
            removed_on_drop: Some(created),
        }
    }

    /// Returns the path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Writes a file into the folder and returns its path.
    ///
    /// # Panics
    /// If the file cannot be written.
    pub fn write(&self, name: &str, content: &str) -> PathBuf {
        let path = self.path.join(name);
        std::fs::write(&path, content).expect("a folder of our own is writable");
        path
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        if self.removed_on_drop.take().is_some() {
            reaper::forget_folder(&self.path);
        }
    }
}
