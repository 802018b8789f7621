//! What standings remember from one state of the counters to the next, so that they never sort all rows again.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard},
};

use super::{
    Counters,
    combined::CombinedTally,
    runoff::Runoff,
    sorted::{RowReader, SortedTally},
    spellings::Spellings,
};
use crate::{Definition, text_map::TextMap};

/// The order of the rows of one round. It covers the tallies that anybody has asked for.
#[derive(Debug, Default)]
pub struct RankingIndex {
    definition: Option<Arc<Definition>>,
    /// State that it describes.
    counters: Counters,
    /// By the position of the tally.
    pub(super) sorted: HashMap<usize, SortedTally>,
    pub(super) runoffs: HashMap<usize, Runoff>,
    pub(super) combined: HashMap<usize, Arc<Mutex<Option<CombinedTally>>>>,
    /// By the position of the field.
    pub(super) spellings: HashMap<usize, Spellings>,
}

/// The rows that are taken out of a tally while their counters change.
struct MovingRows {
    tally: usize,
    ids: TextMap<()>,
    cuts: Vec<bool>,
}

impl RankingIndex {
    /// Locks a shared index. Starts again if a panic may have left it half updated.
    pub fn lock(shared: &Mutex<Self>) -> MutexGuard<'_, Self> {
        shared.lock().unwrap_or_else(|poisoned| {
            let mut index = poisoned.into_inner();
            *index = Self::default();
            shared.clear_poison();
            index
        })
    }

    /// Moves to another state. That costs as much as the difference, unless the definition is another one.
    pub(super) fn update(&mut self, definition: &Definition, counters: &Counters) {
        let known = self.definition.as_ref().map(|known| known.revision());
        if known != Some(definition.revision()) {
            *self = Self {
                definition: Some(Arc::new(definition.clone())),
                ..Self::default()
            };
        }

        let moving = self.take_out(definition, &self.counters.clone(), counters);
        self.put_back(definition, counters, moving);
    }

    /// Sets the amounts of some counters, and follows that change. The index shares the memory of the counters, so changing
    /// them in any other way copies a part of them.
    pub fn set_amounts(&mut self, counters: &mut Counters, amounts: &Counters) {
        // After a new beginning, one sort at the end is faster.
        if counters.is_empty() {
            *self = Self::default();
        }
        // With corrections, the index describes a recount, and not these counters.
        let Some(definition) = self
            .definition
            .clone()
            .filter(|known| !known.voters.corrections)
        else {
            return counters.extend(amounts.iter());
        };
        self.update(&definition, counters);

        let known = amounts
            .iter()
            .filter_map(|(name, _)| counters.get(&name).map(|old| (name, *old)));
        let moving = self.take_out(&definition, &known.collect(), amounts);
        self.counters = Counters::default();
        counters.extend(amounts.iter());
        self.put_back(&definition, counters, moving);
    }

    /// Removes the rows of the counters that are about to change from `old` to `new`. These may lack all others.
    fn take_out(
        &mut self,
        definition: &Definition,
        old: &Counters,
        new: &Counters,
    ) -> Vec<MovingRows> {
        for (field, spellings) in &mut self.spellings {
            spellings.update(definition, *field, old, new);
        }

        let mut moving = Vec::new();
        for (&tally, sorted) in &mut self.sorted {
            let [old, new, all] = [old, new, &self.counters]
                .map(|counters| RowReader::new(definition, &definition.tallies[tally], counters));
            let ids = sorted.list_changed_ids(&old, &new);
            sorted.change_rows(&all, &ids, -1);

            let cuts = all.list_cuts();
            moving.push(MovingRows { tally, ids, cuts });
        }
        moving
    }

    fn put_back(&mut self, definition: &Definition, counters: &Counters, moving: Vec<MovingRows>) {
        self.counters = counters.clone();
        for MovingRows { tally, ids, cuts } in moving {
            let reader = RowReader::new(definition, &definition.tallies[tally], counters);
            match self.sorted.get_mut(&tally) {
                Some(sorted) if reader.list_cuts() == cuts => sorted.change_rows(&reader, &ids, 1),
                _ => drop(self.sorted.remove(&tally)),
            }
        }
    }

    /// Sorts a tally, unless that is done.
    pub(super) fn add_tally(&mut self, definition: &Definition, position: usize) {
        let tally = &definition.tallies[position];
        self.sorted
            .entry(position)
            .or_insert_with(|| SortedTally::new(definition, tally, &self.counters));

        for &field in &tally.by {
            if definition.fields[field].merges_spellings() && !self.spellings.contains_key(&field) {
                let spellings = self
                    .spellings
                    .entry(field)
                    .or_insert(Spellings::new(tally.period));
                spellings.update(definition, field, &Counters::default(), &self.counters);
            }
        }
    }
}
