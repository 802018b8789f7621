//! Numbers this process's batches of one contest without gaps, so that the audit can detect missing ones.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use contests::audit::AcceptedCount;
use jiff::Timestamp;
use parking_lot::Mutex;
use uuid::{Builder, Uuid};

#[cfg(test)]
mod tests;

/// Numbers of one contest's batches. They continue when the contest gets a new revision.
#[derive(Debug, Default)]
pub struct BatchNumbers(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// Number of the last batch.
    last: u64,
    /// Number of ballots in all batches.
    ballots: u64,
    /// Number of ballots that other processes have accepted in the round, as far as this one knows.
    ballots_elsewhere: u64,
    /// Every batch up to this number is confirmed.
    confirmed_up_to: u64,
    /// Number of ballots in the batches up to `confirmed_up_to`.
    ballots_up_to_confirmed: u64,
    /// Confirmed batches after the first unconfirmed one, each with its number of ballots.
    confirmed_later: BTreeMap<u64, u32>,
    /// Time of the first confirm of ballots that no [`AcceptedCount`] includes.
    uncounted_since: Option<Instant>,
    /// Time of the first confirm of ballots whose [`AcceptedCount`] is not stored yet.
    storing_since: Option<Instant>,
    /// Number of the last batch with ballots.
    last_with_ballots: u64,
    /// Value of `confirmed_up_to` in the last batch.
    reported: u64,
    /// Time of the last batch.
    last_at: Option<Instant>,
    /// First half of the ids of single ballots since the last batch.
    id_prefix: Option<u64>,
}

/// Numbers in the header of a batch. [`BatchHeader`](contests::batch::BatchHeader) explains them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct HeaderNumbers {
    pub(super) number: u64,
    pub(super) cumulative: u64,
    pub(super) confirmed: u64,
}

/// Generates an id whose second half has 62 random bits, so that nobody can guess it and cast another ballot under it.
pub fn generate_request_id() -> Uuid {
    let millis = u64::try_from(Timestamp::now().as_millisecond()).unwrap_or_default();
    Builder::from_unix_timestamp_millis(millis, &rand::random()).into_uuid()
}

impl BatchNumbers {
    /// Generates the id of a single ballot.
    pub fn generate_ballot_id(&self) -> Uuid {
        let prefix = *self
            .0
            .lock()
            .id_prefix
            .get_or_insert_with(|| generate_request_id().as_u64_pair().0);
        let id = Uuid::from_u64_pair(prefix, rand::random());
        Builder::from_u128(id.as_u128())
            .with_variant(uuid::Variant::RFC4122)
            .into_uuid()
    }

    /// Returns the numbers of the next batch.
    pub(super) fn number_next_batch(&self, ballots: u32) -> HeaderNumbers {
        let mut state = self.0.lock();
        state.last += 1;
        state.id_prefix = None;
        state.ballots += u64::from(ballots);
        if ballots > 0 {
            state.last_with_ballots = state.last;
        }

        state.reported = state.confirmed_up_to;
        state.last_at = Some(Instant::now());
        HeaderNumbers {
            number: state.last,
            cumulative: state.ballots,
            confirmed: state.confirmed_up_to,
        }
    }

    /// Records the confirm of a batch with this number of ballots.
    pub(super) fn record_confirm(&self, number: u64, ballots: u32) {
        let state = &mut *self.0.lock();
        let before = state.ballots_up_to_confirmed;
        state.confirmed_later.insert(number, ballots);
        while let Some(next) = state.confirmed_later.remove(&(state.confirmed_up_to + 1)) {
            state.confirmed_up_to += 1;
            state.ballots_up_to_confirmed += u64::from(next);
        }

        if ballots > 0 || state.ballots_up_to_confirmed > before {
            state.uncounted_since.get_or_insert_with(Instant::now);
        }
    }

    /// Returns the count of accepted ballots, unless it is stored. One caller at a time stores it, and then calls
    /// [`BatchNumbers::note_count_stored`].
    pub fn take_unstored_count(&self, producer: Uuid) -> Option<AcceptedCount> {
        let state = &mut *self.0.lock();
        state.storing_since = Some(state.storing_since.or(state.uncounted_since.take())?);

        let later: u64 = state.confirmed_later.values().copied().map(u64::from).sum();
        Some(AcceptedCount {
            producer,
            ballots: state.ballots_up_to_confirmed + later,
            confirmed: state.confirmed_up_to,
            ballots_up_to_confirmed: state.ballots_up_to_confirmed,
            time: Timestamp::now(),
        })
    }

    /// Records that the count which was taken last is stored.
    pub fn note_count_stored(&self) {
        self.0.lock().storing_since = None;
    }

    /// Returns the age of the oldest accepted ballot that the stored count lacks.
    pub fn measure_count_lag(&self) -> Duration {
        let state = self.0.lock();
        state
            .storing_since
            .or(state.uncounted_since)
            .map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// Returns true if the last ballots are confirmed, no batch has reported that yet, and none was sent for
    /// `quiet`.
    pub(super) fn needs_beat(&self, quiet: Duration) -> bool {
        let state = self.0.lock();
        let is_confirmed = state.last_with_ballots <= state.confirmed_up_to;
        let is_reported = state.last_with_ballots <= state.reported;
        is_confirmed && !is_reported && state.last_at.is_some_and(|at| at.elapsed() >= quiet)
    }

    /// Returns true if all batches are confirmed and reported, and their count is stored.
    pub fn is_idle(&self) -> bool {
        let state = self.0.lock();
        let is_stored = state.storing_since.or(state.uncounted_since).is_none();
        is_stored
            && state.confirmed_up_to == state.last
            && state.last_with_ballots <= state.reported
    }

    /// Returns the number of ballots in all batches of this process.
    pub fn count_own_ballots(&self) -> u64 {
        self.0.lock().ballots
    }

    /// Records how many ballots other processes have accepted in the round.
    pub fn set_ballots_elsewhere(&self, ballots: u64) {
        self.0.lock().ballots_elsewhere = ballots;
    }

    /// Returns the known number of ballots in the round, from all processes.
    pub fn count_round_ballots(&self) -> u64 {
        let state = self.0.lock();
        state.ballots + state.ballots_elsewhere
    }

    /// Returns true if there was any batch.
    pub fn has_batches(&self) -> bool {
        self.0.lock().last > 0
    }

    /// Returns the number of unconfirmed batches.
    pub fn count_unconfirmed(&self) -> u64 {
        let state = self.0.lock();
        state.last - state.confirmed_up_to - state.confirmed_later.len() as u64
    }
}
