//! The journal and the plan in the folder of a run.

use std::{
    collections::HashSet,
    fs::{self, File},
    io::{self, Write as _},
    path::Path,
};

use super::{
    RunFolder, create_private_folder,
    data::{PlanHead, PlannedPiece},
    path_sets::NeededSets,
};
use crate::{
    IoContext as _, Journal, JournalIndex, Record, Result, frames::append_frame, plan::History,
    remove_folder,
};

/// Bytes of the plan that are collected before they are written.
const BUFFER_BYTES: usize = 1 << 16;

fn open_index(path: &Path) -> Result<JournalIndex> {
    let file = File::options()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .open(path);
    file.and_then(JournalIndex::read).on_path("open", path)
}

impl RunFolder {
    /// Opens the journal for a start, and empties the folder for its pieces.
    pub fn open_journal(&self) -> Result<JournalIndex> {
        ["tmp", "live"]
            .into_iter()
            .for_each(|name| remove_folder(&self.join(name)));
        ["tmp", "live", "bundles"]
            .into_iter()
            .try_for_each(|name| create_private_folder(&self.join(name)))?;
        open_index(&self.join("journal"))
    }

    /// Drops the records that no longer count, and the bundles that only they needed.
    pub fn compact_journal(&self, index: &JournalIndex, history: &History) -> Result<()> {
        self.replace_journal(index.read_kept(history))
    }

    /// Replaces the journal, and drops the bundles that its new records do not need.
    pub(super) fn replace_journal(
        &self,
        records: impl Iterator<Item = io::Result<Record>>,
    ) -> Result<()> {
        let new = self.join("journal.new");
        self.remove_file("journal.new")?;
        let mut journal = Journal::resume(&open_index(&new)?).on_path("write", &new)?;

        let mut needed = HashSet::new();
        let mut sets = NeededSets::default();
        let records = records.inspect(|record| {
            if let Ok(record) = record {
                needed.insert(record.stdout.bundle);
                sets.add_environment(record.environment);
                record
                    .observed
                    .iter()
                    .for_each(|observed| sets.add(observed));
            }
        });

        journal.append_all(records).on_path("write", &new)?;
        journal
            .sync()
            .and_then(|()| fs::rename(&new, self.join("journal")))
            .on_path("write", &new)?;
        self.sync_entries()?;

        self.compact_origins(&mut sets)?;
        sets.drop_others(self)?;

        let folder = self.join("bundles");
        for entry in fs::read_dir(&folder).on_path("read", &folder)?.flatten() {
            let number = entry
                .file_name()
                .to_str()
                .and_then(|name| name.parse().ok());
            if number.is_some_and(|number| !needed.contains(&number)) {
                fs::remove_file(entry.path()).on_path("remove", &entry.path())?;
            }
        }
        Ok(())
    }

    /// Returns the size of all stored outputs.
    pub fn measure_bundles(&self) -> u64 {
        let entries = fs::read_dir(self.join("bundles"))
            .into_iter()
            .flatten()
            .flatten();
        entries
            .filter_map(|entry| entry.metadata().ok())
            .map(|about| about.len())
            .sum()
    }
}

/// Writes a new plan.
pub struct PlanWriter {
    folder: RunFolder,
    file: File,
    buffer: Vec<u8>,
}

impl PlanWriter {
    /// Begins a plan next to the last one.
    pub fn create(folder: &RunFolder, head: &PlanHead) -> Result<Self> {
        let path = folder.join("plan.new");
        let mut buffer = vec![];
        append_frame(&mut buffer, head);
        Ok(Self {
            folder: folder.clone(),
            file: File::create(&path).on_path("write", &path)?,
            buffer,
        })
    }

    /// Adds the next piece.
    pub fn append(&mut self, planned: &PlannedPiece) -> Result<()> {
        append_frame(&mut self.buffer, planned);
        if self.buffer.len() > BUFFER_BYTES {
            self.flush()
        } else {
            Ok(())
        }
    }

    /// Writes the buffered pieces.
    pub fn flush(&mut self) -> Result<()> {
        self.file
            .write_all(&self.buffer)
            .on_path("write", &self.folder.join("plan"))?;
        self.buffer.clear();
        Ok(())
    }

    /// Makes the added pieces durable.
    pub fn sync(&mut self) -> Result<()> {
        self.flush()?;
        self.file
            .sync_data()
            .on_path("write", &self.folder.join("plan"))
    }

    /// Replaces the last plan. A growing one can be continued afterwards.
    pub fn publish(&mut self) -> Result<()> {
        self.sync()?;
        let path = self.folder.join("plan");
        fs::rename(self.folder.join("plan.new"), &path).on_path("write", &path)?;
        self.folder.sync_entries()
    }
}
