//! Limits the number of keys per tally. Here, *tally* means a ranking of the contest, and not the service of that name.
//! Once a tally is full, ballots with new keys count towards its "others".
//!
//! A key must be registered to have its own counter. The log's store numbers registered keys in order and never removes
//! them, so all processes agree on which keys are registered. The increments of "others" are stored in the ledger
//! entry, so a rebuild gives the same counts.
//!
//! Keys are also registered while a tally cannot become full. A later revision may lower its limit or allow more
//! values, and existing rows must keep counting.
//!
//! Beyond its first rows, a tally also needs room in the [limit of its tenant](crate::tenant_rows).
//!
//! Keys are compared in normalized spelling. Earlier versions registered other spellings; such a key is not registered
//! again.
//!
//! Without a limit, a script that votes for random words could fill Redis. `ingest` processes share no state, so they
//! cannot refuse such ballots. A sketch of the most frequent keys is not exact, and Redis could lose its decision in a
//! failover.
//!
//! If two processes register the last key at the same time, some ballots of one key may go to "others". If the batch
//! that registered a key is never written, the tally has one row less.

use std::{
    collections::HashSet,
    sync::Arc,
    time::{Duration, Instant},
};

use ballots::{Error, KeyDigest, KeyRegistry};
use contests::{
    Definition, Increment, LedgerEntry, definition::Tally, ledger::ROW_BYTES,
    spelling::stored_spellings,
};

use crate::{
    StoreError,
    round_state::{
        RoundStates,
        keys::{RegisteredKeys, SharedKeys},
    },
    tenant_rows::TenantRows,
};

/// Minimum time between two reads of the keys of a full tally.
const READ_PAUSE: Duration = Duration::from_secs(1);

/// Number of rows of each tally that do not count toward the limit of its tenant, so that one flooded contest does not
/// cut all others.
const FREE_ROWS: usize = 10_000;

/// Size of an entry's increments from which further entries take a part of its rows. An entry is one document of MongoDB,
/// of up to 16 MB, and escapes can double its texts.
const MAX_ENTRY_BYTES: usize = 6 << 20;
/// Bytes that the ledger needs for an increment besides its tally and key.
const INCREMENT_BYTES: usize = 20;

/// Applies the limits of keys to ledger entries.
pub struct KeyLimits {
    pub(crate) registry: Arc<dyn KeyRegistry>,
    pub(crate) tenants: TenantRows,
    pub(crate) rounds: Arc<RoundStates>,
}

/// A key with its digest.
struct Key<'a> {
    text: &'a str,
    digest: KeyDigest,
}

impl<'a> Key<'a> {
    fn new(text: &'a str) -> Self {
        let digest = KeyDigest::of(text);
        Self { text, digest }
    }
}

impl RegisteredKeys {
    fn add(&mut self, next_keys: Vec<KeyDigest>) {
        self.next += next_keys.len();
        self.digests
            .extend(next_keys.into_iter().map(KeyDigest::shorten));
    }

    /// Returns true if a key is registered in any spelling.
    fn contains(&self, key: &Key<'_>) -> bool {
        let has = |digest: KeyDigest| self.digests.contains(&digest.shorten());
        has(key.digest)
            || stored_spellings(key.text)[1..]
                .iter()
                .any(|other| has(KeyDigest::of(other)))
    }

    /// Returns true if the keys of a full tally need not be read again yet.
    fn is_recent(&self) -> bool {
        self.read_at.is_some_and(|at| at.elapsed() < READ_PAUSE)
    }
}

impl KeyLimits {
    /// Forgets which keys are registered, because the log's store is another one.
    pub(crate) fn forget_keys(&self) {
        for state in self.rounds.list().values() {
            state.keys.lock().clear();
        }
    }

    /// Registers new keys. Moves the increments of keys that do not fit to the "others" of their tally.
    pub(crate) async fn limit_keys(
        &self,
        definition: &Definition,
        entry: &mut LedgerEntry,
    ) -> Result<(), StoreError> {
        // `ingest` limits such a round, so that every ballot which it has accepted counts.
        if definition.voters.corrections {
            return Ok(());
        }

        let increments = entry.increments.iter();
        let sizes = increments.map(|one| one.tally.len() + one.key.len() + INCREMENT_BYTES);
        let is_too_large = sizes.sum::<usize>() > MAX_ENTRY_BYTES;
        let share = is_too_large.then(|| MAX_ENTRY_BYTES / definition.tallies.len());

        // A tally without fields has a single key, so no limit is too low for it.
        let mut amount = 0;
        for tally in definition.tallies.iter().filter(|one| !one.by.is_empty()) {
            let max_keys = if definition.can_overflow(tally) {
                tally.max_keys
            } else {
                usize::MAX
            };
            let mut keys = Vec::from_iter(entry.list_keys(&tally.name));
            keys.sort();
            keys.dedup();
            let postponed = keys.split_off(count_fitting(tally, &keys, share));

            let mut new = Vec::from_iter(keys.into_iter().map(Key::new));
            let added = self.add_rows(&entry.contest, tally, max_keys, &mut new);
            amount += added.await?.cast_signed();

            // A lower limit than the real one makes a recount follow.
            let limit = if postponed.is_empty() {
                tally.max_keys
            } else {
                tally.max_keys - 1
            };
            let excess = new.iter().map(|key| key.text).chain(postponed);
            let excess = HashSet::<String>::from_iter(excess.map(str::to_owned));
            if !excess.is_empty() {
                entry.merge_excess_keys(&tally.name, limit, |key| !excess.contains(key));
            }
        }

        if amount > 0 {
            entry.increments.push(Increment {
                tally: ROW_BYTES.to_owned(),
                key: String::new(),
                amount,
            });
            entry.increments.sort();
        }
        Ok(())
    }

    /// Registers keys, and leaves only those in `new` that do not fit. Returns the bytes of the new rows that count toward
    /// the limit of the tenant.
    async fn add_rows(
        &self,
        contest: &str,
        tally: &Tally,
        mut max_keys: usize,
        new: &mut Vec<Key<'_>>,
    ) -> Result<u64, StoreError> {
        let registered = self.find_registered(contest, &tally.name);
        let mut registered = registered.lock().await;
        new.retain(|key| !registered.contains(key));
        if new.is_empty() {
            return Ok(0);
        }

        // A process that has just started learns the size of the tally here.
        if registered.next == 0 {
            let known = self.registry.register_keys(contest, &tally.name, 0, &[]);
            registered.add(known.await?);
        }
        let mut room = None;
        if max_keys.min(registered.digests.len() + new.len()) > FREE_ROWS {
            let room = room.insert(self.tenants.find_room(contest).await?);
            if room.is_empty() {
                max_keys = FREE_ROWS;
            }
        }

        let own = self
            .register_keys(contest, &tally.name, max_keys, new, &mut registered)
            .await?;
        let paid = own.iter().filter(|(number, _)| *number >= FREE_ROWS);
        let bytes = paid.map(|(_, key)| tally.estimate_row_bytes(key)).sum();
        if let Some(room) = room {
            room.spend(bytes);
        }
        Ok(bytes)
    }

    /// Registers different keys until a name of counters has `max_keys`. Returns those that do not fit.
    pub(crate) async fn find_excess_keys(
        &self,
        contest: &str,
        tally: &str,
        max_keys: usize,
        keys: &[&str],
    ) -> Result<HashSet<String>, Error> {
        let registered = self.find_registered(contest, tally);
        let mut registered = registered.lock().await;
        let mut new = Vec::from_iter(keys.iter().copied().map(Key::new));
        self.register_keys(contest, tally, max_keys, &mut new, &mut registered)
            .await?;
        Ok(new.iter().map(|key| key.text.to_owned()).collect())
    }

    fn find_registered(&self, contest: &str, tally: &str) -> SharedKeys {
        let state = self.rounds.open(contest);
        Arc::clone(state.keys.lock().entry(tally.to_owned()).or_default())
    }

    /// Registers keys until the tally has `max_keys`, and leaves only those in `new` that do not fit. Returns those that
    /// no other process had registered, with their numbers.
    async fn register_keys<'k>(
        &self,
        contest: &str,
        tally: &str,
        max_keys: usize,
        new: &mut Vec<Key<'k>>,
        registered: &mut RegisteredKeys,
    ) -> Result<Vec<(usize, &'k str)>, Error> {
        let mut own = Vec::new();
        loop {
            new.retain(|key| !registered.contains(key));
            let next = registered.next;
            let free = max_keys.saturating_sub(registered.digests.len());
            if new.is_empty() || (free == 0 && registered.is_recent()) {
                return Ok(own);
            }

            // Empty if the tally is full. The call then returns the keys that other processes have registered under a
            // revision with a higher limit.
            let candidates: Vec<KeyDigest> = new.iter().take(free).map(|key| key.digest).collect();
            let added = self
                .registry
                .register_keys(contest, tally, next, &candidates)
                .await?;

            // If another process registered keys first, these are in `added` too, and the loop tries the rest again.
            if free > 0 {
                let pairs = new.iter().zip(&added);
                let same = pairs.take_while(|(key, added)| key.digest == **added);
                own.extend((next..).zip(same.map(|(key, _)| key.text)));
            }
            registered.add(added);

            if free == 0 {
                registered.read_at = Some(Instant::now());
                log_full_tally(contest, tally, max_keys, registered);
            } else if registered.next == next {
                // The next attempt reads all keys, in case this one has a lower number.
                *registered = RegisteredKeys::default();
                return Err(Error("a registered key cannot be read yet".to_owned()));
            }
        }
    }
}

/// Returns how many of a tally's keys fit into its share of an entry.
fn count_fitting(tally: &Tally, keys: &[&str], share: Option<usize>) -> usize {
    // With one row, the limit leaves little of the entry.
    let (Some(share), 2..) = (share, tally.max_keys) else {
        return keys.len();
    };

    let mut bytes = 0;
    let fitting = keys.iter().take_while(|key| {
        bytes += tally.estimate_row_bytes(key);
        bytes <= share as u64
    });
    fitting.count()
}

/// Logs once that a tally is full, because many ballots may follow.
fn log_full_tally(contest: &str, tally: &str, keys: usize, registered: &mut RegisteredKeys) {
    if !std::mem::replace(&mut registered.is_full_logged, true) {
        let message = "tally has reached its limit of keys; ballots with new keys count as others";
        tracing::warn!(contest, tally, keys, "{message}");
    }
}
