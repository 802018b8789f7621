//! The files that a process of `--call` or `--persistent` has read, and may still have in its memory.
//!
//! Such a file counts for all later pieces of the process, unless a value of the piece leads to it. Then it counts for
//! the later pieces with that value. A value may be in a path by chance, as `1` is in `model_v1.bin`. So it leads there
//! only once another value has led to a path of the same form. If a piece reads such a path with another number, as that
//! of the year before, any piece may use those of the others.

#[cfg(test)]
mod tests;

use std::collections::{HashMap, HashSet};

use pieces::{
    Piece, RawText,
    observed::{Observation, ObservedPath, PathSet, PathState, SetId},
};

use super::{
    ObservedFiles,
    companions::Companions,
    hash_quickly,
    value_paths::{PathForm, Slot, ValueTexts},
};

/// Maximum number of forms of paths. Each costs every piece a look; further paths count for all later pieces.
const MAX_FAMILIES: usize = 64;

/// The paths of one form.
struct PathFamily {
    shape: Vec<u8>,
    slots: Vec<Slot>,
    /// The hashes of the texts in the slots, and the path.
    members: Vec<(Vec<u64>, ObservedPath)>,
    /// Positions of the members, by the texts in their certain slots.
    index: HashMap<u64, Vec<usize>>,
    /// True if the paths count for all later pieces.
    is_shared: bool,
}

impl PathFamily {
    fn hash_texts(&self, texts: &ValueTexts) -> Vec<u64> {
        self.slots
            .iter()
            .map(|slot| hash_quickly(&texts.text(slot.text)))
            .collect()
    }

    fn compute_key(&self, texts: &[u64]) -> u64 {
        hash_quickly(
            &texts
                .iter()
                .zip(&self.slots)
                .filter(|(_, slot)| slot.is_certain)
                .map(|(text, _)| text)
                .collect::<Vec<_>>(),
        )
    }

    fn add(&mut self, texts: Vec<u64>, path: ObservedPath) {
        let first = self.members.first().map_or(&texts, |(first, _)| first);
        let mut indexed = self.members.len();
        for ((slot, first), own) in self.slots.iter_mut().zip(first).zip(&texts) {
            if first != own && !std::mem::replace(&mut slot.is_certain, true) {
                self.index.clear();
                indexed = 0;
            }
        }
        self.members.push((texts, path));
        for position in indexed..self.members.len() {
            let key = self.compute_key(&self.members[position].0);
            self.index.entry(key).or_default().push(position);
        }
    }
}

/// The paths to which values have led.
#[derive(Default)]
struct LedPaths {
    families: Vec<PathFamily>,
    /// Hashes of the members of all families.
    known: HashSet<u64>,
}

impl LedPaths {
    /// Keeps a path if the texts lead to it, and returns true then.
    fn add(&mut self, texts: &ValueTexts, path: &ObservedPath) -> bool {
        let is_file = !matches!(
            path.1,
            PathState::Program(_) | PathState::Variable(_) | PathState::System(_)
        );
        if !is_file {
            return false;
        }
        let Some(PathForm { shape, slots }) = texts.find_form(&path.0.0) else {
            return false;
        };

        let position = self
            .families
            .iter()
            .position(|family| family.shape == shape)
            .unwrap_or(self.families.len());
        if position == MAX_FAMILIES {
            return false;
        } else if position == self.families.len() {
            self.families.push(PathFamily {
                shape,
                slots,
                members: vec![],
                index: HashMap::new(),
                is_shared: false,
            });
        } else if self.families[position].is_shared {
            return false;
        }

        let hashes = self.families[position].hash_texts(texts);
        if self.known.insert(hash_quickly(&(position, &hashes, path))) {
            self.families[position].add(hashes, path.clone());
        }
        true
    }

    /// Gives up the families in which these paths differ only by their numbers, and returns their members.
    fn share_neighbors(&mut self, paths: &[ObservedPath]) -> Vec<ObservedPath> {
        let hash_form = |path: &ObservedPath| {
            let words = path
                .0
                .0
                .split(u8::is_ascii_digit)
                .filter(|word| !word.is_empty());
            matches!(path.1, PathState::Read(_)).then(|| hash_quickly(&Vec::from_iter(words)))
        };

        let forms: HashSet<u64> = paths
            .iter()
            .filter(|path| path.0.0.iter().any(u8::is_ascii_digit))
            .filter_map(hash_form)
            .collect();
        if forms.is_empty() {
            return vec![];
        }

        let mut shared = vec![];
        for family in &mut self.families {
            if family
                .members
                .last()
                .and_then(|(_, path)| hash_form(path))
                .is_some_and(|form| forms.contains(&form))
            {
                family.is_shared = true;
                family.index.clear();
                shared.extend(family.members.drain(..).map(|(_, path)| path));
            }
        }
        shared
    }

    /// Returns the paths that count for a piece with these texts.
    fn select<'l>(&'l self, texts: &'l ValueTexts) -> impl Iterator<Item = &'l ObservedPath> {
        self.families.iter().flat_map(|family| {
            let members = family
                .index
                .get(&family.compute_key(&family.hash_texts(texts)));
            members
                .into_iter()
                .flatten()
                .map(|position| &family.members[*position].1)
        })
    }
}

#[derive(Default)]
pub(super) struct KeptFiles {
    /// The paths that count for all later pieces. Each set has the one before it as its parent.
    common: Option<SetId>,
    /// Their hashes, and the ids of the sets that they come from.
    known: HashSet<u64>,
    led: LedPaths,
    /// The paths that only the values of simultaneous pieces have assigned, by their names as calls report them.
    guessed: HashMap<RawText, ObservedPath>,
    blind_spot: Option<String>,
}

impl KeptFiles {
    /// Begins with what a process has used before its first piece.
    pub fn new(
        files: &ObservedFiles,
        mut paths: Vec<ObservedPath>,
        blind_spot: Option<String>,
    ) -> Self {
        let mut kept = Self {
            blind_spot,
            ..Self::default()
        };
        paths.sort_by(|a, b| a.0.cmp(&b.0));
        kept.add_common(files, paths);
        kept
    }

    fn add_common(&mut self, files: &ObservedFiles, mut paths: Vec<ObservedPath>) {
        paths.retain(|path| self.known.insert(hash_quickly(path)));
        if !paths.is_empty() {
            self.common = Some(files.sets.lock().add(PathSet {
                parent: self.common,
                paths,
            }));
        }
    }

    /// Lets the paths of these sets count for all later pieces.
    pub fn add_sets(&mut self, files: &ObservedFiles, sets: &[(SetId, u32)]) {
        for (id, _) in sets {
            let set = self
                .known
                .insert(*id)
                .then(|| files.sets.lock().find(*id))
                .flatten();
            set.into_iter()
                .for_each(|set| self.add_common(files, set.paths.clone()));
        }
    }

    /// Takes what a piece or its companions have read, and leaves in `paths` the part that counts only for it.
    pub fn add_piece(
        &mut self,
        files: &ObservedFiles,
        piece: &Piece,
        companions: &Companions,
        paths: &mut Vec<ObservedPath>,
        blind_spot: &mut Option<String>,
    ) {
        self.blind_spot = self.blind_spot.take().or(blind_spot.take());
        blind_spot.clone_from(&self.blind_spot);

        if !paths.is_empty() || !self.led.families.is_empty() {
            let texts = ValueTexts::new(piece, &files.places);
            let mut read: Vec<ObservedPath> =
                paths.extract_if(.., |path| !path.1.is_write()).collect();
            read.retain(|path| {
                let candidates = companions
                    .list_candidates(&path.0.0)
                    .into_iter()
                    .map(|at| &companions.texts[at]);
                let is_led = [&texts]
                    .into_iter()
                    .chain(candidates)
                    .filter(|texts| self.led.add(texts, path))
                    .count()
                    > 0;
                if is_led && !companions.texts.is_empty() {
                    self.guessed.insert(
                        files.places.shorten(&files.places.locate(path.0.as_path())),
                        path.clone(),
                    );
                }
                !is_led
            });

            read.extend(self.led.share_neighbors(&read));
            self.add_common(files, read);
            paths.extend(self.led.select(&texts).cloned());
        }
    }

    /// Returns the paths so far that count for a piece.
    pub fn select(&self, files: &ObservedFiles, piece: &Piece) -> Observation {
        let paths = self
            .led
            .select(&ValueTexts::new(piece, &files.places))
            .cloned()
            .collect();
        Observation {
            sets: Vec::from_iter(self.common),
            paths,
            ..Observation::default()
        }
    }

    /// Lets these paths count for all pieces from now on, whatever leads to them. Returns the set of all such paths.
    pub fn share(&mut self, files: &ObservedFiles, paths: &[RawText]) -> Option<SetId> {
        let shared = paths
            .iter()
            .filter_map(|path| self.guessed.remove(path))
            .collect();
        self.add_common(files, shared);
        self.common
    }
}
