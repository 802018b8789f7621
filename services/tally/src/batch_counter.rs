//! Counts several batches together: logs their ballots, writes their ledger entries and updates the counters. After a
//! crash at any point, any process may repeat any step.
//!
//! If a step fails with a [`StoreError`], all batches are counted again later. If it succeeds, it returns a result per
//! batch, because a [`CountError`] concerns only one.

mod checked_batch;
mod lost_batches;
mod rulings;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use ballots::StoredEntry;
use bytes::Bytes;
use contests::{
    BallotVerdict, Batch, LedgerEntry, catch_up::SupplementNumbers, round::strip_round,
    strike::BatchRuling,
};
use futures::future::try_join_all;
use jiff::Timestamp;
use messaging::{Bus, topology::QueueSet};
use tokio::time::Instant;
use uuid::Uuid;

use self::checked_batch::CheckedBatch;
use crate::{
    StoreError, Stores, counter_cache::CounterCache, definitions::DefinitionCache,
    erasure::RoundEraser, key_limits::KeyLimits, ledger_contests::LedgerContestCache,
    round_state::RoundStates, seals::Seals,
};

/// A delivered batch.
#[derive(Debug, Clone)]
pub struct DeliveredBatch {
    /// Group of queues that delivered it.
    pub group: &'static QueueSet,
    /// Encoded batch.
    pub body: Bytes,
}

/// Error that concerns one batch.
#[derive(Debug, Clone, thiserror::Error)]
pub enum CountError {
    /// Temporary failure. The batch is tried again.
    #[error("{0}")]
    Retry(String),
    /// A record of the batch's contest cannot be read, for example because a newer version wrote it. The batch is
    /// postponed.
    #[error("{0}")]
    UnreadableContest(String),
    /// The batch cannot be read. It becomes a dead letter.
    #[error("{0}")]
    Fail(String),
    /// The batch's contest is deleted. The batch is dropped.
    #[error("the contest is deleted")]
    Deleted,
}

impl From<StoreError> for CountError {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Unreadable(reason) => Self::UnreadableContest(reason),
            _ => Self::Retry(error.to_string()),
        }
    }
}

/// Ledger entry of a batch whose ballots were logged, or the reason why there is none.
pub type EntryResult = Result<LedgerEntry, CountError>;

/// Counts batches together, in three steps: [`BatchCounter::log_ballots`], [`BatchCounter::write_entries`] and
/// [`BatchCounter::update_counters`]. Each takes the result of the previous one.
#[derive(Clone)]
pub struct BatchCounter {
    pub(crate) stores: Stores,
    pub(crate) bus: Arc<dyn Bus>,
    pub(crate) definitions: Arc<DefinitionCache>,
    pub(crate) seals: Arc<Seals>,
    pub(crate) ledger_contests: Arc<LedgerContestCache>,
    pub(crate) key_limits: Arc<KeyLimits>,
    pub(crate) counter_cache: Arc<CounterCache>,
    pub(crate) eraser: Arc<RoundEraser>,
    pub(crate) rounds: Arc<RoundStates>,
}

impl BatchCounter {
    /// Runs all steps and returns a result per batch.
    pub async fn count_batches(&self, delivered: &[DeliveredBatch]) -> Vec<Result<(), CountError>> {
        self.run_steps(delivered).await.unwrap_or_else(|failure| {
            let failure = CountError::Retry(failure.to_string());
            vec![Err(failure); delivered.len()]
        })
    }

    async fn run_steps(
        &self,
        delivered: &[DeliveredBatch],
    ) -> Result<Vec<Result<(), CountError>>, StoreError> {
        let replacements = self.stores.ballots.count_replacements();
        let old = Timestamp::now() - lost_batches::MIN_AGE;
        let delivered = &self.renew_given_up(delivered.to_vec(), old).await?;
        let logged = self.log_ballots(delivered).await?;
        let entries: Vec<LedgerEntry> = logged.iter().flatten().cloned().collect();

        let stored = self.write_entries(&entries).await?;
        if self.stores.ballots.count_replacements() != replacements {
            // The ballots may have gone into the earlier database. The next attempt logs them again.
            return Err(ballots::Error("the database was replaced during a write".into()).into());
        }
        if stored.iter().any(|stored| stored.entry.is_given_up()) {
            // At once, because another copy may have been counted, and then no attempt follows.
            self.renew_given_up(delivered.clone(), Timestamp::MAX)
                .await?;
            let reason = "a batch was given up while it was being counted";
            return Err(StoreError::interrupted(reason));
        }
        let disagrees = entries
            .iter()
            .zip(&stored)
            .any(|(own, stored)| own.ballots > 0 && own.is_late() != stored.entry.is_late());
        if disagrees {
            // The next attempt makes the log agree with the ledger.
            let reason = "two copies of a batch have raced with the seal of its round";
            return Err(StoreError::interrupted(reason));
        }

        self.update_counters(stored).await?;

        let ballots: u64 = entries.iter().map(|entry| entry.ballots).sum();
        let counted = entries.iter().map(|entry| entry.counted).sum();
        record_finished(counted, ballots.saturating_sub(counted));

        let headers = delivered
            .iter()
            .flat_map(|one| Batch::decode_header(&one.body));
        for contest in BTreeSet::from_iter(headers.map(|header| header.contest)) {
            self.erase_if_deleted(&contest).await?;
        }
        Ok(logged.into_iter().map(|entry| entry.map(drop)).collect())
    }

    /// Numbers supplements of one round, and writes them to the ledger and the counters. Returns the number of those that
    /// were new.
    pub(crate) async fn count_supplements(
        &self,
        mut entries: Vec<LedgerEntry>,
    ) -> Result<u64, StoreError> {
        let Some(contest) = entries.first().map(|first| first.contest.clone()) else {
            return Ok(0);
        };
        let state = self.rounds.open(&contest);
        let earlier = state.supplement_numbers.lock().take();
        let mut numbers = earlier.unwrap_or_else(|| SupplementNumbers::new(Uuid::now_v7()));
        entries.iter_mut().for_each(|entry| numbers.assign(entry));

        let stored = self.write_entries(&entries).await?;
        let new = stored.iter().filter(|stored| stored.is_new).count();
        // Audits and repairs read all entries after a gap each time, so a gap ends the producer.
        if new == entries.len() {
            *state.supplement_numbers.lock() = Some(numbers);
        }

        self.update_counters(stored).await?;
        if self.erase_if_deleted(&contest).await? {
            return Err(StoreError::interrupted(CountError::Deleted));
        }
        Ok(new as u64)
    }

    /// Removes what this call, or an earlier attempt, has written for a round that is deleted by now. Returns true then.
    async fn erase_if_deleted(&self, contest: &str) -> Result<bool, StoreError> {
        let is_deleted = self.definitions.catalog.is_deleted(contest);
        if is_deleted {
            let set = self.ledger_contests.expect_counters(contest).await?;
            self.eraser.erase_if_deleted(&set).await?;
        }
        Ok(is_deleted)
    }

    /// Logs the ballots and publishes invalid ones to the dead letters. Returns the ledger entries to write.
    pub async fn log_ballots(
        &self,
        delivered: &[DeliveredBatch],
    ) -> Result<Vec<EntryResult>, StoreError> {
        let catalog = &self.definitions.catalog;
        catalog.log.read_once().await?;

        let mut checked = Vec::with_capacity(delivered.len());
        for source in delivered {
            checked.push(match Batch::decode(&source.body) {
                Ok(batch) if catalog.is_deleted(&batch.header.contest) => Err(CountError::Deleted),
                Ok(batch) => match self.check_batch(source, batch).await {
                    Err(unreadable @ StoreError::Unreadable(_)) => Err(unreadable.into()),
                    checked => checked?.ok_or(CountError::Deleted),
                },
                Err(malformed) => Err(CountError::Fail(malformed.to_string())),
            });
        }

        for batch in checked.iter_mut().flatten() {
            batch.is_late = self.seals.is_late(&batch.batch).await?;
        }

        let valid = checked.iter().flatten();
        let incoming = Vec::from_iter(valid.clone().filter_map(CheckedBatch::to_incoming));
        let mut verdicts = Vec::new();
        if !incoming.is_empty() {
            verdicts = self.stores.ballots.log_batches(&incoming).await?;
        }

        // Only after the log has answered, because a failed round is repeated and would publish them each time.
        try_join_all(valid.map(|batch| self.publish_dead_ballots(batch))).await?;
        self.create_entries(&checked, verdicts).await
    }

    /// Creates the ledger entry of each batch. `verdicts` has one item per batch with a definition.
    async fn create_entries(
        &self,
        batches: &[Result<CheckedBatch<'_>, CountError>],
        verdicts: Vec<Vec<BallotVerdict>>,
    ) -> Result<Vec<EntryResult>, StoreError> {
        let mut verdicts = verdicts.into_iter();
        let mut entries = Vec::with_capacity(batches.len());
        // Rulings with the positions of their entries.
        let mut ruled = Vec::new();

        for checked in batches {
            let checked @ CheckedBatch { batch, .. } = match checked {
                Ok(checked) => checked,
                Err(error) => {
                    entries.push(Err(error.clone()));
                    continue;
                }
            };
            let Some(definition) = &checked.definition else {
                let create = if checked.is_late {
                    LedgerEntry::late
                } else {
                    LedgerEntry::all_dead
                };
                entries.push(Ok(create(batch)));
                continue;
            };

            // The log decides, because an earlier attempt may have logged the batch.
            let verdicts = verdicts.next().unwrap_or_default();
            let logged = verdicts.iter().find(|one| **one != BallotVerdict::Dead);
            let is_late = logged.map_or(checked.is_late, |verdict| *verdict == BallotVerdict::Late);

            let entry = match LedgerEntry::from_verdicts(definition, batch, &verdicts) {
                Ok(_) if is_late => Ok(LedgerEntry::late(batch)),
                Ok(mut entry) => {
                    self.key_limits.limit_keys(definition, &mut entry).await?;
                    let rulings = BatchRuling::list(batch, &verdicts);
                    if !rulings.is_empty() && !definition.voters.corrections {
                        ruled.push((entries.len(), entry.clone(), rulings));
                    }
                    Ok(entry)
                }
                Err(mismatch) => Err(CountError::Fail(mismatch.to_string())),
            };
            entries.push(entry);
        }

        // Last, because a ruling may concern a ballot of any other batch. A failure concerns only its own.
        let began = Instant::now();
        for (position, entry, rulings) in ruled {
            let completed = Box::pin(self.apply_rulings(entry, &rulings, &entries, began)).await;
            entries[position] = completed.map_err(CountError::from);
        }
        Ok(entries)
    }

    /// Stores entries in the ledger. Returns existing ones as they were first stored.
    pub async fn write_entries(
        &self,
        entries: &[LedgerEntry],
    ) -> Result<Vec<StoredEntry>, StoreError> {
        if entries.is_empty() {
            return Ok(vec![]);
        }

        let stored = self.stores.ballots.write_entries(entries).await?;
        for new in stored.iter().filter(|stored| stored.is_new) {
            if !new.entry.is_supplement() {
                record_verdicts(&new.entry);
            }
            self.definitions.catalog.note_use(&new.entry.contest);
        }

        Ok(stored)
    }

    /// Adds each entry once to the current *generation* of its contest's counters; each rebuild starts the next one.
    pub async fn update_counters(&self, stored: Vec<StoredEntry>) -> Result<(), StoreError> {
        let mut by_contest = BTreeMap::<String, Vec<LedgerEntry>>::new();
        for StoredEntry { entry, .. } in stored {
            let contest = entry.contest.clone();
            by_contest.entry(contest).or_default().push(entry);
        }

        let rounds = by_contest.iter();
        try_join_all(rounds.map(|(contest, entries)| self.update_round(contest, entries))).await?;
        Ok(())
    }

    async fn update_round(&self, contest: &str, entries: &[LedgerEntry]) -> Result<(), StoreError> {
        let set = self.ledger_contests.expect_counters(contest).await?;
        let is_new = self.stores.counters.apply_entries(&set, entries).await?;

        for (entry, is_new) in entries.iter().zip(is_new) {
            if is_new && !entry.is_supplement() {
                record_lag(entry);
            }
        }

        // New counters are compared with the ledger while it answers, so that standings can be read in its outage. After
        // a failure, the next reader or sweep does that.
        if entries.iter().any(|entry| entry.number == 1) {
            self.counter_cache.read_version(&set, 0).await.ok();
        }
        Ok(())
    }
}

/// Records ballots whose batches have reached the counters, and so leave their queue.
pub fn record_finished(counted: u64, others: u64) {
    metrics::counter!("tally_finished_ballots_total", "outcome" => "counted").increment(counted);
    metrics::counter!("tally_finished_ballots_total", "outcome" => "other").increment(others);
}

fn record_verdicts(entry: &LedgerEntry) {
    let equal = entry.duplicate.saturating_sub(entry.conflicting);
    let ballots_by_outcome = [
        ("counted", entry.counted),
        ("duplicate", equal),
        ("conflicting", entry.conflicting),
        ("over_limit", entry.over_limit),
        ("dead", entry.dead),
        ("late", if entry.is_late() { entry.ballots } else { 0 }),
    ];
    for (outcome, ballots) in ballots_by_outcome {
        if ballots > 0 {
            metrics::counter!("tally_ballots_total", "contest" => strip_round(&entry.contest).to_owned(), "outcome" => outcome)
                .increment(ballots);
        }
    }

    #[expect(clippy::cast_precision_loss, reason = "a batch is small")]
    metrics::histogram!("tally_batch_ballots").record(entry.ballots as f64);
}

/// Records the time from when ingest built a batch until it is counted.
fn record_lag(entry: &LedgerEntry) {
    let lag = Timestamp::now().duration_since(entry.time);
    let lag = Duration::try_from(lag).unwrap_or_default();
    metrics::histogram!("tally_lag_seconds", "contest" => strip_round(&entry.contest).to_owned())
        .record(lag);
}
