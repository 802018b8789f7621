//! Syncs folders. Concurrent callers share a sync.

use std::{
    collections::HashMap,
    fs::File,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::{Condvar, Mutex};

/// Syncs folders. Keeps the state of a folder only while there are requests.
#[derive(Default)]
pub(super) struct FolderSyncs(Mutex<HashMap<PathBuf, Arc<NumberedSyncs>>>);

/// Request for a sync that starts after the request. The sync may be that of another caller.
pub(super) struct RequestedSync<'a> {
    all: &'a FolderSyncs,
    folder: &'a Path,
    syncs: Arc<NumberedSyncs>,
    /// Number of the first sync that starts after the request.
    number: u64,
}

/// Numbered syncs of a folder.
#[derive(Default)]
struct NumberedSyncs {
    state: Mutex<SyncState>,
    ended: Condvar,
}

#[derive(Default)]
struct SyncState {
    /// Number of requests that exist.
    requests: usize,
    /// Number of the last sync that started. Still in progress if `running` is set.
    last_started: u64,
    running: bool,
    /// Number of the last sync that succeeded.
    last_succeeded: u64,
}

impl FolderSyncs {
    #[cfg(test)]
    pub(super) fn is_idle(&self) -> bool {
        self.0.lock().is_empty()
    }

    /// Requests a sync that includes all earlier changes of the folder.
    pub(super) fn request<'a>(&'a self, folder: &'a Path) -> RequestedSync<'a> {
        let mut folders = self.0.lock();
        let syncs = folders.entry(folder.to_owned()).or_default().clone();
        let mut state = syncs.state.lock();
        state.requests += 1;
        let number = state.last_started + 1;
        drop(state);
        RequestedSync {
            all: self,
            folder,
            syncs,
            number,
        }
    }
}

impl RequestedSync<'_> {
    /// Waits until the sync has succeeded. Runs the sync if no other caller does.
    pub(super) fn wait(self) -> io::Result<()> {
        self.syncs.wait_for(self.number, self.folder)
    }
}

impl Drop for RequestedSync<'_> {
    fn drop(&mut self) {
        let mut folders = self.all.0.lock();
        let mut state = self.syncs.state.lock();
        state.requests -= 1;
        if state.requests == 0 {
            folders.remove(self.folder);
        }
    }
}

impl NumberedSyncs {
    fn wait_for(&self, required: u64, folder: &Path) -> io::Result<()> {
        let mut state = self.state.lock();
        while state.last_succeeded < required {
            if state.running {
                self.ended.wait(&mut state);
                continue;
            }
            state.last_started += 1;
            state.running = true;
            let number = state.last_started;
            drop(state);
            let synced = File::open(folder).and_then(|folder| folder.sync_all());
            state = self.state.lock();
            state.running = false;
            self.ended.notify_all();
            synced?;
            state.last_succeeded = number;
        }
        Ok(())
    }
}
