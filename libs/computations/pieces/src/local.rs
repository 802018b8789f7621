//! Runs on this computer, each in a folder below the user's state folder.
//!
//! ```text
//! runs/<name>-<hash of the working folder>/
//!     lock          held while the run is in progress
//!     owner-*       stands for the lock where the file system has none
//!     run.json      format version, name and working folder
//!     memory        the editions, and the states of the files that all pieces share
//!     status.json   progress, for other processes
//!     plan          the pieces of the latest start
//!     journal       the records of all starts
//!     observed      the paths that several pieces were seen to use
//!     origins       the files that pieces have written, with what they had read
//!     bundles/      the outputs
//!     live/         the latest outputs of the pieces that run or were interrupted
//!     packages/     the environment for Python, and the versions that were chosen for each list of requirements
//!     stop          asks the run to end
//!     tmp/          the `{out}` folders of running pieces
//! saved/<hash>      the files that a run has written into one folder
//! ```

mod clean;
mod data;
mod folder;
mod lock;
mod moves;
mod origins;
mod path_sets;
mod prepare;

use std::{
    fs::{self, DirBuilder},
    io,
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
};

pub use clean::EarlierResults;
pub use data::{LocalBundles, LocalData, Plan, PlanHead, PlannedPiece};
pub use folder::{Description, RunFolder, STOP_FILE, sync_folder};
pub use lock::{RunLock, lacks_locks};
pub use moves::list_landmarks;
pub use origins::{FileVersion, Origin, OriginHead, OriginLog, VersionKind};
pub use path_sets::PathSets;
pub use prepare::PlanWriter;

use crate::{IoContext as _, RawText, Result, Saver, hash_value};

/// All runs of a user.
#[derive(Debug, Clone)]
pub struct LocalRuns {
    root: PathBuf,
}

impl LocalRuns {
    /// Uses Marea's state folder, which need not exist.
    pub fn new(root: PathBuf) -> Self {
        Self { root }
    }

    /// Creates the state folder, to see whether runs can be stored.
    pub fn create(&self) -> Result<()> {
        create_private_folder(&self.root.join("runs"))
    }

    /// Returns the folder of a run, which need not exist. `name` must be a valid name of a run.
    pub fn locate(&self, working_folder: &Path, name: &str) -> RunFolder {
        let folder = RawText::from(working_folder);
        // Some disks ignore case.
        let has_capitals = name.contains(char::is_uppercase);
        let hash = if has_capitals {
            hash_value(&(folder, name))
        } else {
            hash_value(&folder)
        };
        RunFolder::new(self.root.join("runs").join(format!("{name}-{hash:016x}")))
    }

    /// Returns the path of the state folder.
    pub fn path(&self) -> &Path {
        &self.root
    }

    /// Returns the run with this [`RunFolder::key`].
    pub fn find_by_key(&self, key: &str) -> Option<RunFolder> {
        let is_plain = key.starts_with(char::is_alphabetic)
            && key
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
        Some(RunFolder::new(self.root.join("runs").join(key)))
            .filter(|folder| is_plain && folder.exists())
    }

    /// Returns the runs of all working folders.
    pub fn list(&self) -> Result<Vec<RunFolder>> {
        let path = self.root.join("runs");
        let entries = match fs::read_dir(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(vec![]),
            entries => entries.on_path("read", &path)?,
        };
        Ok(entries
            .flatten()
            .map(|entry| RunFolder::new(entry.path()))
            .filter(RunFolder::exists)
            .collect())
    }

    /// Opens a folder for the files of the run `name`.
    pub fn open_saver(&self, name: &str, folder: &Path, overwrites: bool) -> Result<Saver> {
        let saver = Saver::open(folder, overwrites)?;
        create_private_folder(&self.root.join("saved"))?;
        let real = fs::canonicalize(folder).on_path("read", folder)?;
        self.move_inventory(name, &real);
        // A project that contains the folder may move with it.
        let here = std::env::current_dir().unwrap_or_default();
        let owner = real.strip_prefix(&here).unwrap_or(&here);
        saver.with_inventory(&self.inventory_path(name, &real), &owner.into())
    }

    /// Returns true for the state folder, and for a folder into which the run `name` has saved files. `folder` must
    /// contain no links.
    pub fn holds_outputs(&self, name: &str, folder: &Path) -> bool {
        let is_state = folder.file_name() == self.root.file_name()
            && fs::canonicalize(&self.root).is_ok_and(|root| root == folder);
        is_state || self.inventory_path(name, folder).exists()
    }

    fn inventory_path(&self, name: &str, folder: &Path) -> PathBuf {
        self.root.join("saved").join(format!(
            "{:016x}",
            hash_value(&(name, RawText::from(folder)))
        ))
    }
}

/// Creates a folder and its parents, for this user only.
fn create_private_folder(path: &Path) -> Result<()> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(path)
        .on_path("create", path)
}
