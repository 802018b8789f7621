//! Groups entries for script calls.

use std::collections::{HashMap, hash_map};

use contests::{LedgerEntry, ledger::combine_amounts};

use super::{AppliedPart, MAX_ARGUMENTS, MAX_FIELDS, list_increments};

/// An entry with its position in the input.
#[derive(Debug, Clone, Copy)]
pub struct GroupedEntry<'a> {
    /// Position in the input.
    pub position: usize,
    /// The entry.
    pub entry: &'a LedgerEntry,
}

/// Entries of a slot with their sums. An entry that is too large for one call has a group of its own, without parts and
/// fields.
#[derive(Debug, Default)]
pub struct EntryGroup<'a> {
    /// Entries that are applied together.
    pub entries: Vec<GroupedEntry<'a>>,
    /// Parts to remember as applied, one per entry.
    pub parts: Vec<AppliedPart>,
    /// Sums by field.
    pub fields: HashMap<String, i64>,
}

impl EntryGroup<'_> {
    /// Returns true if an entry fits into the same call. A repeated batch does not, because its sums would be added
    /// twice.
    fn has_room_for(&self, entry: &LedgerEntry, fields: &[(String, i64)]) -> bool {
        let more = fields
            .iter()
            .filter(|(name, _)| !self.fields.contains_key(name))
            .count();
        let arguments = 2 + self.parts.len() + 1 + 2 * (self.fields.len() + more);
        arguments <= MAX_ARGUMENTS && self.parts.iter().all(|part| part.batch != entry.batch)
    }
}

/// Groups entries by slot, in as few calls as possible.
pub fn group_entries(entries: &[LedgerEntry]) -> Vec<EntryGroup<'_>> {
    let mut open: HashMap<(&str, u16), EntryGroup<'_>> = HashMap::new();
    let mut closed = vec![];
    for (position, entry) in entries.iter().enumerate() {
        let fields: Vec<(String, i64)> = list_increments(entry).collect();
        if fields.len() > MAX_FIELDS {
            closed.push(EntryGroup {
                entries: vec![GroupedEntry { position, entry }],
                ..EntryGroup::default()
            });
            continue;
        }
        let group = open.entry((&entry.contest, entry.slot)).or_default();
        if !group.has_room_for(entry, &fields) {
            closed.push(std::mem::take(group));
        }
        group.entries.push(GroupedEntry { position, entry });
        group.parts.push(AppliedPart {
            batch: entry.batch,
            part: 0,
        });
        for (name, amount) in fields {
            match group.fields.entry(name) {
                hash_map::Entry::Occupied(mut sum) => {
                    *sum.get_mut() = combine_amounts(sum.key(), *sum.get(), amount)
                }
                hash_map::Entry::Vacant(none) => drop(none.insert(amount)),
            }
        }
    }
    closed.extend(open.into_values());
    closed
}

#[cfg(test)]
mod tests;
