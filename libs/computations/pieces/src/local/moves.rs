//! Finds the run of a working folder that has been moved or renamed.

use std::{fs, os::unix::fs::MetadataExt as _, path::Path};

use super::{LocalRuns, RunFolder};
use crate::{IoContext as _, RawText, Result, hash_value};

/// Maximum number of entries of a working folder that are looked at.
const MAX_ENTRIES: usize = 200;
/// Number of its entries by which a working folder is recognized on another disk.
const MAX_LANDMARKS: usize = 8;

/// Returns hashes that a move of a folder keeps: one of its inode, and those of its oldest entries.
pub fn list_landmarks(folder: &Path) -> Vec<u64> {
    let entries = fs::read_dir(folder)
        .into_iter()
        .flatten()
        .flatten()
        .take(MAX_ENTRIES);
    let mut entries: Vec<_> = entries
        .filter_map(|entry| {
            Some((
                entry.metadata().ok()?.modified().ok()?,
                RawText::from(entry.file_name()),
            ))
        })
        .collect();
    entries.sort_unstable();

    // The system gives the inode of a deleted folder to the next one, but not its time of birth.
    let own = fs::metadata(folder)
        .ok()
        .and_then(|about| Some(hash_value(&(about.ino(), about.created().ok()?))));
    own.into_iter()
        .chain(entries.iter().take(MAX_LANDMARKS).map(hash_value))
        .collect()
}

impl LocalRuns {
    /// Finds the run that a working folder had under another path.
    pub fn find_moved(&self, working_folder: &Path, name: &str) -> Option<RunFolder> {
        let landmarks = list_landmarks(working_folder);
        let runs = self.list().ok()?.into_iter().filter(|run| {
            run.key()
                .rsplit_once('-')
                .is_some_and(|(own, _)| own == name)
        });

        let moved = runs.filter_map(|run| {
            let description = run.read_description().ok()??;
            let is_here = |marks: &[u64]| {
                description
                    .landmarks
                    .iter()
                    .any(|mark| marks.contains(mark))
            };
            // A copy has the same entries, but its original is still there.
            let has_left = !is_here(&list_landmarks(description.working_folder.as_path()));
            (is_here(&landmarks) && has_left).then_some((description.start, run))
        });

        moved.max_by_key(|(start, _)| *start).map(|(_, run)| run)
    }

    /// Returns the folder for a start of a run, and a remark if the run belongs to another path of the working folder.
    /// With `may_move`, it belongs to this path from now on.
    pub fn locate_for_start(
        &self,
        working_folder: &Path,
        name: &str,
        may_move: bool,
    ) -> Result<(RunFolder, Option<String>)> {
        let own = self.locate(working_folder, name);
        let Some(moved) = (!own.exists())
            .then(|| self.find_moved(working_folder, name))
            .flatten()
        else {
            return Ok((own, None));
        };

        let note = format!(
            "this folder was {}, so the results from there count",
            moved.read_working_folder()?
        );
        if !may_move {
            return Ok((moved, Some(note)));
        }

        let _lock = moved.lock(name)?;
        crate::remove_folder(own.path());
        fs::rename(moved.path(), own.path()).on_path("move", moved.path())?;
        Ok((own, Some(note)))
    }

    /// Lets a folder below a moved working folder keep the list of the files that a run has saved there.
    pub(super) fn move_inventory(&self, name: &str, folder: &Path) {
        let inventory = self.inventory_path(name, folder);
        if inventory.exists() {
            return;
        }
        let Ok(here) = std::env::current_dir() else {
            return;
        };

        let earlier = self
            .locate(&here, name)
            .read_description()
            .ok()
            .flatten()
            .and_then(|run| run.earlier_folder);

        if let Some((earlier, below)) = earlier.zip(folder.strip_prefix(&here).ok()) {
            // Without the list, saving only refuses to replace files.
            let _ = fs::rename(
                self.inventory_path(
                    name,
                    &earlier
                        .as_path()
                        .join(below)
                        .components()
                        .collect::<std::path::PathBuf>(),
                ),
                inventory,
            );
        }
    }
}
