//! Increments whose meaning depends on the time of their entry: those of tallies with a `period`, and those that say when
//! a row has reached its value. Only the ledger has them, and [readers](crate::standings::LedgerFold) add them up.

use jiff::{SignedDuration, Timestamp};
use uuid::Uuid;

use super::{Increment, LedgerEntry, OTHERS_KEY, list_counters, strip_prefixes};
use crate::{definition::Tally, standings::Counts};

/// Begins the names of the increments with the ballot of a batch by which a row has reached its value. See [`Moment`].
pub(crate) const REACHED_PREFIX: &str = "^@";
/// Name of the counters with the time of the last entry for each tally with a `period`, in milliseconds.
const LAST_TIMES: &str = "^~p";
/// Name of the counters with the times of the [strays](LedgerEntry::is_stray) among those entries. Keys are their ids.
const STRAYS: &str = "^~s";

/// Greatest difference between the time of an entry and the time in its id, unless it is a stray.
pub const MAX_ID_SKEW: SignedDuration = SignedDuration::from_mins(1);

/// Bits of an amount for the position of a ballot in its batch. The others have its grade.
const POSITION_BITS: u32 = 20;
const MAX_POSITION: i64 = (1 << POSITION_BITS) - 1;
/// Grade of a ballot that changes the value of its row whenever it arrives. Higher than the value of any field.
pub(crate) const CHANGING_GRADE: i64 = 1 << 41;

/// Place of a ballot in the order in which ballots were accepted.
///
/// A row has reached its value with the ballot of the highest *grade*: the last one of [`CHANGING_GRADE`], or else the
/// first one. In a tally of best values, the grade is the value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Moment {
    grade: i64,
    /// Time and id of the batch, and the position in it.
    pub(crate) order: (i64, Uuid, i64),
}

impl Moment {
    /// Returns the amount for a ballot. Of two ballots in one batch, the deciding one has the higher amount.
    pub(crate) fn encode(grade: i64, position: usize) -> i64 {
        let position = (position as i64).min(MAX_POSITION);
        grade << POSITION_BITS | Self::orient(grade, position)
    }

    /// Reads such an amount of a batch.
    pub(crate) fn decode(amount: i64, time: Timestamp, batch: Uuid) -> Self {
        let grade = amount >> POSITION_BITS;
        let position = Self::orient(grade, amount & MAX_POSITION);
        Self {
            grade,
            order: (time.as_millisecond(), batch, position),
        }
    }

    fn orient(grade: i64, position: i64) -> i64 {
        if grade == CHANGING_GRADE {
            position
        } else {
            MAX_POSITION - position
        }
    }

    /// Returns the deciding one of two ballots of a row.
    pub(crate) fn combine(self, other: Self) -> Self {
        let keeps = if self.grade != other.grade {
            self.grade > other.grade
        } else if self.grade == CHANGING_GRADE {
            self.order > other.order
        } else {
            self.order < other.order
        };
        if keeps { self } else { other }
    }
}

impl LedgerEntry {
    /// Notes which of the tallies that the entry has rows for have a `period`. Leaves the increments unsorted.
    pub(crate) fn note_periods<'t>(&mut self, tallies: impl IntoIterator<Item = &'t Tally>) {
        let mut notes = Vec::new();
        for tally in tallies {
            if tally.period.is_some() && self.list_keys(&tally.name).next().is_some() {
                notes.push((LAST_TIMES, tally.name.clone()));
            }
        }
        if !notes.is_empty() && self.is_stray() {
            notes.push((STRAYS, self.batch.to_string()));
        }

        let amount = self.time.as_millisecond();
        for (name, key) in notes {
            self.increments.push(Increment {
                tally: name.to_owned(),
                key,
                amount,
            });
        }
    }

    /// Returns true if the ledger, which is ordered by id, does not have the entry among the others of its time. A batch
    /// gets a new id when it returns from the dead letters, for example.
    pub fn is_stray(&self) -> bool {
        if self.batch.get_version_num() != 7 {
            return true;
        }

        let skew = self.batch.get_timestamp().map(|time| {
            time.to_unix()
                .0
                .abs_diff(self.time.as_second().unsigned_abs())
        });
        skew.is_none_or(|seconds| seconds >= MAX_ID_SKEW.as_secs().unsigned_abs())
    }

    /// Returns the increments that the counters keep. The amount beyond a tally's limit of rows is always among them.
    pub fn list_kept_increments(&self) -> impl Iterator<Item = &Increment> {
        let notes = self.increments.iter().filter(|one| one.tally == LAST_TIMES);
        let periodic = Vec::from_iter(notes.map(|note| note.key.as_str()));

        self.increments.iter().filter(move |one| {
            let is_periodic =
                !periodic.is_empty() && periodic.contains(&strip_prefixes(&one.tally));
            !one.tally.starts_with(REACHED_PREFIX) && (!is_periodic || one.key == OTHERS_KEY)
        })
    }
}

impl Counts {
    /// Returns the time of the last ballot that any of these tallies with a `period` has counted.
    pub(crate) fn find_last_time(&self, tallies: &[Tally]) -> Option<Timestamp> {
        let times = tallies
            .iter()
            .filter_map(|tally| self.counters.select(LAST_TIMES).get(&tally.name).copied());
        Timestamp::from_millisecond(times.max()?).ok()
    }

    /// Returns the ids and times of the [strays](LedgerEntry::is_stray) that tallies with a `period` have counted.
    pub fn list_strays(&self) -> impl Iterator<Item = (Uuid, Timestamp)> {
        let strays = list_counters(&self.counters, STRAYS);
        strays.filter_map(|(id, time)| {
            Some((id.parse().ok()?, Timestamp::from_millisecond(time).ok()?))
        })
    }
}
