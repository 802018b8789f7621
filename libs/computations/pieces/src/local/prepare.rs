//! The journal and the plan in the folder of a run.

use std::{
    collections::HashSet,
    fs::{self, File},
    io::Write as _,
    path::Path,
};

use super::{
    RunFolder, create_private_folder,
    data::{PlanHead, PlannedPiece},
};
use crate::{
    IoContext as _, Journal, JournalIndex, Record, Result, frames::append_frame, plan::History, remove_folder,
};

/// Bytes of the plan that are collected before they are written.
const BUFFER_BYTES: usize = 1 << 16;

fn open_index(path: &Path) -> Result<JournalIndex> {
    let file = File::options().read(true).write(true).create(true).truncate(false).open(path);
    file.and_then(JournalIndex::read).on_path("open", path)
}

impl RunFolder {
    /// Opens the journal for a start, and empties the folder for its pieces.
    pub(super) fn open_journal(&self) -> Result<JournalIndex> {
        remove_folder(&self.join("tmp"));
        ["tmp", "bundles"].into_iter().try_for_each(|name| create_private_folder(&self.join(name)))?;
        open_index(&self.join("journal"))
    }

    /// Drops the records that no longer count, and the bundles that only they needed.
    pub(super) fn compact_journal(&self, index: &JournalIndex, history: &History) -> Result<()> {
        let new = self.join("journal.new");
        self.remove_file("journal.new")?;
        let mut journal = Journal::resume(&open_index(&new)?).on_path("write", &new)?;
        let mut needed = HashSet::new();
        let records = index
            .read_kept(history)
            .inspect(|record| needed.extend(record.iter().map(|record: &Record| record.stdout.bundle)));
        journal.append_all(records).on_path("write", &new)?;
        journal.sync().and_then(|()| fs::rename(&new, self.join("journal"))).on_path("write", &new)?;
        self.sync_entries()?;
        let folder = self.join("bundles");
        for entry in fs::read_dir(&folder).on_path("read", &folder)?.flatten() {
            let number = entry.file_name().to_str().and_then(|name| name.parse().ok());
            if number.is_some_and(|number| !needed.contains(&number)) {
                fs::remove_file(entry.path()).on_path("remove", &entry.path())?;
            }
        }
        Ok(())
    }

    /// Returns the size of all stored outputs.
    pub(super) fn measure_bundles(&self) -> u64 {
        let entries = fs::read_dir(self.join("bundles")).into_iter().flatten().flatten();
        entries.filter_map(|entry| entry.metadata().ok()).map(|about| about.len()).sum()
    }

    /// Replaces the plan.
    pub(super) fn write_plan(&self, head: &PlanHead, pieces: impl Iterator<Item = Result<PlannedPiece>>) -> Result<()> {
        let path = self.join("plan");
        let new = self.join("plan.new");
        let mut file = File::create(&new).on_path("write", &new)?;
        let mut buffer = vec![];
        append_frame(&mut buffer, head);
        for planned in pieces {
            append_frame(&mut buffer, &planned?);
            if buffer.len() > BUFFER_BYTES {
                file.write_all(&buffer).on_path("write", &path)?;
                buffer.clear();
            }
        }
        let written = file.write_all(&buffer).and_then(|()| file.sync_data());
        written.and_then(|()| fs::rename(&new, &path)).on_path("write", &path)?;
        self.sync_entries()
    }
}
