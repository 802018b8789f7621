//! Frees the space of the results that the latest start of a run does not use.

use std::{
    collections::{HashMap, HashSet},
    io,
};

use super::{LocalData, RunFolder, sync_folder};
use crate::{
    BundleWriter, Extent, IoContext as _, Phase, Record, Result, ResultFile, RunStatus, open_whole,
    results::{RunData as _, visit_files},
};

/// Lowest number of a bundle with copied outputs. No start reaches it.
const FIRST_COPY_NUMBER: u64 = 1 << 62;

/// What a run keeps besides its current result.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct EarlierResults {
    /// Number of editions other than the current one.
    pub editions: usize,
    /// Size of their outputs, and of those of the pieces that were replaced or are no longer listed.
    pub bytes: u64,
}

fn read_current(data: &LocalData) -> impl Iterator<Item = Result<Record>> + '_ {
    let pieces = data
        .read_pieces()
        .filter_map(|state| state.map(|state| state.record).transpose());
    pieces.chain(data.joined().cloned().map(Ok))
}

/// Returns the bytes that the current result uses of each bundle.
fn measure_use(data: &LocalData) -> Result<HashMap<u64, u64>> {
    let mut used = HashMap::new();
    for record in read_current(data) {
        let record = record?;
        *used.entry(record.stdout.bundle).or_default() += record.count_bytes();
    }
    Ok(used)
}

impl RunFolder {
    /// Returns the size of all files of the run, including its packages.
    pub fn measure_all(&self) -> u64 {
        let entries = walkdir::WalkDir::new(self.path()).into_iter().flatten();
        entries
            .filter_map(|entry| entry.metadata().ok())
            .filter(|about| about.is_file())
            .map(|about| about.len())
            .sum()
    }

    /// Returns what [`RunFolder::free_earlier_results`] would free.
    pub fn measure_earlier_results(&self) -> Result<EarlierResults> {
        let data = self.open_data()?;
        let used: u64 = measure_use(&data)?.values().sum();
        let editions = data.journal().list_editions().len().saturating_sub(1);
        Ok(EarlierResults {
            editions,
            bytes: self.measure_bundles().saturating_sub(used),
        })
    }

    /// Keeps only the results of the latest start, and returns true. If that start is incomplete, the earlier results are
    /// not replaced yet, so they stay.
    pub fn free_earlier_results(&self, name: &str) -> Result<bool> {
        let _lock = self.lock(name)?;
        let mut status = self.read_status()?;
        if status.phase != Phase::Done {
            return Ok(false);
        }

        let data = self.open_data()?;
        let used = measure_use(&data)?;
        let whole: HashSet<u64> = used
            .keys()
            .copied()
            .filter(|number| {
                self.bundle_path(*number)
                    .metadata()
                    .is_ok_and(|about| about.len() == used[number])
            })
            .collect();

        let number = FIRST_COPY_NUMBER + jiff::Timestamp::now().as_microsecond().unsigned_abs();
        let mut bundle = BundleWriter::create(&self.bundle_path(number), number)?;
        let mut places = vec![];
        for record in read_current(&data) {
            let record = record?;
            let is_moved = !whole.contains(&record.stdout.bundle);
            places.push(if is_moved {
                Extent {
                    bytes: record.stdout.bytes,
                    ..bundle.end()
                }
            } else {
                record.stdout
            });

            if is_moved {
                let outputs = open_whole(
                    &data,
                    Extent {
                        bytes: record.count_bytes(),
                        ..record.stdout
                    },
                );
                bundle.append_from(outputs.during("read the outputs of a piece")?)?;
            }
        }

        bundle
            .file()
            .sync_data()
            .on_path("write", &self.bundle_path(number))?;
        sync_folder(&self.join("bundles"))?;

        // Without these places, readers search the records.
        let listed = std::mem::take(&mut status.files).len();
        self.write_status(&status)?;
        let records = read_current(&data)
            .zip(places)
            .map(|(record, stdout)| Ok(Record { stdout, ..record? }));
        self.replace_journal(
            records.map(|record: Result<Record>| record.map_err(io::Error::other)),
        )?;

        let files = list_first_files(&self.open_data()?, listed)?;
        self.write_status(&RunStatus {
            files,
            stored_bytes: self.measure_bundles(),
            ..status
        })
        .map(|()| true)
    }
}

fn list_first_files(data: &LocalData, count: usize) -> Result<Vec<ResultFile>> {
    let mut files = vec![];
    visit_files(data, &mut |file| {
        files.extend((files.len() < count).then(|| file.describe()));
        Ok(())
    })?;
    Ok(files)
}
