//! Picks the files of a trace that an earlier piece may have written.

use observer::{Access, FileStat, FileUse};
use pieces::{
    Fingerprint, RawText,
    observed::{ObservedPath, PathState},
};

use super::{Neighbors, UseReader, describe_stamp};
use crate::{
    follow::fingerprint::{find_clock_tick, read_change_time, stamp_file},
    observe::{
        ObservedFiles,
        origins::Carrier,
        places::{PathClass, locate_source},
    },
};

impl UseReader<'_, '_> {
    /// Notes a file that existed, if a piece may have written it. `unchanged` is `None` if this one has changed it.
    pub(super) fn add_carrier(
        &mut self,
        used: &FileUse,
        name: &RawText,
        class: PathClass,
        unchanged: Option<Fingerprint>,
    ) {
        let Some(stat) = used.found else { return };

        let stamp = stamp_file(stat);
        let changed = read_change_time(stat);
        // Python checks its bytecode, and the user's own files are those that the command names.
        let may_be_left = class != PathClass::Incidental
            && (unchanged.is_none() || !self.named.contains(&used.path));
        let is_of_killed_start =
            may_be_left && self.killed.iter().any(|period| period.contains(&changed));
        let is_new = class != PathClass::Incidental
            && changed + find_clock_tick(stat).as_micros() as u64 > self.files.start.time * 1_000;

        if is_of_killed_start || is_new || self.files.origins().may_know(name, stamp) {
            self.found.carriers.push(Carrier {
                path: name.clone(),
                order: self.order,
                stamp,
                unchanged,
                is_read: used.has_any(&[Access::Read, Access::Run]),
                is_cache: class == PathClass::Cache,
                is_maintained: self.caches.is_maintained(&used.path),
                is_writable: used.writer.is_some(),
                is_of_killed_start,
                is_new,
            });
        }
    }

    /// Follows Python's bytecode. Python takes it for current if its source has the same size and second.
    pub(super) fn read_bytecode(
        &mut self,
        used: &FileUse,
        after: Option<Option<FileStat>>,
        neighbors: &Neighbors<'_>,
    ) {
        let ObservedFiles { places, states, .. } = self.files;
        let Some(source) = locate_source(&used.path).filter(|source| !places.is_in_state(source))
        else {
            return;
        };

        let name = places.shorten(&used.path);
        if after.is_some() {
            let read = states
                .read_path(&source)
                .map(|state| ObservedPath(places.shorten(&source), PathState::Read(state)));
            let states = states.read_path(&used.path).zip(read);
            self.found
                .bytecode
                .extend(states.map(|(state, source)| (name, state, source)));
        } else if !neighbors.sources.contains(&*source) {
            self.add_carrier(
                used,
                &name,
                PathClass::Incidental,
                used.found.map(describe_stamp),
            );
        }
    }
}
