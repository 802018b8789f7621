//! Ledger entries that add to the entry of an earlier batch, their *source*. They have no ballots of their own.
//!
//! The id of a supplement is derived from its source and its [`Addition`], so the ledger stores it once.

use std::collections::{BTreeSet, HashSet};

use sha2::{Digest as _, Sha256};
use uuid::Uuid;

use super::{Addition, cut::RECOUNTED};
use crate::{
    Definition, FieldValue, Increment, LedgerEntry,
    definition::Tally,
    ledger::{KEY_SEPARATOR, VERSIONS, count_tally},
    strike::{CountedBatch, name_ballot},
};

/// Bits that are set in the id of each producer of supplements. Those of ingest processes begin with a time.
const PRODUCER_PREFIX: u128 = u128::MAX << 96;
/// Bits of an id in which a supplement differs from its source. The others keep the two together in the ledger.
const DERIVED_BITS: u128 = (1 << 62) - 1;

/// Name of the counters with the ballots that supplements have covered. Keys are an addition and a revision.
pub(super) const COVERED: &str = "~c";
/// Name of the counters with those of them that the log no longer had. Keys are the same.
pub(super) const EXPIRED: &str = "~a";
/// Name of the counters that confirm the effects of a struck ballot on a late tally. Keys are the tally and the ballot.
pub(super) const NOTED: &str = "^!w";
/// Name of the counters with the texts of an [`Addition::Field`]. Keys are tenant, id, field and text.
pub(crate) const LATE_VALUES: &str = "!t";

/// Gives supplements a producer and consecutive numbers, as ingest does for batches.
#[derive(Debug)]
pub struct SupplementNumbers {
    producer: Uuid,
    last: u64,
}

impl SupplementNumbers {
    /// Starts a producer. The last 96 bits of `unique` must differ from those of all others.
    pub fn new(unique: Uuid) -> Self {
        Self {
            producer: Uuid::from_u128(unique.as_u128() | PRODUCER_PREFIX),
            last: 0,
        }
    }

    /// Gives a supplement the next number.
    pub fn assign(&mut self, supplement: &mut LedgerEntry) {
        self.last += 1;
        supplement.producer = self.producer;
        supplement.number = self.last;
    }
}

/// Returns true if the entries of a producer are supplements.
pub(crate) fn is_supplement_producer(producer: Uuid) -> bool {
    producer.as_u128() & PRODUCER_PREFIX == PRODUCER_PREFIX
}

/// A logged ballot that counts, unless it is struck.
#[derive(Debug, Clone)]
pub struct CountedBallot<'a> {
    /// Tenant of the sender's token.
    pub tenant: &'a str,
    /// Id of the ballot.
    pub id: &'a str,
    /// One value per field of the current definition.
    pub values: Vec<FieldValue<'a>>,
}

/// Makes the supplements of one addition for the batches of one revision.
#[derive(Debug)]
pub struct Supplement {
    addition: Addition,
    /// The current definition, with only the added tally.
    definition: Definition,
}

impl Supplement {
    /// Takes one of [`Definition::list_additions`].
    pub fn new(addition: Addition, current: &Definition, earlier: &Definition) -> Self {
        let added = current
            .tallies
            .iter()
            .filter(|tally| matches!(&addition, Addition::Tally(name) | Addition::Rows(name, _) if *name == tally.name));
        let tallies = added
            .map(|tally| Tally {
                then: vec![],
                ..tally.clone()
            })
            .collect();
        let mut definition = Definition {
            tallies,
            board: 0,
            ..current.clone()
        };

        // A text has as many choices as it had when it was cast.
        for field in &mut definition.fields {
            let before = earlier.field_position(&field.name);
            field.max_choices = before.and_then(|position| earlier.fields[position].max_choices);
        }
        Self {
            addition,
            definition,
        }
    }

    /// Returns the definition whose limits of keys apply to the entries.
    pub fn definition(&self) -> &Definition {
        &self.definition
    }

    /// Returns the entry for a source, from those of its ballots that the log still has.
    pub fn create_entry(&self, source: &LedgerEntry, ballots: &[CountedBallot<'_>]) -> LedgerEntry {
        let mut increments = match &self.addition {
            Addition::Tally(_) | Addition::Rows(..) => {
                let values = ballots.iter().map(|ballot| ballot.values.as_slice());
                count_tally(
                    &self.definition.tallies[0],
                    &self.definition.fields,
                    values.enumerate(),
                )
            }
            Addition::Field(name) => self.list_late_values(name, source, ballots),
        };

        let covered = source.count_ballots();
        for (name, amount) in [
            (COVERED, covered),
            (EXPIRED, covered.saturating_sub(ballots.len() as u64)),
        ] {
            if amount > 0 {
                let key = format!(
                    "{}{KEY_SEPARATOR}{}",
                    self.addition.to_key(),
                    source.revision
                );
                increments.push(Increment {
                    tally: name.to_owned(),
                    key,
                    amount: amount as i64,
                });
            }
        }

        let mut entry =
            create_supplement(self.addition.name_entry(source.batch), source, increments);
        entry.note_periods(&self.definition.tallies);
        entry.increments.sort();
        entry
    }

    /// Leaves out the ballots that have no counter, because the round was full.
    fn list_late_values(
        &self,
        field: &str,
        source: &LedgerEntry,
        ballots: &[CountedBallot<'_>],
    ) -> Vec<Increment> {
        let versions = source
            .increments
            .iter()
            .filter(|increment| increment.tally == VERSIONS);
        let ids: HashSet<&str> = versions
            .filter_map(|version| version.key.split(KEY_SEPARATOR).nth(2))
            .collect();
        let position = self.definition.field_position(field);

        let mut increments = Vec::new();
        for ballot in ballots.iter().filter(|ballot| ids.contains(ballot.id)) {
            if let Some(FieldValue::Text(text)) =
                position.and_then(|position| ballot.values.get(position))
            {
                let tenant = ballot.tenant.replace(KEY_SEPARATOR, " ");
                let key = [&tenant, ballot.id, field, text].join(&KEY_SEPARATOR.to_string());
                increments.push(Increment {
                    tally: LATE_VALUES.to_owned(),
                    key,
                    amount: 1,
                });
            }
        }
        increments
    }

    /// Returns the counters with which readers subtract [struck ballots](name_ballot) of a source from the added tally.
    /// `entry` is the source's supplement, with its limit of keys applied.
    pub fn trace_strikes(
        &self,
        source: Uuid,
        entry: &LedgerEntry,
        ballots: &[CountedBallot<'_>],
        struck: &BTreeSet<String>,
    ) -> Vec<Increment> {
        if self.definition.tallies.is_empty() {
            return vec![];
        }

        let mut increments = self.addition.confirm_strikes(struck);
        increments.extend(self.list_effects(source, entry, ballots, struck));
        increments
    }

    pub(super) fn list_effects(
        &self,
        source: Uuid,
        entry: &LedgerEntry,
        ballots: &[CountedBallot<'_>],
        struck: &BTreeSet<String>,
    ) -> Vec<Increment> {
        if struck.is_empty() {
            return vec![];
        }

        let all: Vec<_> = ballots.iter().map(|ballot| ballot.values.clone()).collect();
        let mut counted = CountedBatch::new(
            &self.definition,
            &LedgerEntry {
                batch: source,
                ..entry.clone()
            },
            &all,
        );
        let mut increments = Vec::new();
        for (position, ballot) in ballots.iter().enumerate() {
            let name = name_ballot(source, ballot.tenant, ballot.id);
            if struck.contains(&name) {
                increments.extend(counted.list_effects(&name, position, &ballot.values));
            }
        }
        increments
    }
}

impl Addition {
    /// Returns the id of its supplement for a source.
    pub fn name_entry(&self, source: Uuid) -> Uuid {
        flip_id(source, &self.to_key())
    }

    /// Returns the counters that say that the ledger has the effects of these struck ballots.
    pub fn confirm_strikes(&self, struck: &BTreeSet<String>) -> Vec<Increment> {
        let keys = struck
            .iter()
            .map(|ballot| format!("{}{KEY_SEPARATOR}{ballot}", self.to_key()));
        keys.map(|key| Increment {
            tally: NOTED.to_owned(),
            key,
            amount: 1,
        })
        .collect()
    }
}

impl LedgerEntry {
    /// Returns true if no ingest process has made the entry's batch.
    pub fn is_supplement(&self) -> bool {
        is_supplement_producer(self.producer)
    }

    /// Returns the batch whose ballots the entry has counted: its own, or its source.
    pub(crate) fn find_source(&self) -> Uuid {
        if !self.is_supplement() {
            return self.batch;
        }
        let covered = self
            .increments
            .iter()
            .find(|increment| increment.tally == COVERED);
        let addition = covered.and_then(|covered| covered.key.split(KEY_SEPARATOR).next());
        let label = addition.or_else(|| self.find_recount_label());
        label.map_or(self.batch, |label| flip_id(self.batch, label))
    }

    /// Returns the tally and the number of a [recount](super::recount).
    pub(super) fn find_recount_label(&self) -> Option<&str> {
        let recounted = self.increments.iter().find(|one| one.tally == RECOUNTED)?;
        Some(recounted.key.rsplit_once(KEY_SEPARATOR)?.0)
    }

    /// Returns the number of ballots in the batch that the entry has counted.
    pub(super) fn count_source_ballots(&self) -> i64 {
        let mut increments = self.increments.iter();
        let noted = increments.find(|one| [COVERED, RECOUNTED].contains(&one.tally.as_str()));
        noted.map_or_else(|| self.count_ballots() as i64, |one| one.amount)
    }

    /// Returns a supplement of this entry with counters that keep their highest amount, so that repeats do no harm.
    #[must_use]
    pub fn create_note(&self, increments: Vec<Increment>) -> Self {
        let mut note = create_supplement(self.batch, self, vec![]);
        note.add_rulings(increments);
        note.batch = flip_id(
            self.batch,
            &serde_json::to_string(&note.increments).expect("texts and numbers"),
        );
        note
    }
}

pub(super) fn create_supplement(
    id: Uuid,
    source: &LedgerEntry,
    mut increments: Vec<Increment>,
) -> LedgerEntry {
    increments.sort();
    LedgerEntry {
        increments,
        ..LedgerEntry::empty_supplement(id, &source.contest, source.revision, source.time)
    }
}

impl LedgerEntry {
    /// Creates a supplement that adds nothing, and has no number yet.
    pub(crate) fn empty_supplement(
        batch: Uuid,
        contest: &str,
        revision: crate::ContestRevision,
        time: jiff::Timestamp,
    ) -> Self {
        Self {
            batch,
            contest: contest.to_owned(),
            revision,
            producer: Uuid::max(),
            number: 0,
            cumulative: 0,
            confirmed: 0,
            last: false,
            time,
            ballots: 0,
            counted: 0,
            duplicate: 0,
            conflicting: 0,
            over_limit: 0,
            dead: 0,
            increments: vec![],
        }
    }
}

/// Turns the id of a source into that of a supplement, and back.
pub(super) fn flip_id(id: Uuid, label: &str) -> Uuid {
    let hash: [u8; 32] = Sha256::digest(label).into();
    let mask = u128::from_be_bytes(*hash.first_chunk().expect("a hash has 32 bytes"));
    Uuid::from_u128(id.as_u128() ^ (mask & DERIVED_BITS))
}

/// Returns true if one of two entries may be a supplement of the other.
pub fn share_id_prefix(one: Uuid, other: Uuid) -> bool {
    (one.as_u128() ^ other.as_u128()) & !DERIVED_BITS == 0
}
