//! The file `observed`: the sets of paths to which records refer. A record whose set is missing does not count, so the
//! file need not be durable.

use std::{
    collections::{HashMap, HashSet},
    fs::File,
    hash::Hash as _,
    io,
    os::unix::fs::FileExt as _,
    sync::Arc,
};

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::Xxh3Default;

use super::RunFolder;
use crate::{
    IoContext as _, Result,
    frames::{FrameReader, append_frame},
    observed::{Observation, PathSet, SetId},
    stored::Stored,
};

const FILE: &str = "observed";

#[derive(Serialize, Deserialize)]
struct StoredSet<S> {
    id: SetId,
    set: S,
}

impl Stored for StoredSet<PathSet> {}

/// All sets of a run.
#[derive(Default)]
pub struct PathSets {
    sets: HashMap<SetId, Arc<PathSet>>,
    /// Length of the whole sets in the file.
    length: u64,
    /// The sets that are not in the file yet.
    unwritten: Vec<u8>,
}

impl PathSets {
    /// Reads the sets of a run, which need not have any.
    pub fn read(folder: &RunFolder) -> Result<Self> {
        let path = folder.join(FILE);
        let file = match File::open(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Self::default()),
            file => file.on_path("read", &path)?,
        };
        let mut reader = FrameReader::new(&file);
        let mut sets = HashMap::new();
        while let Some(StoredSet { id, set }) = reader.read_value().on_path("read", &path)? {
            sets.insert(id, Arc::new(set));
        }
        Ok(Self {
            sets,
            length: reader.offset,
            unwritten: vec![],
        })
    }

    /// Returns a set.
    pub fn find(&self, id: SetId) -> Option<Arc<PathSet>> {
        self.sets.get(&id).cloned()
    }

    /// Adds a set unless it is known, and returns its id.
    pub fn add(&mut self, set: PathSet) -> SetId {
        // Another version of Marea may compute another id, which only stores the set again.
        let mut hash = Xxh3Default::new();
        set.hash(&mut hash);
        let id = hash.digest();
        self.sets.entry(id).or_insert_with(|| {
            append_frame(&mut self.unwritten, &StoredSet { id, set: &set });
            Arc::new(set)
        });
        id
    }

    /// Appends the added sets to the file.
    pub fn write(&mut self, folder: &RunFolder) -> Result<()> {
        if self.unwritten.is_empty() {
            return Ok(());
        }
        let path = folder.join(FILE);
        let file = File::options()
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path);
        file.and_then(|file| file.write_all_at(&self.unwritten, self.length))
            .on_path("write", &path)?;
        self.length += std::mem::take(&mut self.unwritten).len() as u64;
        Ok(())
    }
}

/// The sets that some records need.
#[derive(Default)]
pub(super) struct NeededSets(HashSet<SetId>);

impl NeededSets {
    pub fn add_environment(&mut self, environment: Option<SetId>) {
        self.0.extend(environment);
    }

    pub fn add(&mut self, observation: &Observation) {
        self.0.extend(&observation.sets);
        self.0.extend(
            observation
                .paths
                .iter()
                .filter_map(|path| path.1.find_names()),
        );
    }

    /// Drops all other sets from the file.
    pub fn drop_others(self, folder: &RunFolder) -> Result<()> {
        let mut all = PathSets::read(folder)?.sets;
        let mut pending = Vec::from_iter(self.0);
        let mut kept = vec![];
        while let Some(id) = pending.pop() {
            let Some(set) = all.remove(&id) else { continue };
            pending.extend(
                set.paths
                    .iter()
                    .filter_map(|path| path.1.find_names())
                    .chain(set.parent),
            );
            append_frame(&mut kept, &StoredSet { id, set: &*set });
        }
        if all.is_empty() {
            Ok(())
        } else {
            folder.replace_file(FILE, &kept, true)
        }
    }
}
