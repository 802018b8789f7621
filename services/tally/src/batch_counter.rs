//! Counts several batches together: logs their ballots, writes their ledger entries and updates the counters. After a
//! crash at any point, any process may repeat any step.
//!
//! If a step fails with a [`RoundError`], all batches are counted again later. If it succeeds, it returns a result per
//! batch, because a [`CountError`] concerns only one.

mod checked_batch;
mod rulings;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use ballots::{IncomingBatch, LedgerContest, StoredEntry};
use bytes::Bytes;
use contests::{BallotVerdict, Batch, LedgerEntry, round::strip_round, strike::BatchRuling};
use counters::EntryOutcome;
use futures::future::try_join_all;
use jiff::Timestamp;
use messaging::{Bus, PublishError, topology::QueueSet};
use tokio::time::Instant;

use self::checked_batch::CheckedBatch;
use crate::{
    StoreError, Stores, counter_cache::CounterCache, counting_deadline,
    definitions::DefinitionCache, erasure::RoundEraser, key_limits::KeyLimits,
    ledger_contests::LedgerContestCache,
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

/// A server did not answer, so all batches of the round are tried again.
#[derive(Debug, thiserror::Error)]
pub enum RoundError {
    /// The log.
    #[error(transparent)]
    Ballots(#[from] ballots::Error),
    /// The records, which have the definitions of contests.
    #[error(transparent)]
    Records(#[from] blobs::Error),
    /// The broker.
    #[error(transparent)]
    Broker(#[from] PublishError),
    /// The ledger or the counters.
    #[error(transparent)]
    Stores(#[from] StoreError),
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
    pub(crate) ledger_contests: Arc<LedgerContestCache>,
    pub(crate) key_limits: Arc<KeyLimits>,
    pub(crate) counter_cache: Arc<CounterCache>,
    pub(crate) eraser: RoundEraser,
    /// The setting `settle_seconds`.
    pub(crate) settle_time: Duration,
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
    ) -> Result<Vec<Result<(), CountError>>, RoundError> {
        let replacements = self.stores.ballots.count_replacements();
        let logged = self.log_ballots(delivered).await?;
        let entries: Vec<LedgerEntry> = logged.iter().flatten().cloned().collect();

        // Deadline after which the counters refuse these entries. It is computed before `write_entries` reads which
        // entries are durable: right after that read, another process may mark an entry as durable, and some time later
        // the counters forget its batch id. If the entry reached them only then, they would count it again.
        let until = counting_deadline(self.settle_time);
        let stored = self.write_entries(&entries).await?;
        if self.stores.ballots.count_replacements() != replacements {
            // The ballots may have gone into the earlier database. The next attempt logs them again.
            return Err(ballots::Error("the database was replaced during a write".into()).into());
        }

        let mut counted = self.update_counters(stored, until).await?.into_iter();

        let mut results = Vec::with_capacity(logged.len());
        let mut finished = 0;
        let mut finished_counted = 0;
        for batch in logged {
            results.push(batch.and_then(|entry| {
                counted.next().unwrap_or(Ok(()))?;
                finished += entry.ballots;
                finished_counted += entry.counted;
                Ok(())
            }));
        }

        record_finished(finished_counted, finished.saturating_sub(finished_counted));
        self.erase_deleted(delivered).await?;
        Ok(results)
    }

    /// Writes supplements to the ledger and the counters. Returns the number of those that were new.
    pub(crate) async fn count_supplements(
        &self,
        entries: &[LedgerEntry],
    ) -> Result<u64, StoreError> {
        let Some(first) = entries.first() else {
            return Ok(0);
        };
        let until = counting_deadline(self.settle_time);
        let stored = self.write_entries(entries).await?;
        let new = stored.iter().filter(|stored| stored.is_new).count();
        let results = self.update_counters(stored, until).await?;

        if self.definitions.catalog.is_deleted(&first.contest) {
            let generation = self
                .ledger_contests
                .find_contest(&first.contest)
                .await?
                .generation;
            let slots = Vec::from_iter(
                entries
                    .iter()
                    .map(|entry| entry.slot)
                    .collect::<BTreeSet<_>>(),
            );
            self.eraser
                .erase_if_deleted(&LedgerContest {
                    name: first.contest.clone(),
                    generation,
                    slots,
                })
                .await?;
            return Err(StoreError::Interrupted(CountError::Deleted.to_string()));
        }

        match results.into_iter().find_map(Result::err) {
            Some(error) => Err(StoreError::Interrupted(error.to_string())),
            None => Ok(new as u64),
        }
    }

    /// Removes what these batches, or earlier attempts with them, have written for contests that are deleted by now.
    async fn erase_deleted(&self, delivered: &[DeliveredBatch]) -> Result<(), StoreError> {
        let catalog = self.definitions.catalog.log.last();
        let mut slots = BTreeMap::<String, BTreeSet<u16>>::new();
        for header in delivered
            .iter()
            .filter_map(|source| Batch::decode_header(&source.body).ok())
        {
            if catalog.is_deleted(&header.contest) {
                slots.entry(header.contest).or_default().insert(header.slot);
            }
        }

        for (name, slots) in slots {
            let generation = self.ledger_contests.find_contest(&name).await?.generation;
            self.eraser
                .erase_if_deleted(&LedgerContest {
                    name,
                    generation,
                    slots: Vec::from_iter(slots),
                })
                .await?;
        }
        Ok(())
    }

    /// Logs the ballots and publishes invalid ones to the dead letters. Returns the ledger entries to write.
    pub async fn log_ballots(
        &self,
        delivered: &[DeliveredBatch],
    ) -> Result<Vec<EntryResult>, RoundError> {
        let catalog = &self.definitions.catalog;
        catalog.log.read_once().await?;

        let mut checked = Vec::with_capacity(delivered.len());
        for source in delivered {
            checked.push(match Batch::decode(&source.body) {
                Ok(batch) if catalog.is_deleted(&batch.header.contest) => Err(CountError::Deleted),
                Ok(batch) => match self.check_batch(source, batch).await {
                    Err(RoundError::Records(unreadable @ blobs::Error::Corrupt { .. })) => {
                        Err(CountError::UnreadableContest(unreadable.to_string()))
                    }
                    checked => checked?.ok_or(CountError::Deleted),
                },
                Err(malformed) => Err(CountError::Fail(malformed.to_string())),
            });
        }

        let verdicts = self.log_valid_ballots(&checked).await?;
        // Only after the log has answered, because a failed round is repeated and would publish them each time.
        try_join_all(
            checked
                .iter()
                .flatten()
                .map(|batch| self.publish_dead_ballots(batch)),
        )
        .await?;
        self.create_entries(checked, verdicts).await
    }

    /// Logs the valid ballots. Returns the verdicts of each batch that has a definition; the others have no valid
    /// ballot.
    async fn log_valid_ballots(
        &self,
        batches: &[Result<CheckedBatch<'_>, CountError>],
    ) -> Result<Vec<Vec<BallotVerdict>>, RoundError> {
        let mut incoming = Vec::with_capacity(batches.len());
        for CheckedBatch {
            source,
            batch,
            definition,
            dead,
            ..
        } in batches.iter().flatten()
        {
            if let Some(definition) = definition {
                incoming.push(IncomingBatch {
                    batch,
                    body: source.body.clone(),
                    dead,
                    definition,
                });
            }
        }

        if incoming.is_empty() {
            return Ok(vec![]);
        }
        Ok(self.stores.ballots.log_batches(&incoming).await?)
    }

    /// Creates the ledger entry of each batch. `verdicts` has one item per batch with a definition.
    async fn create_entries(
        &self,
        batches: Vec<Result<CheckedBatch<'_>, CountError>>,
        verdicts: Vec<Vec<BallotVerdict>>,
    ) -> Result<Vec<EntryResult>, RoundError> {
        let mut verdicts = verdicts.into_iter();
        let mut entries = Vec::with_capacity(batches.len());
        // Rulings with the positions of their entries.
        let mut ruled = Vec::new();

        for checked in batches {
            let position = entries.len();
            entries.push(match checked {
                Err(malformed) => Err(malformed),
                Ok(CheckedBatch {
                    batch,
                    definition: None,
                    ..
                }) => Ok(LedgerEntry::all_dead(&batch)),
                Ok(CheckedBatch {
                    batch,
                    definition: Some(definition),
                    ..
                }) => {
                    let verdicts = verdicts.next().unwrap_or_default();
                    match LedgerEntry::from_verdicts(&definition, &batch, &verdicts) {
                        Ok(mut entry) => {
                            self.key_limits.limit_keys(&definition, &mut entry).await?;
                            let rulings = BatchRuling::list(&batch, &verdicts);
                            if !rulings.is_empty() && !definition.voters.corrections {
                                ruled.push((position, entry.clone(), rulings));
                            }
                            Ok(entry)
                        }
                        Err(mismatch) => Err(CountError::Fail(mismatch.to_string())),
                    }
                }
            });
        }

        // Last, because a ruling may concern a ballot of any other batch.
        let began = Instant::now();
        for (position, entry, rulings) in ruled {
            entries[position] =
                Box::pin(self.complete_entry(entry, &rulings, &entries, began)).await;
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
        // Discards the cached list of slots if it lacks one of these. Otherwise, standings would miss the counts in a
        // new slot for up to a second.
        let used_slots = entries
            .iter()
            .map(|entry| (entry.contest.as_str(), entry.slot));
        self.ledger_contests.discard_if_slot_missing(used_slots);

        for new in stored.iter().filter(|stored| stored.is_new) {
            if !new.entry.is_supplement() {
                record_verdicts(&new.entry);
            }
            self.definitions.catalog.note_use(&new.entry.contest);
        }

        Ok(stored)
    }

    /// Adds each entry once to the current *generation* of its contest's counters; each rebuild starts the next one.
    /// Skips entries that are durable in this generation or a newer one, because they are there already.
    pub async fn update_counters(
        &self,
        stored: Vec<StoredEntry>,
        until: Timestamp,
    ) -> Result<Vec<Result<(), CountError>>, StoreError> {
        let mut results = vec![Ok(()); stored.len()];
        let mut by_generation = BTreeMap::<u32, PendingEntries>::new();
        for (position, stored) in stored.into_iter().enumerate() {
            let generation = self
                .ledger_contests
                .find_contest(&stored.entry.contest)
                .await?
                .generation;
            // Skips durable entries: the counters contain them, but may have forgotten their batch ids, and would count
            // them again.
            if stored.durable_generation < generation {
                let pending = by_generation.entry(generation).or_default();
                pending.positions.push(position);
                pending.entries.push(stored.entry);
            }
        }

        for (generation, PendingEntries { positions, entries }) in by_generation {
            let outcomes = self
                .stores
                .counters
                .apply_entries(generation, &entries, until)
                .await?;
            for ((position, entry), outcome) in positions.into_iter().zip(&entries).zip(outcomes) {
                match outcome {
                    EntryOutcome::Applied => record_lag(entry),
                    EntryOutcome::AlreadyApplied(_) => {}
                    EntryOutcome::TooLate if Timestamp::now() < until => {
                        results[position] =
                            Err(CountError::Retry(StoreError::ClocksDiffer.to_string()));
                    }
                    EntryOutcome::TooLate => {
                        results[position] =
                            Err(CountError::Retry("counting the batch took too long".into()));
                    }
                }
            }
        }

        Ok(results)
    }
}

/// Entries to count in one generation of counters.
#[derive(Default)]
struct PendingEntries {
    /// Positions of these entries in the input of [`BatchCounter::update_counters`].
    positions: Vec<usize>,
    entries: Vec<LedgerEntry>,
}

/// Records ballots whose batches have reached the counters, and so leave their queue.
pub fn record_finished(counted: u64, others: u64) {
    metrics::counter!("tally_finished_ballots_total", "outcome" => "counted").increment(counted);
    metrics::counter!("tally_finished_ballots_total", "outcome" => "other").increment(others);
}

fn record_verdicts(entry: &LedgerEntry) {
    let ballots_by_outcome = [
        ("counted", entry.counted),
        (
            "duplicate",
            entry.duplicate.saturating_sub(entry.conflicting),
        ),
        ("conflicting", entry.conflicting),
        ("over_limit", entry.over_limit),
        ("dead", entry.dead),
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

/// Records the time from when ingest built a batch until it is counted. Recorded again if the counters lost the batch.
pub fn record_lag(entry: &LedgerEntry) {
    if entry.is_supplement() {
        return;
    }
    let lag = Timestamp::now().duration_since(entry.time);
    let lag = Duration::try_from(lag).unwrap_or_default();
    metrics::histogram!("tally_lag_seconds", "contest" => strip_round(&entry.contest).to_owned())
        .record(lag);
}
