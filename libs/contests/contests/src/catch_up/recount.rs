//! Gives rows to the ballots that a lower `max_keys` has left without one.
//!
//! A *recount* is a supplement with those rows. A batch needs several if the limit rises in steps. They are numbered,
//! and each builds on the earlier ones, so the ledger accepts one per number, whatever limits the processes know.

use std::collections::{BTreeSet, HashSet};

use uuid::Uuid;

use super::{
    Addition, CountedBallot, Supplement,
    cut::{MOVED, RECOUNTED},
    supplement::{create_supplement, flip_id},
};
use crate::{
    Increment, LedgerEntry,
    definition::Tally,
    ledger::{KEY_SEPARATOR, OTHERS_KEY, count_tally},
    spelling::normalized,
    strike::EFFECTS,
};

/// The entries that have counted one batch for one tally.
#[derive(Debug)]
pub struct CountedRows<'e> {
    tally: &'e Tally,
    source: &'e LedgerEntry,
    /// The source, or its supplement if the tally was added later.
    first: &'e LedgerEntry,
    recounts: Vec<&'e LedgerEntry>,
}

/// Returns the label of a recount, from which its id is derived.
fn label_recount(tally: &str, number: usize) -> String {
    format!("{tally}{KEY_SEPARATOR}{number}")
}

impl<'e> CountedRows<'e> {
    /// Returns the id of a source's recount with this number, from 0.
    pub fn name_recount(source: Uuid, tally: &str, number: usize) -> Uuid {
        flip_id(source, &label_recount(tally, number))
    }

    /// Collects the entries. `find_entry` must know all supplements of the source.
    pub fn collect(
        tally: &'e Tally,
        source: &'e LedgerEntry,
        find_entry: impl Fn(Uuid) -> Option<&'e LedgerEntry>,
    ) -> Self {
        let late = find_entry(Addition::Tally(tally.name.clone()).name_entry(source.batch));
        let ids = (0..).map(|number| Self::name_recount(source.batch, &tally.name, number));
        Self {
            tally,
            source,
            first: late.unwrap_or(source),
            recounts: ids.map_while(find_entry).collect(),
        }
    }

    /// Returns the entry of the batch.
    pub fn source(&self) -> &'e LedgerEntry {
        self.source
    }

    /// Returns the recounts that exist.
    pub fn list_recounts(&self) -> &[&'e LedgerEntry] {
        &self.recounts
    }

    fn find_cut(&self) -> Option<(usize, i64)> {
        let last = self.recounts.last().unwrap_or(&self.first);
        last.find_cut(&self.tally.name)
    }

    /// Returns true if a lower limit than the current one has left ballots without a row.
    pub fn needs_recount(&self) -> bool {
        self.find_cut()
            .is_some_and(|(limit, _)| limit < self.tally.max_keys)
    }

    /// Returns the next recount with all rows that are missing. Apply the limit of keys to it, and then
    /// [finish](Self::finish_recount) it. If `retention` has deleted some of the ballots, the batch stays cut.
    pub fn begin_recount(
        &self,
        counter: &Supplement,
        ballots: &[CountedBallot<'_>],
    ) -> LedgerEntry {
        let label = label_recount(&self.tally.name, self.recounts.len());
        let (limit, amount) = self.find_cut().unwrap_or_default();
        let recounted = Increment {
            tally: RECOUNTED.to_owned(),
            key: format!("{label}{KEY_SEPARATOR}{limit}"),
            amount,
        };
        let id = flip_id(self.source.batch, &label);
        let mut entry = create_supplement(id, self.source, vec![recounted]);

        if (ballots.len() as u64) < self.source.count_ballots() {
            entry.note_cut(&self.tally.name, self.tally.max_keys);
            return entry;
        }

        let earlier = self.recounts.iter().chain([&self.first]);
        let known = earlier.flat_map(|entry| entry.list_keys(&self.tally.name));
        let known: HashSet<_> = known.map(normalized).collect();

        let values = ballots.iter().map(|ballot| ballot.values.as_slice());
        let all = count_tally(self.tally, &counter.definition().fields, values.enumerate());
        let missing = all.into_iter().filter(|one| !known.contains(&*one.key));
        entry.increments.extend(missing);
        entry.note_periods([self.tally]);
        entry.increments.sort();
        entry
    }

    /// Takes the new rows out of `others`. The ballots that still have no row are there already.
    pub fn finish_recount(&self, entry: &mut LedgerEntry) {
        let name = &self.tally.name;
        entry
            .increments
            .retain(|one| one.tally != *name || one.key != OTHERS_KEY);

        let rows = entry.increments.iter().filter(|one| one.tally == *name);
        let amount = rows.map(|one| one.amount).sum();
        entry.increments.push(Increment {
            tally: MOVED.to_owned(),
            key: label_recount(name, self.recounts.len()),
            amount,
        });
        entry.increments.sort();
    }

    /// Returns the counters with which readers subtract struck ballots from the rows of a recount. Their strikes have
    /// subtracted them from `others`, so they must not leave it again.
    pub fn trace_strikes(
        &self,
        counter: &Supplement,
        recount: &LedgerEntry,
        ballots: &[CountedBallot<'_>],
        struck: &BTreeSet<String>,
    ) -> Vec<Increment> {
        let mut effects = counter.list_effects(self.source.batch, recount, ballots, struck);
        let label = recount.find_recount_label().unwrap_or_default();

        for ballot in struck {
            let prefix = format!("{ballot}{KEY_SEPARATOR}{}{KEY_SEPARATOR}", self.tally.name);
            let rows = effects
                .iter()
                .filter(|one| one.tally == EFFECTS && one.key.starts_with(&prefix));
            if let Some(amount) = rows.map(|one| one.amount).reduce(|sum, one| sum + one) {
                effects.push(Increment {
                    tally: EFFECTS.to_owned(),
                    key: [ballot, MOVED, label].join(&KEY_SEPARATOR.to_string()),
                    amount,
                });
            }
        }
        effects
    }
}
