//! The files and folders into which `marea run` itself writes. They are no inputs of its pieces.

use std::{
    fs::{self, File, Metadata},
    io,
    os::{fd::AsFd as _, unix::fs::MetadataExt as _},
    path::Path,
};

/// Identifies a file, whatever its path.
fn identify(about: &Metadata) -> (u64, u64) {
    (about.dev(), about.ino())
}

/// What this process writes.
#[derive(Debug, Clone, Default)]
pub struct OwnOutputs {
    files: Vec<(u64, u64)>,
    folders: Vec<(u64, u64)>,
}

impl OwnOutputs {
    /// Finds the files into which standard output and standard error are redirected, and these folders.
    pub fn find<'p>(folders: impl IntoIterator<Item = &'p Path>) -> Self {
        let streams = [
            io::stdout().as_fd().try_clone_to_owned(),
            io::stderr().as_fd().try_clone_to_owned(),
        ];
        let files = streams
            .into_iter()
            .flatten()
            .filter_map(|stream| File::from(stream).metadata().ok());

        Self {
            files: files
                .filter(Metadata::is_file)
                .map(|about| identify(&about))
                .collect(),
            folders: folders
                .into_iter()
                .filter_map(|path| fs::metadata(path).ok())
                .map(|about| identify(&about))
                .collect(),
        }
    }

    pub(crate) fn is_redirected(&self, about: &Metadata) -> bool {
        self.files.contains(&identify(about))
    }

    pub(crate) fn may_be_redirected(&self, inode: u64) -> bool {
        self.files.iter().any(|(_, own)| *own == inode)
    }

    pub(crate) fn is_redirected_path(&self, path: &Path) -> bool {
        !self.files.is_empty() && fs::metadata(path).is_ok_and(|about| self.is_redirected(&about))
    }

    pub(crate) fn holds_results(&self, folder: &Path) -> bool {
        fs::metadata(folder).is_ok_and(|about| self.folders.contains(&identify(&about)))
    }
}
