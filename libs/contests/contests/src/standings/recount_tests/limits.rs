//! Limits the rows of tallies and recounts them, as `tally` does.

use std::collections::{BTreeMap, BTreeSet};

use super::Stores;
use crate::{
    Definition, Increment, LedgerEntry,
    catch_up::{Addition, CountedRows, Cut, Supplement},
};

pub(super) fn limit_keys(
    registered: &mut BTreeMap<String, BTreeSet<String>>,
    definition: &Definition,
    entry: &mut LedgerEntry,
) {
    for tally in &definition.tallies {
        let keys = registered.entry(tally.name.clone()).or_default();
        for key in entry.list_keys(&tally.name) {
            if keys.len() < tally.max_keys {
                keys.insert(key.to_owned());
            }
        }
        entry.merge_excess_keys(&tally.name, tally.max_keys, |key| keys.contains(key));
    }
}

impl Stores {
    fn collect_rows(&self, position: usize, addition: Addition) -> (CountedRows<'_>, Supplement) {
        let source = &self.ledger[position];
        let Addition::Rows(name, _) = &addition else {
            panic!("{addition:?} is no recount");
        };
        let tally = self.definition.find_tally(name).unwrap();
        (
            CountedRows::collect(tally, source, |id| {
                self.ledger.iter().find(|entry| entry.batch == id)
            }),
            Supplement::new(addition, &self.definition, self.find_revision(source)),
        )
    }

    /// Writes at most this many recounts. Returns true if no more are needed. Leaves all strikes to the notes.
    pub(super) fn recount(&mut self, mut limit: usize) -> bool {
        for name in self.assess_coverage().recounts {
            let tally = self.definition.find_tally(&name).unwrap();
            let addition = Addition::rows_of(tally);

            for position in BTreeSet::from_iter(self.log.iter().map(|(position, _)| *position)) {
                let (rows, supplement) = self.collect_rows(position, addition.clone());
                if !rows.needs_recount() {
                    continue;
                }
                if limit == 0 {
                    return false;
                }
                limit -= 1;

                let mut keys = self.keys.clone();
                let mut entry = rows.begin_recount(&supplement, &self.list_ballots(position));
                limit_keys(&mut keys, supplement.definition(), &mut entry);
                rows.finish_recount(&mut entry);
                self.keys = keys;
                self.ledger.push(entry);
            }

            let note = self.ledger[0].create_note(vec![Cut::confirm_check(&name)]);
            self.ledger.push(note);
        }
        true
    }

    pub(super) fn trace_recounts(
        &self,
        position: usize,
        addition: Addition,
        struck: &BTreeSet<String>,
    ) -> Vec<Increment> {
        let mut increments = addition.confirm_strikes(struck);
        let (rows, supplement) = self.collect_rows(position, addition);
        let ballots = self.list_ballots(position);
        for recount in rows.list_recounts() {
            increments.extend(rows.trace_strikes(&supplement, recount, &ballots, struck));
        }
        increments
    }
}
