//! The folder of one run: its description and its status.

use std::{
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use serde::{Deserialize, Serialize};

use super::lock::{LOCK_FILE, LOCK_PAUSE, RunLock, is_lock_file, is_locked, take_lock};
use crate::{
    Error, IoContext as _, Phase, RawText, Result, RunStatus, Signature, Start, remove_folder,
    stored::{FORMAT, is_default},
};

/// Time for which a deletion waits until a network disk has dropped the closed lock.
const REMOVE_TIMEOUT: Duration = Duration::from_secs(3);
/// File whose existence ends the start in progress.
pub const STOP_FILE: &str = "stop";

/// Content of `run.json`.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Description {
    /// Version of the format.
    pub format: u32,
    /// Name of the run.
    pub name: String,
    /// Folder in which the run was started.
    pub working_folder: RawText,
    /// The working folder before it was last moved.
    #[serde(skip_serializing_if = "is_default")]
    pub earlier_folder: Option<RawText>,
    /// Hashes by which the working folder is recognized after a move.
    pub landmarks: Vec<u64>,
    /// Latest start.
    pub start: Start,
    /// Only in format 1: the signature.
    #[serde(skip_serializing_if = "is_default")]
    pub signature: Signature,
}

/// Folder of a run.
#[derive(Debug, Clone)]
pub struct RunFolder {
    path: PathBuf,
}

impl RunFolder {
    pub(super) fn new(path: PathBuf) -> Self {
        Self { path }
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the state folder, which has all runs.
    pub fn locate_state(&self) -> &Path {
        self.path.ancestors().nth(2).unwrap_or(&self.path)
    }

    /// Returns the path of an entry.
    pub fn join(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    /// Returns the path of a bundle.
    pub fn bundle_path(&self, number: u64) -> PathBuf {
        self.path.join(format!("bundles/{number}"))
    }

    /// Returns a text that identifies the run among those of all working folders. It is safe in a URL.
    pub fn key(&self) -> String {
        self.path
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned()
    }

    /// Returns true if the run has been started.
    pub fn exists(&self) -> bool {
        self.join("run.json").exists()
    }

    /// Returns the folder in which the run was started.
    pub fn read_working_folder(&self) -> Result<RawText> {
        Ok(self.read_description()?.unwrap_or_default().working_folder)
    }

    /// Reads `run.json`, if it exists. Fails if it is damaged or too new.
    pub fn read_description(&self) -> Result<Option<Description>> {
        let path = self.join("run.json");
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            bytes => bytes.on_path("read", &path)?,
        };
        let shown = RawText::from(&*path);
        let remedy = "delete the run with `marea delete --local NAME`";
        match serde_json::from_slice::<Description>(&bytes) {
            Ok(description) if (1..=FORMAT).contains(&description.format) => Ok(Some(description)),
            Ok(description) if description.format > FORMAT => Err(Error::invalid(
                format!("a newer version of Marea wrote {shown}"),
                format!("use that version, or {remedy}"),
            )),
            _ => Err(Error::invalid(format!("{shown} is damaged"), remedy)),
        }
    }

    /// Replaces `run.json` durably.
    pub fn write_description(&self, description: &Description) -> Result<()> {
        self.replace_file("run.json", &encode_json(description), true)?;
        self.sync_entries()
    }

    /// Makes new, renamed and removed files durable.
    pub fn sync_entries(&self) -> Result<()> {
        sync_folder(&self.path)
    }

    /// Returns the status. A run that no process works on any more counts as interrupted.
    pub fn read_status(&self) -> Result<RunStatus> {
        let Description { name, start, .. } = self.read_description()?.unwrap_or_default();
        // Asked first: a run writes its last status before it releases the lock.
        let is_running = is_locked(&self.path);
        // The file is not synced, so a power loss may leave it empty or outdated.
        let stored = fs::read(self.join("status.json"))
            .ok()
            .and_then(|bytes| serde_json::from_slice(&bytes).ok());
        let stored = stored.filter(|status: &RunStatus| status.start == start);
        let mut status = stored.unwrap_or(RunStatus {
            name,
            start,
            ..RunStatus::default()
        });
        if !is_running {
            status.end(Phase::Interrupted, "the process of the run was killed");
        }
        Ok(status)
    }

    /// Publishes the progress to other processes.
    pub fn write_status(&self, status: &RunStatus) -> Result<()> {
        self.replace_file("status.json", &encode_json(status), false)
    }

    /// Replaces a file atomically. With `is_durable`, its content is synced first.
    pub fn replace_file(&self, name: &str, content: &[u8], is_durable: bool) -> Result<()> {
        let path = self.join(name);
        let new = self.join(&format!("{name}.new"));
        let written = File::create(&new).and_then(|mut file| {
            file.write_all(content)?;
            if is_durable { file.sync_data() } else { Ok(()) }
        });
        written
            .and_then(|()| fs::rename(&new, &path))
            .on_path("write", &path)
    }

    /// Creates the folder, and takes its lock.
    pub fn lock(&self, name: &str) -> Result<RunLock> {
        take_lock(&self.path, name)
    }

    /// Asks the process of the run to end it.
    pub fn request_stop(&self) -> Result<()> {
        self.replace_file(STOP_FILE, b"", false)
    }

    /// Deletes the run with its results, unless it is in progress.
    pub fn delete(&self, name: &str) -> Result<()> {
        self.remove_locked(self.lock(name)?)
    }

    /// Deletes the run whose lock this process holds.
    #[expect(clippy::disallowed_methods, reason = "this crate blocks")]
    pub fn remove_locked(&self, lock: RunLock) -> Result<()> {
        // First, so that an interrupted deletion leaves no record without its outputs.
        self.remove_file("journal")?;
        let entries = fs::read_dir(&self.path)
            .on_path("read", &self.path)?
            .flatten();
        entries
            .filter(|entry| !is_lock_file(&entry.file_name()))
            .for_each(|entry| remove_folder(&entry.path()));

        self.remove_file(LOCK_FILE)?;
        // NFS keeps a removed file under another name until a moment after it is closed.
        drop(lock);

        let began = Instant::now();
        loop {
            match fs::remove_dir(&self.path) {
                // Another start has taken the folder.
                Err(_) if self.join(LOCK_FILE).exists() => return Ok(()),
                Err(error)
                    if error.kind() == io::ErrorKind::DirectoryNotEmpty
                        && began.elapsed() < REMOVE_TIMEOUT =>
                {
                    std::thread::sleep(LOCK_PAUSE);
                }
                removed => return removed.on_path("remove", &self.path),
            }
        }
    }

    /// Removes a file, if it exists.
    pub fn remove_file(&self, name: &str) -> Result<()> {
        match fs::remove_file(self.join(name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed.on_path("remove", &self.join(name)),
        }
    }
}

fn encode_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("all keys are texts")
}

/// Makes the entries of a folder durable.
pub fn sync_folder(path: &Path) -> Result<()> {
    File::open(path)
        .and_then(|folder| folder.sync_all())
        .on_path("write", path)
}
