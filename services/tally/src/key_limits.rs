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
    collections::{BTreeSet, HashMap, HashSet},
    sync::Arc,
    time::{Duration, Instant},
};

use ballots::{BallotLog, Error, KeyDigest};
use contests::{Definition, LedgerEntry, spelling::stored_spellings};
use parking_lot::Mutex;

/// Minimum time between two reads of the keys of a full tally.
const READ_PAUSE: Duration = Duration::from_secs(1);

/// Applies the limits of keys to ledger entries.
pub struct KeyLimits {
    ballots: Arc<dyn BallotLog>,
    /// Known keys by contest and tally.
    by_tally: Mutex<HashMap<(String, String), SharedKeys>>,
}

type SharedKeys = Arc<tokio::sync::Mutex<RegisteredKeys>>;

/// Registered keys of one tally.
#[derive(Default)]
struct RegisteredKeys {
    digests: HashSet<KeyDigest>,
    /// First number that is not known to be taken. The number of `digests`, unless a replaced database has left gaps.
    next: usize,
    /// Keys that were registered while the tally could not become full. Later batches do not hash them again. Other
    /// keys are kept only as digests, because a tally by free text can have many long ones.
    texts: HashSet<String>,
    /// Time at which the keys were last read because the tally was full.
    read_at: Option<Instant>,
    /// True after it was logged that the tally is full.
    is_full_logged: bool,
}

/// A key with its digest.
struct Key<'a> {
    text: &'a str,
    digest: KeyDigest,
}

impl<'a> Key<'a> {
    fn new(text: &'a str) -> Self {
        Self {
            text,
            digest: KeyDigest::of(text),
        }
    }
}

impl RegisteredKeys {
    /// Returns true if a key is registered in any spelling.
    fn contains(&self, key: &Key<'_>) -> bool {
        self.digests.contains(&key.digest)
            || stored_spellings(key.text)
                .iter()
                .skip(1)
                .any(|spelling| self.digests.contains(&KeyDigest::of(spelling)))
    }

    /// Returns true if the keys of a full tally need not be read again yet.
    fn is_recent(&self) -> bool {
        self.read_at.is_some_and(|at| at.elapsed() < READ_PAUSE)
    }
}

impl KeyLimits {
    pub(crate) fn new(ballots: &Arc<dyn BallotLog>) -> Self {
        Self {
            ballots: ballots.clone(),
            by_tally: Mutex::default(),
        }
    }

    /// Forgets which keys are registered, because the log's store is another one.
    pub(crate) fn forget_keys(&self) {
        self.by_tally.lock().clear();
    }

    /// Frees the memory of the rounds that `keep` does not select.
    pub(crate) fn retain_rounds(&self, keep: &dyn Fn(&str) -> bool) {
        self.by_tally.lock().retain(|(contest, _), _| keep(contest));
    }

    /// Registers new keys. Moves the increments of keys that do not fit to the "others" of their tally.
    pub(crate) async fn limit_keys(
        &self,
        definition: &Definition,
        entry: &mut LedgerEntry,
    ) -> Result<(), Error> {
        // `ingest` limits such a round, so that every ballot which it has accepted counts.
        if definition.voters.corrections {
            return Ok(());
        }

        // A tally without fields has a single key, so no limit is too low for it.
        for tally in definition
            .tallies
            .iter()
            .filter(|tally| !tally.by.is_empty())
        {
            self.limit_tally(
                &tally.name,
                definition.can_overflow(tally).then_some(tally.max_keys),
                entry,
            )
            .await?;
        }
        Ok(())
    }

    /// `max_keys` is `None` if the tally cannot become full.
    async fn limit_tally(
        &self,
        tally: &str,
        max_keys: Option<usize>,
        entry: &mut LedgerEntry,
    ) -> Result<(), Error> {
        let Some(max_keys) = max_keys else {
            let registered = self.find_registered(&entry.contest, tally);
            let mut registered = registered.lock().await;
            let new = entry
                .list_keys(tally)
                .filter(|text| !registered.texts.contains(*text));
            let new: Vec<Key<'_>> = new
                .collect::<BTreeSet<_>>()
                .into_iter()
                .map(Key::new)
                .collect();
            self.register_keys(&entry.contest, tally, usize::MAX, &new, &mut registered)
                .await?;
            registered
                .texts
                .extend(new.iter().map(|key| key.text.to_owned()));
            return Ok(());
        };

        let mut keys: Vec<&str> = entry.list_keys(tally).collect();
        keys.sort();
        keys.dedup();

        let excess = self
            .find_excess_keys(&entry.contest, tally, max_keys, &keys)
            .await?;
        if !excess.is_empty() {
            entry.merge_excess_keys(tally, |key| !excess.contains(key));
        }
        Ok(())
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
        let keys: Vec<Key<'_>> = keys.iter().copied().map(Key::new).collect();
        self.register_keys(contest, tally, max_keys, &keys, &mut registered)
            .await?;
        Ok(keys
            .iter()
            .filter(|key| !registered.contains(key))
            .map(|key| key.text.to_owned())
            .collect())
    }

    fn find_registered(&self, contest: &str, tally: &str) -> SharedKeys {
        self.by_tally
            .lock()
            .entry((contest.to_owned(), tally.to_owned()))
            .or_default()
            .clone()
    }

    /// Registers those of `keys` that are new, until the tally has `max_keys`.
    async fn register_keys(
        &self,
        contest: &str,
        tally: &str,
        max_keys: usize,
        keys: &[Key<'_>],
        registered: &mut RegisteredKeys,
    ) -> Result<(), Error> {
        let mut new: Vec<&Key<'_>> = keys.iter().collect();
        loop {
            new.retain(|key| !registered.contains(key));
            let next = registered.next;
            let free = max_keys.saturating_sub(registered.digests.len());
            if new.is_empty() || (free == 0 && registered.is_recent()) {
                return Ok(());
            }

            // Empty if the tally is full. The call then returns the keys that other processes have registered under a
            // revision with a higher limit.
            let candidates: Vec<KeyDigest> = new.iter().take(free).map(|key| key.digest).collect();
            let added = self
                .ballots
                .register_keys(contest, tally, next, &candidates)
                .await?;

            // If another process registered keys first, these are in `added` too, and the loop tries the rest again.
            registered.next += added.len();
            registered.digests.extend(added);

            if free == 0 {
                registered.read_at = Some(Instant::now());
                log_full_tally(contest, tally, max_keys, registered);
            } else if registered.next == next {
                // The next attempt reads all keys, in case this one has a lower number.
                *registered = RegisteredKeys::default();
                return Err(Error(
                    "a newly registered key cannot be read yet".to_owned(),
                ));
            }
        }
    }
}

/// Logs once that a tally is full, because many ballots may follow.
fn log_full_tally(contest: &str, tally: &str, keys: usize, registered: &mut RegisteredKeys) {
    if !std::mem::replace(&mut registered.is_full_logged, true) {
        let message = "tally has reached its limit of keys; ballots with new keys count as others";
        tracing::warn!(contest, tally, keys, "{message}");
    }
}
