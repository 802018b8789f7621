//! Creates files that are complete or absent, even after a power failure.
//!
//! For the first record of a task, object_store needs five syncs. This module needs three: the file and its two new
//! folders. A fourth, of the folder that contains all tasks, is shared by concurrent creates.
//!
//! `syncfs` could replace the syncs of all concurrent creates. But it also writes the buffered data of every other
//! program on the disk, which can take seconds, and does not report write errors before Linux 5.8.

use std::{
    collections::HashMap,
    fs::{self, File},
    io::{self, ErrorKind, Write as _},
    path::{Path, PathBuf},
};

use parking_lot::Mutex;

use super::sync::{FolderSyncs, RequestedSync};

/// Creates files below a root folder.
pub(super) struct Creator {
    root: PathBuf,
    syncs: FolderSyncs,
    /// New folders whose directory entries may not be synced yet, with the number of attempts to create them.
    unsynced: Mutex<HashMap<PathBuf, usize>>,
}

impl Creator {
    pub(super) fn new(root: PathBuf) -> Self {
        Self {
            root,
            syncs: FolderSyncs::default(),
            unsynced: Mutex::default(),
        }
    }

    /// Returns true if no state is left from earlier operations.
    #[cfg(test)]
    pub(super) fn is_idle(&self) -> bool {
        self.unsynced.lock().is_empty() && self.syncs.is_idle()
    }

    /// Writes a new file. Returns `false` if the file exists. The file is durable on return in both cases.
    pub(super) fn create(&self, path: &Path, body: &[u8]) -> io::Result<bool> {
        let (file, staged) = self.create_staged(path)?;
        // Requested before the file is written: if another caller syncs a folder in the meantime, this call need not.
        let parent_syncs = self.request_parent_syncs(path);
        let linked = write_and_sync(file, body).and_then(|()| fs::hard_link(&staged, path));
        fs::remove_file(&staged)?;
        let created = match linked {
            Ok(()) => true,
            Err(error) if error.kind() == ErrorKind::AlreadyExists => false,
            Err(error) => return Err(error),
        };
        if let Some(folder) = path.parent() {
            self.syncs.request(folder).wait()?;
        }
        for (folder, sync) in parent_syncs {
            sync.wait()?;
            self.unsynced.lock().remove(folder);
        }
        Ok(created)
    }

    /// Creates a temporary file next to the path. The `#` in the name hides the file from lists. Skips names that a
    /// crash left behind.
    fn create_staged(&self, path: &Path) -> io::Result<(File, PathBuf)> {
        for number in 1_u64.. {
            let mut staged = path.as_os_str().to_owned();
            staged.push(format!("#{number}"));
            match File::create_new(&staged) {
                Ok(file) => return Ok((file, staged.into())),
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                Err(error) if error.kind() == ErrorKind::NotFound && number == 1 => {
                    self.create_folders(path.parent())?
                }
                Err(error) => return Err(error),
            }
        }
        unreachable!("there are more numbers than files")
    }

    fn create_folders(&self, folder: Option<&Path>) -> io::Result<()> {
        let missing = folder
            .into_iter()
            .flat_map(Path::ancestors)
            .take_while(|folder| !folder.exists());
        let missing: Vec<&Path> = missing.collect();
        for folder in missing.into_iter().rev() {
            // Recorded before the folder is visible, so that concurrent callers know that the folder may not be durable
            // yet.
            *self.unsynced.lock().entry(folder.to_owned()).or_default() += 1;
            if let Err(error) = fs::create_dir(folder)
                && error.kind() != ErrorKind::AlreadyExists
            {
                self.forget_attempt(folder);
                return Err(error);
            }
        }
        Ok(())
    }

    /// Forgets a folder that could not be created, unless another caller is creating it. Otherwise memory would grow
    /// while the disk is full.
    fn forget_attempt(&self, folder: &Path) {
        let mut unsynced = self.unsynced.lock();
        if let Some(attempts) = unsynced.get_mut(folder) {
            *attempts -= 1;
            if *attempts == 0 {
                unsynced.remove(folder);
            }
        }
    }

    /// Requests a sync of the parent of each new folder above the file. Returns the folders with these syncs.
    fn request_parent_syncs<'a>(&'a self, path: &'a Path) -> Vec<(&'a Path, RequestedSync<'a>)> {
        let unsynced = self.unsynced.lock();
        let folders = path
            .ancestors()
            .skip(1)
            .take_while(|folder| folder.starts_with(&self.root));
        let new_folders = folders.filter(|folder| unsynced.contains_key(*folder));
        new_folders
            .filter_map(|folder| Some((folder, self.syncs.request(folder.parent()?))))
            .collect()
    }
}

fn write_and_sync(mut file: File, body: &[u8]) -> io::Result<()> {
    file.write_all(body)?;
    file.sync_all()
}
