//! An archive in memory, which is its own journal.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
    sync::{Arc, Mutex},
};

use async_trait::async_trait;
use sandbox::{Archive, Error, Journal, ObjectChange, Options, SavedState};

#[derive(Default)]
pub struct MemoryArchive(Mutex<Saved>);

#[derive(Default)]
struct Saved {
    version: u64,
    objects: BTreeMap<String, String>,
    index: BTreeSet<(String, String)>,
}

impl MemoryArchive {
    /// Returns options for a sandbox that uses this archive and continues from it. Its log has only `history` changes, so
    /// that older objects leave memory.
    pub fn options(self: &Arc<Self>, options: Options, history: usize) -> Options {
        let restored = SavedState {
            version: self.0.lock().unwrap().version,
            objects: vec![],
        };
        Options {
            journal: Some(self.clone()),
            archive: Some(self.clone()),
            restored: Some(restored),
            history,
            ..options
        }
    }

    /// Returns the number of index rows with this entry.
    pub fn count_rows(&self, entry: &str) -> usize {
        self.0
            .lock()
            .unwrap()
            .index
            .iter()
            .filter(|(found, _)| found == entry)
            .count()
    }
}

#[async_trait]
impl Journal for MemoryArchive {
    async fn append(&self, changes: &[ObjectChange]) -> Result<(), Error> {
        tokio::task::yield_now().await;
        let mut saved = self.0.lock().unwrap();
        for change in changes {
            saved.version = change.version.max(saved.version);
            match &change.object {
                Some(object) => saved.objects.insert(change.key.clone(), object.to_string()),
                None => saved.objects.remove(&change.key),
            };
            for row in &change.index.removed {
                saved.index.remove(&(row.entry.clone(), row.key.clone()));
            }
            saved.index.extend(
                change
                    .index
                    .added
                    .iter()
                    .map(|row| (row.entry.clone(), row.key.clone())),
            );
        }
        Ok(())
    }
}

impl Archive for MemoryArchive {
    fn read_object(&self, key: &str) -> Result<Option<String>, Error> {
        Ok(self.0.lock().unwrap().objects.get(key).cloned())
    }

    fn list_objects(&self, prefix: &str) -> Result<Vec<(String, String)>, Error> {
        let saved = self.0.lock().unwrap();
        let found = saved
            .objects
            .iter()
            .filter(|(key, _)| key.starts_with(prefix));
        Ok(found
            .map(|(key, object)| (key.clone(), object.clone()))
            .collect())
    }

    fn find_keys(&self, entries: RangeInclusive<&str>) -> Result<Vec<String>, Error> {
        let saved = self.0.lock().unwrap();
        Ok(saved
            .index
            .iter()
            .filter(|(entry, _)| entries.contains(&entry.as_str()))
            .map(|(_, key)| key.clone())
            .collect())
    }
}
